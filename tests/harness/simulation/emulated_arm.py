"""Runs in which processes reach the region through the Azure adapter, the Azure SDK and an emulated ARM.

The emulator answers in the same process, without a socket. One call of the provider consists of several requests, and
each can fail: after a part of an observation was read, or after a change was applied. A faulty proxy is in front of the
emulator: it sends requests twice, and delays, truncates, empties or damages answers.
"""

from __future__ import annotations

import asyncio
import json
import re
from dataclasses import replace
from typing import TYPE_CHECKING, Any
from weakref import WeakSet

from azure.core.exceptions import ServiceRequestTimeoutError, ServiceResponseTimeoutError

from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.provider import AzureProvider
from providers.emulator.http.emulator import Settings
from providers.emulator.services import make_emulator
from providers.simulated.world.scenario import NotOffered
from tests.harness.fakes.emulated_azure import ORIGIN, send_to_emulator
from tests.harness.fakes.fake_arm import FakeTransport, Reply, SentRequest
from tests.harness.simulation.event_loop import pass_time
from tests.harness.simulation.options import Fault

if TYPE_CHECKING:
    from azure.core.rest import AsyncHttpResponse, HttpRequest

    from providers.azure.http.rate_limits import Clock
    from tests.harness.simulation.world import World

_REFUSED = 400
_STATUSES = (500, 502, 503, 504, 408)
"""Status codes of a gateway that has not passed the request on."""
_USED_SIZE = re.compile(r"Standard_[DEF][24]a?d?s_v[25]|Aligned")
_SIZE_LISTS: dict[tuple[NotOffered, ...], Reply] = {}
"""Lists of VM sizes by the restrictions of the region. They are the same in all runs."""


class _SlowTransport(FakeTransport):
    """Delivers some answers late. What they say was true when the request arrived."""

    def __init__(self, arm: EmulatedArm, world: World) -> None:
        super().__init__(arm.answer)
        self._world = world

    async def send(self, request: HttpRequest, **options: Any) -> AsyncHttpResponse:
        response = await super().send(request, **options)
        if self._world.occurs(Fault.SLOW):
            await pass_time(self._world.rng.uniform(1, 150))
        return response


class EmulatedArm:
    """The emulated ARM of one run, behind a faulty proxy."""

    def __init__(self, world: World) -> None:
        self._world = world
        # The invariant checker limits the request rate, so that the emulator need not.
        self._emulator = make_emulator(world.region, Settings(speed=0, throttle=False))
        self._sent: WeakSet[asyncio.Task[Any]] = WeakSet()
        self._applied: WeakSet[asyncio.Task[Any]] = WeakSet()

    def adapter(self, clock: Clock) -> AzureProvider:
        """Return an Azure adapter for a process with this clock."""
        options = ConnectionOptions(Rates(clock, published_limits=False), clock)
        transport = _SlowTransport(self, self._world)
        return AzureProvider(Endpoint(ORIGIN), options, transports=lambda _endpoint: transport)

    def was_applied(self) -> bool:
        """Whether the change of the present task was applied, although it has failed for the process."""
        applied = asyncio.current_task() in self._applied
        if applied:
            self._world.record.hit("applied without response")
        return applied

    def answer(self, sent: SentRequest) -> Reply | Exception:
        """Pass a request to the emulator, unless a fault occurs, and return the answer that arrives."""
        world = self._world
        if sent.method != "GET":
            self._check_sent_once(sent)
        if world.occurs(Fault.GATEWAY):
            return Reply(world.rng.choice(_STATUSES), b"<html>")
        if world.occurs(Fault.NO_CONNECTION):
            return ServiceRequestTimeoutError("no connection")
        reply = self._send(sent)
        if world.occurs(Fault.REPEATED):
            reply = self._send(sent)
        if world.occurs(Fault.RESPONSE_LOST):
            return ServiceResponseTimeoutError("no response")
        return self._damaged(sent, reply)

    def _check_sent_once(self, sent: SentRequest) -> None:
        """I25: the adapter sends one request for each change. Each change has a task of its own."""
        task = asyncio.current_task()
        if task in self._sent:
            self._world.report(
                "I25", f"{sent.request_line} is a second request for the same change"
            )
        if task is not None:
            self._sent.add(task)

    def _send(self, sent: SentRequest) -> Reply:
        if sent.path.endswith("/skus"):
            return self._list_sizes(sent)
        reply = send_to_emulator(self._emulator, sent)
        task = asyncio.current_task()
        if task and sent.method != "GET" and reply.status < _REFUSED:
            self._applied.add(task)
        return reply

    def _list_sizes(self, sent: SentRequest) -> Reply:
        """Answer with the VM sizes that specs of runs may use. All 600 would take a fifth of the time of a run."""
        key = tuple(self._world.region.scenario.not_offered)
        if key not in _SIZE_LISTS:
            reply = send_to_emulator(self._emulator, sent)
            rows = json.loads(reply.content)["value"]
            used = [row for row in rows if _USED_SIZE.fullmatch(row["name"])]
            _SIZE_LISTS[key] = replace(reply, body=json.dumps({"value": used}).encode())
        return _SIZE_LISTS[key]

    def _damaged(self, sent: SentRequest, reply: Reply) -> Reply:
        """Return the answer after faults of the proxy. Each leaves an answer that can be recognized as damaged."""
        world = self._world
        if world.occurs(Fault.CUT):
            return replace(reply, cut_off=True)
        if world.occurs(Fault.EMPTY):
            return replace(reply, body=b"")
        if world.occurs(Fault.GARBLED):
            content = reply.content
            return replace(
                reply,
                body=world.rng.choice([b"<html>", b"\xff" + content, content[: len(content) // 2]]),
            )
        # Azure's lists of VMs and of resources may be empty for a moment. An empty list of locks could not be told from
        # a true one.
        fault = _empty_list_fault(sent)
        if fault is not None and reply.status < _REFUSED and world.occurs(fault):
            return replace(reply, body={"value": []})
        return reply


def _empty_list_fault(sent: SentRequest) -> Fault | None:
    """The fault that empties the answer to this request; None if there is none."""
    if sent.method != "GET":
        return None
    path = sent.path.lower()
    if path.endswith("/virtualmachines"):
        return Fault.NO_ROWS
    return Fault.NO_RESOURCES if path.endswith("/resources") else None
