"""The spec of a simulated fleet: as a value that people edit, and as the text of its file."""

from __future__ import annotations

import itertools
import json
import re
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from controller.spec.values import DeletionMode
from tests.harness.simulation.spec_traits import Traits

if TYPE_CHECKING:
    import random
    from collections.abc import Iterator

    from tests.harness.simulation.spec_traits import Block

GUID = "00000000-0000-0000-0000-000000000000"
GROUP = f"/subscriptions/{GUID}/resourceGroups/sim-rg"
SUBNET = f"{GROUP}/providers/Microsoft.Network/virtualNetworks/sim/subnets/sim"
BACKEND_POOL = (
    f"{GROUP}/providers/Microsoft.Network/loadBalancers/front/backendAddressPools/members"
)
RULE = f"{GROUP}/providers/Microsoft.Insights/dataCollectionRules/sim"
VAULT = f"{GROUP}/providers/Microsoft.RecoveryServices/vaults/sim"
LATEST = "latest"
HOLD_MINUTES = 10
MANAGED_LOCK = "evenkeel-protection-"
"""The start of the name of a lock that ``manageLocks`` creates."""
RENAMED = "-new"
"""Suffix of the name of a renamed pool."""
SCARCE_SIZE, SCARCE_FAMILY = "Standard_E2s_v5", "standardESv5Family"
"""A size that no spec has at first."""
SIZES = (
    *("Standard_D2s_v5", "Standard_D2as_v5", "Standard_D4ds_v5", "Standard_F4s_v2"),
    *("Standard_D4s_v5", SCARCE_SIZE),
)
HEADROOM = 3
"""How many VMs ``maxReplicas`` allows beyond the usual load."""
LOAD_PER_VM = 100

_HEAD = """\
apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  name: {name}
  labels: {{app: {name}}}
  annotations: {{team: "{annotation}"{approval}}}
"""
_ON_OWN_LINES = frozenset({"spec", "azure", "placement", "template", "network"})
_PLAIN_WORD = re.compile(r"[A-Za-z][\w-]*")
_EXTENSION = {
    "name": "app",
    "publisher": "Microsoft.Azure.Extensions",
    "type": "CustomScript",
    "typeHandlerVersion": "2.1",
    "settings": {"commandToExecute": "./install.sh"},
}
_LINUX = {
    "os": "Linux",
    "image": {"publisher": "Canonical", "offer": "ubuntu-24_04-lts", "sku": "server"},
    "sshPublicKeys": ["ssh-ed25519 AAAA ops"],
    "osDisk": {"storageAccountType": "Premium_LRS", "sizeGiB": 64},
}
_WINDOWS = {
    "os": "Windows",
    "image": {
        "publisher": "MicrosoftWindowsServer",
        "offer": "WindowsServer",
        "sku": "2022-datacenter-azure-edition",
    },
    "osDisk": {"storageAccountType": "StandardSSD_LRS", "sizeGiB": 128},
}
_EQUIPMENT: dict[str, Block] = {
    "disk": {"dataDisks": [{"lun": 0, "sizeGiB": 32}]},
    "kept disk": {"dataDisks": [{"lun": 0, "sizeGiB": 32, "deleteOption": "Detach"}]},
    "second NIC": {"nics": [{"subnet": SUBNET, "publicIp": {}}]},
}
_HALF_SPOT = {"baseRegular": 1, "regularPercentageAboveBase": 50}


@dataclass(frozen=True, slots=True)
class _PoolKind:
    """``spot`` is the mix of priorities in runs with Spot."""

    name: str
    sizes: Block
    template: Block
    spot: Block | None = None


_USUAL_SIZES = {"sizes": ["Standard_D2s_v5", "Standard_D2as_v5"]}
_ONLY_POOL = _PoolKind("", _USUAL_SIZES, _LINUX, _HALF_SPOT)
_POOLS = (
    _PoolKind("steady", _USUAL_SIZES, _LINUX),
    _PoolKind(
        "burst",
        {
            "sizes": [
                {"name": "Standard_D4ds_v5", "rank": 0, "weight": 2},
                {"name": "Standard_F4s_v2", "rank": 0},
            ],
            "sizeAllocation": "CapacitySpread",
        },
        _LINUX,
        {"fallbackToRegular": True},
    ),
    _PoolKind("desks", {"sizes": ["Standard_D4s_v5", "Standard_D2s_v5"]}, _WINDOWS, _HALF_SPOT),
)


