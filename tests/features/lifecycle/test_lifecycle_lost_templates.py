"""Rollouts in a process that lacks the earlier template."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, NoReturn

import pytest

from controller.core.model import tags
from controller.engine.observe.template_stores import MemoryTemplateStore
from providers.errors import Transient
from providers.simulated.world.scenario import BadTemplate
from tests.harness.running_fleet import NEW, OLD, RunningFleet, quick, template, vm

if TYPE_CHECKING:
    from providers.base import ScaleSetRef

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


@pytest.mark.parametrize(("minutes", "installed"), [(1, [vm(2)]), (90, [])])
def test_extensions_of_a_lost_template(minutes: int, installed: list[str]) -> None:
    """A new VM whose template is lost gets the extensions of the spec, unless it may have been in use without them."""
    web = RunningFleet(replicas=1)
    web.edit(NEW, replicas=2)
    web.until(lambda: web.sent("create"))
    web.edit("3.0.0")
    _lose_templates(web)
    web.skip(minutes)
    web.run(10)
    assert web.names("install") == installed


@pytest.mark.parametrize("update", [None, quick(30)], ids=["plain", "update"])
@pytest.mark.parametrize("first", [{}, {"health": None}], ids=["again", "first"])
def test_added_extension_spares_young_vms(first: dict[str, Any], update: object) -> None:
    """A young VM whose lost template had no extension does not get the one that an edit adds."""
    web = RunningFleet(replicas=0, template=template(**first))
    web.edit(replicas=1)
    web.converge()
    web.edit(replicas=0, template=template(health=None))
    web.converge()
    web.new_process()
    web.edit(replicas=1, update=update)
    web.converge()
    web.hold(vm(2))
    _lose_templates(web)
    web.edit(template=template(), replicas=2)
    web.run(15)
    assert web.names("install") == [vm(3)]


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


def test_skipped_vm_stays_outdated() -> None:
    """A held VM whose template is not stored is replaced after its hold, also if another edit was undone meanwhile."""
    web = RunningFleet(update=quick(0))
    _lose_templates(web)
    web.hold(vm(1))
    web.edit(NEW)
    web.until(lambda: web.rollout.state == "Done")
    web.edit("3.0.0")
    web.one_pass()
    web.edit(NEW)
    web.hold(vm(1), value=None)
    web.converge(30)
    assert web.images == {NEW: 3}


def test_repair_leaves_a_begun_rollback() -> None:
    """A process without the earlier template begins no repair of a VM that another one has marked for the rollback."""
    repair = {"actions": ["Restart"], "graceMinutes": 1}
    web = RunningFleet(replicas=6, update=quick(30), repair=repair)
    web.edit(NEW)
    web.until(lambda: web.sent("delete"))
    web.run(3)
    web.command("undo")
    web.write_tags(web.tags | {tags.LEAVING: "7d"})
    web.region.make_unhealthy(vm(7))
    _lose_templates(web)
    web.run(5)
    assert (web.sent("restart"), web.disruption_records[vm(7)].reason) == ([], "Drifted")


def test_extensions_after_lost_tags() -> None:
    """A new VM whose template is lost gets the extensions of the spec although the scale set loses its tags, too."""
    web = RunningFleet(replicas=1)
    web.edit(NEW, replicas=2)
    web.until(lambda: web.sent("create"))
    web.edit("3.0.0")
    _lose_templates(web)
    web.write_tags({})
    web.run(10)
    assert web.names("install") == [vm(2)]


class _UnreadableStore(MemoryTemplateStore):
    async def read(self, _ref: ScaleSetRef) -> NoReturn:
        raise Transient("ServerBusy", "try again")


@pytest.mark.parametrize("is_rollback", [False, True])
@pytest.mark.parametrize(
    ("store", "why"),
    [(MemoryTemplateStore, "is not stored here"), (_UnreadableStore, "cannot be read")],
)
def test_replace_never_names_the_template(store: type, why: str, *, is_rollback: bool) -> None:
    """A change in place that lacks the earlier template does not claim to need new VMs."""
    web = RunningFleet(update=quick(replace="Never"), template=template(userData={"inline": "a"}))
    web.edit(template=template(userData={"inline": "b"}))
    if is_rollback:
        web.converge()
        web.command("undo")
    web.services = replace(web.services, templates=store())
    web.new_process()
    web.forget()
    web.run(15)
    assert (web.requests, web.stalled) == ([], "NeedsReplacement")
    assert f"update.replace is Never, and the earlier template {why}" in web.said


def test_other_size_needs_new_vms_anyway() -> None:
    """A lost template is not blamed if the edit also changes the size."""
    web = RunningFleet(update=quick(replace="Never"), template=template(userData={"inline": "a"}))
    _lose_templates(web)
    web.edit(template=template(userData={"inline": "b"}), sizes=["Standard_D2as_v5"])
    web.run(5)
    assert "only a new VM can get this change" in web.said


def test_half_changed_vm_is_still_repaired() -> None:
    """With `replace: Never`, a change in place whose template is lost does not keep a VM from its repair."""
    web = RunningFleet(
        update=quick(replace="Never"),
        repair={"graceMinutes": 1, "actions": ["Restart"]},
        template=template(userData={"inline": "a"}),
    )
    web.edit(template=template(userData={"inline": "b"}))
    web.until(lambda: web.sent("tag"))
    _lose_templates(web)
    web.region.make_unhealthy(vm(1))
    web.run(30)
    assert web.names("restart") == [vm(1)]
