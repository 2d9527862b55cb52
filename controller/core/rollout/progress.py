"""How far the rollout of each pool is, as recorded in a tag of the scale set: ``3f2a:9fa0c1R0;g71b0d2;f41``.

Each entry has a digest of the pool's name, one of its template and sizes, the state and the step. Further fields follow after
semicolons, each with a letter. With them, a new process continues a rollout or rolls it back.
"""

from __future__ import annotations

import hashlib
import re
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import lru_cache
from typing import TYPE_CHECKING

from controller.core.model import tag_values
from controller.core.model.tags import ROLLOUT, VALUE_LIMIT

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import datetime

    from controller.core.model.observed import Observed
    from controller.core.model.reasons import Blocked

MAX_COUNTED = 8
"""How many serial numbers of failed VMs, and ranges of skipped ones, are stored."""

IMAGE_VERSION = r"[0-9A-Za-z._-]{1,40}"
_ENTRY = re.compile(
    r"(?P<key>[0-9a-f]{4}):(?P<target>[0-9a-f]{6})(?P<state>[IRDB])(?P<step>\d{1,3})(?P<more>(?:;[^;]+)*)"
)
_FIELDS = {
    "p": "[pftinr]",
    "g": "[0-9a-f]{6}",
    "s": tag_values.TIME,
    "f": r"\d{1,8}",
    "o": r"\d{1,8}",
    "h": "[0-9a-f]{3}",
    "a": "[0-9a-f]{6}",
    "b": r"\d{1,8}",
    "e": r"\d{1,8}",
    "x": r"\d{1,6}(?:,\d{1,8})*",
    "k": r"\d{1,8}-\d{1,8}(?:,\d{1,8}-\d{1,8})*",
    "v": IMAGE_VERSION,
    "w": IMAGE_VERSION,
    "z": r"\d{1,6}",
    "c": "",
    "d": "",
    "t": "",
    "n": "",
    "u": "",
    "i": "",
    "l": "",
}


class State(StrEnum):
    """The state of a rollout."""

    IDLE = "I"
    """Nothing was edited since ``update`` was added. Outdated VMs are only reported."""
    ROLLING = "R"
    ROLLED_BACK = "B"
    DONE = "D"


class Pause(StrEnum):
    """Why a rollout is paused."""

    ASKED = "p"
    FAILED = "f"
    TEMPLATE_UNKNOWN = "t"
    IMAGE_MISSING = "i"
    NEEDS_REPLACEMENT = "n"
    ROLLBACK_FAILED = "r"


def word(value: State | Pause) -> str:
    """Return a state or the cause of a pause as in outputs, such as ``RolledBack``."""
    return value.name.title().replace("_", "")


