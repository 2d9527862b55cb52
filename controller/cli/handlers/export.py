"""Prints the resources of fleets. Nothing is printed before all have been read."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.cli.handlers.azure_reader import need_azure, read_azure
from controller.cli.handlers.observe_fleets import prepare
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.printer import write
from controller.core.model.phrases import some
from controller.core.model.tags import is_owned, lower_case
from controller.importing.commented_yaml import visible
from controller.importing.export import arm_ids, exported_resources, import_blocks
from controller.importing.inventory import CannotImportError, mapping, text
from controller.importing.old_sets import is_old

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from controller.importing.export import Exported
    from controller.importing.inventory import Inventory
    from controller.importing.reading import Reader


def export_fleets(
    names: Sequence[str], form: str, paths: Sequence[str], source: ProviderOptions, printer: Printer
) -> int:
    """Run ``export``. Raises ``CommandError``."""
    need_azure(source, "export")
    prepared = prepare(paths, source, printer, names=names)
    if prepared.faulty:
        raise CommandError("nothing was exported", hint="fix the errors above, or name the fleets")

    async def read(reader: Reader) -> list[Inventory]:
        found = [await reader.inventory(one.ref, check_capacity=False) for one in prepared.fleets]
        if old := [one.ref.name for one in found if is_old(one.scale_set)]:
            raise CannotImportError(f"Evenkeel cannot manage {some(old)}: it is not Flexible")
        return found

    try:
        inventories = read_azure(source, read)
    except CannotImportError as error:
        raise CommandError(
            visible(str(error)), hint="nothing was exported; name the other fleets"
        ) from error
    resources = [one for inventory in inventories for one in _managed(inventory, printer)]
    if form == "ids":
        write("\n".join(map(visible, arm_ids(resources))))
    else:
        write(import_blocks(resources, with_resources=form == "terraform-config").rstrip("\n"))
    return Exit.DONE


def _managed(inventory: Inventory, printer: Printer) -> list[Exported]:
    ref = inventory.ref
    owned = {
        text(vm, "name"): is_owned(ref, lower_case(mapping(vm, "tags"))) for vm in inventory.vms
    }
    others = [name for name, is_managed in owned.items() if not is_managed]
    if others:
        printer.message(
            visible(f"{ref.name}: left out, because Evenkeel does not manage them: {some(others)}")
        )
    return list(exported_resources(inventory, owned.keys() - others))
