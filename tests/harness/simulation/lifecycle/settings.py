"""The lifecycle blocks of a run's specs, and its events."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field, fields
from enum import StrEnum
from typing import Any

BACKEND_POOL = (
    "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/sim-rg/providers"
    "/Microsoft.Network/loadBalancers/front/backendAddressPools/members"
)
_TEMPLATE = re.compile(r"sku: server\}(.*?\n)( +)  outbound: natGateway\n", re.DOTALL)


class Event(StrEnum):
    """Something that people or Azure do once."""

    GOOD_IMAGE = "good image"
    BAD_IMAGE = "bad image"
    LATE_IMAGE = "image that fails late"
    UNBOOTABLE_IMAGE = "image that does not boot"
    GOOD_DATA = "good user data"
    BAD_DATA = "bad user data"
    REFUSED_DATA = "user data that Azure refuses"
    EDIT_UNDONE = "edit undone"
    SCALE = "replicas edited"
    ZONE_EXCLUDED = "zone excluded or included"
    OPERATION = "operation added"
    UNHEALTHY_VM = "unhealthy VM"
    UNHEALTHY_ZONE = "unhealthy zone"
    SHUTDOWN = "VM shuts down"
    MAINTENANCE = "maintenance offered"
    OLD_AGE = "VMs grow old"
    NO_SPOT = "no Spot capacity"
    FULL_QUOTA = "quota used up"
    STOP = "person stops"
    DEALLOCATE = "person deallocates in the portal"
    DRAIN = "person drains"
    REPLACE = "person replaces"
    RESTART = "person restarts"
    PAUSE = "person pauses"
    UNDO = "person undoes"
    RESTART_ROLLOUT = "person restarts the rollout"
    TAGS_WIPED = "tags wiped"


class Hooks(StrEnum):
    """How hooks answer until the faults end."""

    DONE = "done"
    SLOW = "slow"
    FLAKY = "flaky"
    FAILING = "failing"


@dataclass(frozen=True, slots=True)
class Lifecycle:
    """What makes a run a lifecycle world.

    Attributes:
        blocks: ``update``, ``drain``, ``repair`` and ``rebalance`` as in a spec.
        events: What happens, with the seconds since the faults began.
        closed: From and until which minute of the run ``update.windows`` is closed, on each day.
        hooks: How hooks answer.
        pace: Least seconds between two passes of a daemon, unless a spec is edited; 0: as the daemon decides.
        people_return: After the faults, people undo their stops, drains and pauses, and correct failed templates.
        replicas: The first size of the fleets; 0: random.
    """

    blocks: dict[str, Any] = field(default_factory=dict)
    events: tuple[tuple[float, Event], ...] = ()
    closed: tuple[int, int] | None = None
    hooks: Hooks = Hooks.DONE
    pace: float = 0.0
    people_return: bool = True
    replicas: int = 0

    @property
    def words(self) -> list[str]:
        """The settings, one on a line."""
        return [f"{one.name} = {json.dumps(getattr(self, one.name))}" for one in fields(self)]

    def is_closed(self, seconds: float) -> bool:
        """Whether the windows are closed at this time of the run."""
        return self.closed is not None and self.closed[0] <= seconds / 60 % 1440 < self.closed[1]


def read_lifecycle(body: dict[str, Any]) -> Lifecycle:
    """Read settings that were saved as JSON."""
    read = {
        "events": tuple((at, Event(name)) for at, name in body["events"]),
        "closed": body["closed"] and tuple(body["closed"]),
        "hooks": Hooks(body["hooks"]),
    }
    return Lifecycle(**{**body, **read})


@dataclass(frozen=True, slots=True)
class Version:
    """The parts of a template that people edit: the first needs new VMs, the second can be changed in place."""

    image: str = "1.0.0"
    user_data: str = "first"


@dataclass(frozen=True, slots=True)
class LifecycleSpec:
    """What a spec has in a lifecycle world. ``versions`` has one entry for each pool, ``operations`` ids and actions."""

    blocks: dict[str, Any]
    versions: tuple[Version, ...]
    operations: tuple[tuple[str, str], ...] = ()

    def added_to(self, text: str) -> str:
        """Return a spec with these blocks, whose templates have a load balancer and a health probe."""
        versions = iter(self.versions)

        def template(found: re.Match[str]) -> str:
            version, indent = next(versions), found[2]
            return (
                f"sku: server, version: {version.image}}}{found[1]}"
                f"{indent}  outbound: natGateway\n"
                f"{indent}  loadBalancerBackendPools: [{BACKEND_POOL}]\n"
                f"{indent}health: {{protocol: tcp, port: 80}}\n"
                f"{indent}userData: {{inline: {version.user_data}}}\n"
            )

        operations = [{"id": name, "do": do, "members": "all"} for name, do in self.operations]
        blocks = self.blocks | ({"operations": operations} if operations else {})
        lines = (f"  {name}: {json.dumps(block)}\n" for name, block in blocks.items())
        return _TEMPLATE.sub(template, text) + "".join(lines)
