"""The columns of fleets, VMs and events, for ``get``, ``top``, ``describe``, ``explain``, TSV and the status page.

They are made from the JSON documents of the items, which are the same for an observation and for a daemon's response.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING

from controller.formats.views.age import UNKNOWN, age, last_seen
from controller.formats.views.phrases import NONE, lock_word, place_word, state_word

if TYPE_CHECKING:
    from collections.abc import Callable, Container, Iterable, Mapping

    from providers.base import Json

type Item = dict[str, Json]

KINDS = ("fleets", "instances", "events")
API_VERSION = "evenkeel/v1alpha1"
_SLOT_OR_REPLACING = "slotOrReplacing"
"""Column 16 of the TSV of VMs, as scripts for 0.2.0 read it: the slot, or ``replacing`` for a VM without one."""


@dataclass(frozen=True, slots=True)
class Column:
    """A column of a table. ``wide``: shown with ``-o wide``. ``needs``: shown if an item has this key.

    Columns that come and go are the last ones of their table, so that the others keep their places.
    """

    header: str
    cell: Callable[[Item, datetime], str]
    wide: bool = False
    needs: str = ""

    def is_shown(self, keys: Container[str], *, wide: bool) -> bool:
        """Whether a table of items with these keys has the column."""
        return self.needs in keys or (wide if self.wide else not self.needs)


def listing(items: Iterable[Item]) -> Item:
    """Return ``{apiVersion, kind: List, items}``, as kubectl prints lists."""
    return {"apiVersion": API_VERSION, "kind": "List", "items": list(items)}


def table(
    kind: str, items: Iterable[Item], now: datetime, *, wide: bool = False
) -> list[tuple[str, ...]]:
    """Return the header and one row for each item. Ages are relative to ``now``."""
    items = list(items)
    keys = {key for item in items for key in item}
    columns = [one for one in COLUMNS[kind] if one.is_shown(keys, wide=wide)]
    rows = [tuple(one.cell(item, now) for one in columns) for item in items]
    return [tuple(one.header for one in columns), *rows]


def cells(kind: str, item: Item, now: datetime) -> dict[str, str]:
    """Return all cells of an item, by their headers."""
    return {one.header: one.cell(item, now) for one in COLUMNS[kind]}


def with_all_keys(kind: str, item: Item) -> Item:
    """Return an item with the keys of ``TSV_KEYS`` in their order, so that no value moves to another column."""
    if kind not in TSV_KEYS:
        return item
    item = {**item, _SLOT_OR_REPLACING: item.get("slot") or item.get("replacing")}
    return {key: item.get(key) for key in TSV_KEYS[kind]}


def _field(name: str) -> Callable[[Item, datetime], str]:
    """Return a function for the cells of a field; a missing value is ``<unknown>``."""

    def cell(item: Item, _now: datetime) -> str:
        found = item.get(name)
        return UNKNOWN if found is None else str(found)

    return cell


def name_of(item: Item) -> str:
    """The name of an item, or the object of an event.

    If two fleets have the same name, it begins with the resource group, and those of their VMs with the fleet, as
    ``explain`` accepts them.
    """
    name = str(item.get("label") or item.get("name") or item.get("object") or UNKNOWN)
    fleet = str(item.get("fleet"))
    return f"{fleet}/{name}" if "/" in fleet and "/" not in name else name


def _name(item: Item, _now: datetime) -> str:
    return name_of(item)


def _sizes(item: Item, _now: datetime) -> str:
    """The preferred size and the number of the others, because all would not fit on a line."""
    found = item.get("sizes")
    names = list(dict.fromkeys(map(str, found))) if isinstance(found, list) else []
    if not names:
        return UNKNOWN
    return names[0] if len(names) == 1 else f"{names[0]} (+{len(names) - 1})"


def _age_of(name: str) -> Callable[[Item, datetime], str]:
    def cell(item: Item, now: datetime) -> str:
        return age(_time(item.get(name)), now)

    return cell


def _time(text: Json) -> datetime | None:
    return datetime.fromisoformat(text) if isinstance(text, str) else None


def _place(item: Item, _now: datetime) -> str:
    zone, domain = item.get("zone"), item.get("faultDomain")
    return place_word(
        zone if isinstance(zone, str) else None, domain if isinstance(domain, int) else None
    )


def _lock(item: Item, _now: datetime) -> str:
    obstacle = item.get("obstacle")
    found = (
        (str(obstacle.get("reason")), str(obstacle.get("detail")))
        if isinstance(obstacle, dict)
        else None
    )
    return lock_word(found, owned=bool(item.get("owned")))


def _obstacle(item: Item, _now: datetime) -> str:
    found = item.get("obstacle")
    return str(found.get("detail")) if isinstance(found, dict) else NONE


def _status(item: Item, now: datetime) -> str:
    """The status, with a remark if the spec suspends the fleet or some of its processes."""
    conditions = item.get("conditions")
    is_suspended = isinstance(conditions, list) and any(
        isinstance(one, dict) and (one.get("type"), one.get("reason")) == ("Frozen", "Suspended")
        for one in conditions
    )
    return _field("status")(item, now) + (" (suspended)" if is_suspended else "")


def _scaling(item: Item, _now: datetime) -> str:
    """The limits of each pool with ``autoscale``, and what keeps it from following demand: ``3-40,Override``."""
    pools = _objects(item.get("scaling"))
    found = {(one.get("type"), one.get("status")) for one in _objects(item.get("conditions"))}
    ranges = [
        f"{one.get('minReplicas')}-{one.get('maxReplicas')}"
        for one in pools
        if one.get("autoscale")
    ]
    remarks = {
        "Override": any(one.get("override") for one in pools),
        "MetricMissing": ("ScalingActive", "False") in found,
        "AtMaximum": ("ScalingLimited", "True") in found,
    }
    return ",".join([*ranges, *(word for word, holds in remarks.items() if holds)]) or NONE


def _objects(value: Json) -> list[Item]:
    return [one for one in value if isinstance(one, dict)] if isinstance(value, list) else []


def _state(item: Item, now: datetime) -> str:
    word = state_word(
        _field("state")(item, now),
        out_of_service=bool(item.get("outOfService")),
        warm=bool(item.get("warm")),
        quarantined=bool(item.get("quarantined")),
        is_unknown=bool(item.get("powerUnknown") or item.get("availabilityUnknown")),
    )
    is_waiting = word == "Running" and item.get("owned") and item.get("ready") is False
    return "Running,NotReady" if is_waiting else word


def _updated(item: Item, _now: datetime) -> str:
    return "yes" if item.get("updated") else "no"


def _slot(item: Item, _now: datetime) -> str:
    return str(item.get("slot") or NONE)


def _pool(item: Item, _now: datetime) -> str:
    return str(item.get("pool") or NONE)


def _ports(item: Item, _now: datetime) -> str:
    found = item.get("ports")
    ports = [one for one in found if isinstance(one, dict)] if isinstance(found, list) else []
    return ", ".join(f"{one['rule']} {one['address'] or ''}:{one['port']}" for one in ports) or NONE


def _last_seen(item: Item, now: datetime) -> str:
    count = item.get("count")
    last = _time(item.get("at")) or now
    first = _time(item.get("firstAt")) or last
    return last_seen(last, first, count if isinstance(count, int) else 1, now)


COLUMNS: Mapping[str, tuple[Column, ...]] = {
    "fleets": (
        Column("NAME", _name),
        Column("READY", _field("ready")),
        Column("DESIRED", _field("desired")),
        Column("UPDATED", _field("updated")),
        Column("SPREAD", _field("spread")),
        Column("STATUS", _status),
        Column("AGE", _age_of("oldestAt")),
        Column("SPOT", _field("spot"), wide=True),
        Column("SIZES", _sizes, wide=True),
        Column("LOCATION", _field("location"), wide=True),
        Column("SOURCE", _field("source"), wide=True),
        Column("SCALING", _scaling, needs="scaling"),
    ),
    "instances": (
        Column("NAME", _name),
        Column("ZONE/FD", _place),
        Column("SIZE", _field("size")),
        Column("PRIORITY", _field("priority")),
        Column("STATE", _state),
        Column("LOCK", _lock),
        Column("AGE", _age_of("createdAt")),
        Column("HEALTH", _field("health"), wide=True),
        Column("FLEET", _field("fleet"), wide=True),
        Column("POOL", _pool, wide=True),
        Column("UPDATED", _updated, wide=True),
        Column("ADDRESS", _field("address"), wide=True),
        Column("HOSTNAME", _field("hostName"), wide=True),
        Column("IMAGE", _field("imageVersion"), wide=True),
        Column("SLOT", _slot, wide=True, needs="slot"),
        Column("OBSTACLE", _obstacle, wide=True),
        Column("PORTS", _ports, needs="ports"),
    ),
    "events": (
        Column("LAST SEEN", _last_seen),
        Column("TYPE", _field("type")),
        Column("REASON", _field("reason")),
        Column("FLEET", _field("fleet"), wide=True),
        Column("OBJECT", _name),
        Column("MESSAGE", _field("message")),
    ),
}
"""The columns of each kind of item, in order."""

TSV_KEYS: Mapping[str, tuple[str, ...]] = {
    "fleets": (
        *("name", "ready", "desired", "updated", "spread", "status", "spot", "oldestAt", "sizes"),
        *("exists", "location", "scaleSet", "source", "labels", "conditions", "daemon"),
        *("scaling", "label", "current", "pause"),
    ),
    "instances": (
        *("name", "fleet", "zone", "faultDomain", "size", "priority", "state", "health", "owned"),
        *("updated", "deletable", "obstacle", "createdAt", "failure", "pool"),
        *(_SLOT_OR_REPLACING, "replacing", "slot"),
        *("outOfService", "warm", "quarantined", "powerUnknown", "availabilityUnknown"),
        *("disruption", "ports", "ready", "address", "hostName", "imageVersion"),
    ),
}
"""The columns of ``-o tsv``. Scripts read them by position, so add new ones at the end. Events have no optional keys."""
