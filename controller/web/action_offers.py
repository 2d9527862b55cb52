"""What the status page offers for a fleet or a VM: links to actions if they are on, and commands to copy."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING
from urllib.parse import quote, urlencode

from controller.core.acceptance.accepted_specs import FreezeReason
from controller.core.disruption.disruption_records import key_of, read_records
from controller.core.model.conditions import ROLLED_BACK, ConditionStatus
from controller.core.model.interventions import with_interventions
from controller.core.model.reasons import Prevented
from controller.core.model.suggestions import SUGGESTION, Invocation, shell_command
from controller.core.status.spec_match import DRAINED
from controller.core.status.stalled import REPLACEMENT_STUCK, ROLLOUT_STUCK
from controller.engine.actions.daemon_actions import waiting_token
from controller.engine.actions.table import ActionName
from providers.base import PowerState

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.model.observed import Member
    from controller.engine.actions.requests import ActionRequest
    from controller.engine.daemon.state_store import FleetState

_FOR_VM: dict[str, tuple[str, ...]] = {
    Prevented.SWITCHED_OFF: ("start",),
    Prevented.NOT_SERVING: ("replace",),
    Prevented.PATCHES_FAILED: ("replace",),
    Prevented.GRACE_PERIOD: ("replace",),
    Prevented.REPAIR_FAILED: ("replace",),
}
_RARE_FOR_VM = (
    ("drain",),
    ("quarantine", "--for", "48h"),
    ("stop",),
    ("deallocate",),
    ("redeploy",),
    ("reimage", "--erase-os-disk"),
)
_USUAL_FOR_ROLLOUT = {
    "Rolling": ("pause", "undo"),
    "Paused": ("resume", "undo"),
    "RolledBack": ("restart",),
}
_FOR_ROLLOUT: dict[str, str] = {
    Prevented.PAUSED: "resume",
    ROLLOUT_STUCK: "status",
    ROLLED_BACK: "restart",
}


@dataclass(frozen=True, slots=True)
class Offer:
    """An action: its ``label``, the ``link`` to its form from the start page, and the command that does the same.

    ``is_rare``: it is folded away.
    """

    label: str
    link: str
    command: str
    is_rare: bool = False


@dataclass(frozen=True, slots=True)
class Offers:
    """``enabled``: the page has actions. ``invocation`` leads a command to the daemon, or to its specs and provider.

    Without one, commands get ``provider_options`` and ``trail_options``, and those that only read get ``server``.
    """

    enabled: bool = False
    provider_options: tuple[str, ...] = ()
    trail_options: tuple[str, ...] = ()
    server: str = ""
    invocation: Invocation = field(default_factory=Invocation, kw_only=True)

    def for_fleet(self, state: FleetState) -> Iterator[Offer]:
        """Yield the actions that are possible for a fleet now."""
        fleet = state.accepted_spec.fleet
        if approval := self.approval(state):
            yield approval
        if fleet is None or fleet.absent:
            return
        observed = state.last_plan_report.observed if state.last_plan_report else None
        fleet = with_interventions(fleet, observed.scale_set if observed else None)
        pause = self._offer(state, "resume" if fleet.suspended else "pause", state.label)
        if state.accepted_spec.freeze is not None:
            # Only a daemon can pause a fleet without a valid spec.
            yield from [pause] * self.enabled
            return
        yield from self._for_rollouts(state) if fleet.update.rolling else ()
        pool = fleet.pools[0]
        named = ("--pool", pool.name) if len(fleet.pools) > 1 else ()
        count = (
            "--replicas",
            str(pool.count - pool.spare_in_force),
            *(("--for", "2h") if pool.autoscale else ()),
        )
        yield self._offer(state, "scale", state.label, *named, *count)
        if self.enabled or not fleet.suspensions:
            yield pause

    def for_instance(self, state: FleetState, name: str) -> Iterator[Offer]:
        """Yield the actions for a VM that the fleet manages, the usual ones first."""
        member = next((one for one in _members(state) if one.name == name), None)
        report = state.last_plan_report
        if member is None or report is None or report.observed is None:
            return
        yield self._for_member(state, member)
        if member in report.observed.quarantined:
            undo = self._for_vm(state, "quarantine", name, "--cancel")
            yield replace(undo, label="End the quarantine")
        if member in (*report.observed.quarantined, *report.observed.warm):
            return
        yield self._for_vm(state, "replace", name)
        is_running = member.instance.power_state is PowerState.RUNNING
        yield self._for_vm(state, "restart" if is_running else "start", name)
        for action, *options in _RARE_FOR_VM:
            yield replace(self._for_vm(state, action, name, *options), is_rare=True)

    def approval(self, state: FleetState) -> Offer | None:
        """Return the approval for which a fleet waits; None if there is none."""
        token = waiting_token(state)
        return self._offer(state, "approve", state.label, token) if token else None

    def to_do(self, state: FleetState) -> Offer:
        """Return the next step for a fleet that has a problem. It has no link unless it is an action of the page."""
        reason, instance = _cause(state)
        held = [one for one in _members(state) if one.hold and instance in {None, one.name}]
        if approval := self.approval(state):
            return approval
        if reason == Prevented.HELD and held:
            return self._for_member(state, held[0])
        name, *words = _words(state, reason, instance)
        if name == "rollout" and words[0] != "status":
            return self._offer(state, f"rollout-{words[0]}", state.label)
        if name in {"start", "replace", "drain"}:
            offer = self._for_vm(state, name, words[0].rpartition("/")[2], *words[1:])
            return replace(offer, label=f"{'Cancel: ' * bool(words[1:])}{offer.label}")
        return Offer("", "", self.command(state, name, *words))

    def command_for(self, state: FleetState, request: ActionRequest) -> str:
        """Return the command that makes the same edit of ``replicas`` as a request."""
        words = [state.label, *(("--pool", request.pool) if request.pool else ())]
        words += ["--replicas", str(request.replicas)]
        words += [f"--reason={request.reason}"] * bool(request.reason)
        without_daemon = replace(self, invocation=replace(self.invocation, server_acts=False))
        return without_daemon.command(state, request.action, *words)

    @staticmethod
    def has_command(remedy: str, label: str) -> bool:
        """Whether a remedy has a whole command for the fleet with this label."""
        commands = (one.split() for one in SUGGESTION.findall(remedy))
        return any(
            word == label or word.startswith(f"{label}/") for one in commands for word in one
        )

    def _for_member(self, state: FleetState, member: Member) -> Offer:
        offer = self._for_vm(state, "release" if member.hold else "hold", member.name)
        return replace(offer, label=f"{offer.label} {member.name}")

    def _for_vm(self, state: FleetState, action: str, name: str, *options: str) -> Offer:
        offer = self._offer(state, action, f"{state.label}/{name}", *options)
        query = {"instances" if action == "replace" else "instance": name}
        query |= {"cancel": "true"} if "--cancel" in options else {}
        return replace(offer, link=f"{offer.link}?{urlencode(query)}")

    def _for_rollouts(self, state: FleetState) -> Iterator[Offer]:
        """Yield the actions of rollouts. Those that fit the state of none are rare."""
        plan = state.last_plan_report.plan if state.last_plan_report else None
        states = {one.state for one in plan.rollouts} if plan else set()
        usual = {word for one in states for word in _USUAL_FOR_ROLLOUT.get(one, ())}
        for action in (one for one in ActionName if one.words[0] == "rollout"):
            offer = self._offer(state, action, state.label)
            yield replace(offer, is_rare=action.words[1] not in usual)

    def _offer(self, state: FleetState, name: str, *words: str) -> Offer:
        action = ActionName(name)
        link = f"actions/{quote(state.label, safe='')}/{action}"
        return Offer(action.label, link, self.command(state, *action.words, *words))

    def command(self, state: FleetState, name: str, *words: str) -> str:
        """Paths are those of the daemon's host. Specs from git or a ConfigMap are edited in a checkout somewhere else."""
        spec = state.accepted_spec
        is_local = spec.revision.startswith("content:")
        specs = [spec.root] if is_local and spec.root.rstrip("/") != "specs" else []
        of_host = {} if is_local else {"--state-dir": (), "--audit": (), "--allow-group": ()}
        if self.provider_options or self.trail_options or self.server:
            return self._with_given_options(name, words, specs, is_local=is_local)
        return self.invocation.with_options({"--specs": specs, **of_host}).command(name, *words)

    def _with_given_options(
        self, name: str, words: tuple[str, ...], specs: list[str], *, is_local: bool
    ) -> str:
        if name == "validate":
            return shell_command(name, *words)
        if self.server and (name == "explain" or (name, words[0]) == ("rollout", "status")):
            return shell_command(name, *words, "--server", self.server)
        trail = self.trail_options if is_local and name != "explain" else ()
        named = ("--specs", *specs) if specs else ()
        return shell_command(name, *words, *named, *self.provider_options, *trail)


