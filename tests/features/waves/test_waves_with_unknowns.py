"""Waves while a spec is invalid, or the earlier template is not stored."""

from __future__ import annotations

from datetime import timedelta

import pytest

from controller.core.acceptance.acceptance import accept
from controller.core.acceptance.accepted_specs import (
    AcceptedSpecs,
    BrokenClaim,
    SourceContent,
    SourceContents,
    SourceError,
    key_of,
    unknown_specs,
)
from controller.core.acceptance.selector import parse_selector
from controller.core.model.waves import Policy, Wave
from controller.engine.observe.template_stores import MemoryTemplateStore
from tests.harness.builders import NOW, a_fleet
from tests.harness.many_fleets import ManyFleets
from tests.harness.running_fleet import NEW, OLD, quick, template

DEV_FIRST = Policy((Wave(parse_selector("env=dev"), timedelta(), "env=dev"),))
ENVS = {"dev": "dev", "prod": "prod"}
WEB = a_fleet(1)


@pytest.mark.slow
@pytest.mark.parametrize("change", ["edit", "version"])
def test_invalid_spec_holds_later_waves(change: str) -> None:
    """While a spec is invalid, a change reaches only the first wave, and the others name the file."""
    following = {"image": "latest", "update": quick(0, image={"follow": True, "minAgeDays": 0})}
    world = ManyFleets(DEV_FIRST, ENVS, **following if change == "version" else {})
    invalid = ["specs/test.yaml"]
    world.services[0].waves.invalid = invalid.copy
    if change == "edit":
        world.edit(*ENVS, template=template(NEW))
    else:
        world.region.publish_image("30.0.1")
        world.skip(1)
    world.run(15)
    assert list(world.started) == ["dev"]
    assert world.waits("prod").endswith("is invalid or unreadable (specs/test.yaml)")
    invalid.clear()
    world.until(lambda: "prod" in world.started, minutes=5)


@pytest.mark.parametrize(
    ("now", "unknown"),
    [
        ({"broken": (BrokenClaim(key_of(WEB), WEB.name, "web.yaml:3", "typo"),)}, []),
        ({"fleets": (WEB,), "broken": (BrokenClaim("id", "new", "a.yaml", "typo"),)}, ["a.yaml"]),
        ({"fleets": (WEB,), "broken": (BrokenClaim(None, None, "a.yaml", "typo"),)}, ["a.yaml"]),
        ({"error": SourceError("Missing", "it does not exist")}, ["specs"]),
    ],
    ids=["was valid", "never valid", "without a name", "unreadable source"],
)
def test_specs_unknown_to_a_daemon(now: dict[str, object], unknown: list[str]) -> None:
    """The wave of an invalid spec is known only from its last valid version."""
    accepted = AcceptedSpecs()
    for content in (SourceContent("specs", "1", (WEB,)), SourceContent("specs", "2", **now)):
        accepted = accept(accepted, SourceContents((content,)), NOW)
    assert list(unknown_specs(accepted, [content])) == unknown


@pytest.mark.slow
def test_waiting_template_is_no_fallback() -> None:
    """Without the earlier template, a fleet that waits for its wave creates no VM until it may begin."""
    world = ManyFleets(DEV_FIRST, ENVS)
    world.command("dev", "pause")
    world.store = MemoryTemplateStore()
    world.new_processes()
    world.edit(*ENVS, template=template(NEW))
    world.edit("prod", replicas=2)
    world.run(5)
    conditions = world.reports["prod"].status.conditions
    stalled = next(condition for condition in conditions if condition.type == "Stalled")
    assert (world.images("prod"), stalled.reason) == ([OLD], "TemplateUnknown")
    world.command("dev", "resume")
    world.converge()
    assert world.images("prod") == [NEW, NEW]
