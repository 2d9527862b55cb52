"""Every story with other random durations, orders and delays ends the same way.

The region is checked after each change and the plan after each pass. At the end, a process without memory has nothing
to do.
"""

from __future__ import annotations

import pytest

from tests.harness.stories.all_stories import ALL_STORIES
from tests.harness.stories.story_run import RunOptions, Story, run_story
from tests.harness.thorough import one_in

FEW = range(1)
MANY = one_in(99, range(1, 100))
STALE = one_in(10, range(200, 210), 6)


@pytest.mark.parametrize("seed", FEW)
@pytest.mark.parametrize("story", one_in(4, ALL_STORIES, 2), ids=lambda story: story.slug)
def test_few_shuffles(story: Story, seed: int) -> None:
    """A story ends as expected with one other seed."""
    assert not run_story(story, RunOptions(seed, shuffled=True)).errors(story)


@pytest.mark.slow
@pytest.mark.parametrize("story", one_in(4, ALL_STORIES), ids=lambda story: story.slug)
def test_many_shuffles(story: Story) -> None:
    """A story ends as expected with one more seed, and with 99 in ``make thorough``."""
    errors = {
        seed: run_story(story, RunOptions(seed, shuffled=True)).errors(story) for seed in MANY
    }
    assert {seed: found for seed, found in errors.items() if found} == {}


@pytest.mark.slow
@pytest.mark.parametrize("story", one_in(4, ALL_STORIES, 1), ids=lambda story: story.slug)
def test_shuffles_on_old_lists(story: Story) -> None:
    """A story ends as expected although all lists are up to a minute old."""
    ways = [
        RunOptions(seed, shuffled=True, stale_seconds=20.0 + 4 * (seed - 200)) for seed in STALE
    ]
    errors = {options.seed: run_story(story, options).errors(story) for options in ways}
    assert {seed: found for seed, found in errors.items() if found} == {}
