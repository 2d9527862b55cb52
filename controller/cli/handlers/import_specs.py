"""Describes scale sets as specs, and prints or saves them. Nothing is written before all have been read."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING

from controller.cli.handlers.azure_reader import need_azure, only_subscription, read_azure
from controller.cli.handlers.import_request import inventories_of_file
from controller.cli.handlers.new_files import write_new_specs
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.printer import write
from controller.cli.output.suggested_command import suggested_command
from controller.core.model.phrases import counted
from controller.importing.adoption_check import checked
from controller.importing.commented_yaml import visible
from controller.importing.fleet_spec import describe, fleet_name, managing_fleet
from controller.importing.inventory import (
    AVAILABILITY_SETS,
    SETS,
    CannotImportError,
    UnsuitableError,
    text,
)
from controller.importing.old_sets import is_old, kind_of, set_id
from controller.importing.terraform_removal import removed_blocks
from controller.importing.valid_spec import finish
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.base import ScaleSetRef
from providers.errors import Forbidden

if TYPE_CHECKING:
    from controller.cli.handlers.import_request import ImportRequest, Target
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from controller.importing.inventory import Inventory
    from controller.importing.reading import Reader
    from controller.importing.valid_spec import Draft, ImportedSpec


def import_sets(request: ImportRequest, source: ProviderOptions, printer: Printer) -> int:
    """Run ``import``. Raises ``CommandError``."""
    run = _Import(request, request.target(), printer)
    try:
        if request.file and source.provider != "azure":
            run.from_file()
        else:
            need_azure(source, "import")
            printer.message(f"evenkeel: {source.sentence}")
            read_azure(source, run.from_azure)
    except CannotImportError as error:
        raise CommandError(visible(str(error)), hint=visible(error.hint)) from error
    if not run.specs:
        raise CommandError("there is no scale set to import; nothing was written")
    if request.output_dir is None:
        _print(run.specs)
    else:
        files = {Path(request.output_dir, f"{one.fleet.name}.yaml"): one.text for one in run.specs}
        write_new_specs(request.output_dir, files, "move it away, or choose another --output-dir")
    _report(run.specs, request.output_dir, printer, is_read=source.provider == "azure")
    if removed := removed_blocks(run.sources).rstrip("\n"):
        # Standard output has either the specs or these.
        if request.output_dir is None:
            printer.message(f"\n{removed}")
        else:
            write(removed)
    return Exit.DONE


@dataclass(slots=True)
class _Import:
    request: ImportRequest
    target: Target
    printer: Printer
    specs: list[ImportedSpec] = field(default_factory=list)
    sources: list[Inventory] = field(default_factory=list)

    def from_file(self) -> None:
        found = inventories_of_file(self.request, self.target)
        # Flexible scale sets get the first choice of names.
        for inventory in sorted(found, key=lambda one: is_old(one.scale_set)):
            try:
                self.specs.append(self._finished(inventory))
                self.sources.append(inventory)
            except UnsuitableError as error:
                self._skip(error)

    async def from_azure(self, reader: Reader) -> None:
        check = not self.request.ignore_capacity
        for (ref, kind), in_file in (await self._sets(reader)).items():
            try:
                found = await reader.inventory(ref, check_capacity=check, kind=kind)
                if in_file is not None:
                    warnings = (*in_file.warnings, *found.warnings)
                    found = replace(
                        found, warnings=warnings, secrets=in_file.secrets, declared=in_file
                    )
                self.specs.append(
                    await _checked_migration(self._finished(found), found, reader)
                    if is_old(found.scale_set)
                    else await checked(self._draft(found), reader.provider, reader.clock)
                )
                self.sources += filter(None, [in_file])
            except UnsuitableError as error:
                self._skip(error)

    async def _sets(self, reader: Reader) -> dict[tuple[ScaleSetRef, str], Inventory | None]:
        """Return the sets to read and their types, with what a file says about them."""
        target = self.target
        if not target.subscription and not self.request.names_subscription:
            target = replace(target, subscription=await only_subscription(reader))
        if self.request.file:
            in_file = inventories_of_file(self.request, target)
            return {(one.ref, kind_of(text(one.scale_set, "id"))): one for one in in_file}
        place = target.subscription, target.group
        if target.name:
            ref = ScaleSetRef(*place, target.name, "")
            return {(ref, target.kind or await _kind_by_name(ref, reader)): None}
        found = [
            *((one, SETS) for one in await reader.scale_sets(*place)),
            *((one, AVAILABILITY_SETS) for one in await self._availability_sets(reader, *place)),
        ]
        if not found:
            raise CannotImportError(
                f"the resource group {target.group} has no scale set, or does not exist",
                f"check its name, and that the subscription is {target.subscription}",
            )
        return dict.fromkeys(found)

    async def _availability_sets(
        self, reader: Reader, subscription: str, group: str
    ) -> list[ScaleSetRef]:
        """The role that manages fleets does not allow reading them."""
        try:
            return await reader.availability_sets(subscription, group)
        except Forbidden:
            self._skip(UnsuitableError("availability sets, which the identity may not list"))
            return []

    def _finished(self, inventory: Inventory) -> ImportedSpec:
        """An old set, or one that only its VMs mention, does not keep the others from being imported."""
        try:
            return finish(self._draft(inventory))
        except CannotImportError as error:
            if is_old(inventory.scale_set) or not inventory.scale_set:
                raise UnsuitableError(str(error), error.hint) from error
            raise

    def _draft(self, inventory: Inventory) -> Draft:
        if not self.target.name and (fleet := managing_fleet(inventory)):
            raise UnsuitableError(
                f"the fleet {fleet} manages the scale set {inventory.ref.name} already"
            )
        name = first = self.request.name or fleet_name(inventory)
        taken, count = {one.fleet.name for one in self.specs}, 1
        while name in taken:
            count += 1
            name = f"{first[:31]}-{count}"
        draft = describe(inventory, name)
        if is_old(inventory.scale_set) and not (self.target.name or inventory.file):
            # Applying the specs of a whole group must only change tags.
            draft.suspend("it would create a scale set. Decide whether to migrate the old one")
        return draft

    def _skip(self, error: UnsuitableError) -> None:
        """One of several scale sets is skipped. If it was asked for by name, that is an error."""
        if self.target.name:
            raise error
        words = "; ".join(filter(None, (f"skipped: {error}", error.hint)))
        self.printer.message(self.printer.err.wrap(visible(words), "  ", first=""))


async def _kind_by_name(ref: ScaleSetRef, reader: Reader) -> str:
    """A name means an availability set only if no scale set has it."""
    is_old_set = not await reader.exists(ref.id) and await reader.exists(
        set_id(ref, AVAILABILITY_SETS)
    )
    return AVAILABILITY_SETS if is_old_set else SETS


async def _checked_migration(
    imported: ImportedSpec, old: Inventory, reader: Reader
) -> ImportedSpec:
    """Return a spec, unless its migration has begun or the name of its scale set is taken."""
    if await reader.exists(imported.fleet.ref.id):
        raise UnsuitableError(
            f"{old.ref.name} would migrate to the scale set {imported.fleet.ref.name}, which exists already",
            "use the spec of that scale set, or choose another --name",
        )
    return imported


def _print(specs: list[ImportedSpec]) -> None:
    whole = "---\n".join(one.text for one in specs)
    errors = compile_specs([SourceFile("specs.yaml", whole.encode())]).errors if specs[1:] else ()
    if errors:
        raise CommandError(
            f"the specs do not fit into one file: {errors[0].message}", hint="add --output-dir DIR"
        )
    # Secrets were left out. Masking more would change what the spec says.
    write(whole.rstrip("\n"))


def _report(
    specs: list[ImportedSpec], folder: str | None, printer: Printer, *, is_read: bool
) -> None:
    for one in specs:
        fleet = one.fleet
        place = "" if folder is None else f", in {Path(folder, f'{fleet.name}.yaml')}"
        work = (
            f"migrates from {visible(fleet.migration.name)} to {counted(fleet.replicas, 'new VM')}"
            if fleet.migration
            else f"{counted(len(fleet.adopt), 'VM')} to adopt"
        )
        printer.message(f"{fleet.name}: {work}{place}")
        for warning in one.warnings:
            printer.message(_wrapped(visible(warning), printer))
    more = ("--dry-run",) if is_read else ("--provider", "azure", "--dry-run")
    command = suggested_command("reconcile", folder or "FILE", options=more)
    printer.message(f"\nNothing was changed. Read the comments, then show the plan:\n  {command}")


def _wrapped(warning: str, printer: Printer) -> str:
    """Wrap a warning. A command at its end gets a line of its own, so that it can be copied."""
    words, _, command = warning.partition(": `az ")
    # With a second beginning, one of them is text from the source.
    if not command.endswith("`") or ": `az " in command:
        return printer.err.wrap(warning, "    ", first="  warning: ")
    return f"{printer.err.wrap(f'{words}:', '    ', first='  warning: ')}\n      az {command[:-1]}"
