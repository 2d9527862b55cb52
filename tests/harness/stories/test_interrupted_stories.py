"""Every story with a crash before and after each change. A new process without memory continues.

``make test`` tries some of the crashes, with one kind of lag for each story, ``make thorough`` all.
Lists lag by 20 seconds in one of two ways: new VMs
are missing and deleted ones are still shown, or the whole list is old. There must be no VM too many and no deletion
too many, and the story must end as usual.
"""

from __future__ import annotations

import pytest

from tests.harness.crash import When
from tests.harness.stories.all_stories import ALL_STORIES
from tests.harness.stories.story_run import CrashAt, RunOptions, Story, run_story
from tests.harness.thorough import one_in

LAG = 20.0
ADDED_CHANGES = 3
"""A restart can add a few changes to a story. Crashes are tried at those, too."""


def errors_with_crashes(story: Story, options: RunOptions, first: int) -> dict[str, list[str]]:
    """Run a story once for each crash, and return the errors by crash. ``make test`` starts with the crash ``first``.

    If there are fewer crashes, it tries the last one.
    """
    undisturbed = run_story(story, options)
    numbers = range(1, undisturbed.call_log.number + ADDED_CHANGES + 1)
    found = {"no crash": undisturbed.errors(story)} | {
        f"{when} call {number}": run_story(
            story,
            RunOptions(
                crash=CrashAt(number, when),
                stale_seconds=options.stale_seconds,
                list_lag=options.list_lag,
            ),
        ).errors(story)
        for number in one_in(12, numbers, min(first, len(numbers) - 1))
        for when in When
    }
    return {crash: errors for crash, errors in found.items() if errors}


@pytest.mark.slow
@pytest.mark.parametrize("story", one_in(8, ALL_STORIES, 1), ids=lambda story: story.slug)
def test_every_crash_on_lagging_lists(story: Story) -> None:
    """A crash at any change while lists lag has no effect on the result; ``make test`` tries every twelfth."""
    assert errors_with_crashes(story, RunOptions(list_lag=LAG), 0) == {}


@pytest.mark.slow
@pytest.mark.parametrize("story", one_in(8, ALL_STORIES, 2), ids=lambda story: story.slug)
def test_every_crash_on_old_lists(story: Story) -> None:
    """A crash at any change with outdated lists has no effect on the result; ``make test`` tries every twelfth."""
    assert errors_with_crashes(story, RunOptions(stale_seconds=LAG), 6) == {}


@pytest.mark.slow
@pytest.mark.parametrize("story", one_in(8, ALL_STORIES, 3), ids=lambda story: story.slug)
def test_second_process_at_every_change(story: Story) -> None:
    """A pass of a second process before any change does no harm, although the VMs may be in other zones."""
    for number in one_in(16, range(1, run_story(story).call_log.number + 1)):
        result = run_story(story, RunOptions(second_process_at=number, stale_seconds=LAG))
        assert (result.violations, result.over, result.idle) == ([], True, True), (
            f"at call {number}"
        )
        assert result.members == story.members, f"at call {number}"


@pytest.mark.parametrize("when", When)
@pytest.mark.parametrize("story", one_in(8, ALL_STORIES), ids=lambda story: story.slug)
def test_first_crash(story: Story, when: When) -> None:
    """A crash at the first change has no effect on the result."""
    assert run_story(story, RunOptions(crash=CrashAt(1, when), list_lag=LAG)).errors(story) == []
