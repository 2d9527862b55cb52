"""The features of a run's specs, and how they are drawn: any combination that ``validate`` accepts."""

from __future__ import annotations

import random
from dataclasses import dataclass, fields, replace
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable

type Block = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Traits:
    """One field for each feature; none by default. ``spec_text.py`` writes them into a spec.

    Attributes:
        quorum: The value of ``zoneLossSafe``.
        pools: The number of pools; 0 for a spec without pools.
        zone_cap: The VMs that each zone may have beyond its need under ``maxPerZone``.
        heavy: A zone of weight 2.
        spot: The eviction policy.
        health: Templates have a health probe, a load balancer, an image version and user data.
        autoscale: The algorithm.
        cost: The VMs that ``maxHourlyCost`` allows beyond the wanted ones; it may be negative.
        waves: The second fleet is in a later wave than the first.
        fault_domains: The value of ``faultDomains``, in place of zones.
        schedule: From and until which minute of the run a schedule raises the minimum. Until 0: for days.
        off_hours: The same for a schedule that limits the count, and its ``running``.
        overrides: People set the count with ``evenkeel scale``.
        managed_locks: People protect VMs in the spec, which has ``manageLocks``.
        notices: Spot VMs tell the daemons of their eviction.
        follows_image: Templates ask for the latest version of their image, until an edit names one.
        victim_order: ``order`` and ``age`` of ``scaleIn``.
        suspensions: People suspend single processes for some minutes.
        pauses: People pause a whole fleet.
        lost_zones: People give up a zone, and this is how its slots get their disks elsewhere.
        zone_share: The value of ``maxPercentPerZone``.
        guards: ``overshoot`` and ``unhealthyPercent`` of ``limits``.
        lifted_guards: People turn guards off with ``limits.overrides``.
        slots_keep: All that ``identity`` keeps, if that is only one thing.
        named_operations: Operations are for some VMs only.
        cancels: People take their commands back while the work goes on.
        turns: People pause a migration, or go back.
        fallback: The metric of the load fails, and ``fallbackReplicas`` is this many VMs above the usual load.
        skips_image: People add the latest version of a followed image to ``skip``.
        tags: The number of ``tags``, whose values people edit.
        never_replaces: ``update.replace`` is ``Never``.
        stays_regular: ``returnToSpot`` is off.
        retains: ``state: Absent`` deletes nothing.
        equipment: What VMs have besides: a key of ``spec_text._EQUIPMENT``.
        quarantines: People put VMs into quarantine, and may take that back.
        reimages: People reimage VMs.
        pause_tags: People pause a fleet with a tag of its scale set.
        on_delete: ``update.type`` is ``OnDelete``.
        promotions: People promote rollouts.
        monitored: The spec has ``dataCollectionRules``.
        past_load: The spec has ``learnWeeks``, and in past weeks each pool needed this many VMs.
    """

    quorum: str = ""
    admit: bool = False
    pools: int = 0
    max_skew: int = 1
    block: bool = False
    zone_cap: int | None = None
    heavy: str = ""
    excluded: str = ""
    max_delete: int | None = None
    extension: bool = False
    spot: str = ""
    health: bool = False
    update: Block | None = None
    drain: Block | None = None
    repair: Block | None = None
    rebalance: Block | None = None
    zone_substitutes: bool = False
    keep_failed: bool = False
    spare_zone: bool = False
    autoscale: str = ""
    warm: int = 0
    keeps_disks: bool = False
    workers: bool = False
    slots: bool = False
    migration: bool = False
    cost: int | None = None
    waves: bool = False
    fault_domains: int | str = 0
    schedule: Block | None = None
    off_hours: Block | None = None
    overrides: bool = False
    managed_locks: bool = False
    replaces_adopted: bool = False
    notices: bool = False
    follows_image: bool = False
    backup: bool = False
    victim_order: Block | None = None
    gone_hooks: bool = False
    backend_health: str = ""
    suspensions: bool = False
    pauses: bool = False
    lost_zones: str = ""
    zone_share: int | None = None
    min_domains: int | None = None
    guards: Block | None = None
    lifted_guards: bool = False
    slots_keep: str = ""
    named_operations: bool = False
    cancels: bool = False
    turns: bool = False
    fallback: int | None = None
    skips_image: bool = False
    naming: bool = False
    tags: int = 0
    never_replaces: bool = False
    stays_regular: bool = False
    retains: bool = False
    equipment: str = ""
    quarantines: bool = False
    reimages: bool = False
    pause_tags: bool = False
    on_delete: bool = False
    promotions: bool = False
    monitored: bool = False
    past_load: int = 0

    @property
    def names(self) -> list[str]:
        """The features that are on."""
        return [
            feature.name
            for feature in fields(self)
            if getattr(self, feature.name) != feature.default
        ]

    @property
    def words(self) -> list[str]:
        """The features that are on, one on a line."""
        return [f"{name} = {getattr(self, name)}" for name in self.names]

    @property
    def is_capped(self) -> bool:
        """Whether the VMs of a zone are limited."""
        return self.zone_cap is not None or self.zone_share is not None

    @property
    def is_plainly_spread(self) -> bool:
        """Whether all zones have the same weight and no limit."""
        return not (self.heavy or self.excluded or self.is_capped)

    def domain(self, zone: str) -> str:
        """Return a zone, or the fault domain that takes its part."""
        count = self.fault_domains
        return str(int(zone) % count) if count and isinstance(count, int) else zone

    def without(self, names: Collection[str]) -> Traits:
        """Return the traits without some features, and without those that need them."""
        off = [name for name in FEATURES if not set(with_needs([name])).isdisjoint(names)]
        return replace(self, **{name: getattr(Traits(), name) for name in off})

    def number(self, replicas: int) -> int:
        """Return the nearest allowed number of replicas: voters that must survive the loss of a zone are an odd number."""
        return max(3, replicas | 1) if self.quorum == "Require" and replicas else replicas


