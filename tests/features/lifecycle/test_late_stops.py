"""A request to stop a VM's connections arrives after its drain was undone, and its sender is gone."""

from __future__ import annotations

from dataclasses import replace

import pytest

from controller.core.disruption import disruption_records
from controller.core.model import tag_values, tags
from controller.spec.values import Action
from providers.base import TrafficChange
from tests.harness.running_fleet import RunningFleet, template, vm
from tests.harness.scaling_fleet import ScalingFleet, autoscale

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


def test_frozen_fleet_undoes_a_late_stop() -> None:
    """A drain that is undone while the fleet is frozen is watched like any other."""
    web = ScalingFleet(3, autoscale=autoscale(least=3))
    web.ask(vm(2), action=Action.DRAIN)
    web.until(lambda: web.disruption_records[vm(2)].drained_at)
    ended = (record.ended() for record in web.disruption_records.values())
    text = disruption_records.format_records(ended)
    web.write_tags(tag_values.with_value(web.tags, tags.LEAVING, text))
    web.fleet = replace(web.fleet, is_frozen=True)
    web.new_process()
    web.until(lambda: not web.disruption_records)
    _stop_connections(web, vm(2))

    web.run(5)
    web.edit()
    web.run(20)

    assert web.serving == ALL


def test_giving_connections_back_extends_no_watch() -> None:
    """A person who takes the VM out again, long after any request can arrive, is not overruled."""
    web = _with_cancelled_drain()
    for _ in range(3):
        web.run(4)
        _stop_connections(web, vm(2))
        web.run(6)

    assert vm(2) not in web.serving


def test_watch_ends_in_a_suspended_fleet() -> None:
    """A VM that a person takes out two days into a suspension stays out when the fleet is resumed."""
    web = _with_cancelled_drain()
    web.edit(suspend=True)
    web.run(20)
    web.skip(2 * 24 * 60)
    _stop_connections(web, vm(2))

    web.edit(suspend=None)
    web.run(10)

    assert vm(2) not in web.serving
