"""The resource groups that specs may use. The operator chooses them, for all specs or for those in one path."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.sources.base import Snapshot
from controller.spec.compile import BrokenSpec, SpecSet
from controller.spec.diagnostic import Diagnostic, Severity, sort_diagnostics
from controller.spec.error_codes import Code
from controller.spec.used_groups import AllowedGroup, own_group, used_groups
from providers.moved import forward

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from controller.sources.base import Revision, SourceReadError, SpecSource, Watched
    from controller.spec.values import Fleet


def restrict(specs: SpecSet, allowed: Sequence[AllowedGroup]) -> SpecSet:
    """Turn specs that use other groups into invalid ones, whose fleets are frozen. Without rules all groups are allowed."""
    if not allowed:
        return specs
    refused = {
        fleet.source: _diagnostic(fleet, found)
        for fleet in specs.fleets_by_scale_set
        if (found := _other_groups(fleet, allowed))
    }
    return refuse(specs, {source: [one] for source, one in refused.items()})


def refuse(specs: SpecSet, refused: Mapping[str, Sequence[Diagnostic]]) -> SpecSet:
    """Turn specs into invalid ones. ``refused`` has their errors, by the ``source`` of the fleet."""
    errors = [one for several in refused.values() for one in several]
    broken = [_broken(one) for one in specs.fleets if one.source in refused]
    broken += [
        replace(one, fleet=None) if one.fleet and one.fleet.source in refused else one
        for one in specs.broken
    ]
    return replace(
        specs,
        fleets=tuple(one for one in specs.fleets if one.source not in refused),
        broken=tuple(sorted(broken, key=lambda one: (one.file, one.line))),
        diagnostics=sort_diagnostics([*specs.diagnostics, *errors]),
    )


@dataclass(frozen=True, slots=True)
class RestrictedSource:
    """A source whose specs may use only some resource groups. ``check`` refuses specs for other reasons."""

    source: SpecSource
    allowed: tuple[AllowedGroup, ...]
    check: Callable[[SpecSet], SpecSet] | None = None

    @property
    def root(self) -> str:
        """The path of the source."""
        return self.source.root

    def read(self) -> Snapshot | SourceReadError:
        """Read a revision, and check the groups."""
        found = self.source.read()
        if isinstance(found, Snapshot):
            specs = restrict(found.specs, self.allowed)
            return replace(found, specs=self.check(specs) if self.check else specs)
        return found

    def watched(self) -> Watched:
        """Return the watched directories."""
        return self.source.watched()

    def descends(self, older: Revision, newer: Revision) -> bool | None:
        """Compare two revisions."""
        return self.source.descends(older, newer)


def _other_groups(fleet: Fleet, allowed: Sequence[AllowedGroup]) -> list[str]:
    file = fleet.source.rpartition(":")[0]
    rules = [one for one in allowed if one.applies_to(file)]
    groups = dict.fromkeys([own_group(fleet), *used_groups(fleet)])
    return [
        f"{group.name} of subscription {group.subscription}"
        for group in groups
        if not any(one.matches(group) for one in rules)
    ]


def _diagnostic(fleet: Fleet, groups: Sequence[str]) -> Diagnostic:
    file, _, line = fleet.source.rpartition(":")
    return Diagnostic(
        code=Code.GROUP_NOT_ALLOWED,
        severity=Severity.ERROR,
        message=f"this spec may not use the resource group {' and '.join(groups)}",
        file=file,
        line=int(line),
        column=1,
        end_column=1,
        help="use resources of other groups, or ask the operator to allow it with --allow-group",
    )


def _broken(fleet: Fleet) -> BrokenSpec:
    file, _, line = fleet.source.rpartition(":")
    return BrokenSpec(fleet.name, fleet.ref.id.lower(), file, int(line), labels=fleet.labels)


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