@dataclass(frozen=True, slots=True)
class Progress:
    """How far the rollout of one pool is.

    Attributes:
        key: Identifies the pool.
        target: Identifies the template and sizes of the spec.
        state: The state.
        step: The present step, from 0. After the steps of the spec comes one for all remaining VMs.
        pause: Why it is paused; None if it is not.
        good: Identifies the last template and sizes that were proven before ``target``; empty if there are none.
        serving_since: Since when the VMs of the step have served.
        first: The first serial number that was given out after the rollout, or the rollback, began.
        oldest: VMs with a lower serial number are outdated, whatever their template is.
        before: VMs with a lower number may have a template or size that was only reported. A rollback leaves these alone.
        edit: Counts the edits of the fleet. Pools that were edited together have the same number.
        steps: Identifies the steps that ``step`` refers to; empty in the first.
        failed: How many new VMs have failed.
        counted: The serial numbers of the latest of them, so that none is counted twice.
        image: The version of the image of ``target``, if its template says ``latest``.
        good_image: The same for ``good``.
        is_good_admitted: The waves admitted ``good`` while no VM had it.
        was_good_untried: No VM has served with ``good`` and ``good_image``. A revert restores that.
        is_new: The template of ``target`` is not proven, so that each VM with it can fail.
        replicas_when_full: The pool's ``replicas`` when it had had its turn, but no place for a VM with the untried template.
        is_undone: A person has rolled it back.
        is_followed: A new version of the image has started it, not a person.
        is_pause_assumed: Nobody is known to have asked for the pause: a request may have been lost with the tags.
        baseline: Identifies the template that adopted VMs are taken to have; empty if none takes part.
        skipped: The serial numbers of VMs that still have a size which a finished rollout had to leave, and of VMs that are gone.
        is_copy: It repeats the entry of a renamed pool under the former name, which VMs still have.
        waits: Why it may not begin before other fleets are done. This is not stored.
    """

    key: str
    target: str
    state: State
    step: int = 0
    pause: Pause | None = None
    good: str = ""
    serving_since: datetime | None = None
    first: int = 0
    oldest: int = 0
    failed: int = 0
    counted: tuple[int, ...] = ()
    image: str = ""
    good_image: str = ""
    is_new: bool = False
    is_undone: bool = False
    before: int = 0
    edit: int = 0
    steps: str = ""
    is_followed: bool = False
    waits: Blocked | None = None
    baseline: str = ""
    is_pause_assumed: bool = False
    skipped: tuple[range, ...] = ()
    is_good_admitted: bool = False
    was_good_untried: bool = False
    is_copy: bool = False
    replicas_when_full: int | None = None

    @property
    def text(self) -> str:
        """The entry in ``evenkeel-rollout``."""
        failures = (self.failed, *self.counted) if self.failed or self.counted else ()
        fields = {
            "p": self.pause,
            "g": self.good,
            "s": self.serving_since and tag_values.format_start(self.serving_since),
            "f": self.first,
            "o": self.oldest,
            "b": self.before,
            "e": self.edit,
            "h": self.steps,
            "a": self.baseline,
            "x": ",".join(map(str, failures)),
            "k": ",".join(f"{serials[0]}-{serials[-1]}" for serials in self.skipped),
            "v": self.image,
            "w": self.good_image,
            "z": "" if self.replicas_when_full is None else str(self.replicas_when_full),
        }
        more = "".join(f";{letter}{value}" for letter, value in fields.items() if value)
        flags = ";n" * self.is_new + ";u" * self.is_undone + ";i" * self.is_followed
        flags += ";l" * (self.is_pause_assumed and self.pause is Pause.ASKED)
        flags += ";d" * self.is_good_admitted + ";t" * self.was_good_untried + ";c" * self.is_copy
        return f"{self.key}:{self.target}{self.state}{self.step}{more}{flags}"

    @property
    def doubts_older_vms(self) -> bool:
        """Whether VMs from before ``first`` can fail. A rollout for adopted VMs changes no template, so for it they are old ones."""
        is_changed = self.good != self.target or self.changes_image
        return self.is_new and (is_changed or self.was_good_untried)

    def as_idle(self, *, is_new: bool) -> Progress:
        """Return the entry after a rollout was withdrawn. ``is_new``: the template of the spec is untried."""
        idle = Progress(self.key, self.target, State.IDLE, pause=self.pause, is_new=is_new)
        image = self.image or self.good_image
        return replace(idle, edit=self.edit, baseline=self.baseline, image=image)

    def is_copy_of(self, other: Progress) -> bool:
        """Whether the entry repeats that of another pool."""
        return self.text == replace(other, key=self.key, is_copy=True).text

    def has_skipped(self, serial: int) -> bool:
        """Whether a finished rollout had to leave the size of the VM with this serial number."""
        return any(serial in serials for serials in self.skipped)

    @property
    def changes_image(self) -> bool:
        """Whether only the version of the image differs from the proven one, as after a restart with ``latest``."""
        return (
            self.good == self.target
            and "" not in {self.image, self.good_image}
            and self.image != self.good_image
        )

    @property
    def has_earlier(self) -> bool:
        """Whether there is something to return to."""
        return self.good not in {"", self.target} or self.changes_image

    @property
    def is_revert(self) -> bool:
        """Whether the spec is back at the template to return to, with no restart and no other version of its image."""
        return self.good == self.target and not (self.oldest or self.has_earlier)

    @property
    def is_untried(self) -> bool:
        """Whether no VM has served with the template of the spec, and no rollout tries it."""
        return self.state is State.IDLE and self.is_new

    def awaits_trial(self, replicas: int) -> bool:
        """Whether later waves wait until a VM serves with an untried template. More replicas count before a pass has seen them."""
        return self.is_untried and (
            self.replicas_when_full is None or replicas > self.replicas_when_full
        )

    @property
    def has_failed(self) -> bool:
        """Whether the template of the spec was rolled back, or the rollout was paused because its VMs failed."""
        by_failure = self.pause not in {None, Pause.ASKED, Pause.NEEDS_REPLACEMENT}
        return by_failure or self.state is State.ROLLED_BACK


