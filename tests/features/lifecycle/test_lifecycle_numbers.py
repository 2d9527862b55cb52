"""Each acceptance criterion (L1) and each story (Story 1) of rollouts, drains and repairs has a test.

The docstring of a test in this folder begins with the numbers that it proves.
"""

from __future__ import annotations

import re
from pathlib import Path

CRITERIA = (*range(1, 41), 43, 45, *range(47, 55))
STORIES = range(1, 37)
"""The numbers that are left out are about waves, followed images, quarantine and `Gone` hooks, whose tests have own folders."""

ELSEWHERE = (
    ("L1", "released/test_stored_files.py", "test_observation_and_plan_are_read"),
    ("L21", "core/disruption/test_windows.py", "test_l21_agrees_with_brute_force"),
    ("L22", "spec/test_lifecycle_fields.py", "test_l22_command_or_url_is_an_error"),
    ("L24", "engine/daemon/test_hanging_hooks.py", "test_l24_hanging_hooks_delay_no_fleet"),
    ("L36", "spec/test_lifecycle_fields.py", "test_l36_data_disks_need_consent"),
    ("Story 33", "features/autoscale/test_count_in_passes.py", "test_replicas_remove_the_tag"),
    ("Story 34", "features/autoscale/test_scaling_fleets.py", "test_zone_without_values"),
    (
        "Story 35",
        "features/autoscale/test_scaling_schedules.py",
        "test_slowest_start_sets_the_lead",
    ),
    ("Story 36", "features/autoscale/test_overrides.py", "test_minimum_lets_the_load_add"),
)
"""Tests in other folders that prove a number, or a part of it."""

FOLDER = Path(__file__).parent
NUMBERS = re.compile(r'^    """((?:(?:L|Story )\d+(?:, )?)+): ', re.MULTILINE)


def test_each_number_has_a_test() -> None:
    """The docstrings name exactly the criteria and stories that the product implements."""
    named = {
        number
        for file in FOLDER.glob("test_*.py")
        for numbers in NUMBERS.findall(file.read_text(encoding="utf-8"))
        for number in numbers.split(", ")
    }
    for number, file, name in ELSEWHERE:
        assert f"\ndef {name}(" in (FOLDER.parents[1] / file).read_text(encoding="utf-8")
        named.add(number)
    assert named == {*(f"L{one}" for one in CRITERIA), *(f"Story {one}" for one in STORIES)}
