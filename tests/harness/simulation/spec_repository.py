"""A repository of specs in memory."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from controller.sources.base import Revision, Snapshot, SourceErrorCode, SourceReadError
from controller.sources.snapshots import compile_revision, to_snapshot
from controller.spec.compile import CompileCache, SpecSet
from controller.spec.yaml.source import FileRefusedError, SourceFile

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from controller.spec.values import Fleet, Pool
    from tests.harness.simulation.spec_text import DesiredFleet

SECOND = "-copy"
"""Suffix of the name of a second spec for the same scale set."""


@dataclass(frozen=True, slots=True)
class Commit:
    """The state of all files. It descends from all commits below ``floor`` and from those in ``after``."""

    number: int
    files: dict[str, bytes]
    floor: int
    after: frozenset[int]
    at: float

    def follows(self, number: int) -> bool:
        """Whether it descends from the commit with this number."""
        return number < self.floor or number in self.after

    @property
    def revision(self) -> Revision:
        """The revision, as a source reports it."""
        return Revision("git", f"{self.number:040x}")


_FORGOTTEN = Commit(-1, {}, 0, frozenset(), 0.0)
"""Replaces forgotten commits."""


@dataclass(slots=True)
class SpecRepository:
    """The specs and their history. While ``error`` is set, they cannot be read."""

    commits: list[Commit] = field(default_factory=list)
    head: int = -1
    error: SourceErrorCode | None = None
    known: dict[str, Fleet] = field(default_factory=dict)
    oldest: int = 0
    _cache: CompileCache = field(default_factory=CompileCache)
    _specs: dict[int, SpecSet] = field(default_factory=dict)
    _digests: dict[int, frozenset[str]] = field(default_factory=dict)

    @property
    def now(self) -> Commit:
        """The current commit."""
        return self.commits[self.head]

    def commit(self, files: dict[str, bytes], at: float) -> Commit:
        """Create a commit on top of the current one."""
        number, floor, after = len(self.commits), 0, frozenset[int]()
        if self.commits:
            floor, after = self.now.floor, self.now.after | {self.now.number}
        self.commits.append(Commit(number, dict(files), floor, after, at))
        self.head = number
        self._remember_specs(self.now)
        return self.now

    def accepts(self, desired: DesiredFleet) -> bool:
        """Whether ``validate`` accepts a spec."""
        file = SourceFile(f"{desired.scale_set}.yaml", desired.text)
        return not compile_revision([file], (), _no_other_files, self._cache).broken

    def force_push(self, number: int) -> None:
        """Make an old commit the current one, as a forced push does."""
        self.head = number

    def commit_fix(self, files: dict[str, bytes], at: float) -> Commit:
        """Create a commit that descends from every other one, and make the repository readable."""
        self.error = None
        number = len(self.commits)
        self.commits.append(Commit(number, dict(files), number, frozenset(), at))
        self.head = number
        self._remember_specs(self.now)
        return self.now

    def forget_history(self) -> None:
        """Forget older commits when no process uses them any more: a long run has thousands."""
        now = self.now
        for number in range(self.oldest, now.number):
            self.commits[number] = _FORGOTTEN
        self.oldest = now.number
        self._specs = {now.number: self.specs_of(now)}
        self._digests.clear()
        # Other objects refer to this dictionary, so that it is changed and not replaced.
        self.known.clear()
        self.known |= {fleet.spec_digest: fleet for fleet in self.specs_of(now).fleets}

    def _remember_specs(self, commit: Commit) -> None:
        """Remember the valid specs by digest."""
        for fleet in self.specs_of(commit).fleets:
            self.known[fleet.spec_digest] = fleet

    def template_changed(self, pool: Pool, fingerprint: str) -> bool:
        """Whether a committed spec, even if truncated, had a template with this fingerprint other than that of a pool."""
        templates = [one.template for spec in self.known.values() for one in spec.pools]
        now = pool.template.document
        return any(one.fingerprint == fingerprint and one.document != now for one in templates)

    def size_removed(self, pool: Pool, size: str) -> bool:
        """Whether a committed spec had this size, and a pool does not have it."""
        pools = (earlier for spec in self.known.values() for earlier in spec.pools)
        known = {choice.name for earlier in pools for choice in earlier.sizes}
        return size in known - {choice.name for choice in pool.sizes}

    def digests_of(self, commit: Commit) -> frozenset[str]:
        """Return the digests of the specs in a commit."""
        if commit.number not in self._digests:
            fleets = self.specs_of(commit).fleets
            self._digests[commit.number] = frozenset(one.spec_digest for one in fleets)
        return self._digests[commit.number]

    def specs_of(self, commit: Commit) -> SpecSet:
        """Return the compiled specs of a commit, which are cached."""
        if commit.number not in self._specs:
            self._specs[commit.number] = compiled(commit, self._cache)
        return self._specs[commit.number]


def compiled(commit: Commit, cache: CompileCache) -> SpecSet:
    """Compile the files of a commit."""
    return compile_revision(_files(commit), (), _no_other_files, cache)


def _files(commit: Commit) -> list[SourceFile]:
    return [SourceFile(name, commit.files[name]) for name in sorted(commit.files)]


def _no_other_files(_source: SourceFile, _relative: str) -> bytes:
    raise FileRefusedError("there are no other files")


class MemorySource:
    """The repository as one process reads it. ``on_read`` is called with each new commit.

    ``is_mine`` selects the files of the team of this process; None selects all. ``now`` returns the commit that its host
    has, if that is an older one.
    """

    def __init__(
        self,
        repository: SpecRepository,
        on_read: Callable[[Commit], None],
        root: str = "specs",
        is_mine: Callable[[str, bytes], bool] | None = None,
        now: Callable[[], Commit | None] = lambda: None,
    ) -> None:
        self._now = now
        self._is_mine = is_mine
        self._cache = CompileCache()
        self._root = root
        self._repository = repository
        self._on_read = on_read
        self._last: tuple[int, Snapshot | SourceReadError] | None = None

    @property
    def root(self) -> str:
        """The path of the source."""
        return self._root

    def read(self) -> Snapshot | SourceReadError:
        """Return the specs of the current commit, or the error."""
        repository = self._repository
        if repository.error is not None:
            return SourceReadError(self.root, repository.error, "the specs cannot be read")
        commit = mine = self._now() or repository.now
        if self._last is None or self._last[0] != commit.number:
            specs = repository.specs_of(commit)
            if self._is_mine is not None:
                files = {
                    name: text for name, text in commit.files.items() if self._is_mine(name, text)
                }
                mine = replace(commit, files=files)
                specs = compiled(mine, self._cache)
            found = to_snapshot(self.root, commit.revision, _files(mine), specs, {})
            self._last = (commit.number, found)
            self._on_read(commit)
        return self._last[1]

    def watched(self) -> tuple[Path, ...]:
        """Return no paths: the simulation notifies the watchers."""
        return ()

    def descends(self, older: Revision, newer: Revision) -> bool | None:
        """Whether one revision descends from another."""
        if older == newer:
            return True
        return self._repository.commits[int(newer.id, 16)].follows(int(older.id, 16))