@lru_cache(maxsize=256)
def key_of_pool(name: str) -> str:
    """Identify a pool in ``evenkeel-rollout``."""
    return hashlib.sha256(name.encode()).hexdigest()[:4]


def read_progress(observed: Observed) -> dict[str, Progress]:
    """Return the entries on the scale set, by the keys of their pools."""
    found = parse_progress(tag_values.read(observed, ROLLOUT))
    for key, one in found.items() if observed.exact_times else ():
        since = tag_values.exact(observed, f"{key}:{one.step}", one.serving_since)
        found[key] = replace(one, serving_since=since)
    return found


def parse_progress(value: str | None) -> dict[str, Progress]:
    """Parse ``evenkeel-rollout``. Invalid entries are left out, so that their pools start again in state Idle."""
    return {one.key: one for one in _entries(value or "")}


@lru_cache(maxsize=64)
def _entries(value: str) -> tuple[Progress, ...]:
    return tuple(map(_progress, filter(None, map(_ENTRY.fullmatch, value.split()))))


def _progress(entry: re.Match[str]) -> Progress:
    # Fields of newer versions are ignored.
    more = {
        text[0]: text[1:]
        for text in entry["more"].split(";")[1:]
        if text[0] in _FIELDS and re.fullmatch(_FIELDS[text[0]], text[1:])
    }
    failed, *counted = map(int, more.get("x", "0").split(","))
    ends = re.findall(r"(\d+)-(\d+)", more.get("k", ""))
    ranges = (range(int(first), int(last) + 1) for first, last in ends)
    return Progress(
        key=entry["key"],
        target=entry["target"],
        state=State(entry["state"]),
        step=int(entry["step"]),
        pause=Pause(more["p"]) if "p" in more else None,
        good=more.get("g", ""),
        serving_since=tag_values.parse_time(more.get("s")),
        first=int(more.get("f", 0)),
        oldest=int(more.get("o", 0)),
        before=int(more.get("b", 0)),
        edit=int(more.get("e", 0)),
        steps=more.get("h", ""),
        failed=failed,
        counted=tuple(counted),
        image=more.get("v", ""),
        good_image=more.get("w", ""),
        is_good_admitted="d" in more,
        was_good_untried="t" in more,
        is_copy="c" in more,
        is_new="n" in more,
        replicas_when_full=int(more["z"]) if "z" in more else None,
        is_undone="u" in more,
        is_followed="i" in more,
        baseline=more.get("a", ""),
        is_pause_assumed="l" in more,
        skipped=tuple(filter(None, ranges)),
    )


def format_progress(entries: Iterable[Progress]) -> str:
    """Return the value of ``evenkeel-rollout``. If there is no room for all pools, the last ones are only reported."""
    parts = tag_values.split(" ".join(map(_fitting_text, entries)))
    return " ".join(parts[: tag_values.MAX_PARTS])


def _fitting_text(entry: Progress) -> str:
    """Return an entry without the last ranges of skipped VMs for which a tag has no room."""
    while len(entry.text) > VALUE_LIMIT and entry.skipped:
        entry = replace(entry, skipped=entry.skipped[:-1])
    return entry.text
