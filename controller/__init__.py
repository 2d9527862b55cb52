"""Evenkeel's controller: it reads specs, observes the cloud, plans changes, and carries them out.

docs/development/architecture.md describes the packages, and the path of a reconcile pass through them.
"""

import sys
from importlib.util import find_spec
from pathlib import Path

# `python -m controller` imports this file before the launcher can check anything, and prefers the current directory.
_origin = getattr(find_spec("providers"), "origin", None)
if _origin and not Path(_origin).with_name("moved.tsv").is_file():
    _problem = f"evenkeel: the Python package `providers` is not Evenkeel's: {_origin}"
    raise SystemExit(_problem) if sys.argv[:1] == ["-m"] else ImportError(_problem)

from providers import moved  # noqa: E402 -- only after the check

moved.install()