@dataclass(frozen=True, slots=True)
class Feature:
    """How often a feature is drawn, how its value is drawn for fleets of a size, and the features that it needs."""

    chance: float
    value: Callable[[random.Random, int], Any]
    needs: tuple[str, ...] = ()


def _one_of(*values: Any) -> Callable[[random.Random, int], Any]:
    return lambda rng, _size: rng.choice(values)


def _update(rng: random.Random, size: int) -> Block:
    budgets: list[Block] = [
        {"maxSurge": 1},
        {"maxSurge": 2},
        {"maxSurge": 1, "maxUnavailable": 0},
        {"maxSurge": 0, "maxUnavailable": 1},
        {"maxSurge": 1, "maxUnavailable": 1},
        {},
    ]
    shares: list[Block] = [
        {"maxSurge": "50%"},
        {"maxSurge": "100%"},
        {"maxSurge": "50%", "maxUnavailable": "34%"},
    ]
    found = dict(rng.choice(shares if size > 4 else budgets + shares))
    found["progressDeadlineMinutes"] = rng.choice([4, 4, 5])
    found["steps"] = [
        {"members": members, "bakeMinutes": rng.choice([0, 1, 1, 2])}
        | ({"gate": "smoke"} if rng.random() < 0.2 else {})
        for members in rng.choice([[], [1], [1], ["50%"], ["100%"], [1, "50%"]])
    ]
    rare = (
        (0.15, "onFailure", "Pause"),
        (0.05, "replace", "Always"),
        (0.06, "perHour", max(2, size - 1)),
    )
    return found | {name: value for chance, name, value in rare if rng.random() < chance}


def _drain(rng: random.Random, _size: int) -> Block:
    hooks = {"hooks": ["leave"], "onFailure": rng.choice(["Continue", "Wait"])}
    return {"timeoutMinutes": rng.choice([1, 1, 2])} | (hooks if rng.random() < 0.6 else {})


def _repair(rng: random.Random, _size: int) -> Block:
    actions = [["Replace"], ["Restart"], ["Restart", "Replace"], ["Redeploy", "Replace"]]
    return {"graceMinutes": 1} | ({"actions": rng.choice(actions)} if rng.random() < 0.8 else {})


def _schedule(rng: random.Random, _size: int) -> Block:
    start = rng.choice([8, 12, 16])
    return {"from": start, "until": rng.choice([0, start + 4, start + 10])}


def _off_hours(rng: random.Random, _size: int) -> Block:
    """VMs are not deallocated for less than half an hour."""
    return {
        "from": rng.choice([6, 8, 12]),
        "until": rng.choice([0, 55]),
        "running": rng.randrange(2),
    }


def _victim_order(rng: random.Random, _size: int) -> Block:
    order = rng.choice(["SpreadFirst", "SpreadFirst", "HealthFirst"])
    return {"order": order, "age": rng.choice(["Oldest", "Newest"])}


def _guards(rng: random.Random, _size: int) -> Block:
    return {"overshoot": rng.choice([1, 5]), "unhealthyPercent": rng.choice([0, 50, 100])}


def _on(_rng: random.Random, _size: int) -> bool:
    return True


