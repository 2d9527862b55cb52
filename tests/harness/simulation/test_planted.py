"""The simulation finds planted bugs."""

from __future__ import annotations

import inspect

import pytest

from controller.core.scaling import deletion_check
from tests.harness.simulation.bugs import wrong_assumptions
from tests.harness.simulation.planted import BUGS, hunt, planted
from tests.harness.simulation.planted_table import TABLE, found_in, rows_of, with_rows
from tests.harness.thorough import one_in

FOUND_BY = {
    "no-read-before-deletion": 20,
    "lock-ignored-at-final-check": 40,
    "locks-not-read": 0,
    "unknown-locks-are-none": 0,
    "short-list-used": 10,
    "serials-not-reserved": 0,
    "serials-resolved-early": 43,
    "one-member-too-many": 0,
    "batch-cut-short": 25,
    "shard-lease-ignored": 0,
    "no-intent-recorded": 0,
    "approval-not-needed": 0,
    "older-revision-accepted": 27,
    "hot-loop": 0,
    "retry-after-ignored": 0,
    "stale-list-used-for-scale-in": 0,
    "creations-do-not-wait": 4,
    "late-requests-forgotten": 9,
    "pending-serials-ignored": 1,
    "times-kept-after-clock-change": 0,
    "lease-not-checked": 4,
    "tombstone-without-hold": 0,
    "inferred-failures-unlimited": 0,
    "audit-error-ignored": 1,
    "first-zone-gets-all": 0,
    "running-deleted-first": 56,
    "all-zones-at-once": 0,
    "one-invalid-freezes-all": 0,
    "invalid-spec-not-frozen": 0,
    "earlier-spec-frozen": 0,
    "ready-before-running": 0,
    "freeze-not-reported": 0,
    "task-leak": 4,
    "unanswered-deletion-forgotten": 0,
    "old-observation-used": 0,
    "orphans-never-deleted": 0,
    "old-pool-deleted-first": 0,
    "lost-pool-needs-no-approval": 0,
    "switched-off-fleet-deleted": 0,
    "floor-ignored": 0,
    "one-substitute-for-two": 0,
    "budget-ignored": 0,
    "drain-skipped": 0,
    "traffic-not-restored": 0,
    "operation-repeated": 0,
    "stopped-vm-replaced": 3,
    "windows-ignored": 1,
    "bake-time-never-ends": 0,
    **dict.fromkeys(wrong_assumptions.BUGS, 0),
}
"""The seed that found each bug last."""

SEEDS_TRIED = 40
"""Changes of the controller change which seeds find a bug. One of this many finds each of these."""


@pytest.mark.slow
@pytest.mark.parametrize("name", one_in(12, list(FOUND_BY), 12))
def test_planted_bugs_are_found(name: str) -> None:
    """A planted bug is found by the seed that found it last, or by one of the first seeds."""
    found = hunt(name, [FOUND_BY[name], *range(SEEDS_TRIED)])
    assert found is not None, BUGS[name].description
    print(found.report)


def test_bug_is_removed_after_the_block() -> None:
    """After the block, the program is unchanged."""
    before = deletion_check.confirm_victims
    with planted("lock-ignored-at-final-check"):
        assert deletion_check.confirm_victims is not before
    assert deletion_check.confirm_victims is before


@pytest.mark.parametrize("name", BUGS)
def test_replacements_accept_the_same_arguments(name: str) -> None:
    """Each replaced function exists, and its replacement accepts the same arguments."""
    for owner, attribute, replacement in BUGS[name].patches:
        original = getattr(owner, attribute)
        if inspect.isfunction(original):
            parameters = inspect.signature(original).parameters.values()
            named = {one.name: None for one in parameters if one.kind is one.KEYWORD_ONLY}
            positional = [one for one in parameters if one.kind is one.POSITIONAL_OR_KEYWORD]
            inspect.signature(replacement).bind(*positional, **named)


def test_table_lists_every_bug_as_found() -> None:
    """Each bug has a row in planted.tsv and was found."""
    table = TABLE.read_text(encoding="utf-8")
    assert with_rows(table, {}) == table
    assert [name for name, (seeds, _) in rows_of(table).items() if not seeds.isdigit()] == []


def test_search_output_replaces_rows() -> None:
    """The output of a search replaces the rows of its bugs and no others."""
    table = TABLE.read_text(encoding="utf-8")
    printed = """\
   3 seeds   15.5 s  running-deleted-during-scale-out: I10 at 372.032 s: host-0#1 plans: web: web-000001
  14 seeds  115.5 s  lease-not-checked: I6 at 3.000 s: host-0#1 sends create
> 20 seeds  215.5 s  hot-loop: NOT FOUND: a fleet is reconciled again immediately
2 bugs, 1 not caught
"""
    found = found_in(printed)
    assert found == {
        "running-deleted-during-scale-out": ("3", "I10 (plan)"),
        "lease-not-checked": ("14", "I6"),
        "hot-loop": (">20", "nothing"),
    }
    assert rows_of(with_rows(table, found)) == {**rows_of(table), **found}
