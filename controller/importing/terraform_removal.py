"""Says how Terraform lets go of the scale sets that Evenkeel takes over, without deleting anything."""

from __future__ import annotations

import re
import shlex
from typing import TYPE_CHECKING

from controller.importing.commented_yaml import visible
from controller.importing.hcl import Block, Code, block
from controller.importing.inventory import text

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Mapping

    from controller.importing.inventory import Inventory, Resource

INSTANCE_KEY = r'\[(?:"(?:[^"\\]|\\.)*"|[0-9]+)\]'
_BLOCK = re.compile(r"[\w-]+(?:\.[\w-]+)+")
_OWNERS = ("virtual_machine_id", "source_vm_id", "network_interface_id", "target_resource_id")
"""Arguments by which a resource with an id of its own belongs to a VM or the set, such as a backup or an autoscale setting."""
_BLOCKS = """\
# Put these blocks in the root module (Terraform 1.7 or newer), and delete the resource blocks that they name.
# `terraform apply` then forgets these resources and destroys nothing.
"""
_COMMANDS = """\
# These instances share their resource block with others that stay, and `removed` can only name a whole block.
# Take them out of `count` or `for_each` so that the others keep their keys, and run this before the next apply:
"""


def addresses_of(inventory: Inventory, resources: Mapping[str, Resource]) -> dict[str, bool]:
    """Return whether each resource is the scale set, one of its VMs or a part of them. Both are by address."""
    own = {one.lower() for one in inventory.own_ids() if one}

    def is_part(attributes: Resource) -> bool:
        # The id of an extension or an association begins with that of its parent.
        parts = text(attributes, "id").partition("|")[0].split("/")
        parents = ("/".join(parts[: count + 1]) for count in range(len(parts)))
        owners = (text(attributes, one) for one in _OWNERS)
        return any(one.lower() in own for one in (*parents, *owners))

    return {address: is_part(attributes) for address, attributes in resources.items()}


def removed_blocks(inventories: Iterable[Inventory]) -> str:
    """Return a Terraform file that forgets these scale sets; empty if Terraform manages none of them."""
    leaving: dict[str, None] = {}
    everything: set[str] = set()
    for one in inventories:
        leaving |= {address: None for address, is_part in one.addresses.items() if is_part}
        everything.update(one.addresses)
    staying = {_block_of(one) for one in everything - leaving.keys()}
    whole = [
        one
        for one in dict.fromkeys(map(_block_of, leaving))
        if one not in staying and _BLOCK.fullmatch(one)
    ]
    lifecycle = Block({"destroy": False})
    blocks = [block("removed", {"from": Code(one), "lifecycle": lifecycle}) for one in whole]
    single = [one for one in leaving if _block_of(one) not in whole]
    return "\n".join([*([_BLOCKS] if blocks else []), *blocks, *_commands(single)])


def _block_of(address: str) -> str:
    return re.sub(INSTANCE_KEY, "", address)


def _commands(addresses: Collection[str]) -> Iterator[str]:
    if addresses:
        yield f"{_COMMANDS}#   terraform state rm {visible(shlex.join(addresses))}\n"
