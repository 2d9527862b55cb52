"""Reads and compiles specs for a command, and reports their errors on stderr."""

from __future__ import annotations

from bisect import bisect, insort
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from controller.cli.config.current import configured_hooks, configured_metrics, remember_fleets
from controller.cli.output.diagnostics import render_text
from controller.cli.output.exit_codes import CommandError
from controller.core.acceptance import labels
from controller.core.acceptance.accepted_specs import key_of
from controller.engine.hooks.hook_definition import undefined_hooks
from controller.engine.metric_sources.spec_check import check_metrics, metric_warnings
from controller.sources.allowed_groups import restrict
from controller.sources.first_boot_files import read_referenced_file
from controller.sources.spec_files import missing_fleet, read_sources
from controller.spec.compile import compile_specs
from controller.spec.diagnostic import sort_diagnostics

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from controller.cli.output.printer import Printer
    from controller.spec.compile import BrokenSpec
    from controller.spec.diagnostic import Diagnostic
    from controller.spec.used_groups import AllowedGroup
    from controller.spec.values import Fleet


@dataclass(frozen=True, slots=True)
class Loaded:
    """The specs at some paths: valid fleets, invalid specs, all diagnostics, the number of files, and the paths that could not be read."""

    fleets: tuple[Fleet, ...]
    broken: tuple[BrokenSpec, ...]
    diagnostics: tuple[Diagnostic, ...]
    files: int
    unread: tuple[str, ...] = ()

    @property
    def has_errors(self) -> bool:
        """Whether a file could not be read or a spec is invalid."""
        return any(diagnostic.is_error for diagnostic in self.diagnostics)


def read_specs(paths: Sequence[str], allowed: Sequence[AllowedGroup] = ()) -> Loaded:
    """Read and compile all specs at these paths. Errors in them are returned as diagnostics.

    ``allowed`` are the resource groups that they may use; all if there are none.
    """
    # If some files cannot be read, the others are still compiled, to report all errors in one run.
    sources = read_sources(paths)
    compiled = restrict(compile_specs(sources.files, read_referenced_file), allowed)
    if (metrics := configured_metrics()) is not None:
        compiled = check_metrics(compiled, metrics)
    fleets = labels.labelled(compiled.fleets, _names_of(compiled.broken))
    unread = tuple(one.file for one in sources.diagnostics if one.is_error)
    remember_fleets(fleets, (*unread, *(one.file for one in compiled.broken)))
    return Loaded(
        fleets=fleets,
        broken=compiled.broken,
        diagnostics=sort_diagnostics(
            [
                *sources.diagnostics,
                *compiled.diagnostics,
                *missing_fleet(paths, sources, compiled),
            ]
        ),
        files=len(sources.files),
        unread=unread,
    )


def _names_of(broken: Sequence[BrokenSpec]) -> dict[str, str]:
    return {one.scale_set_id or one.source: one.name for one in broken if one.name}


def load_specs(
    paths: Sequence[str],
    printer: Printer,
    allowed: Sequence[AllowedGroup] = (),
    *,
    names: Sequence[str] = (),
) -> Loaded:
    """Read specs and report their errors and warnings on stderr. The command continues with the valid ones.

    With ``names`` of fleets, each of which can be followed by that of a VM, only their specs are reported.
    """
    specs = read_specs(paths, allowed)
    shown = _concerning(specs, names)
    if shown.diagnostics:
        printer.message(render_text(shown.diagnostics, color=printer.err.colour))
    if shown.broken:
        printer.message(f"evenkeel: {_frozen(len(shown.broken))}")
    return specs


