"""How many VMs serve, in each pool and in the whole fleet.

There are two counts: the VMs that certainly serve, and those that may serve. With the first count alone, a fleet whose health is
unknown everywhere would have no protection. A VM for which Azure shows no power state may be off, so it does not replace another one.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.disruption.disruption_records import hides_health
from controller.core.disruption.work import is_drained_by_others
from controller.core.lifecycle.availability import is_ordinary_start
from controller.core.model.availability import (
    Answer,
    AvailabilitySource,
    Phase,
    classify,
    depends_on_unknown_power,
)
from controller.core.model.reasons import Blocked, Prevented

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from controller.core.context.planning_context import PlanningContext
    from controller.core.model.observed import Member

_MAY_SERVE = {
    Answer.YES: (Answer.YES, Answer.UNKNOWN),
    Answer.UNKNOWN: (Answer.UNKNOWN,),
    Answer.NO: (),
}
"""The counts that a VM belongs to: that of the certainly serving VMs, and that of those that may serve."""
_OUTSIDE_THE_VM = frozenset(
    {
        AvailabilitySource.ADMIT_HOOK,
        AvailabilitySource.BACKEND_HEALTH,
        AvailabilitySource.IDLE_METRIC,
    }
)


@dataclass(frozen=True, slots=True)
class ServingCounts:
    """How many VMs serve, while a plan chooses which VMs it deletes.

    Attributes:
        serving: Whether each VM serves.
        pools: The name of the pool of each VM.
        present: Number of VMs that certainly serve (YES) and that run and may serve (UNKNOWN), by pool; None is the fleet.
        unanswered: VMs whose deletion was requested and may still take effect, or never. ``present`` excludes them.
        with_unanswered: Like ``present``, but with these VMs. It decides about their own deletion.
        unseen: VMs that do not count, but that the floor keeps as if they served, such as those that lack a power state or only
            their connections, or are being patched.
        unseen_in_doubt: Those of ``unseen`` that are kept only like VMs that may serve.
        starting: VMs whose extensions or health are not ready yet, by pool. They replace no VM of another pool.
        unreached: Voters and VMs with data that serve but get no traffic, by pool and for the fleet. They replace only each other.
        doubted: VMs that Azure shows as healthy, and that only a hook, a backend pool or a metric does not confirm.
        not_up: The other VMs that only may serve. They replace none of the ``doubted`` ones.
        in_time: Those of ``not_up`` that are starting, and within the progress deadline.
        degraded: Those of ``not_up`` for which Azure shows a failure. They replace none of ``in_time``.
    """

    serving: Mapping[str, Answer]
    pools: Mapping[str, str]
    present: Mapping[tuple[str | None, Answer], int]
    unanswered: frozenset[str] = frozenset()
    with_unanswered: Mapping[tuple[str | None, Answer], int] = field(default_factory=dict)
    unseen: frozenset[str] = frozenset()
    starting: Mapping[str, frozenset[str]] = field(default_factory=dict)
    unreached: Mapping[str | None, frozenset[str]] = field(default_factory=dict)
    doubted: frozenset[str] = frozenset()
    not_up: frozenset[str] = frozenset()
    in_time: frozenset[str] = frozenset()
    degraded: frozenset[str] = frozenset()
    unseen_in_doubt: frozenset[str] = frozenset()

    def available(self, pool: str | None) -> int:
        """Count the VMs of a pool, or of the fleet, that certainly serve."""
        return self.present.get((pool, Answer.YES), 0)

    def shortage(
        self, member: Member, least: Callable[[str | None, Answer], int]
    ) -> Blocked | None:
        """Return that without a VM fewer than ``least`` are left, in a count that it belongs to."""
        counted = self.with_unanswered if member.name in self.unanswered else self.present
        is_unseen = member.name in self.unseen
        kept_like = Answer.UNKNOWN if member.name in self.unseen_in_doubt else Answer.YES
        serves = kept_like if is_unseen else self.serving[member.name]
        for pool, answer in _counts(self.pools[member.name], serves):
            present, desired = counted.get((pool, answer), 0), least(pool, answer)
            left_out = self._no_substitutes(member.name, pool) if answer is Answer.UNKNOWN else 0
            present -= left_out
            if member.name not in (unreached := self.unreached.get(pool, ())):
                present -= len(unreached)
            # A VM that does not count itself needs one other less.
            if present + is_unseen <= desired:
                words = _words(pool, answer, present, desired, left_out)
                return Blocked(Prevented.AVAILABILITY, words)
        return None

    def without(self, member: Member) -> ServingCounts:
        """Return the counts after the deletion of a VM."""
        name, starting = member.name, self.starting
        if name not in self.serving:
            return self
        present, every = dict(self.present), dict(self.with_unanswered)
        for key in self.counts(name):
            every[key] -= 1
            present[key] -= name not in self.unanswered
        if name in starting.get(pool := self.pools[name], ()):
            starting = {**starting, pool: starting[pool] - {name}}
        return ServingCounts(
            self.serving,
            self.pools,
            present,
            self.unanswered,
            every,
            self.unseen,
            starting,
            {where: names - {name} for where, names in self.unreached.items()},
            self.doubted,
            self.not_up - {name},
            self.in_time,
            self.degraded - {name},
            self.unseen_in_doubt,
        )

    def with_pair_as_one(self, replaced: Member, successor: str) -> ServingCounts:
        """Return the counts with a replaced VM and its successor as one VM, which serves as well as the better of the two."""
        shared = set(self.counts(replaced.name)).intersection(self.counts(successor))
        if not shared:
            return self
        after = self.without(replaced)
        if shared.issuperset(self.counts(replaced.name)):
            return after
        present = {**self.present, **{key: after.present[key] for key in shared}}
        every = {**self.with_unanswered, **{key: after.with_unanswered[key] for key in shared}}
        # The replaced VM serves for both, so no other one waits until the successor is up.
        return replace(self, present=present, with_unanswered=every).not_awaiting({successor})

    def not_awaiting(self, lasting: set[str]) -> ServingCounts:
        """Return the counts in which no VM waits for those that will stay as they are."""
        starting = {pool: names - lasting for pool, names in self.starting.items()}
        return replace(
            self, starting=starting, not_up=self.not_up - lasting, degraded=self.degraded - lasting
        )

    def _no_substitutes(self, name: str, pool: str | None) -> int:
        """Count the VMs of a pool, or of the fleet, that may serve and yet cannot take the place of this one."""
        if name in self.doubted or name in self.in_time:
            worse = self.not_up if name in self.doubted else self.degraded
            return sum(pool in {None, self.pools[other]} for other in worse)
        own = self.pools[name]
        if pool is not None or not self.starting or name in self.starting.get(own, ()):
            return 0
        others = [vm for where, names in self.starting.items() if where != own for vm in names]
        # A VM in doubt waits for none that is late: that one may be waiting for its place in the budget.
        is_in_doubt = name in self.unseen_in_doubt or (
            self.serving[name] is Answer.UNKNOWN and name not in self.unseen
        )
        return len(self.in_time.intersection(others) if is_in_doubt else others)

    def counts(self, name: str) -> Sequence[tuple[str | None, Answer]]:
        """Return the counts that include a VM: those of its pool and of the fleet."""
        return () if name in self.unseen else _counts(self.pools[name], self.serving[name])


@lru_cache(maxsize=256)
def _counts(pool: str, serves: Answer) -> Sequence[tuple[str | None, Answer]]:
    return tuple((where, answer) for answer in _MAY_SERVE[serves] for where in (pool, None))


def count_serving(context: PlanningContext, members: Sequence[Member]) -> ServingCounts:
    """Count those of these VMs that serve."""
    unanswered = frozenset(name for name, _ in context.memory.unanswered_deletes)
    serving = {one.name: context.serving[one.name] for one in members}
    if not (context.fleet.quorum or context.fleet.identity):
        serving |= dict.fromkeys(context.unreached & serving.keys(), Answer.NO)
    pools = {name: pool.name for name, pool in context.pools.items()}
    unseen = frozenset(
        one.name
        for one in members
        if (serving[one.name] is Answer.UNKNOWN and _is_hidden(context, one))
        or (serving[one.name] is Answer.NO and _lacks_only_connections(context, one))
    )
    empty = ServingCounts(serving, pools, {}, unanswered, unseen=unseen)
    every = Counter(key for name in serving for key in empty.counts(name))
    leaving = Counter(key for name in unanswered & serving.keys() for key in empty.counts(name))
    present = {key: number - leaving[key] for key, number in every.items()}
    unsure = [one for one in members if serving[one.name] is Answer.UNKNOWN]
    counted = [one for one in unsure if one.name not in unseen and one.name not in unanswered]
    starting = _starting(context, counted) if len(context.fleet.pools) > 1 else {}
    states = {one.name: context.availability[one.name] for one in counted}
    not_up = {name: state for name, state in states.items() if state.source not in _OUTSIDE_THE_VM}
    unreached: dict[str | None, frozenset[str]] = {}
    for name in (context.unreached & serving.keys()) - unanswered:
        for where in (pools[name], None) if serving[name] is Answer.YES else ():
            unreached[where] = unreached.get(where, frozenset()) | {name}
    return replace(
        empty,
        present=present,
        with_unanswered=every,
        starting=starting,
        unreached=unreached,
        doubted=frozenset(states.keys() - not_up.keys()),
        not_up=frozenset(not_up),
        in_time=frozenset(
            vm.name for vm in counted if vm.name in not_up and is_ordinary_start(context, vm)
        ),
        degraded=frozenset(name for name, state in not_up.items() if state.phase is Phase.DEGRADED),
    )


def _lacks_only_connections(context: PlanningContext, member: Member) -> bool:
    """Whether somebody else has set a healthy VM to Down. A drain that the floor undoes would give it connections again."""
    found = context.availability[member.name]
    # A backend pool never reports a VM that is Down as healthy.
    awaits_probe = found.source is AvailabilitySource.BACKEND_HEALTH
    is_healthy = found.is_available or (awaits_probe and member.name not in context.unreached)
    return is_healthy and context.fleet.drain is not None and is_drained_by_others(context, member)


def _is_hidden(context: PlanningContext, member: Member) -> bool:
    """Whether only something that hides its state keeps a VM from being available: patches, or a missing power state."""
    has_only_no_report = context.availability[member.name].source in {
        None,
        AvailabilitySource.HEALTH,
    }
    is_hidden = has_only_no_report and hides_health(member.instance)
    return is_hidden or depends_on_unknown_power(member.instance)


def _starting(context: PlanningContext, members: Iterable[Member]) -> dict[str, frozenset[str]]:
    found: dict[str, list[str]] = {}
    for one in members:
        if classify(one.instance, context.now) is Phase.RUNNING:
            found.setdefault(context.pools[one.name].name, []).append(one.name)
    return {pool: frozenset(names) for pool, names in found.items()}


def _words(pool: str | None, answer: Answer, present: int, wanted: int, left_out: int) -> str:
    where = f" of pool {pool}" if pool else ""
    vms = f"{present} VM{where}" if present == 1 else f"{present} VMs{where}"
    serve, run = ("serves", "is known to run") if present == 1 else ("serve", "are known to run")
    only = "only " * (present < wanted)
    besides = f" besides {left_out} that cannot take its place" if left_out else ""
    return f"{only}{vms} {serve if answer is Answer.YES else run}{besides}, and {wanted} {'is' if wanted == 1 else 'are'} needed; more must serve before one is deleted"
