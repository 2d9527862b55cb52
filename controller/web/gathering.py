"""Collects something about many fleets from the daemons that have their leases, for lists and for pages of all fleets."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import TYPE_CHECKING, Any

import msgspec
from aiohttp import web

from controller.formats.views.missing_fleets import missing_sentences, outdated_sentences
from controller.web.replicas import MissingFleet, NoAnswerError, Question, ask
from controller.web.slices import in_slices

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence

    from controller.engine.daemon.state_store import FleetState, StateStore
    from controller.web.replicas import Replicas
    from providers.leases import Holder


BATCH_ITEMS = 2500
"""Items that are requested at once: a little more than a page of ``get``. It limits the memory of a long list."""

_PATH = "/replicas/v1/"


def _one(_state: FleetState) -> int:
    return 1


@dataclass(frozen=True, slots=True)
class Topic[T]:
    """Something that only the holder of a fleet knows. Daemons of two versions exchange it, so ``kind`` stays compatible.

    ``reader`` is called once for each request, and returns the function that gets it for one fleet. ``work_of`` estimates
    the work of that as for ``in_slices``, and ``size_of`` the number of items, by the spec. ``needs_observation``: without
    one, its value would say that the fleet has no VMs.
    """

    name: str
    kind: type[T]
    reader: Callable[[], Callable[[FleetState], T]]
    work_of: Callable[[FleetState], int] = _one
    size_of: Callable[[FleetState], int] = _one
    needs_observation: bool = False

    def route(self, replicas: Replicas, store: StateStore) -> web.RouteDef:
        """Return the route at which other daemons ask for it, with the keys of fleets.

        It answers with the values and with reasons. A fleet with both is outdated, and one with only a reason is missing.
        """

        async def answer(request: web.Request) -> web.Response:
            if not replicas.is_from_replica(request):
                raise web.HTTPForbidden(text="only daemons with the same leases can ask here\n")
            found: dict[str, T] = {}
            reasons: dict[str, str] = {}
            keys, read = msgspec.msgpack.decode(await request.read(), type=list[str]), self.reader()
            async for key in in_slices(keys, lambda key: self._work(store.fleet(key))):
                try:
                    state = replicas.check_is_here(store.fleet(key))
                    reasons[key] = self.why_outdated(replicas, state)
                    found[key] = read(state)
                except NoAnswerError as error:
                    reasons[key] = str(error)
            body = msgspec.msgpack.encode((found, reasons))
            return web.Response(body=body, content_type="application/vnd.msgpack")

        return web.post(_PATH + self.name, answer)

    def why_outdated(self, replicas: Replicas, state: FleetState) -> str:
        """As that of ``replicas``. Raises ``NoAnswerError`` if this process has no value at all."""
        why = replicas.why_outdated(state)
        if why and self.needs_observation and state.last_plan_report is None:
            raise NoAnswerError(why)
        return why

    def _work(self, state: FleetState | None) -> int:
        return self.work_of(state) if state else 1


def topic_routes(
    replicas: Replicas, store: StateStore, *topics: Topic[Any]
) -> Sequence[web.RouteDef]:
    """Return the routes for other daemons, if there can be any."""
    return [one.route(replicas, store) for one in topics] if replicas.are_shared else []


class Gathering:
    """The collecting for one answer.

    ``missing`` has the fleets so far for which no daemon has answered, by key. For the ``outdated`` ones, a daemon
    has answered that does not observe them now.
    """

    def __init__(self, replicas: Replicas, store: StateStore) -> None:
        self._replicas = replicas
        self._store = store
        self._silent: dict[str, str] = {}
        self.missing: dict[str, MissingFleet] = {}
        self.outdated: dict[str, MissingFleet] = {}

    def sentences(self) -> list[str]:
        """Name the missing and the outdated fleets."""
        missing = {one.label: one.why for one in self.missing.values()}
        outdated = {one.label: one.why for one in self.outdated.values()}
        return [*missing_sentences(missing.items()), *outdated_sentences(outdated.items())]

    async def each[T](
        self, topic: Topic[T], keys: Iterable[str]
    ) -> AsyncIterator[tuple[FleetState, T]]:
        """Yield the topic for each fleet, in the order of the keys. For a missing fleet, it has what the spec says."""
        read = topic.reader()
        for batch in _batches(filter(None, map(self._store.fleet, keys)), topic.size_of):
            own, found, reasons = await self._ask_holders(topic, batch)
            async for state in in_slices(batch, topic.work_of):
                key, why = state.key, reasons.get(state.key, "")
                if key not in own and key not in found:
                    self.missing[key] = MissingFleet(state.label, key, why)
                    yield state, read(_unobserved(state, why))
                    continue
                if why:
                    self.outdated[key] = MissingFleet(state.label, key, why)
                yield state, read(state) if key in own else found[key]

    async def _ask_holders[T](
        self, topic: Topic[T], states: Iterable[FleetState]
    ) -> tuple[set[str], dict[str, T], dict[str, str]]:
        """Return the fleets for which this process answers, what other daemons know, and why fleets are missing or outdated."""
        own: set[str] = set()
        found: dict[str, T] = {}
        reasons: dict[str, str] = {}
        holders: dict[str, Holder] = {}
        held: defaultdict[str, list[str]] = defaultdict(list)
        for state in states:
            try:
                if holder := self._replicas.holder(state):
                    holders[holder.id] = holder
                    held[holder.id].append(state.key)
                else:
                    reasons[state.key] = topic.why_outdated(self._replicas, state)
                    own.add(state.key)
            except NoAnswerError as error:
                reasons[state.key] = str(error)
        asked = (self._ask(topic, holders[process], keys) for process, keys in held.items())
        for values, why in await asyncio.gather(*asked):
            found |= values
            reasons |= why
        return own, found, reasons

    async def _ask[T](
        self, topic: Topic[T], holder: Holder, keys: list[str]
    ) -> tuple[dict[str, T], dict[str, str]]:
        # One answer waits only once for a daemon that hangs.
        if holder.id not in self._silent:
            try:
                return await _read_topic(topic, holder, keys)
            except NoAnswerError as error:
                self._silent[holder.id] = str(error)
        return {}, dict.fromkeys(keys, self._silent[holder.id])


async def _read_topic[T](
    topic: Topic[T], holder: Holder, keys: list[str]
) -> tuple[dict[str, T], dict[str, str]]:
    answer = await ask(holder, Question("POST", _PATH + topic.name, msgspec.msgpack.encode(keys)))
    problem = f"{holder.words} holds the lease, but"
    if answer.status != HTTPStatus.OK:
        raise NoAnswerError(f"{problem} has answered with HTTP status {answer.status}")
    try:
        kind = tuple[dict[str, topic.kind], dict[str, str]]  # type: ignore[name-defined]  # made at run time
        found, reasons = msgspec.msgpack.decode(answer.body, type=kind)
    except msgspec.DecodeError as error:
        raise NoAnswerError(f"{problem} its answer cannot be read: {error}") from error
    left_out = (key for key in keys if key not in found)
    return found, dict.fromkeys(left_out, f"{problem} its answer is incomplete") | reasons


def _batches(
    states: Iterable[FleetState], size_of: Callable[[FleetState], int]
) -> Iterator[list[FleetState]]:
    batch, size = [], 0
    for state in states:
        batch.append(state)
        size += size_of(state)
        if size >= BATCH_ITEMS:
            yield batch
            batch, size = [], 0
    yield batch


def _unobserved(state: FleetState, why: str) -> FleetState:
    """Return a fleet without what this process has observed while it had the lease."""
    return replace(
        state,
        report=None,
        last_plan_report=None,
        # Those of a skipped pass say why this process does not observe it.
        condition_history=None if state.has_lease else state.condition_history,
        has_lease=False,
        working=False,
        next_pass_at=None,
        next_pass_reason=why,
    )
