"""Recognize documents beside specs that describe no fleet: Kubernetes objects, cloud-init files, scenarios and others.

A document that may be a damaged spec is never one of them. If in doubt, it counts as a broken spec, because a spec
that seems to be missing freezes its fleet.
"""

from __future__ import annotations

import re
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.model.fleet import API_VERSION, DEFAULTS_KIND, KIND
from controller.spec.yaml.nodes import MappingNode, SequenceNode, is_null, text_at
from controller.spec.yaml.source import Problem

if TYPE_CHECKING:
    from controller.spec.yaml.nodes import Node
    from controller.spec.yaml.syntax import Composed, Document

OTHER_KINDS = frozenset({"Scenario"})
"""Kinds of Evenkeel documents that may be in a spec directory and are used by other commands."""

_TOP_LEVEL = frozenset({"apiversion", "kind", "metadata", "spec"})
_GROUP = API_VERSION.partition("/")[0]
_FLEET = re.compile(
    rf"{_GROUP}/|^[ \t]*[\"']?kind[\"']?\s*:\s*[\"']?{KIND}\b", re.IGNORECASE | re.MULTILINE
)
_KEY = re.compile(r"^[\"']?([A-Za-z_][\w.-]*+)[\"']?[ \t]*+:(?=\s|$)", re.MULTILINE)
_CLOUD_INIT = re.compile(
    r"(?:## template: jinja\s+)?#(?:cloud-config|cloud-boothook|include|part-handler|!)"
)
_KUSTOMIZATIONS = frozenset({"kustomization.yaml", "kustomization.yml", "kustomization"})


def ignored_file(path: str, text: str, composed: Composed) -> tuple[Problem, ...] | None:
    """Return the warnings for a file that describes no fleet; None if it describes one or may do so."""
    documents = [document for document in composed.documents if not is_empty(document)]
    roots = [document.root for document in documents]
    if len(roots) == 1 and text_at(roots[0], ("kind",)) == DEFAULTS_KIND:
        # The warning is dropped if a spec names the file.
        return None if composed.ended_early else (_UNUSED_DEFAULTS,)
    if _FLEET.search(text) is not None:
        is_other = bool(roots) and not composed.problems and all(map(is_other_kind, roots))
        return () if is_other else None
    if _CLOUD_INIT.match(text) or PurePosixPath(path).name.lower() in _KUSTOMIZATIONS:
        return ()
    rest = [document for document in documents if not is_other_kind(document.root)]
    if not roots or not all(_is_unrelated(document, text) for document in rest):
        return None
    return (_IGNORED,) if rest and not path.lower().endswith(".json") else ()


def is_empty(document: Document) -> bool:
    """Whether a valid document has no content."""
    return document.valid and document.root is not None and is_null(document.root)


def is_other_kind(root: Node | None) -> bool:
    """Whether this is a Kubernetes object, or an Evenkeel document that is not a fleet, such as a scenario."""
    version, kind = text_at(root, ("apiVersion",)), text_at(root, ("kind",))
    if version is None or kind is None:
        return False
    if version == API_VERSION:
        return kind in OTHER_KINDS
    group = version.partition("/")[0].lower()
    # Others have a kind `Fleet` too, such as `agones.dev/v1`. Their groups are the names of domains.
    is_domain = "." in group and "/" in version and _GROUP not in group
    return group != _GROUP and (is_domain or kind.lower() != KIND.lower())


def _is_unrelated(document: Document, text: str) -> bool:
    """Whether a document has nothing in common with a spec. An invalid one must have other keys to show that."""
    root = document.root
    if document.valid and isinstance(root, SequenceNode):
        return True
    is_mapping = document.valid and isinstance(root, MappingNode)
    keys = root.entries if is_mapping and isinstance(root, MappingNode) else _KEY.findall(text)
    return bool(keys) and _TOP_LEVEL.isdisjoint(key.lower() for key in keys)


_IGNORED = Problem(
    Code.IGNORED,
    "the file contains no fleet and is ignored",
    help=f"a spec starts with `apiVersion: {API_VERSION}` and `kind: {KIND}`",
    severity=Severity.WARNING,
)
_UNUSED_DEFAULTS = Problem(
    Code.DEFAULTS,
    "none of these specs uses the defaults in this file",
    help="name the file in `spec.defaults` of each fleet that should have them",
    severity=Severity.WARNING,
)