def only_of(specs: Loaded, sources: Collection[str]) -> Loaded:
    """Return the diagnostics and invalid specs of the documents that begin at these places, each ``FILE:LINE``."""
    starts: dict[str, list[int]] = {}
    for source in (*(one.source for one in specs.fleets), *(one.source for one in specs.broken)):
        file, _, line = source.rpartition(":")
        insort(starts.setdefault(file, []), int(line))

    def document_of(diagnostic: Diagnostic) -> str:
        lines = starts.get(diagnostic.file, [0])
        return f"{diagnostic.file}:{lines[max(bisect(lines, diagnostic.line) - 1, 0)]}"

    return replace(
        specs,
        broken=tuple(one for one in specs.broken if one.source in sources),
        diagnostics=tuple(one for one in specs.diagnostics if document_of(one) in sources),
    )


def _concerning(specs: Loaded, names: Sequence[str]) -> Loaded:
    if not names:
        return specs
    places: dict[str, list[str]] = {}
    for fleet in specs.fleets:
        for form in forms_of(fleet):
            places.setdefault(form, []).append(fleet.source)
    for one in specs.broken:
        places.setdefault(one.name or "", []).append(one.source)
    places.pop("", None)
    found = [places.get(name) or places.get(name.rpartition("/")[0], []) for name in names]
    if all(found):
        return only_of(specs, {source for sources in found for source in sources})
    # A fleet that is not found can be in any spec that is not understood.
    return replace(specs, diagnostics=tuple(one for one in specs.diagnostics if one.is_error))


def warn_about_hooks(fleets: Sequence[Fleet], printer: Printer) -> None:
    """Report on stderr the hooks and metrics of specs that do not fit the config file."""
    found = undefined_hooks(fleets, configured_hooks())
    if any(pool.autoscale or one.scale_in.idle_metric for one in fleets for pool in one.pools):
        found += metric_warnings(fleets, configured_metrics())
    for sentence in found:
        printer.message(f"evenkeel: warning: {sentence}")


def select_fleets(
    specs: Loaded, names: Sequence[str], *, of_instances: bool = False
) -> tuple[Fleet, ...]:
    """Return the fleets with these names, or all if there are no names. Raises ``CommandError`` for an unknown name.

    A name without its group selects all fleets that have it.
    ``of_instances``: a name can be followed by that of a VM.
    """
    if not specs.fleets and not names:
        raise CommandError("no valid specs found", hint="fix the errors above")
    known = {name for fleet in specs.fleets for name in forms_of(fleet)}
    if of_instances:
        names = [one if one in known else one.rpartition("/")[0] or one for one in names]
    for name in names:
        if name not in known:
            raise _absent(name, specs)
    named = (one for name in names for one in specs.fleets if name in forms_of(one))
    return tuple({one.ref.id: one for one in named}.values()) or specs.fleets


def select_one(specs: Loaded, name: str) -> Fleet:
    """Return the fleet with this name, for a command that changes it. Raises ``CommandError`` if there are several.

    A fleet whose spec is invalid counts: it may be the one that is meant.
    """
    found = select_fleets(specs, (name,))
    invalid = [f"{one.source} (invalid)" for one in specs.broken if one.name == name]
    if len(found) > 1 or invalid:
        titles = ", ".join([*(one.title for one in found), *invalid])
        raise CommandError(f"several fleets are called {name}", hint=f"name one of them: {titles}")
    return found[0]


def forms_of(fleet: Fleet) -> tuple[str, ...]:
    """Return how a fleet can be called; a daemon accepts the same."""
    return labels.forms_of(fleet.name, key_of(fleet))


def _frozen(count: int) -> str:
    if count == 1:
        return "1 spec is invalid; its fleet is not changed"
    return f"{count} specs are invalid; their fleets are not changed"


def _absent(name: str, specs: Loaded) -> CommandError:
    for one in specs.broken:
        if one.name == name:
            message = f"the spec of fleet {name} is invalid ({one.source})"
            return CommandError(message, hint="fix the errors above")
    return CommandError(f"fleet {name} not found in the specs", hint=_present(specs))


def _present(specs: Loaded) -> str:
    names = ", ".join(fleet.title for fleet in specs.fleets)
    if names:
        return f"known fleets: {names}"
    return "set the directory of your specs with --specs or EVENKEEL_SPECS"
