"""Which files belong to a source. The rules are the same for directories, links and git repositories.

- A spec file has one of ``SUFFIXES``. A JSON file is a spec only if it names the API version and is not a JSON schema,
  such as the one that ``evenkeel schema`` writes.
- A link must lead to a spec file inside the source. Otherwise, an error could display lines of any file.
- A link without a target is an error, unless its name shows that it is meant for another kind of file.
- A first-boot file must be in the directory of its spec or below it, and is not reached through links. Otherwise,
  a spec could pass on a file of another team.
"""

from __future__ import annotations

import posixpath
import re

from controller.spec.model.fleet import API_VERSION
from controller.spec.payload import TOO_LARGE
from controller.spec.yaml.source import FileRefusedError
from providers.encodings import NotTextError, decode_text
from providers.limits import MAX_CUSTOM_DATA_BYTES

SUFFIXES = (".yaml", ".yml", ".json")
MAX_REFERENCED_BYTES = MAX_CUSTOM_DATA_BYTES

_OTHER_FILES = (".json", ".md", ".txt", ".sh", ".ps1", ".py", ".tf", ".bicep", ".log", ".bak")
_API_VERSION = re.compile(rf'"apiVersion"\s*:\s*"{API_VERSION.partition("/")[0]}/', re.IGNORECASE)
_JSON_SCHEMA = re.compile(r'\{\s*"\$schema"\s*:\s*"https?://json-schema\.org/')


def is_spec_name(path: str) -> bool:
    """Whether a file in a directory may be a spec."""
    return path.lower().endswith(SUFFIXES)


def is_json(path: str) -> bool:
    """Whether a file is JSON by its name. Such files are often no specs, so that problems in reading them are ignored."""
    return path.lower().endswith(".json")


def may_lead_to_specs(path: str) -> bool:
    """Whether a link without a target may be meant for a spec or a directory of specs, so that fleets are missing."""
    return not path.lower().endswith(_OTHER_FILES)


def is_other_json(path: str, content: bytes | None) -> bool:
    """Whether a file is a JSON file that is not a spec. ``content`` is None if it is too large for one."""
    if not is_json(path):
        return False
    if content is None:
        return True
    try:
        text = decode_text(content)
    except NotTextError:
        return True
    return _API_VERSION.search(text) is None or _JSON_SCHEMA.match(text) is not None


def check_link_target(path: str) -> None:
    """Raise ``FileRefusedError`` if a link among the specs leads to ``path``, which is no spec file."""
    if not is_spec_name(path):
        raise FileRefusedError("is a link to a file that is not a spec")


def first_boot_path(folder: str, relative: str) -> str:
    """Return the path of a first-boot file that a spec in ``folder`` names. Raises ``FileRefusedError``."""
    if relative.startswith("/") or "\0" in relative:
        raise FileRefusedError("must be given by a relative path")
    path = posixpath.normpath(posixpath.join(folder, relative))
    if path == (folder or "."):
        raise FileRefusedError("is not a regular file")
    inside = (
        path.startswith(f"{folder.rstrip('/')}/")
        if folder
        else not path.startswith("../") and path != ".."
    )
    if not inside:
        raise FileRefusedError("is outside the directory of the spec")
    return path


def too_large() -> FileRefusedError:
    """Return the error for a first-boot file that Azure does not accept."""
    return FileRefusedError(TOO_LARGE)
