"""Windows, hooks, drain, repair, rebalance and operations in specs."""

from __future__ import annotations

import os
import subprocess
import sys
from datetime import UTC, datetime, time
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from controller.spec import values
from controller.spec.azure.local_disks import has_local_disk
from controller.spec.values import Action
from tests.spec.spec_texts import SCOPE, WITH_HEALTH, compiled, edited
from tests.spec.test_spec_schema import CHECK, values_of

BERLIN = ZoneInfo("Europe/Berlin")
DISK = "  dataDisks: [{lun: 3, sizeGiB: 64}]\n  "
POOL = f"{SCOPE}/Microsoft.Network/loadBalancers/web/backendAddressPools/web"
RESTART = "{id: a, do: Restart, members: all}"
EVERYTHING = """\
update:
    windows:
      allow: [{days: [Mon, Tue], from: "22:00", until: "05:00", timeZone: Europe/Berlin}]
      deny: [{from: 2026-12-20, until: 2027-01-02, timeZone: Europe/Berlin}]
    progressDeadlineMinutes: 30
    steps: [{members: 1, bakeMinutes: 30, gate: smoke}]
    onFailure: Pause
    expireAfterDays: 90
    perHour: 6
    replace: Always
  drain: {timeoutMinutes: 15, hooks: [consul], onFailure: Wait}
  repair: {actions: [Restart, Replace], graceMinutes: 5}
  rebalance: {cooldownMinutes: 30, returnToSpot: false}
  operations:
    - {id: kernel-12, do: InstallPatches, members: all}
    - {id: move, do: Redeploy, members: [web-000001]}
  suspend: [{process: maintenance, owner: ana, reason: sale, until: 2027-01-01}]"""


def spec(lines: str) -> str:
    return f"{WITH_HEALTH}  {lines}\n"


def fleet_of(text: str) -> values.Fleet:
    specs = compiled(text)
    assert specs.diagnostics == ()
    return specs.fleets[0]


def window(entry: str) -> str:
    return f"update: {{windows: {{allow: [{{{entry}}}]}}}}"


def utc(text: str) -> datetime:
    return datetime.fromisoformat(text).replace(tzinfo=UTC)


def test_all_fields_reach_the_fleet() -> None:
    """Every field has its value in the fleet, and the schema accepts the spec."""
    fleet = fleet_of(spec(EVERYTHING))
    assert fleet.update == values.Update(
        steps=(values.UpdateStep(values.Share(1), 30, "smoke"),),
        rolling=True,
        is_given=True,
        windows=values.Windows(
            allow=(values.WeeklyWindow(frozenset({0, 1}), time(22), time(5), BERLIN),),
            deny=(values.Period(utc("2026-12-19T23:00"), utc("2027-01-02T23:00")),),
        ),
        progress_deadline_minutes=30,
        on_failure=values.OnFailure.PAUSE,
        expire_after_days=90,
        per_hour=6,
        replace=values.ReplacePolicy.ALWAYS,
    )
    assert fleet.drain == values.Drain(15, ("consul",), waits=True)
    assert fleet.repair == values.Repair(5, (Action.RESTART, Action.REPLACE))
    assert fleet.rebalance == values.Rebalance(30, return_to_spot=False)
    assert fleet.operations == (
        values.FleetOperation("kernel-12", Action.INSTALL_PATCHES),
        values.FleetOperation("move", Action.REDEPLOY, ("web-000001",)),
    )
    assert fleet.suspensions[0].process is values.Process.MAINTENANCE
    CHECK.validate(values_of(spec(EVERYTHING)))


def test_defaults() -> None:
    """Empty blocks have the defaults, and a load balancer pool is enough for a drain."""
    pools = ("      outbound:", f"      loadBalancerBackendPools: [{POOL}]\n      outbound:")
    fleet = fleet_of(edited(pools, text=spec("drain: {}\n  rebalance: {}")))
    assert (fleet.drain, fleet.rebalance) == (values.Drain(), values.Rebalance())
    assert not fleet.update.is_given


