"""A request to stop a VM's connections arrives after its drain was undone, and its sender is gone."""

from __future__ import annotations

import pytest

from controller.core.disruption import disruption_records
from controller.core.model import tag_values, tags
from controller.spec.values import Action
from providers.base import TrafficChange
from tests.harness.running_fleet import RunningFleet, template, vm

ALL = {vm(1), vm(2), vm(3)}


def _stop_connections(web: RunningFleet, name: str) -> None:
    (backend,) = template()["network"]["loadBalancerBackendPools"]
    (member,) = (found for found in web.last.observed.members if found.name == name)
    change = TrafficChange(backend, stop={name: member.instance.resources}, restore={})
    web.region.change_traffic(web.fleet.ref, change)


def _with_cancelled_drain() -> RunningFleet:
    """The drain of the second VM was recorded, and cancelled before the backend pool had changed."""
    web = RunningFleet()
    web.ask(vm(2), action=Action.DRAIN)
    web.until(lambda: web.disruption_records[vm(2)].drained_at)
    ended = (record.ended() for record in web.disruption_records.values())
    text = disruption_records.format_records(ended)
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, text))
    web.new_process()
    web.converge()
    assert web.serving == ALL
    assert not web.sent("drain", "restore")
    return web


@pytest.mark.parametrize("minutes_without_pass", [0, 90])
def test_late_stop_is_undone(minutes_without_pass: int) -> None:
    """The next process gives the VM its connections back, however late it looks."""
    web = _with_cancelled_drain()
    web.run(8)
    _stop_connections(web, vm(2))
    web.skip(minutes_without_pass)
    web.new_process()

    web.run(10)

    assert web.serving == ALL


def test_vms_taken_out_by_hand_stay_out() -> None:
    """Only the VM of the undone drain is watched, and only while a request can be on its way."""
    web = _with_cancelled_drain()
    _stop_connections(web, vm(1))
    web.run(20)
    assert tags.DISRUPTIONS not in web.tags

    _stop_connections(web, vm(2))
    web.run(20)

    assert web.serving == {vm(3)}
