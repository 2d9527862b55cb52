"""Turns a draft into a valid spec. What a spec cannot contain is left out, with a comment."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from controller.importing.commented_yaml import quoted, scalar, yaml_lines
from controller.importing.inventory import CannotImportError
from controller.spec.azure.unsupported import FEATURES
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile

if TYPE_CHECKING:
    from controller.importing.commented_yaml import Comment, Path
    from controller.importing.inventory import Fields
    from controller.spec.diagnostic import Diagnostic
    from controller.spec.values import Fleet

_OPTIONAL = frozenset({"template", "tags", "placement", "spot"})
"""Sections of which fields may be left out. They apply only to new VMs."""
_ASSOCIATIONS = frozenset({"backup", "dataCollectionRules"})
"""Sections that may be left out as a whole."""
_NEEDED = frozenset({"sshPublicKeys", "dataDisks", "network", "nics", "identity", "extensions"})
"""Fields of a template without a part of which new VMs may not work."""
_REQUIRED = frozenset({"image", "subnet"})


@dataclass(slots=True)
class Draft:
    """A spec that is not validated yet. ``warnings`` are printed, and are also its first comments.

    ``remarks`` say what new VMs do not get. They are printed, too, and are comments beside their fields.
    """

    document: Fields
    comments: list[Comment] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    remarks: list[Comment] = field(default_factory=list)

    @property
    def spec(self) -> Fields:
        """The section ``spec``."""
        found: Fields = self.document["spec"]
        return found

    def suspend(self, why: str) -> None:
        """Make the spec change nothing until a person has looked at it."""
        self.spec["suspend"] = True
        self.warnings.append(f"The fleet is suspended: {why}. Then remove `suspend`")


@dataclass(frozen=True, slots=True)
class ImportedSpec:
    """The text of a valid spec, the fleet that it describes, and what its user must know."""

    text: str
    fleet: Fleet
    warnings: tuple[str, ...]


def finish(draft: Draft) -> ImportedSpec:
    """Write and validate a draft, and remove its invalid fields. Raises ``CannotImportError``."""
    name = draft.document["metadata"]["name"]
    # Each round removes a field or allows a feature.
    while True:
        comments = [
            *draft.comments,
            *draft.remarks,
            *(((), f"Warning: {one}") for one in draft.warnings),
        ]
        lines = yaml_lines(draft.document, [(path, _sentence(one)) for path, one in comments])
        text = "".join(f"{line}\n" for line, _ in lines)
        compiled = compile_specs([SourceFile(f"{name}.yaml", text.encode())])
        if not compiled.errors:
            said = (*draft.warnings, *(_in_pool(draft, *remark) for remark in draft.remarks))
            return ImportedSpec(text, compiled.fleets[0], said)
        error = compiled.errors[0]
        path = lines[error.line - 1][1] if 0 < error.line <= len(lines) else ()
        if not _allow(draft, error) and not _leave_out(draft, path, error):
            raise CannotImportError(
                f"no valid spec describes the fleet {name}: {_dotted(path) or 'spec'}: {error.message} ({error.code})",
                error.help,
            )


def _in_pool(draft: Draft, path: Path, words: str) -> str:
    is_of_pool = path[1:2] == ("pools",)
    return f"Pool {draft.spec['pools'][path[2]]['name']}: {words}" if is_of_pool else words


def _sentence(words: str) -> str:
    """A command at the end gets no full stop, so that it can be copied."""
    return words if re.search(r": `az [^`]*`$", words) else f"{words}."


def _allow(draft: Draft, error: Diagnostic) -> bool:
    """Allow a feature that the VMs use already."""
    feature, allowed = FEATURES.get(error.code), draft.spec["azure"].get("allow", [])
    if feature is None or feature in allowed:
        return False
    draft.spec["azure"]["allow"] = [*allowed, feature]
    return True


def _leave_out(draft: Draft, path: Path, error: Diagnostic) -> bool:
    if path == ("spec", "tags") and draft.spec["tags"]:
        path = (*path, next(reversed(draft.spec["tags"])))
    is_association = len(path) > 1 and path[1] in _ASSOCIATIONS
    path = path[:2] if is_association else path
    inner = path[3:] if path[1:2] == ("pools",) else path[1:]
    is_size = inner[:1] == ("sizes",) and len(inner) == 2
    is_optional = len(inner) > 1 and inner[0] in _OPTIONAL and inner[1:] != ("network",)
    is_required = inner[:1] == ("template",) and not _REQUIRED.isdisjoint(inner[1:3])
    if is_required or not (is_size or is_optional or is_association):
        return False
    parent: Any = draft.document
    for step in path[:-1]:
        parent = parent[step]
    del parent[path[-1]]
    if inner[0] == "template" and inner[1] in _NEEDED:
        pool: Any = draft.spec["pools"][path[2]] if path[1] == "pools" else draft.spec
        entries = [*pool["template"].pop("missing", ()), _dotted(inner[1:])]
        pool["template"] = {"missing": list(dict.fromkeys(entries)), **pool["template"]}
    draft.warnings.append(
        f"{_dotted(path)} is left out, because a spec cannot have it ({error.code}): {quoted(error.message)}"
    )
    return True


def _dotted(path: Path) -> str:
    return ".".join(map(scalar, path))
