"""The gate for the old VMs of a migration. They are no members, so they have a ledger of their own, with the same budget."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from controller.core.migration.state import budget_of, is_on, may_serve, protection
from controller.core.model.disruptions import Migrate
from controller.core.model.reasons import Reason
from providers.migration import OldVmChange

if TYPE_CHECKING:
    from collections.abc import Iterable

    from controller.core.migration.state import State
    from providers.migration import OldVm, OldVmAction


@dataclass(slots=True)
class OldSetGate:
    """The old VMs that are on, may serve and certainly serve, while a plan chooses which ones it can do without."""

    state: State
    needed: int
    on: set[str]
    possible: set[str]
    serving: set[str]

    @classmethod
    def open(cls, state: State, marked: Iterable[OldVm], new: int) -> OldSetGate:
        """Return the gate while ``new`` VMs of the fleet are available."""
        _, may_be_missing = budget_of(state.fleet)
        # The last old VM stays until a new one serves, whatever the budget allows.
        at_least = 0 if new else 1
        # Marked VMs count as serving at first, so that it is checked again whether they can be spared.
        marked_and_working = {vm.name for vm in marked if state.works(vm)}
        return cls(
            state,
            needed=max(state.old_needed(new + may_be_missing), at_least),
            on={vm.name for vm in state.vms if is_on(vm)},
            possible={vm.name for vm in state.vms if may_serve(vm)},
            serving={vm.name for vm in state.serving()} | marked_and_working,
        )

    def admit(self, vm: OldVm) -> bool:
        """Count a VM as out of service, if nothing protects it and enough others are left."""
        groups = (self.serving, self.possible, self.on)
        peers = next((group for group in groups if vm.name in group), self.on)
        if protection(self.state, vm) or len(peers - {vm.name}) < self.needed:
            return False
        for group in groups:
            group.discard(vm.name)
        return True


def step(state: State, vm: OldVm, action: OldVmAction, why: str, pools: tuple[str, ...]) -> Migrate:
    """Return the request for an old VM."""
    change = OldVmChange(state.migration.source, vm, action, pools)
    return Migrate(vm.name, action, Reason.MIGRATION, why, change)