_DRAWN_TOGETHER = {
    "quorum": Feature(0.1, _one_of("Warn", "Require")),
    "admit": Feature(0.05, _on, ("quorum",)),
    "pools": Feature(0.2, _one_of(2, 2, 2, 3)),
    "max_skew": Feature(0.06, _one_of(2, 3)),
    "block": Feature(0.08, _on),
    "zone_cap": Feature(0.08, _one_of(0, 0, 1)),
    "heavy": Feature(0.06, _one_of("1", "3")),
    "excluded": Feature(0.06, _one_of("2")),
    "max_delete": Feature(0.08, _one_of(1, 2, 5)),
    "extension": Feature(0.1, _on),
    "spot": Feature(0.2, _one_of("Delete", "Deallocate")),
    "health": Feature(0.2, _on),
    "update": Feature(0.2, _update, ("health",)),
    "drain": Feature(0.25, _drain, ("health",)),
    "repair": Feature(0.2, _repair, ("health",)),
    "rebalance": Feature(0.08, _one_of({"cooldownMinutes": 1}, {"cooldownMinutes": 3})),
    "zone_substitutes": Feature(0.08, _on, ("repair",)),
    "keep_failed": Feature(0.06, _on, ("repair", "drain")),
    "spare_zone": Feature(0.08, _on),
    "autoscale": Feature(0.08, _one_of("HPA", "LookAhead")),
    "warm": Feature(0.08, _one_of(1, 2), ("autoscale",)),
    "keeps_disks": Feature(0.05, _on, ("autoscale",)),
    "workers": Feature(0.08, _on, ("drain",)),
    "slots": Feature(0.12, _on),
    "migration": Feature(0.08, _on, ("health",)),
    "cost": Feature(0.1, _one_of(-1, 0, 0, 1)),
    "waves": Feature(0.05, _on, ("update",)),
}
_DRAWN_APART = {
    "fault_domains": Feature(0.1, _one_of(2, 3, 3, 3, "max")),
    "schedule": Feature(0.05, _schedule, ("autoscale",)),
    "off_hours": Feature(0.05, _off_hours, ("keeps_disks",)),
    "overrides": Feature(0.09, _on),
    "managed_locks": Feature(0.08, _on),
    "replaces_adopted": Feature(0.06, _on, ("update",)),
    "notices": Feature(0.08, _on, ("spot",)),
    "follows_image": Feature(0.06, _on, ("update",)),
    "backup": Feature(0.06, _on),
    "victim_order": Feature(0.06, _victim_order),
    "gone_hooks": Feature(0.06, _on),
    "backend_health": Feature(0.06, _one_of("Ignore", "Ignore", "Required"), ("update",)),
    "suspensions": Feature(0.06, _on),
    "pauses": Feature(0.06, _on),
    "lost_zones": Feature(
        0.06, _one_of("Snapshot", "Snapshot", "Empty", "Redundant", "Never"), ("slots",)
    ),
    "zone_share": Feature(0.06, _one_of(34, 40, 50)),
    "min_domains": Feature(0.06, _one_of(2, 3)),
    "guards": Feature(0.06, _guards),
    "lifted_guards": Feature(0.06, _on),
    "slots_keep": Feature(0.05, _one_of("dataDisks", "address"), ("slots",)),
    "named_operations": Feature(0.06, _on, ("update",)),
    "cancels": Feature(0.06, _on, ("health",)),
    "turns": Feature(0.06, _on, ("migration",)),
    "fallback": Feature(0.06, _one_of(0, 1, 2), ("autoscale",)),
    "skips_image": Feature(0.05, _on, ("follows_image",)),
    "naming": Feature(0.06, _on),
    "tags": Feature(0.06, _one_of(2, 24, 30, 30)),
    "never_replaces": Feature(0.06, _on, ("update",)),
    "stays_regular": Feature(0.05, _on, ("spot", "rebalance")),
    "retains": Feature(0.06, _on),
    "equipment": Feature(0.06, _one_of("disk", "kept disk", "second NIC")),
    "quarantines": Feature(0.06, _on, ("health",)),
    "reimages": Feature(0.06, _on),
    "pause_tags": Feature(0.06, _on),
    "on_delete": Feature(0.05, _on, ("update",)),
    "promotions": Feature(0.05, _on, ("update",)),
    "monitored": Feature(0.05, _on),
    "past_load": Feature(0.05, _one_of(2, 4, 5), ("autoscale",)),
}
"""Each has random numbers of its own, so that a new one changes only the runs that get it."""
FEATURES = _DRAWN_TOGETHER | _DRAWN_APART


def with_needs(names: Iterable[str]) -> list[str]:
    """Return features after those that they need."""
    return [found for name in names for found in (*with_needs(FEATURES[name].needs), name)]


def with_feature(traits: Traits, name: str, rng: random.Random, size: int) -> Traits:
    """Add a feature and those that it needs. Features that are on keep their values."""
    missing = (needed for needed in with_needs([name]) if needed not in traits.names)
    return replace(traits, **{needed: FEATURES[needed].value(rng, size) for needed in missing})


def draw_traits(
    seed: int,
    rng: random.Random,
    wanted: Iterable[str],
    size: int,
    is_valid: Callable[[Traits], bool],
) -> Traits:
    """Draw features in addition to the wanted ones. Of two that exclude each other, a random one is left out."""
    drawn = [name for name, feature in _DRAWN_TOGETHER.items() if rng.random() < feature.chance]
    streams = [(name, rng) for name in (*wanted, *rng.sample(drawn, len(drawn)))]
    apart = ((name, random.Random(f"{name} {seed}")) for name in _DRAWN_APART)
    streams += ((name, own) for name, own in apart if own.random() < FEATURES[name].chance)
    traits = Traits()
    for name, stream in streams:
        more = with_feature(traits, name, stream, size)
        if more != traits and is_valid(more):
            traits = more
    return traits
