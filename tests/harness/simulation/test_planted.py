"""The simulation finds planted bugs."""

from __future__ import annotations

import inspect

import pytest

from controller.core.scaling import deletion_check, scaling
from tests.harness.simulation.bugs.bug import Bug, apply_bug
from tests.harness.simulation.bugs.scripts import quiet_options
from tests.harness.simulation.planted import BUGS, hunt, planted
from tests.harness.simulation.planted_table import TABLE, found_in, rows_of, with_rows
from tests.harness.simulation.world import simulate
from tests.harness.thorough import one_in

FOUND_BY = {
    name: int(seeds) - 1
    for name, (seeds, _) in rows_of(TABLE.read_text(encoding="utf-8")).items()
    if seeds.isdigit()
}
"""The seed that found each bug last."""

SEEDS_TRIED = 40
"""Changes of the controller change which seeds find a bug. One of this many finds each of these."""


@pytest.mark.slow
@pytest.mark.parametrize("name", one_in(48, list(FOUND_BY), 2))
def test_planted_bugs_are_found(name: str) -> None:
    """A planted bug is found by the seed that found it last, or by one of the first seeds."""
    found = hunt(name, [FOUND_BY[name], *range(SEEDS_TRIED)])
    assert found is not None, BUGS[name].description
    print(found.report)


def test_crash_is_no_find() -> None:
    """A patch that no longer fits the program breaks its run, and that does not count as finding a bug."""
    with apply_bug(Bug("takes too few arguments", ((scaling, "_change", lambda: None),))) as bug:
        violations = simulate(0, quiet_options(60.0)).record.violations
    assert violations[0].invariant == "I19"
    assert bug.own_violation(violations) is None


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
