"""Since when each spec is committed, and which commits each host has read.

A host knows of an interruption of a spec only if one of its processes read the commit without it and had time to save
that, and only until it loses its state directory.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.harness.simulation.options import Fault
from tests.harness.simulation.spec_text import HOLD_MINUTES

if TYPE_CHECKING:
    from controller.spec.values import Fleet
    from tests.harness.simulation.process import Process
    from tests.harness.simulation.spec_repository import Commit
    from tests.harness.simulation.world import World

_SAVED_SECONDS = 5.0
"""Time after which a process has used and saved what it has read."""
_ALWAYS = 0.0
_CLOCKS_APART_SECONDS = 60.0
"""The clocks of two hosts may differ by half a minute each, when a mark is written and when it is read (decision
0033)."""


def request_of(fleet: Fleet) -> str:
    """What a spec asks for: the same deletion with another template or label is the same request."""
    return f"delete {fleet.ref.id.lower()}" if fleet.absent else fleet.spec_digest


class History:
    """All commits, and the processes that have read them."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._first: dict[str, float] = {}
        self._commits: dict[str, list[float]] = {}
        self.state_lost_at: dict[str, float] = {}
        self._outdated: set[tuple[float, Process]] = set()
        self.latest: dict[Process, Commit] = {}
        self._reads: dict[str, list[tuple[float, Process, frozenset[str]]]] = {}

    def committed(self, digests: list[str]) -> None:
        """Remember when these specs were committed."""
        for digest in digests:
            self._first.setdefault(self._request(digest), self._world.now)
            self._commits.setdefault(self._request(digest), []).append(self._world.now)

    def forget_history(self) -> None:
        """Forget everything except the last commit that each host has read."""
        self._reads = {host: reads[-1:] for host, reads in self._reads.items()}
        kept = map(self._request, self._world.digests_now)
        self._first = {request: self._first[request] for request in kept}
        self._commits = {request: self._commits[request][-1:] for request in self._first}

    def read(self, process: Process, commit: Commit) -> None:
        """A process has read a commit."""
        self.latest[process] = commit
        fleets = self._world.repository.specs_of(commit).fleets
        digests = {name for fleet in fleets for name in (fleet.spec_digest, request_of(fleet))}
        reads = self._reads.setdefault(process.host, [])
        reads.append((self._world.now, process, frozenset(digests)))
        if commit is not self._world.repository.now:
            self._outdated.add((self._world.now, process))

    def valid(self, process: Process, moment: float) -> frozenset[str] | None:
        """Return the specs that a process may use in a pass that started at this time; None if it reads no commits.

        These are the specs of the last commit that it had processed by then, and of all later ones that it has read.
        """
        found: frozenset[str] | None = None
        for at, who, digests in self._reads.get(process.host, []):
            if who is not process:
                continue
            processed = at < moment and process.running_seconds(at, moment) >= _SAVED_SECONDS
            found = digests if found is None or processed else found | digests
        return found

    def _present_since(self, host: str, digest: str) -> float | None:
        """Return when a spec was committed after the last interruption that a host has processed; None if it was not.

        A process that was killed soon after reading may or may not have saved what it read. In doubt, the presence of
        a spec counts as saved and its absence does not. The outdated checkout of a restored host shows no interruption.
        """
        since: float | None = _ALWAYS
        missing_at = _ALWAYS
        for at, process, digests in self._reads.get(host, []):
            is_saved = min(process.killed_at, self._world.now) - at >= _SAVED_SECONDS
            is_saved &= at > self.state_lost_at.get(host, -1.0)
            if digest in digests and since is None:
                since = min([at, *(one for one in self._commits[digest] if one >= missing_at)])
            elif digest not in digests and is_saved and (at, process) not in self._outdated:
                since, missing_at = None, at
        return since

    def _request(self, digest: str) -> str:
        return request_of(self._world.repository.known[digest])

    def hold_is_over(self, host: str, fleet: Fleet) -> bool:
        """Whether specs asked for this deletion for its whole hold time, without an interruption that this host has read."""
        first = self._first.get(request_of(fleet))
        unbroken = self._present_since(host, request_of(fleet))
        if first is None or unbroken is None:
            return False
        tolerance = _CLOCKS_APART_SECONDS if Fault.CLOCK_JUMP in self._world.options.faults else 0.0
        return self._world.now - max(first, unbroken) >= 60 * HOLD_MINUTES - tolerance
