"""Rollouts in a process that lacks the earlier template."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.engine.observe.template_stores import MemoryTemplateStore
from providers.simulated.world.scenario import BadTemplate
from tests.harness.running_fleet import NEW, OLD, RunningFleet, quick, template, vm

pytestmark = pytest.mark.slow


def _lose_templates(web: RunningFleet) -> None:
    web.services = replace(web.services, templates=MemoryTemplateStore())
    web.new_process()
    web.forget()


def _failed(state: str, **update: Any) -> RunningFleet:
    """Return a fleet of three whose new image has failed, in a process without the earlier template."""
    web = RunningFleet(update=quick(progressDeadlineMinutes=4, **update))
    web.region.add(BadTemplate(image=NEW))
    web.edit(NEW)
    web.until(lambda: web.rollout.state == state)
    web.run(10)
    _lose_templates(web)
    return web


def test_failed_template_is_no_fallback() -> None:
    """A scale-out creates no VM from a template whose failure has paused the rollout, and the fleet is stalled."""
    web = _failed("Paused", onFailure="Pause")
    web.edit(replicas=8)
    web.run(5)
    assert (web.sent("create"), web.stalled) == ([], "TemplateUnknown")


def test_no_deletion_without_a_template() -> None:
    """A VM is not deleted for a replacement that cannot be created, although the budget allows it."""
    web = _failed("RolledBack", maxUnavailable=1)
    name = min(web.vms)
    web.ask(name)
    web.run(10)
    assert (web.sent("create", "delete"), web.stalled) == ([], "RolledBack")
    assert "TemplateUnknown" in web.waits


@pytest.mark.parametrize("edit", [{}, {"sizes": ["Standard_D4s_v5"]}], ids=["image", "sizes too"])
def test_tags_tell_the_earlier_template(edit: dict[str, Any]) -> None:
    """After a rollback, the VMs count as having the earlier template, although that is not stored."""
    web = RunningFleet(update=quick(30))
    web.edit(NEW, **edit)
    web.run(1)
    web.command("undo")
    web.run(15)
    _lose_templates(web)
    web.run(1)
    assert "3 of 3 VMs have the earlier template" in web.said


def test_scale_in_keeps_the_earlier_template() -> None:
    """A scale-in after `rollout undo` deletes the VM with the new template, also if the earlier one is not stored."""
    web = RunningFleet(update=quick(30), placement={"zones": ["1"]})
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.run(3)
    web.command("undo")
    _lose_templates(web)
    web.edit(replicas=2)
    web.run(5)
    assert (web.names("delete"), web.images) == ([vm(4)], {OLD: 2})


def test_edit_before_the_extensions() -> None:
    """Without ``update``, a VM gets the extensions of its earlier template, which is never stored."""
    web = RunningFleet(replicas=1)
    web.run(2)
    web.edit(NEW, replicas=2)
    web.until(lambda: web.sent("create"))
    assert not any(web.services.templates.versions.values())
    web.edit("3.0.0")
    web.run(15)
    assert web.names("install") == [vm(2)]


@pytest.mark.parametrize("health", [{}, {"health": None}])
def test_lost_update_block_keeps_the_templates(health: dict[str, Any]) -> None:
    """A rollout can be undone after a merge has lost ``update`` for a while; when that is removed afterwards, no template stays stored."""
    web = RunningFleet(replicas=2, update=quick(30), template=template(**health))
    web.edit(template=template(NEW, **health))
    web.until(lambda: web.sent("delete"))
    web.edit(update=None)
    web.run(12)
    web.edit(update=quick(30))
    web.command("undo")
    web.until(lambda: web.images == {OLD: 2}, 20)
    web.edit(template=template(**health))
    web.converge()
    web.edit(update=None)
    web.run(12)
    assert not any(web.services.templates.versions.values())