@pytest.mark.parametrize(
    ("entry", "days", "start", "end", "zone"),
    [
        ("days: [mon, Tuesday, THURS], from: 22:00, until: 24:00", {0, 1, 3}, 22, 0, UTC),
        ("from: 9:00, until: 17:00:00, timeZone: UTC", range(7), 9, 17, UTC),
        ("days: [Sat], timeZone: utc", {5}, 0, 0, UTC),
        ("days: [Sun], timeZone: europe/berlin", {6}, 0, 0, BERLIN),
        ("days: [Sun], timeZone: America/New York", {6}, 0, 0, ZoneInfo("America/New_York")),
    ],
)
def test_weekly_window_as_typed(
    entry: str, days: set[int], start: int, end: int, zone: ZoneInfo
) -> None:
    """Days, times and zones are accepted in every spelling that has only one meaning."""
    expected = values.WeeklyWindow(frozenset(days), time(start), time(end), zone)
    assert fleet_of(spec(window(entry))).update.windows == values.Windows((expected,))


@pytest.mark.parametrize(
    ("entry", "start", "end"),
    [
        (
            "from: 2026-10-25, until: 2026-10-25, timeZone: Europe/Berlin",
            "2026-10-24T22:00",
            "2026-10-25T23:00",
        ),
        (
            "from: 2024-09-08, until: 2024-09-08, timeZone: America/Santiago",
            "2024-09-08T04:00",
            "2024-09-09T03:00",
        ),
        ("from: 2026-12-20 9:30, until: 2026-12-31T24:00", "2026-12-20T09:30", "2027-01-01T00:00"),
    ],
)
def test_date_includes_whole_day(entry: str, start: str, end: str) -> None:
    """A date lasts from its first to its last minute, also if the clock changes on that day."""
    expected = values.Period(utc(start), utc(end))
    assert fleet_of(spec(window(entry))).update.windows == values.Windows((expected,))


