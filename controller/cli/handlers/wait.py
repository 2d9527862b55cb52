"""The command ``wait``: observes fleets until all meet the condition, one is stalled, or the time is up."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING

from controller.cli.handlers.fetch_items import ViewResult, fetch_items
from controller.cli.handlers.observe_fleets import observe_prepared, prepare
from controller.cli.handlers.open_provider import open_provider
from controller.cli.options.wait_conditions import stalled_reason
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.list_items import items_of
from controller.cli.output.suggested_command import suggested_command
from controller.engine.middleware.deadline import Deadline
from controller.engine.system import event_loop
from controller.engine.system.clock import WallClock
from controller.formats.views.age import human_duration
from controller.formats.views.tables import name_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping
    from datetime import datetime

    from controller.cli.handlers.fetch_items import ViewRequest
    from controller.cli.options.wait_conditions import Goal
    from controller.cli.output.printer import Printer
    from controller.engine.system.clock import DaemonClock
    from controller.formats.views.tables import Item

DAEMON_INTERVAL_SECONDS, PROVIDER_INTERVAL_SECONDS = 2.0, 15.0
"""A query to a daemon is cheap; one to Azure counts against its rate limits."""


STALLED_GRACE = timedelta(seconds=5)
"""A daemon must report a fleet as stalled for this long; it reads a corrected spec within two or three seconds."""


@dataclass(slots=True)
class _Waiting:
    """The state of one wait.

    ``done`` are the fleets that were reported as meeting the condition, ``stalled_since`` the others that are stalled.
    ``known`` are all that were listed at any time: a daemon that has just been restarted lists them again later.
    """

    request: ViewRequest
    goal: Goal
    printer: Printer
    done: set[str] = field(default_factory=set)
    stalled_since: dict[str, datetime] = field(default_factory=dict)
    known: set[str] = field(default_factory=set)

    def evaluate(self, result: ViewResult, now: datetime) -> Mapping[str, Item]:
        """Report fleets that now meet the condition, and return the others. Raises ``CommandError`` if one is stalled."""
        # A fleet is called GROUP/NAME from the moment when another one has its name.
        self.known -= {str(fleet.get("name")) for fleet in result.items}
        self.known |= set(map(name_of, result.items))
        rest: dict[str, Item] = {name: {"name": name} for name in sorted(self.known)}
        for fleet in result.items:
            name = name_of(fleet)
            is_current = name not in result.missing and name not in result.outdated
            if is_current and self.goal.met(fleet) and not _is_spec_pending(fleet):
                if name not in self.done:
                    self.printer.data(f"fleet/{name} condition met: {self.goal.text}")
                self.done.add(name)
                rest.pop(name, None)
            else:
                self.done.discard(name)
                rest[name] = fleet
        for name, fleet in rest.items():
            why = stalled_reason(self.goal, fleet)
            if not why:
                self.stalled_since.pop(name, None)
            elif self._lasts(name, now):
                # An invalid spec cannot be described; its errors were printed when it was read.
                is_invalid = fleet.get("status") == "SpecBroken"
                raise CommandError(
                    f"fleet {name} is stalled and needs manual action: {why}",
                    hint="fix the errors above" if is_invalid else "details:",
                    command="" if is_invalid else suggested_command("describe", name),
                )
        return rest

    def _lasts(self, name: str, now: datetime) -> bool:
        """Whether a fleet has been stalled for long enough. A daemon may still have to read a corrected spec."""
        if self.request.server is None:
            return True
        return now - self.stalled_since.setdefault(name, now) >= STALLED_GRACE


def wait_for_fleets(request: ViewRequest, goal: Goal, timeout: float, printer: Printer) -> int:
    """Wait, and return the exit code. Raises ``CommandError`` if the time is up or a fleet is stalled."""
    work = _Waiting(request, goal, printer)
    if request.server is not None:
        event_loop.run(_until(work, lambda: _fetch(request, printer), WallClock(), timeout))
        return Exit.DONE
    selector = request.selector if request.selector.terms else None
    prepared = prepare(
        request.paths, request.source, printer, names=request.names, selector=selector
    )
    if prepared.unread:
        raise CommandError(
            f"{prepared.unread[0]} cannot be read, and may have fleets to wait for",
            hint="fix the errors above",
        )
    with open_provider(request.source, read_only=True, fleets=prepared.fleets) as opened:
        limited = Deadline(opened.provider, opened.clock, timeout)
        composition = replace(opened, provider=limited)

        async def observe() -> ViewResult:
            result, _ = await observe_prepared(prepared, composition)
            return ViewResult(
                tuple(items_of("fleets", result.fleet_views, result.unseen)), result.now
            )

        composition.run(_until(work, observe, composition.clock, timeout))
    return Exit.DONE


async def _fetch(request: ViewRequest, printer: Printer) -> ViewResult:
    return fetch_items(request, printer)


async def _until(
    work: _Waiting, observe: Callable[[], Awaitable[ViewResult]], clock: DaemonClock, seconds: float
) -> None:
    """Observe at intervals on ``clock``; in a simulated region that takes no real time."""
    end = clock.elapsed + seconds
    daemon = work.request.server is not None
    interval = DAEMON_INTERVAL_SECONDS if daemon else PROVIDER_INTERVAL_SECONDS
    while isinstance(result := await _first(observe, daemon=daemon), CommandError):
        if clock.elapsed >= end:
            words = f"{_timed_out(work.goal, seconds)}: {result}"
            raise CommandError(words, hint=result.hint, code=result.code)
        await clock.sleep(min(interval, end - clock.elapsed))
    if not result.items:
        raise CommandError("no fleets found")
    while rest := work.evaluate(result, clock.now):
        left = end - clock.elapsed
        if left <= 0:
            raise _time_is_up(rest, {**result.outdated, **result.missing}, work.goal, seconds)
        await clock.sleep(min(interval, left))
        # If an observation fails, the last one is used until the next succeeds.
        result = await _observe_or_none(observe, daemon=daemon) or result


async def _first(
    observe: Callable[[], Awaitable[ViewResult]], *, daemon: bool
) -> ViewResult | CommandError:
    """Return the error if a daemon may still be starting: it does not answer, or does not know its fleets yet."""
    try:
        return await observe()
    except CommandError as error:
        if daemon and error.code in {Exit.UNREACHABLE, Exit.THROTTLED}:
            return error
        raise


async def _observe_or_none(
    observe: Callable[[], Awaitable[ViewResult]], *, daemon: bool
) -> ViewResult | None:
    """Return None if the observation failed for now. A daemon that has just been restarted does not know all fleets."""
    try:
        return await observe()
    except CommandError as error:
        if daemon or error.code in {Exit.UNREACHABLE, Exit.THROTTLED}:
            return None
        raise


def _is_spec_pending(fleet: Item) -> bool:
    """Whether a daemon has not acted on the newest spec, so that the conditions may be those before an edit."""
    status = fleet.get("daemon")
    return isinstance(status, dict) and status.get("specPending") is True


def _time_is_up(
    rest: Mapping[str, Item], reasons: Mapping[str, str], goal: Goal, timeout: float
) -> CommandError:
    def state(fleet: Item) -> str:
        return "its spec has just changed" if _is_spec_pending(fleet) else goal.now(fleet)

    lines = [f"fleet {name}: {reasons.get(name) or state(fleet)}" for name, fleet in rest.items()]
    return CommandError("\n".join([_timed_out(goal, timeout), *lines]))


def _timed_out(goal: Goal, timeout: float) -> str:
    return f"timed out after {human_duration(timeout)} waiting for {goal.text}"