@dataclass(frozen=True, slots=True)
class Version:
    """What people edit in a pool. The user data can be changed in place; the others need new VMs."""

    image: str = "1.0.0"
    user_data: str = "first"
    has_scarce_size: bool = False


@dataclass(frozen=True, slots=True)
class DesiredFleet:
    """The content of a spec file. ``approval`` is a token; ``annotation`` changes only the text.

    ``shares`` distribute the replicas over the pools, and ``versions`` has an entry for each. With ``autoscale``,
    ``replicas`` is what the usual load needs. ``operations`` are ids, actions and VMs. ``protected`` are names of VMs, and
    when the protection ends, if it does. ``suspended`` are processes and ``lifted`` are guards, each with its end.
    """

    name: str
    scale_set: str
    replicas: int
    deletion: DeletionMode = DeletionMode.BATCH
    absent: bool = False
    approval: str = ""
    annotation: str = ""
    traits: Traits = field(default_factory=Traits)
    shares: tuple[int, ...] = ()
    adopt: tuple[str, ...] = ()
    remove: tuple[str, ...] = ()
    versions: tuple[Version, ...] = (Version(),) * len(_POOLS)
    operations: tuple[tuple[str, str, tuple[str, ...]], ...] = ()
    protected: tuple[tuple[str, str], ...] = ()
    suspended: tuple[tuple[str, str], ...] = ()
    lifted: tuple[tuple[str, str], ...] = ()
    is_paused: bool = False
    lost_zone: str = ""
    direction: str = ""
    skipped: tuple[str, ...] = ()
    tag_value: str = "first"
    has_renamed_pool: bool = False
    has_metrics: bool = True

    @property
    def numbers(self) -> dict[str, int]:
        """The replicas of each pool by its first name, which is empty in a spec without pools."""
        parts = self.shares if sum(self.shares) else (1,) * len(self._kinds)
        ends = (self.replicas * part // sum(parts) for part in itertools.accumulate((0, *parts)))
        counts = (end - begin for begin, end in itertools.pairwise(ends))
        return {kind.name: count for kind, count in zip(self._kinds, counts, strict=False)}

    @property
    def old_set(self) -> str:
        """The ARM id of the Uniform scale set from which the fleet may migrate."""
        return f"{GROUP}/providers/Microsoft.Compute/virtualMachineScaleSets/old{self.scale_set}"

    @property
    def text(self) -> bytes:
        """The text of the spec file."""
        approval = f', "evenkeel/approve": "{self.approval}"' if self.approval else ""
        head = _HEAD.format(name=self.name, annotation=self.annotation, approval=approval)
        return (head + "".join(_lines({"spec": self._spec()}))).encode()

    @property
    def _kinds(self) -> tuple[_PoolKind, ...]:
        return _POOLS[: self.traits.pools] or (_ONLY_POOL,)

    @property
    def _with_spare(self) -> int:
        spare = sum(-(-count // 2) for count in self.numbers.values())
        return self.replicas + spare * self.traits.spare_zone

    def _spec(self) -> Block:
        traits = self.traits
        parts = zip(self._kinds, self.numbers.values(), self.versions, strict=False)
        pools = [self._pool(*part) for part in parts]
        place = {"subscription": GUID, "resourceGroup": "sim-rg", "location": "westeurope"}
        cost = None if traits.cost is None else max(1, self._with_spare + traits.cost)
        # Blocks come last, so that a truncated file can be a valid spec without them.
        return _given(
            azure=place | {"scaleSet": self.scale_set},
            state="Absent" if self.absent else None,
            placement=self._placement(),
            quorum=traits.quorum
            and _given(zoneLossSafe=traits.quorum, admit=traits.admit and "votes"),
            identity=traits.slots and self._identity(),
            limits=_given(
                maxDelete=traits.max_delete,
                maxHourlyCost=cost,
                overrides=_temporary("guard", self.lifted),
                **traits.guards or {},
            ),
            adopt=list(self.adopt),
            adoptionPolicy=traits.replaces_adopted and "Replace",
            deletion="Batch" if self.deletion is DeletionMode.BATCH else "Single",
            deletionPolicy="Retain" if traits.retains else "Delete",
            tags={f"label-{number}": self.tag_value for number in range(traits.tags)},
            deletionHoldMinutes=HOLD_MINUTES,
            backup=traits.backup and {"vault": VAULT, "policy": "daily"},
            dataCollectionRules=traits.monitored and [RULE],
            goneHooks=traits.gone_hooks and ["forget"],
            suspend=self.is_paused or _temporary("process", self.suspended),
            migrateFrom=traits.migration and self.old_set,
            migration=traits.migration and self.direction,
            **({"pools": pools} if traits.pools else pools[0]),
            **self._blocks(),
        )

    def _identity(self) -> Block:
        how, only = self.traits.lost_zones, self.traits.slots_keep
        slots = [
            f"{pool}/{number}".lstrip("/")
            for pool, count in self.numbers.items()
            for number in range(1, count + 1)
        ]
        return _given(
            keep=[only] if only else ["dataDisks", "address", "hostName"],
            otherZone=how in {"Snapshot", "Never"} and how,
            startEmpty=how == "Empty" and slots,
            lostZones=self.lost_zone and [self.lost_zone],
        )

    def _blocks(self) -> Block:
        traits = self.traits
        drain = traits.drain or {}
        if traits.workers:
            drain = drain | {"hooks": ["leave"], "timeoutMinutes": 15}
        repair = (traits.repair or {}) | _given(
            zoneLoss=traits.zone_substitutes and "Grow",
            keepFailed=traits.keep_failed and {"members": 1, "hours": 1},
        )
        scale_in = {"idleFirst": "jobs", "quietSeconds": 60} if traits.workers else {}
        no_return = {"returnToSpot": False} if traits.stays_regular else {}
        update = traits.update or {}
        if update and traits.slots:
            update = {name: value for name, value in update.items() if name != "maxSurge"}
        protected = [
            _given(name=name, owner="ops", reason="it has the only copy", until=until)
            for name, until in self.protected
        ]
        return {
            "protection": traits.managed_locks and _given(manageLocks=True, instances=protected),
            "scaleIn": scale_in
            | (traits.victim_order or {})
            | _given(how=traits.keeps_disks and "Deallocate", remove=list(self.remove)),
            "spare": traits.spare_zone and "Zone",
            "update": update
            | _given(
                image=traits.follows_image and _given(follow=True, minAgeDays=0, skip=self.skipped),
                type=traits.on_delete and "OnDelete",
                backendHealth=traits.backend_health,
                replace=traits.never_replaces and "Never",
                dataDisks=update and traits.equipment == "disk" and "Discard",
            ),
            "drain": drain,
            "repair": repair,
            "rebalance": traits.rebalance and traits.rebalance | no_return,
            "operations": [
                {"id": name, "do": do, "members": vms or "all"} for name, do, vms in self.operations
            ],
        }

    def _placement(self) -> Block:
        traits = self.traits
        # Where a pool may wait for a certain zone, the other pools must not fill that zone (decision 0014).
        slack = max(0, traits.pools - 1) * traits.max_skew if traits.block else 0
        most = self._with_spare + (HEADROOM * len(self._kinds) if traits.autoscale else 0)
        need = -(-most // (2 if traits.excluded else 3))
        return _given(
            zones=not traits.fault_domains and ["1", "2", "3"],
            faultDomains=traits.fault_domains or None,
            maxSkew=traits.max_skew > 1 and traits.max_skew,
            whenUnsatisfiable=traits.block and "Block",
            maxPerZone=traits.zone_cap is not None and max(1, need + traits.zone_cap + slack),
            maxPercentPerZone=traits.zone_share,
            minDomains=traits.min_domains,
            weights=traits.heavy and {traits.domain(traits.heavy): 2},
            exclude=traits.excluded and [traits.domain(traits.excluded)],
        )

    def _pool(self, kind: _PoolKind, replicas: int, version: Version) -> Block:
        traits = self.traits
        name = kind.name + RENAMED * (self.has_renamed_pool and kind is _POOLS[0])
        count = {"autoscale": self._autoscale(replicas)} if traits.autoscale else {}
        spot = traits.spot and kind.spot and kind.spot | {"evictionPolicy": traits.spot}
        return {
            **_given(name=name),
            **(count or {"replicas": replicas}),
            **({"sizes": [SCARCE_SIZE]} if version.has_scarce_size else kind.sizes),
            **_given(spot=spot),
            "template": self._template(kind, version),
        }

    def _autoscale(self, replicas: int) -> Block:
        raised, off, schedules = self.traits.schedule, self.traits.off_hours, []
        if raised:
            schedules.append(
                {"name": "rush", "minReplicas": replicas + 2} | _period(raised, "readyAt")
            )
        if off:
            schedules.append({"name": "night", "running": off["running"]} | _period(off, "from"))
        more = self.traits.fallback if self.has_metrics else None
        learns = self.has_metrics and self.traits.past_load > 0
        names = ["load"] * self.has_metrics + ["requests"] * learns
        return _given(
            schedules=schedules,
            fallbackReplicas=more is not None and max(1, replicas + more),
            minReplicas=min(replicas, 2),
            maxReplicas=replicas + HEADROOM,
            metrics=[{"name": name, "targetPerMember": LOAD_PER_VM} for name in names],
            learnWeeks=learns and 2,
            algorithm=self.traits.autoscale,
            stabilizationMinutes=5,
            warm={"members": self.traits.warm} if self.traits.warm else None,
        )

    def _template(self, kind: _PoolKind, version: Version) -> Block:
        traits = self.traits
        network = {"subnet": SUBNET, "outbound": "natGateway"}
        storage = "Premium_ZRS" if traits.lost_zones == "Redundant" else "Premium_LRS"
        disk = {"lun": 0, "sizeGiB": 32, "storageAccountType": storage}
        found = kind.template | _EQUIPMENT.get(traits.equipment, {})
        found |= _given(
            naming=traits.naming and {"vm": "{fleet}-vm-{serial}"},
            dataDisks=traits.slots and traits.slots_keep != "address" and [disk],
            extensions=traits.extension and kind.template is _LINUX and [_EXTENSION],
        )
        if not traits.health:
            return found | {"network": network}
        return found | {
            "image": found["image"] | {"version": version.image},
            "network": network | {"loadBalancerBackendPools": [BACKEND_POOL]},
            "health": {"protocol": "tcp", "port": 80},
            "userData": {"inline": version.user_data},
        }


def _temporary(key: str, ends: tuple[tuple[str, str], ...]) -> list[Block]:
    return [{key: name, "owner": "ops", "reason": "an audit", "until": end} for name, end in ends]


def _period(minutes: Block, start: str) -> Block:
    """Return the times of a schedule. Runs start on a Saturday, at 13:00 in Berlin."""
    times = {
        start: f"13:{minutes['from']:02}",
        "until": f"13:{minutes['until'] or minutes['from']:02}",
    }
    days = ["Sat"] if minutes["until"] else ["Sat", "Sun", "Mon", "Tue", "Wed", "Thu"]
    return times | {"days": days, "timeZone": "Europe/Berlin"}


def _given(**fields: Any) -> Block:
    """Return the fields that have a value. 0 is one."""
    return {name: value for name, value in fields.items() if value or type(value) is int}


def _lines(block: Block, indent: str = "") -> Iterator[str]:
    for name, value in block.items():
        if name in _ON_OWN_LINES:
            yield f"{indent}{name}:\n"
            yield from _lines(value, indent + "  ")
        else:
            is_word = isinstance(value, str) and _PLAIN_WORD.fullmatch(value)
            yield f"{indent}{name}: {value if is_word else json.dumps(value)}\n"


def with_replicas(desired: DesiredFleet, replicas: int, rng: random.Random) -> DesiredFleet:
    """Return the fleet with these replicas, or the nearest number that its traits allow, and draw new shares."""
    shares = tuple(rng.choice([0, 1, 1, 2, 2, 3]) for _ in range(desired.traits.pools))
    return replace(desired, replicas=desired.traits.number(replicas), shares=shares)
