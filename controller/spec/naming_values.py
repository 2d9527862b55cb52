"""The naming rules of a valid spec."""

from __future__ import annotations

from dataclasses import dataclass

FLEET, SERIAL, SLOT = "{fleet}", "{serial}", "{slot}"


@dataclass(frozen=True, slots=True)
class Naming:
    """VMs are called ``PREFIX-SERIAL``. ``host`` contains ``{serial}`` or ``{slot}``; if empty, host names are the usual ones."""

    prefix: str
    host: str = ""

    @property
    def record(self) -> str:
        """The value of the tag of the scale set: both patterns."""
        return f"{self.prefix}-{SERIAL} {self.host}".strip()

    def host_name(self, serial: int, slot: str = "") -> str:
        """Return the host name of a VM. ``slot`` is the key of its slot."""
        return self.host.replace(SERIAL, f"{serial:06d}").replace(SLOT, slot.replace("/", "-"))


def patterns(fleet: str, naming: Naming | None) -> tuple[tuple[str, str], ...]:
    """Return the kinds and patterns of the names that no other fleet of the resource group may have."""
    vm = f"{naming.prefix if naming else fleet}-{SERIAL}"
    return ("VM names", vm), ("host names", naming.host.lower() if naming and naming.host else vm)
