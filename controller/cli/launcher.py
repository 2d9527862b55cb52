"""Starts the program, unless Python would import another ``controller`` or ``providers`` in the place of Evenkeel's.

Both are common names. The wheel has this file as the module ``_evenkeel_launcher``, which the command ``evenkeel``
calls, so that the check runs before any code of these names.
"""

from __future__ import annotations

import sys
from importlib.util import find_spec
from pathlib import Path

_MARK = b'"""Evenkeel\'s '
"""How the docstrings of both packages begin. Their place proves nothing: another distribution can overwrite the files."""


def main() -> None:
    """Run the installed program."""
    for name in ("controller", "providers"):
        problem = _problem_with(name)
        if problem is not None:
            sys.exit(
                f"evenkeel: {problem}\n"
                "  Nothing was run. Take the other package off PYTHONPATH, or install Evenkeel in an\n"
                "  environment of its own, with `pipx install` or `uv tool install`."
            )
    from controller.cli.main import main as run  # noqa: PLC0415 -- only after the check

    run()


def _problem_with(name: str) -> str | None:
    found = find_spec(name)
    if found is None or found.origin is None:
        return f"Evenkeel's Python package `{name}` is missing; removing another package of this name may have deleted it"
    try:
        is_own = Path(found.origin).read_bytes().startswith(_MARK)
    except OSError:
        is_own = False
    return None if is_own else f"the Python package `{name}` is not Evenkeel's: {found.origin}"
