"""Overrides of the count, and ``evenkeel scale``."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from controller.core.autoscale.counts import without_override
from controller.core.autoscale.replicas import PoolCount, format_counts, parse_counts
from controller.core.model import tag_values, tags
from controller.core.model.autoscale import Override, Peak, State
from tests.cli.command_line import Shell
from tests.harness.builders import NOW
from tests.harness.running_fleet import SIZES, template
from tests.harness.scaling_fleet import ScalingFleet, autoscale, fleet_of

if TYPE_CHECKING:
    from pathlib import Path

PLAIN = {"template": template(health=None)}


@pytest.mark.slow
def test_override_beats_metrics_and_ends() -> None:
    """A14: An override has priority over the load, survives a restart with owner and reason, and ends on time without approval."""
    web = ScalingFleet(12, autoscale=autoscale(), **PLAIN)
    web.scale(20, minutes=40)
    end = web.minute + 40
    web.reach(20, minutes=10)
    web.new_process()
    web.one_pass()
    override = web.decision.state.override
    assert (web.plan.desired, override.owner, override.reason) == (20, "ana", "test")
    web.run(end - 1 - web.minute)
    assert (web.sent("delete"), web.last.next_pass_seconds <= 120) == ([], True)
    web.skip(web.last.next_pass_seconds / 60)
    assert len(web.one_pass().plan.victims) == 5
    web.reach(12)
    assert not any(one.report.plan.approval for one in web.passes)


@pytest.mark.slow
def test_minimum_lets_the_load_add() -> None:
    """Story 36: With ``--min 6`` the load can raise the count to 8; with ``--replicas 6`` it cannot."""
    web = ScalingFleet(3, autoscale=autoscale(), **PLAIN)
    web.scale(6)
    web.needs = 8
    web.run(10)
    assert len(web.serving) == 6
    web.scale(6, is_minimum=True)
    web.reach(8, minutes=10)
    web.needs = 2
    web.run(45)
    assert len(web.serving) == 6


@pytest.mark.slow
def test_replicas_return_by_quarters() -> None:
    """A14: After an override, commands alone return a fleet to its ``replicas``, a quarter at a time, and remove the tag."""
    web = ScalingFleet(replicas=4, **PLAIN)
    web.scale(8, minutes=10)
    sizes = []
    for _ in range(14):
        web.as_command()
        web.skip(5)
        sizes.append(len(web.vms))
    assert list(dict.fromkeys(sizes)) == [8, 6, 5, 4]
    assert sizes.count(6) >= 3
    assert tags.REPLICAS not in web.tags


@pytest.mark.slow
def test_cancelled_override_creates_nothing() -> None:
    """An override that is cancelled before a pass has followed it creates no VM."""
    web = ScalingFleet(replicas=2, **PLAIN)
    web.scale(20)
    web.scale(None)
    web.run(3)
    assert (web.requests, web.recorded()) == ([], None)


@pytest.mark.parametrize("is_minimum", [False, True])
@pytest.mark.parametrize(("then", "count"), [(None, 3), (4, 4)], ids=["cancelled", "corrected"])
def test_ended_override_leaves_earlier_count(
    then: int | None, count: int, is_minimum: bool
) -> None:
    """An autoscaled pool does not get the VMs of an override that was cancelled or corrected before a pass."""
    web = ScalingFleet(3, autoscale=autoscale(), **PLAIN)
    web.scale(20, is_minimum=is_minimum)
    web.scale(then, is_minimum=True)
    assert web.preview().plan.desired == count


def test_ended_override_keeps_other_wishes() -> None:
    """The end of an override leaves the count that the pool had before, or that a schedule asks for, although VMs are missing."""
    daily = {"name": "a", "readyAt": "00:00", "until": "23:59", "timeZone": "UTC", "minReplicas": 8}
    rules = fleet_of(autoscale=autoscale(schedules=[daily])).pools[0].autoscale
    entries = (
        PoolCount(State(20, override=Override(20, NOW, earlier=count)), 20) for count in (5, 12)
    )
    assert [without_override(entry, rules, 3, NOW).count for entry in entries] == [8, 12]


@pytest.mark.slow
def test_edit_ends_the_override() -> None:
    """An edit of ``replicas`` ends the override, and its deletions need the usual approval."""
    web = ScalingFleet(replicas=2, **PLAIN)
    web.scale(16)
    web.reach(16)
    web.edit(replicas=3)
    web.run(3)
    assert (web.stalled, len(web.serving), web.recorded()) == ("ApprovalNeeded", 16, None)


@pytest.mark.parametrize("reason", ["load test", "a;b+c%20\n\u00a0e3b0=1/1", "\U0001f680" * 200])
def test_tag_keeps_any_text(reason: str) -> None:
    """An entry with all fields is read as it was written, and no part exceeds Azure's limit."""
    override = Override(1000, NOW, "Ana M;", reason, is_minimum=True, earlier=1000)
    state = State(1000, NOW, NOW, (Peak(1000, NOW), Peak(999, NOW)), override, 1000)
    entry = PoolCount(state, 1000, has_warm_pool=True).with_startups([timedelta(minutes=4)] * 20)
    text = format_counts({"e3b0": entry})
    assert all(len(part.encode("utf-16-le")) <= 512 for part in tag_values.split(text))
    (found,) = parse_counts(text).values()
    stored = found.state.override.reason
    assert stored == reason or (len(stored) > 15 and reason.startswith(stored))
    assert format_counts({"e3b0": found}) == text
    assert found.state.peaks == state.peaks


