"""Random lives of one fleet: the planner, and a small model of Azure with faults, other people and edits.

A pass takes about a millisecond, so a life reaches states that are rare in the full simulation: VMs that fail an operation
years after their creation, missing power states, lost tags, all VMs switched off at once, locks, adopted VMs, and pools
that are edited together, renamed and removed. The second half of a life is calm. The checks use the true state of the VMs,
which the planner does not see, and share no code with it.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta

from controller.core import guard
from controller.core.context import memory_updates, scale_set_tags
from controller.core.model import tags
from controller.core.model.observed import Memory, Observed, Serials
from controller.core.model.steps import Create, Plan, Tag
from controller.core.plan import plan
from controller.core.scaling import batches, creation_room
from controller.spec.values import (
    Limits,
    Pool,
    Repair,
    ScaleIn,
    Share,
    SizeChoice,
    Spot,
    Update,
    UpdateStep,
)
from providers.base import Priority
from tests.harness.builders import (
    D2AS,
    D2S,
    NOW,
    TEMPLATE,
    a_catalog,
    a_fleet,
    a_lock,
    a_pool,
    a_scale_set,
    observed,
)
from tests.harness.fleet_machines import Machine, State

PASS = timedelta(seconds=30)
PASSES = 120
_OLD = timedelta(days=400)
_BROKEN = "v1:" + "b" * 16
"""A template whose VMs start and are never healthy."""
_VCPUS = 2
_NAMES = "abcdefghij"


class FleetLife:
    """One life, drawn from a seed. ``violations`` are sentences about what should never happen."""

    def __init__(self, seed: int, largest: int = 9) -> None:
        self._rng = random.Random(seed)
        self._largest = largest
        self._now = NOW
        self._next = 1
        self._own = 0
        self._tags: dict[str, str] = {}
        self._quota_full_until = NOW
        self._memory = Memory()
        self._spare_quota = self._rng.choice([None, 0, 2])
        names = self._rng.choice([("",), ("a",), ("a", "b"), ("a", "b", "c")])
        pools = tuple(self._new_pool(name) for name in names)
        limits = Limits(max_delete=self._rng.choice([None, 1, 5]))
        update = Update(
            max_surge=Share(self._rng.choice([0, 1, 2, 5])),
            max_unavailable=self._rng.choice([None, Share(1), Share(2)]),
            steps=(UpdateStep(Share(1), 2),),
            rolling=self._rng.random() < 0.5,
        )
        self.fleet = a_fleet(pools=pools, limits=limits, update=update)
        if self._rng.random() < 0.3:
            self.fleet = replace(self.fleet, repair=Repair(grace_minutes=3))
        self.machines = [self._old_machine(pool) for pool in pools for _ in range(pool.replicas)]
        self.violations: list[str] = []
        happens: Mapping[Callable[[], None], float] = {
            self._edit: 0.08,
            self._switch_off_all: 0.01,
            self._evict: 0.1,
            self._stop: 0.03,
            self._fail_resize: 0.05,
            self._hide_power_states: 0.05,
            self._fall_ill: 0.05,
            self._fall_ill_together: 0.03,
            self._fill_quota: 0.05,
            self._lock: 0.05,
            self._edit_template: 0.03,
            self._lose_tags: 0.02,
            self._bring_own: 0.02,
            self._name_one: 0.03,
            self._ask_for_replacement: 0.05,
        }
        # Each kind of event is left out of half of the lives, because one can hide the effects of another.
        self._events = {one: rate for one, rate in happens.items() if self._rng.random() < 0.5}
        self._failing = self._rng.choice([0.0, 0.3])

    def run(self) -> list[str]:
        """Make all passes, and return the violations."""
        for number in range(PASSES):
            self._now += PASS
            self._settle()
            if number < PASSES // 2:
                for event, rate in self._events.items():
                    if self._rng.random() < rate:
                        event()
            elif number == PASSES // 2:
                self._calm_down()
            self._reconcile(calm=number >= PASSES // 2)
        self._check_end()
        return self.violations

    # ---- Azure

    def _settle(self) -> None:
        for one in [m for m in self.machines if m.settled_at <= self._now]:
            if one.state is State.CREATING:
                one.state = one.fate
                one.has_run = one.state is State.RUNNING
            elif one.state is State.DELETING:
                self.machines.remove(one)

    def _some(self, *states: State) -> Machine | None:
        found = [one for one in self.machines if one.state in states]
        return self._rng.choice(found) if found else None

    def _evict(self) -> None:
        if (one := self._some(State.RUNNING)) and one.priority is Priority.SPOT:
            one.state = State.DEALLOCATED

    def _fail_resize(self) -> None:
        if (one := self._some(State.RUNNING)) and self._now - one.created_at > _OLD / 2:
            one.state = State.RESIZE_FAILED

    def _hide_power_states(self) -> None:
        for one in self.machines:
            if self._rng.random() < 0.5:
                one.unseen_until = self._now + PASS * self._rng.randint(1, 20)

    def _fall_ill(self) -> None:
        if one := self._some(State.RUNNING):
            one.unhealthy_until = self._now + PASS * self._rng.randint(1, 20)

    def _fall_ill_together(self) -> None:
        """All VMs of a pool are unhealthy for a while, as after a change of what they have in common."""
        pool, until = self._rng.choice(self.fleet.pools), PASS * self._rng.randint(5, 40)
        for one in self.machines:
            if one.pool == pool.name:
                one.unhealthy_until = self._now + until

    # ---- people

    def _fill_quota(self) -> None:
        """Another team uses what is left of the quota for a while."""
        self._quota_full_until = self._now + PASS * self._rng.randint(5, 40)

    def _stop(self) -> None:
        if one := self._some(State.RUNNING):
            one.state = self._rng.choice([State.STOPPED, State.DEALLOCATED])

    def _switch_off_all(self) -> None:
        for one in self.machines:
            if one.state is State.RUNNING:
                one.state = State.DEALLOCATED

    def _lock(self) -> None:
        if one := self._some(*State):
            one.locked = not one.locked

    def _edit_template(self) -> None:
        """A pool gets another template, an earlier one again, or one whose VMs never serve."""
        pools = list(self.fleet.pools)
        index = self._rng.randrange(len(pools))
        other = f"v1:{self._rng.choice('012') * 16}" if self._rng.random() < 0.6 else _BROKEN
        template = replace(TEMPLATE, fingerprint=other, exact_fingerprint=other)
        pools[index] = replace(pools[index], template=template)
        self.fleet = replace(self.fleet, pools=tuple(pools))

    def _lose_tags(self) -> None:
        """A nightly job replaces the tags of one VM or of all."""
        if one := self._some(State.RUNNING):
            every = self._rng.random() < 0.5
            for machine in self.machines if every else [one]:
                machine.owned, machine.pool, machine.hold = False, "", None

    def _bring_own(self) -> None:
        """A person creates a VM in the scale set and has it adopted."""
        self._own += 1
        pool = self.fleet.pools[0]
        one = replace(self._new_machine(pool, self._own), pool="", adopted=True, owned=False)
        self.machines.append(one)
        self.fleet = replace(self.fleet, adopt=(*self.fleet.adopt, one.name))

    def _name_one(self) -> None:
        """Remove one VM by its name, and lower the number of its pool."""
        one = self._some(State.RUNNING)
        pools = {pool.name: pool for pool in self.fleet.pools}
        if one and one.owned and one.pool in pools and pools[one.pool].replicas:
            pools[one.pool] = replace(pools[one.pool], replicas=pools[one.pool].replicas - 1)
            self.fleet = replace(
                self.fleet, pools=tuple(pools.values()), scale_in=ScaleIn(remove=(one.name,))
            )

    def _ask_for_replacement(self) -> None:
        """A person asks for another VM in place of one or two."""
        for one in filter(None, (self._some(*State) for _ in range(self._rng.randint(1, 2)))):
            key = f"{one.name}:" if one.adopted else one.number
            self._tags[tags.LEAVING] = f"{self._tags.get(tags.LEAVING, '')} {key}A"

    def _edit(self) -> None:
        """Change a number, exchange two, or rename, remove or add a pool."""
        pools = list(self.fleet.pools)
        index = self._rng.randrange(len(pools))
        free = [name for name in _NAMES if name not in {pool.name for pool in pools}]
        match self._rng.choice(["number", "number", "exchange", "rename", "remove", "add"]):
            case "number":
                pools[index] = replace(pools[index], replicas=self._rng.randint(0, self._largest))
            case "exchange":
                first, last = pools[0].replicas, pools[-1].replicas
                pools[0] = replace(pools[0], replicas=last)
                pools[-1] = replace(pools[-1], replicas=first)
            case "rename":
                pools[index] = replace(pools[index], name=free[0])
            case "remove" if len(pools) > 1:
                del pools[index]
            case "add" if pools[0].name:
                pools.append(self._new_pool(free[0]))
        self.fleet = replace(self.fleet, pools=tuple(pools))

    def _calm_down(self) -> None:
        """Everything that waits for a person is repaired."""
        lost = tuple(one.name for one in self.machines if not one.owned and not one.adopted)
        self.fleet = replace(self.fleet, adopt=(*self.fleet.adopt, *lost))
        self._quota_full_until = self._now
        pools = tuple(replace(pool, template=TEMPLATE) for pool in self.fleet.pools)
        self.fleet = replace(self.fleet, pools=pools)
        for one in self.machines:
            one.locked = False
            one.unseen_until = one.unhealthy_until = self._now
            if one.state not in {State.DELETING, State.REFUSED} and not one.is_evicted:
                one.state = State.RUNNING

    # ---- the planner

    def _observe(self) -> Observed:
        scale_set = a_scale_set(self._next)
        return observed(
            [one.shown(self._now) for one in self.machines],
            locks=[a_lock(one.name) for one in self.machines if one.locked],
            observed_at=self._now,
            serials=Serials(self._next, self._next),
            scale_set=replace(scale_set, tags={**scale_set.tags, **self._tags}),
            catalog=None if self._spare_quota is None else a_catalog(self._quotas()),
        )

    def _quotas(self) -> dict[str, tuple[int, int]]:
        regular = [one for one in self.machines if one.priority is Priority.REGULAR]
        used = _VCPUS * sum(one.state is not State.REFUSED for one in regular)
        limit = _VCPUS * (self.fleet.replicas + (self._spare_quota or 0))
        return {"cores": (used if self._quota_full_until > self._now else limit, used)}

    def _reconcile(self, *, calm: bool) -> None:
        seen = self._observe()
        self._memory = memory_updates.after_observation(self._memory, seen, self._now)
        made = plan(self.fleet, seen, self._memory, self._now)
        rejected = guard.check(self.fleet, seen, made, self._now)
        if rejected:
            self._report(f"the guard rejects a plan: {rejected[0]}")
            return
        self._tags |= {tags.APPROVED: made.approved} if made.approved else {}
        self._tags = scale_set_tags.with_records(self._tags, made)
        names = batches.delete_batch(self.fleet, made)
        if not (made.approval and made.approval.given):
            victims = [one for one in self.machines if one.name in names]
            self._check_causes(victims, frozenset(made.replacing))
        deleted = self._delete(names, replaced=bool(made.replacing))
        leaving = deleted | set(made.substituted)
        lacking = creation_room.missing_by_pool(self.fleet, seen, leaving)
        for step in creation_room.split_creations(made.creates, lacking).ready:
            self._create(step, calm=calm)
        self._change_tags(made)
        if made.approval and not made.approval.given and (calm or self._rng.random() < 0.1):
            self.fleet = replace(self.fleet, approval=made.approval.token)

    def _delete(self, names: tuple[str, ...], *, replaced: bool) -> frozenset[str]:
        wanted = self.fleet.replicas
        pools = {pool.name for pool in self.fleet.pools} | {one.pool for one in self.machines}
        before = sum(one.serves(self._now) for one in self.machines)
        victims = [one for one in self.machines if one.name in names]
        lost = sum(one.serves(self._now) for one in victims)
        # If new VMs need the room of others, one in twenty is deleted early.
        few = max(1, wanted // 20)
        missing = self._may_lack * len(self.fleet.pools) if replaced else 0
        least = min(before, wanted) - few * ((len(pools) > 1) + replaced) - missing
        if lost and before - lost < least:
            self._report(f"{lost} of {before} serving VMs are deleted, and {wanted} are wanted")
        for one in victims:
            if one.locked:
                self._report(f"{one.name} is deleted under a lock")
            one.state, one.settled_at = State.DELETING, self._now + PASS * self._rng.randint(1, 3)
        return frozenset(names)

    @property
    def _may_lack(self) -> int:
        """How many VMs of a pool may be missing while others are replaced."""
        given = self.fleet.update.max_unavailable
        return given.number if given else 0

    def _pool(self, name: str) -> Pool:
        return next(pool for pool in self.fleet.pools if pool.name == name)

    def _check_causes(self, victims: Sequence[Machine], replaced: frozenset[str]) -> None:
        """Without approval, a VM that has run is deleted only if its pool has the wanted number of others.

        A VM that serves is deleted only if as many others serve. While VMs are ``replaced``, a few may be missing.
        """
        wanted = {pool.name: pool.replicas for pool in self.fleet.pools}
        early = max(1, self.fleet.replicas // 20) if len(wanted) > 1 else 0
        kept = [one for one in self.machines if one not in victims and one.can_serve]
        slack = 2 + self._may_lack
        for one in victims:
            was_asked_for = one.name in replaced and not one.serves(self._now)
            if not one.has_run or one.is_evicted or was_asked_for:
                continue
            # VMs without tags are adopted in the same pass.
            others = [other for other in kept if other.pool == one.pool or not other.owned]
            if one.serves(self._now):
                others = [other for other in others if other.serves(self._now)]
            if not one.owned:
                self._report(f"{one.name} is deleted without the tags of its fleet")
            # A successor follows its VM into a renamed pool, and is surplus there if that one stays.
            is_double = any(other.name == one.replaces for other in others)
            if one.pool not in wanted and one.name not in replaced and not is_double:
                self._report(f"{one.name} of the removed pool {one.pool} is deleted")
            elif one.pool in wanted and len(others) < wanted[one.pool] - early - slack * bool(
                replaced
            ):
                what = f"{len(others)} others of {wanted[one.pool]}"
                self._report(
                    f"{one.name} ({one.state}) is deleted while pool {one.pool} has {what}"
                )

    def _create(self, step: Create, *, calm: bool) -> None:
        number = int(step.instance.removeprefix("web-"))
        self._next = max(self._next, number + 1)
        fails = not calm and self._rng.random() < self._failing
        template = self._pool(step.pool).template.fingerprint
        broken_until = self._now + PASS * PASSES if template == _BROKEN else NOW
        self.machines.append(
            Machine(
                number=number,
                replaces=step.replaces,
                unhealthy_until=broken_until,
                zone=step.zone,
                pool=step.pool,
                fingerprint=template,
                size=step.size,
                priority=step.priority,
                created_at=self._now,
                settled_at=self._now + 2 * PASS,
                fate=self._rng.choice([State.REFUSED, State.HUNG]) if fails else State.RUNNING,
            )
        )

    def _change_tags(self, made: Plan) -> None:
        by_name = {one.name: one for one in self.machines}
        for step in made.steps:
            if isinstance(step, Tag) and tags.POOL in step.tags:
                by_name[step.instance].pool = step.tags[tags.POOL] or ""
            if isinstance(step, Tag) and tags.OWNER in step.tags:
                by_name[step.instance].owned = True
            if isinstance(step, Tag) and tags.HOLD in step.tags:
                by_name[step.instance].hold = tags.parse_hold(step.tags[tags.HOLD])

    def _check_end(self) -> None:
        running = Counter(one.pool for one in self.machines if one.serves(self._now))
        wanted = Counter({pool.name: pool.replicas for pool in self.fleet.pools})
        if +running != +wanted:
            self._report(f"{dict(running)} serve in the end, and {dict(wanted)} are wanted")

    def _report(self, what: str) -> None:
        self.violations.append(f"after {self._now - NOW}: {what}")

    # ---- the beginning

    def _new_pool(self, name: str) -> Pool:
        size = self._rng.choice([D2S, D2AS])
        spot = self._rng.choice([None, Spot()])
        replicas = self._rng.randint(0, self._largest)
        return a_pool(replicas, name=name, spot=spot, sizes=(SizeChoice(size, 0),))

    def _old_machine(self, pool: Pool) -> Machine:
        self._next += 1
        return self._new_machine(pool, self._next - 1)

    @staticmethod
    def _new_machine(pool: Pool, number: int) -> Machine:
        return Machine(
            number=number,
            zone=str((number + 1) % 3 + 1),
            pool=pool.name,
            fingerprint=TEMPLATE.fingerprint,
            size=pool.sizes[0].name,
            priority=Priority.SPOT if pool.spot else Priority.REGULAR,
            created_at=NOW - _OLD,
            settled_at=NOW,
            state=State.RUNNING,
            has_run=True,
        )
