"""Hook runners: the one that calls the operator's hooks, and one for simulations."""

from __future__ import annotations

import asyncio
import json
import os
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from controller.core.lifecycle.windows_host_names import windows_computer_name
from controller.core.model.hooks import HookAnswer, HookPhase, HookResult
from controller.core.model.serials import serial_of
from controller.core.stateful.names import Slot
from controller.engine.hooks.hook_definition import not_defined
from controller.engine.hooks.hook_reply import MAX_OUTPUT_BYTES, Reply, failure
from controller.engine.system.programs import Capture, place_for, run_program
from controller.formats.text import whole_seconds
from providers.moved import forward
lazy from controller.engine.hooks.hook_request import post  # aiohttp is slow to import

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.core.model.hooks import HookCall
    from controller.engine.hooks.hook_definition import HookDefinition
    from controller.engine.system.clock import Clock
    from controller.spec.values import Fleet


if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)

WAIT_SECONDS = 40.0
"""How long a command waits for a place. The observation of the pass gets older meanwhile."""

_RESULTS = {0: HookResult.DONE, os.EX_TEMPFAIL: HookResult.PENDING}


@dataclass(frozen=True, slots=True)
class ConfiguredHooks:
    """Calls the hooks of the config file. ``simulated`` tells them that the VMs do not exist.

    ``clock`` only dates the answers. Timeouts are real seconds, also if it is that of a simulated region.
    """

    definitions: Mapping[str, HookDefinition]
    clock: Clock
    environment: Mapping[str, str] = field(default_factory=dict, repr=False)
    simulated: bool = False
    wait_seconds: float = WAIT_SECONDS
    _postponed: dict[str, list[tuple[str, ...]]] = field(default_factory=dict, init=False)

    async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
        """Make the calls in parallel, and return their answers in the same order.

        Commands that find no place in time have no answer, and come first in the next pass. Voters are always asked.
        """
        turns = {one: turn for turn, one in enumerate(self._postponed.pop(fleet.ref.id, ()))}
        ordered = sorted(calls, key=lambda one: turns.get(_identity(one), len(turns)))
        # Unlike ``gather``, a group that is cancelled waits until all commands have been killed.
        async with asyncio.TaskGroup() as group:
            tasks = {one: group.create_task(self._in_turn(fleet, one)) for one in ordered}
        if left := [_identity(one) for one in ordered if tasks[one].result() is None]:
            self._postponed[fleet.ref.id] = left
        return tuple(filter(None, (tasks[one].result() for one in calls)))

    async def _in_turn(self, fleet: Fleet, call: HookCall) -> HookAnswer | None:
        hook = self.definitions.get(call.hook)
        if hook is None:
            return HookAnswer(call, HookResult.UNDEFINED, self.clock.now, not_defined(call.hook))
        # A recorded voter without an answer still counts, so another one could be taken from a group that has lost it.
        wait_seconds = None if call.phase is HookPhase.ADMIT else self.wait_seconds
        with suppress(TimeoutError):
            async with asyncio.timeout(wait_seconds) as waiting, place_for(hook.command):
                waiting.reschedule(None)
                return await self._answer(fleet, call, hook)
        return None

    async def _answer(self, fleet: Fleet, call: HookCall, hook: HookDefinition) -> HookAnswer:
        try:
            async with asyncio.timeout(hook.timeout_seconds):
                reply = await self._reply(hook, self._body(fleet, call))
        except TimeoutError:
            reply = failure(f"no answer from {hook.target} within {hook.timeout_seconds:g} s")
        except Exception as error:  # noqa: BLE001 -- one hook must not end the others; the text may have secrets
            reply = failure(f"cannot call {hook.target}: {type(error).__name__}")
        return HookAnswer(call, reply.result, self.clock.now, reply.message, hook.quiet_seconds)

    async def _reply(self, hook: HookDefinition, body: bytes) -> Reply:
        if hook.command:
            return await run_command(hook, body, self.environment)
        return await post(hook, body, self.environment)

    def _body(self, fleet: Fleet, call: HookCall) -> bytes:
        document = {
            "formatVersion": "1.0",
            "hook": call.hook,
            "phase": call.phase.value,
            "id": call.id,
            "fleet": fleet.name,
            "scaleSetId": fleet.ref.id,
            "member": call.member or None,
            "memberId": call.member_id
            or (fleet.ref.instance_id(call.member) if call.member else None),
            "hostName": _host_name(fleet, call),
            "pool": call.pool or None,
            "slot": call.slot or None,
            "step": call.step or None,
            "deadline": whole_seconds(call.deadline) if call.deadline else None,
            "simulated": self.simulated,
        }
        return f"{json.dumps(document)}\n".encode()


def _identity(call: HookCall) -> tuple[str, ...]:
    return call.hook, call.phase, call.id


def _host_name(fleet: Fleet, call: HookCall) -> str | None:
    """A VM that is gone has none: its successor in the slot may have the same."""
    if not call.member or call.phase is HookPhase.GONE:
        return None
    if call.slot and fleet.identity and fleet.identity.keeps_host_name:
        pool, _, number = call.slot.rpartition("/")
        return Slot(pool, int(number)).host_name(fleet)
    if fleet.naming and fleet.naming.host:
        return fleet.naming.host_name(serial_of(call.member) or 0, call.slot)
    is_windows = any(one.name == call.pool and one.template.os == "Windows" for one in fleet.pools)
    return windows_computer_name(call.member) if is_windows else call.member


@dataclass(frozen=True, slots=True)
class DoneHooks:
    """Answers done to every call, and runs nothing."""

    clock: Clock

    async def call(self, fleet: Fleet, calls: Sequence[HookCall]) -> tuple[HookAnswer, ...]:
        """Return an answer for each call."""
        del fleet
        return tuple(HookAnswer(one, HookResult.DONE, self.clock.now) for one in calls)


async def run_command(hook: HookDefinition, body: bytes, environment: Mapping[str, str]) -> Reply:
    """Run the command with ``body`` as its input. If this is cancelled, its process group is killed."""
    try:
        finished = await run_program(
            hook.command,
            directory=hook.directory,
            environment=environment,
            pass_env=hook.pass_env,
            capture=Capture(MAX_OUTPUT_BYTES),
            stdin=body,
        )
    except OSError as error:
        return failure(f"cannot run {error.filename or hook.target}: {error.strerror}")
    code = finished.code
    problem = f"ended by signal {-code}" if code < 0 else f"exit code {code}"
    result = _RESULTS.get(code, HookResult.FAILED)
    return Reply(result, "" if code in _RESULTS else problem, finished.output, finished.secrets)
