"""Random specs are valid, and say what their features and numbers ask for."""

from __future__ import annotations

import random

from tests.harness.simulation.drawing import draw
from tests.harness.simulation.spec_repository import SpecRepository
from tests.harness.simulation.spec_text import DesiredFleet, with_replicas
from tests.harness.simulation.spec_traits import FEATURES, Traits, with_feature


def test_random_specs_want_their_numbers() -> None:
    """A drawn spec is valid, and without autoscaling or spare VMs each pool wants its share of the replicas."""
    for seed in range(60):
        options = draw(seed)
        desired = DesiredFleet("web", "web", 0, traits=options.traits)
        size = options.replicas or options.max_replicas
        desired, repository = with_replicas(desired, size, random.Random(seed)), SpecRepository()
        specs = repository.specs_of(repository.commit({"web.yaml": desired.text}, 0.0))
        assert not specs.broken, (seed, specs.errors)
        if not (options.traits.autoscale or options.traits.spare_zone):
            assert {pool.name: pool.replicas for pool in specs.fleets[0].pools} == desired.numbers


def test_each_feature_changes_the_spec() -> None:
    """Each feature shows in the text of a spec, except those of the config file, of commands, of flags and of later edits."""
    elsewhere = {"waves", "overrides", "notices", "suspensions", "pauses", "lifted_guards"}
    elsewhere |= {"named_operations", "cancels", "turns", "skips_image"}
    elsewhere |= {"quarantines", "reimages", "pause_tags", "promotions"}
    for name in FEATURES.keys() - elsewhere:
        traits = with_feature(Traits(), name, random.Random(name), 3)
        with_it, without = (
            DesiredFleet("web", "web", 3, traits=found).text
            for found in (traits, traits.without([name]))
        )
        assert with_it != without, name


def test_features_go_with_what_they_need() -> None:
    """Without a feature, those that need it are off too."""
    traits = with_feature(Traits(pools=2), "keep_failed", random.Random(0), 3)
    assert traits.without(["drain"]).names == ["pools", "health", "repair"]


def test_plain_runs_have_no_features() -> None:
    """The runs in which most planted bugs are searched have neither features nor events."""
    runs = [draw(seed, plain=True) for seed in range(100)]
    assert all(options.traits == Traits() and not options.events for options in runs)


def test_second_fleet_has_a_valid_spec() -> None:
    """Features are not drawn together if only the shorter name of the first fleet leaves room for Windows host names."""
    options = draw(1810328)
    second = DesiredFleet("workers", "workers", options.replicas, traits=options.traits)
    assert options.fleets == 2
    assert SpecRepository().accepts(second)