def test_many_pools_fit_the_tag() -> None:
    """Start-up times are left out before the counts of many pools exceed the parts of the tag."""
    entry = PoolCount(State(100, NOW, NOW), 100).with_startups([timedelta(minutes=4)] * 20)
    text = format_counts({f"{number:04x}": entry for number in range(20)})
    assert len(tag_values.split(text)) <= tag_values.MAX_PARTS
    assert [one.count for one in parse_counts(text).values()] == [100] * 20


def _count(shell: Shell) -> int:
    assert shell.run("reconcile", "specs", "--until-converged").code == 0
    return len(shell.run("get", "instances", "web", "-o", "name").out.split())


@pytest.mark.slow
def test_scale_command(tmp_path: Path) -> None:
    """A14: ``scale --for`` records an override with owner and reason, which saved plans follow and ``--cancel`` ends."""
    shell = Shell(tmp_path)
    shell.converged(replicas=2)
    words = (
        "scale",
        "web",
        "--replicas",
        "4",
        "--for",
        "2h",
        "--owner",
        "ana",
        "--reason",
        "load test",
    )
    assert shell.run(*words, "--dry-run").out.startswith("scale web: override would be set\n")
    assert shell.run("scale", "web", "--cancel").out == "scale web: there is no override\n"
    assert "It has 2 VMs, and gets 4 VMs until" in shell.run(*words, "--audit", "a.log").out
    assert "load test" in (tmp_path / "a.log").read_text()
    shell.run("reconcile", "specs", "--dry-run", "--out", "plan.json")
    assert shell.run("reconcile", "specs", "--apply", "plan.json").code == 0
    assert _count(shell) == 4
    previous = shell.run("scale", "web", "--cancel", "-o", "json").document["previous"]
    assert (previous["replicas"], previous["owner"], previous["reason"]) == (4, "ana", "load test")
    assert _count(shell) == 3


@pytest.mark.slow
def test_large_override_needs_yes(tmp_path: Path) -> None:
    """An override whose deletions a spec would need an approval for needs ``--yes``, also if an edit has asked for them."""
    shell = Shell(tmp_path)
    shell.converged(replicas=13)
    refused = shell.run("scale", "web", "--replicas", "1", "--for", "1h")
    assert (refused.code, "12 of 13 VMs would be deleted" in refused.err) == (1, True)
    assert "replicas: 1" in shell.run("scale", "web", "--replicas", "1").out
    assert "add --yes" in shell.run("scale", "web", "--min", "1", "--for", "1h").err
    assert shell.run("scale", "web", "--replicas", "1", "--for", "1h", "--yes").code == 0
    assert _count(shell) == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "error"),
    [
        ("", "use one of --replicas, --min and --cancel"),
        ("--min 3", "--min needs --for"),
        ("--replicas 3 --for 2", "not a duration"),
        ("--replicas 3 --for 91d", "at most 90d"),
        ("--replicas 3 --for 1h --pool a", "has no pool a"),
        ("--replicas 3", "has autoscale"),
        ("--replicas 6 --for 1h", "maxReplicas is 5"),
        ("--replicas 0 --for 1h", "minReplicas is 1"),
    ],
)
def test_scale_explains_refusals(tmp_path: Path, words: str, error: str) -> None:
    """``scale`` says why it does not accept a request."""
    shell = Shell(tmp_path)
    file = tmp_path / shell.spec(replicas=1)
    rules = '{minReplicas: 1, maxReplicas: 5, schedules: [{name: a, readyAt: "01:00", until: "02:00", timeZone: UTC, minReplicas: 2}]}'
    file.write_text(file.read_text().replace("replicas: 1", f"autoscale: {rules}"))
    if "Replicas is" in error:
        assert shell.run("reconcile", "specs").code == 0
    refused = shell.run("scale", "web", *words.split())
    assert refused.code
    assert error in " ".join(refused.err.split())


@pytest.mark.slow
def test_commands_show_warm_vms(tmp_path: Path) -> None:
    """A20: ``get instances`` shows a warm VM as ``Warm``, and ``start`` leaves it to a scale-out."""
    shell = Shell(tmp_path)
    file = tmp_path / shell.spec(replicas=1)
    rules = "{minReplicas: 1, maxReplicas: 5, warm: {members: 1}}"
    file.write_text(file.read_text().replace("replicas: 1", f"autoscale: {rules}"))
    assert shell.run("reconcile", "specs", "--until-converged").code == 0
    assert " Warm " in shell.run("get", "instances", "web").out.splitlines()[2]
    assert "is in the warm pool" in shell.run("start", "web/web-000002").err


def test_too_many_scaled_pools() -> None:
    """A spec is invalid if the counts of its pools might not fit into the tag."""
    pool = {"autoscale": autoscale(), "sizes": SIZES, **PLAIN}
    pools = [{"name": f"p{number}", **pool} for number in range(13)]
    with pytest.raises(AssertionError, match="at most 12 pools can have"):
        fleet_of(pools=pools, sizes=None, template=None)