@pytest.mark.slow
def test_zones_without_system_database() -> None:
    """On a host without a time zone database, zones are found, also in another letter case."""
    program = (
        "import sys; from tests.spec.spec_texts import compiled; "
        "print(compiled(sys.argv[1]).fleets[0].update.windows.allow[0].zone)"
    )
    done = subprocess.run(  # noqa: S603 -- our own interpreter and our own text
        [sys.executable, "-c", program, spec(window("days: [Sun], timeZone: europe/berlin"))],
        cwd=Path(__file__).parents[2],
        env=os.environ | {"PYTHONTZPATH": ""},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout == "Europe/Berlin\n"


MISTAKES = [
    (window("days: [Mon-Fri]"), "EK0705", "write `days: [Mon, Tue, Wed, Thu, Fri]`"),
    (window("days: Sat-Mon"), "EK0203", "write `days: [Sat, Sun, Mon]`"),
    (window("days: [Wendsday]"), "EK0705", "did you mean `Wed`?"),
    (window("days: [1]"), "EK0705", "`1` is not a day of the week"),
    (window("days: []"), "EK0205", "the list is empty"),
    (window("from: 10pm, until: 5:00"), "EK0705", 'did you mean `"22:00"`?'),
    (window("from: 22, until: 5:00"), "EK0705", 'did you mean `"22:00"`?'),
    (window("from: 1320, until: 5:00"), "EK0705", "write a time like"),
    (window("from: 22:00, until: 24:01"), "EK0705", "`24:01` is not a valid time"),
    (window("from: 22:60, until: 5:00"), "EK0705", "`22:60` is not a valid time"),
    (window("from: 24:00, until: 5:00"), "EK0705", "cannot start at 24:00"),
    (window("from: 22:00"), "EK0705", "has `from`, but no `until`"),
    (window("from: 22:00, to: 5:00"), "EK0201", "did you mean `until`?"),
    (window("timeZone: UTC"), "EK0705", "neither days nor times"),
    (window("from: 22:00, until: 2027-01-02"), "EK0705", "only one of"),
    (window("from: 2026-12-20, until: 2026-01-02"), "EK0705", "check the year"),
    (window("from: 2026-02-30, until: 2026-03-02"), "EK0705", "`2026-02-30` is not a valid"),
    (window("from: 2026-02-20, until: 9999-12-31"), "EK0705", "`9999-12-31` is not a valid"),
    (window("from: 2026-12-20T18:00:00Z, until: 2027-01-02"), "EK0705", "without an offset"),
    (window("days: [Mon], from: 2026-12-20, until: 2027-01-02"), "EK0705", "combined with dates"),
    (window("days: [Mon], timeZone: Europe/Berln"), "EK0705", "did you mean `Europe/Berlin`?"),
    (window("days: [Mon], timeZone: Berlin"), "EK0705", "did you mean `Europe/Berlin`?"),
    (window("days: [Mon], timeZone: EST"), "EK0705", "did you mean `America/New_York`?"),
    (window("days: [Mon], timeZone: GMT+1"), "EK0705", "IANA"),
    (window("days: [Mon], timeZone: Europe"), "EK0705", "not the name of a time zone"),
    (window("days: [Mon], timeZone: localtime"), "EK0705", "not the name of a time zone"),
    (window("days: [Mon], timeZone: W. Europe Standard Time"), "EK0705", "IANA"),
    ("update: {windows: {allow: []}}", "EK0205", "the list is empty"),
    ("update: {expireAfterDays: 90, replace: Never}", "EK0704", "`replace: Never` forbids"),
    ("update: {expireAfterDays: 36h}", "EK0203", "whole number of days"),
    ("update: {type: OnDelete, onFailure: Pause}", "EK0211", "`onFailure` has no effect"),
    ("update: {admit: [warmup]}", "EK0201", "unknown field `admit`"),
    ("update: {maxSurge: 0, maxUnavailable: 1}\n  rebalance: {}", "EK0704", "new VM first"),
    ("drain: {hooks: [consul]}", "EK0202", "requires `timeoutMinutes`"),
    ("drain: {hooks: [consul], timeoutMinutes: 0}", "EK0205", "write 1 or more"),
    ("drain: {hooks: consul, timeoutMinutes: 5}", "EK0203", "write `[consul]`"),
    ("drain: {hooks: [a, a], timeoutMinutes: 5}", "EK0207", "listed twice"),
    (f"drain: {{hooks: [{'a' * 64}], timeoutMinutes: 5}}", "EK0706", "1 to 63"),
    ("drain: {}", "EK0211", "`drain` only waits"),
    ("drain: true", "EK0203", "`drain: {}`"),
    ("repair: {actions: [Replace, Restart]}", "EK0708", "write `[Restart, Replace]`"),
    ("repair: {actions: [Restart, Restart]}", "EK0207", "listed twice"),
    ("repair: {actions: [Reimage]}", "EK0204", "`Reimage` is not a valid value"),
    ("repair: {lostZone: Grow}", "EK0201", "unknown field `lostZone`"),
    (f"operations: [{RESTART}, {RESTART}]", "EK0207", "two operations have the id `a`"),
    (f"operations: [{', '.join([RESTART] * 11)}]", "EK0205", "more than 10 entries"),
    ("operations: [{id: a, do: Restart}]", "EK0202", "`members`"),
    ("operations: [{id: a, do: Restart, members: web-1}]", "EK0203", "`[web-1]`"),
    ("operations: [{id: a, do: Restart, members: []}]", "EK0205", "the list is empty"),
    ("operations: [{id: a, do: Restart, members: [all]}]", "EK0203", "without brackets"),
    ("operations: [{id: a, do: Restart, members: [b, B]}]", "EK0207", "listed twice"),
    ("operations: [{id: a, do: Stop, members: all}]", "EK0204", "`InstallPatches`"),
]


@pytest.mark.parametrize(("lines", "code", "words"), MISTAKES)
def test_mistake_is_named(lines: str, code: str, words: str) -> None:
    """One diagnostic says what is wrong, or what to write instead."""
    (found,) = compiled(spec(lines)).diagnostics
    assert found.code.value == code
    assert words in f"{found.message} {found.help}"


@pytest.mark.parametrize(
    "lines",
    [
        "drain: {timeoutMinutes: 5, hooks: [/opt/hooks/leave]}",
        "drain: {timeoutMinutes: 5, hooks: [consul leave]}",
        "drain: {timeoutMinutes: 5, hooks: [{command: [consul, leave]}]}",
        "drain: {timeoutMinutes: 5, hooks: {consul: {command: [consul, leave]}}}",
        "drain: {timeoutMinutes: 5, hooks: leave.sh}",
        "drain: {timeoutMinutes: 5, command: [consul, leave]}",
        "update: {steps: [{members: 1, gate: 'https://smoke.example/check'}]}",
        "update: {steps: [{members: 1, gate: {url: 'https://smoke.example/check'}}]}",
        "update: {steps: [{members: 1, url: 'https://smoke.example/check'}]}",
    ],
)
def test_l22_command_or_url_is_an_error(lines: str) -> None:
    """A command, path or URL in place of a hook's name is an error that says where hooks are defined."""
    (found,) = compiled(spec(lines)).errors
    assert "defined in the operator's configuration file" in found.help


@pytest.mark.parametrize(
    ("lines", "cause"),
    [
        ("update: {}", "a rollout"),
        ("update: {type: OnDelete, expireAfterDays: 30d}", "`expireAfterDays`"),
        ("update: {replace: Never}\n  repair: {}", "`repair`"),
        ("rebalance: {}", "`rebalance`"),
    ],
)
def test_l36_data_disks_need_consent(lines: str, cause: str) -> None:
    """Each block that replaces VMs is an error that names a data disk that would be deleted."""
    (found,) = compiled(spec(DISK + lines)).diagnostics
    assert found.message.startswith(f"{cause} would delete the data disk with LUN 3 (64 GiB)")


def test_l36_beside_another_error() -> None:
    """An error in another field of ``update`` does not hide the disks, but a misspelled consent does."""
    for field, codes in (("perHour: 0", ["EK0704", "EK0205"]), ("dataDisks: Discad", ["EK0204"])):
        errors = compiled(spec(f"{DISK}update: {{{field}}}")).errors
        assert [one.code.value for one in errors] == codes


def test_l36_covers_disks_in_overlay() -> None:
    """A data disk that the overlay defines is protected, too."""
    disks = "[{lun: 2, diskSizeGB: 8, createOption: Empty, deleteOption: Delete}]"
    text = spec(f"  overlay: {{storageProfile: {{dataDisks: {disks}}}}}\n  update: {{}}")
    (found,) = compiled(text).diagnostics
    assert "the data disk with LUN 2 (8 GiB)" in found.message


@pytest.mark.parametrize(
    "lines",
    [
        "update: {replace: Never}",
        "update: {dataDisks: Discard, expireAfterDays: 30}\n  repair: {}\n  rebalance: {}",
        "repair: {actions: [Restart, Redeploy]}",
        f"operations: [{RESTART}]",
    ],
)
def test_data_disks_that_are_not_at_risk(lines: str) -> None:
    """Data disks are accepted if nothing replaces their VMs, or if the spec allows their deletion."""
    assert compiled(spec(DISK + lines)).diagnostics == ()


def test_default_repair_erases_no_disk() -> None:
    """By default, repair redeploys only if no size has a local disk."""
    text = spec("repair: {}")
    local = edited(("Standard_D2as_v5", "standard_d2ads_v5"), text=text)
    assert fleet_of(text).repair.actions == (Action.RESTART, Action.REDEPLOY, Action.REPLACE)
    assert fleet_of(local).repair.actions == (Action.RESTART, Action.REPLACE)


def test_sizes_with_local_disk() -> None:
    """Old sizes, those with ``d``, AMD's v4 sizes and unknown families have a local disk."""
    local = ["A2_v2", "B2s", "DS2_v2", "D2s_v3", "D2as_v4", "D2ds_v5", "F2s_v2", "L8s_v3"]
    remote = ["B2s_v2", "D2s_v4", "D2as_v5", "E2s_v6", "F2as_v6", "DC2s_v3"]
    assert [name for name in local + remote if has_local_disk(f"Standard_{name}")] == local


def test_update_without_health() -> None:
    """A rollout without ``template.health`` gives a warning, and the fleet is valid."""
    specs = compiled(edited(("  replicas: 6", "  replicas: 6\n  update: {}")))
    assert ([one.code.value for one in specs.diagnostics], len(specs.fleets)) == (["EK0707"], 1)


@pytest.mark.parametrize(
    ("block", "limit"),
    [
        ("operations: []", 40),
        ("update: {}", 30),
        ("drain: {}", 30),
        ("repair: {}", 30),
        ("rebalance: {}", 30),
        (f"operations: [{RESTART}]", 30),
    ],
)
def test_tag_limit(block: str, limit: int) -> None:
    """A spec may have 40 tags, or 30 with a block that acts on running VMs."""
    for count, codes in ((limit, []), (limit + 1, ["EK0310"])):
        tags = ", ".join(f"t{number}: a" for number in range(count))
        errors = compiled(spec(f"{block}\n  tags: {{{tags}}}")).errors
        assert [one.code.value for one in errors] == codes


@pytest.mark.parametrize(
    ("process", "block"),
    [
        ("drift", "update: {type: OnDelete, expireAfterDays: 30}"),
        ("rebalance", "rebalance: {}"),
        ("maintenance", f"operations: [{RESTART}]"),
    ],
)
def test_suspension_needs_its_block(process: str, block: str) -> None:
    """Suspending a process gives a warning only if no block turns it on."""
    suspend = f"suspend: [{{process: {process}, owner: a, reason: b, until: 2027-01-01}}]"
    assert [one.code.value for one in compiled(spec(suspend)).diagnostics] == ["EK0211"]
    assert compiled(spec(f"{suspend}\n  {block}")).diagnostics == ()
