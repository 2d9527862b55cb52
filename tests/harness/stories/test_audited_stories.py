"""Every change in every story is recorded once in the audit trail, with its reason."""

from __future__ import annotations

from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from controller.engine.audit.hash_chain import check_chain
from controller.engine.audit.recorded_provider import context_of, with_audit
from controller.engine.audit.trail import Trail
from controller.engine.audit.trail_files import read_head, read_lines
from controller.engine.reconciler import ProviderWrapper
from tests.engine.audit.trails import a_trail, bodies
from tests.harness.crash import When
from tests.harness.stories.all_stories import ALL_STORIES
from tests.harness.stories.story_run import CrashAt, RunOptions, Story, run_story
from tests.harness.thorough import one_in

ACTOR = "a test"


def recording(trail: Trail) -> ProviderWrapper:
    """Return a wrapper that records all changes of a pass."""
    return lambda fleet, planned, provider: with_audit(
        provider, trail, context_of(fleet, planned, ACTOR), trail.now
    )


def intents_of(records: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [one for one in records if one["kind"] == "intent"]


def unexplained(intent: dict[str, Any]) -> list[str]:
    """Return what is missing in an intent."""
    because = intent["because"]
    wrong = [key for key in ("scaleSet", "actor", "spec", "pass", "at") if not intent[key]]
    wrong += [] if str(intent["plan"]).startswith("sha256:") else ["plan"]
    wrong += [] if because else ["because"]
    for one in because:
        if one["reason"] == "Unplanned" or len(one["why"]) < 5:
            wrong.append(f"{intent['call']} {one['target']}: {one['reason']} {one['why']}")
    names = [one["target"] for one in because if one["target"]]
    return wrong + ([] if names == intent["targets"] else ["targets"])


@pytest.mark.parametrize("story", one_in(3, ALL_STORIES), ids=lambda story: story.slug)
def test_story_is_explained(story: Story, tmp_path: Path) -> None:
    """Each change has exactly one intent with reason, plan and actor, and one later result."""
    trail = a_trail(tmp_path / "audit.jsonl")
    result = run_story(story, RunOptions(wrap_provider=recording(trail)))
    trail.close()
    assert not result.errors(story)
    if not result.call_log.number:
        assert not trail.path.exists()
        return
    records = bodies(trail.path)
    intents = intents_of(records)
    calls = Counter(one["call"] for one in intents)
    assert calls == result.call_log.calls
    assert [wrong for one in intents for wrong in unexplained(one)] == []
    ends = Counter(one["intent"] for one in records if one["kind"] == "result")
    assert ends == Counter(one["seq"] for one in intents)
    assert all(one["intent"] < one["seq"] for one in records if one["kind"] == "result")
    found = check_chain(read_lines(trail.path))
    assert (found.breaks, found.last) == ((), read_head(trail.path))


@pytest.mark.parametrize("when", list(When))
def test_crash_leaves_an_unknown_result(when: When, tmp_path: Path) -> None:
    """A process that is killed during a change leaves an intent with unknown result, and a valid hash chain."""
    story = next(one for one in ALL_STORIES if run_story(one).call_log.number > 3)
    trail = a_trail(tmp_path / "audit.jsonl")
    result = run_story(story, RunOptions(wrap_provider=recording(trail), crash=CrashAt(3, when)))
    trail.close()
    records = bodies(trail.path)
    ends = {one["intent"]: one["outcome"] for one in records if one["kind"] == "result"}
    intents = intents_of(records)
    calls = Counter(one["call"] for one in intents)
    assert all(calls[call] >= number for call, number in result.call_log.calls.items())
    assert "unknown" in [ends[one["seq"]] for one in intents]
    assert check_chain(read_lines(trail.path)).breaks == ()


def test_installation_is_recorded_without_settings(tmp_path: Path) -> None:
    """The record of an installation names the extension but contains none of its settings."""
    (story,) = [one for one in ALL_STORIES if one.slug == "extensions-are-installed-one-by-one"]
    trail = a_trail(tmp_path / "audit.jsonl")
    run_story(story, RunOptions(wrap_provider=recording(trail)))
    trail.close()
    installs = [one for one in intents_of(bodies(trail.path)) if one["call"] == "operate"]
    assert [one["request"] for one in installs] == [
        {"operation": "installExtension", "extension": name}
        for name in ["agent"] * 3 + ["probe"] * 3
    ]
    assert {because["reason"] for one in installs for because in one["because"]} == {
        "ExtensionMissing"
    }
    assert "Example.Agents" not in trail.path.read_text()