def _members(state: FleetState) -> tuple[Member, ...]:
    report = state.last_plan_report
    return tuple(report.observed.owned) if report and report.observed else ()


def _cause(state: FleetState) -> tuple[str, str | None]:
    """Return the reason for which a fleet has a problem, and the VM that it is about."""
    if state.accepted_spec.freeze is not None:
        return state.accepted_spec.freeze.reason, None
    plan = state.last_plan_report.plan if state.last_plan_report else None
    obstacles = [(str(one.reason), one.instance) for one in plan.obstacles] if plan else []
    for one in state.conditions:
        if one.type == "Stalled" and one.status is ConditionStatus.TRUE:
            return next((each for each in obstacles if each[0] == one.reason), (one.reason, None))
    return obstacles[0] if obstacles else ("", None)


def _words(state: FleetState, reason: str, instance: str | None) -> tuple[str, ...]:
    if reason == FreezeReason.SPEC_BROKEN:
        return "validate", state.accepted_spec.root
    if reason in _FOR_ROLLOUT:
        return "rollout", _FOR_ROLLOUT[reason], state.label
    if instance and reason in _FOR_VM:
        return (*_FOR_VM[reason], f"{state.label}/{instance}")
    if reason in {DRAINED, REPLACEMENT_STUCK} and (name := _requested(state, reason)):
        return "drain" if reason == DRAINED else "replace", f"{state.label}/{name}", "--cancel"
    return "explain", state.label


def _requested(state: FleetState, reason: str) -> str | None:
    """Return a VM that a person has drained, or else whose replacement a person has asked for."""
    observed = state.last_plan_report.observed if state.last_plan_report else None
    action = "Drain" if reason == DRAINED else "Replace"
    records = read_records(observed) if observed else ()
    keys = {one.key for one in records if one.is_by_person and one.action == action}
    return next((one.name for one in _members(state) if key_of(one) in keys), None)
