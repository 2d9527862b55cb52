"""The block ``autoscale`` of a spec: its values, and errors as people make them."""

from __future__ import annotations

from datetime import date, time, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from controller.spec.compile import SpecSet
from controller.spec.values import Algorithm, Autoscale, MetricTarget, Schedule
from tests.cli.command_line import Shell
from tests.spec.spec_texts import WEB, compiled, edited

CPU = "metrics: [{name: cpu, targetPerMember: 60}]"
LIMITS = "minReplicas: 3, maxReplicas: 40"


def with_block(block: str, *edits: tuple[str, str]) -> SpecSet:
    return compiled(edited(("replicas: 6", f"autoscale: {{{block}}}"), *edits))


def schedule(fields: str) -> str:
    return f"{LIMITS}, schedules: [{{name: opening, minReplicas: 9, {fields}}}]"


def rules_of(block: str) -> Autoscale | None:
    specs = with_block(block)
    assert specs.diagnostics == ()
    return specs.fleets[0].pools[0].autoscale


def test_replicas_with_autoscale() -> None:
    """A1: ``replicas`` together with ``autoscale`` gives one error that names both lines."""
    text = edited(("  placement:", f"  autoscale: {{{LIMITS}, {CPU}}}\n  placement:"))
    (error,) = compiled(text).diagnostics
    assert (error.code, error.line, error.notes) == ("EK0208", 12, ("`replicas` is in line 11.",))


@pytest.mark.parametrize(
    ("number", "codes"),
    [
        (f"autoscale: {{{LIMITS}, {CPU}}}", []),
        (f"replicas: 3\n    autoscale: {{{LIMITS}, {CPU}}}", ["EK0208"]),
        ("sizeAllocation: Ranked", ["EK0202"]),
        ("autoscale: {minReplicas: 3}", ["EK0202"]),
    ],
)
def test_pool_has_one_number(number: str, codes: list[str]) -> None:
    """A1: A pool needs either ``replicas`` or ``autoscale``."""
    head, template = WEB[: WEB.index("  replicas")], WEB[WEB.index("  template") :]
    template = "".join(f"  {line}\n" for line in template.splitlines())
    text = f"{head}  pools:\n  - name: main\n    {number}\n    sizes: [Standard_D2s_v5]\n{template}"
    assert [one.code for one in compiled(text).errors] == codes


def test_defaults() -> None:
    """The window is 15 minutes, or 5 with HPA's rule."""
    metrics = (MetricTarget("cpu", 60),)
    assert rules_of(f"{LIMITS}, {CPU}") == Autoscale(3, 40, metrics)
    assert rules_of(f"{LIMITS}, {CPU}, algorithm: hpa, warm: {{members: 2}}") == Autoscale(
        3, 40, metrics, stabilization=timedelta(minutes=5), algorithm=Algorithm.HPA, warm_members=2
    )


@pytest.mark.parametrize("clock", ["08:55", "8:55", '"08:55"', "08:55:00"])
@pytest.mark.parametrize("day", ["2020-11-27", '"2020-11-27"', "2020-11-27T00:00:00Z"])
def test_times_as_people_write_them(clock: str, day: str) -> None:
    """Times and dates need no quotes, and a date in the past is valid, so that time never freezes a fleet."""
    rules = rules_of(
        f"{schedule(f'date: {day}, readyAt: {clock}, until: 24:00')}, timeZone: europe/berlin"
    )
    zone, on = ZoneInfo("Europe/Berlin"), date(2020, 11, 27)
    assert rules is not None
    assert rules.schedules == (Schedule("opening", 9, time(8, 55), time(0), zone, on=on),)


@pytest.mark.parametrize(
    ("block", "code", "words"),
    [
        (f"minReplicas: 5, maxReplicas: 4, {CPU}", "EK0801", "`maxReplicas` is only 4"),
        (f"{LIMITS}, {CPU}, fallbackReplicas: 41", "EK0801", "write 40 or less"),
        ("minReplicas: 0, maxReplicas: 4", "EK0801", "all VMs are deleted"),
        (f"minReplicas: 1, maxReplicas: 1001, {CPU}", "EK0404", "at most 1,000"),
        (f"minReplicas: 1, max: 9, {CPU}", "EK0201", "maxReplicas"),
        (f"{LIMITS}, metrics: [cpu]", "EK0802", "{name: cpu, targetPerMember: 60}"),
        (f"{LIMITS}, metrics: [{{name: cpu, targetPerMember: 60%}}]", "EK0802", "write `60`"),
        (f"{LIMITS}, metrics: [{{name: cpu, targetPerMember: 0}}]", "EK0205", "0"),
        (f"{LIMITS}, metrics: [{{name: cpu, target: 60}}]", "EK0201", "targetPerMember"),
        (f"{LIMITS}, metrics: [{{name: sum(up), targetPerMember: 1}}]", "EK0802", "configuration"),
        (f"{LIMITS}, {CPU[:-1]}, {{name: cpu, targetPerMember: 1}}]", "EK0207", "twice"),
        (schedule("readyAt: 9am, until: 10:00"), "EK0803", 'did you mean `"09:00"`'),
        (schedule("readyAt: 8.55, until: 10:00"), "EK0803", 'did you mean `"08:55"`'),
        (schedule("readyAt: 535, until: 10:00"), "EK0803", "write a time of day"),
        (schedule("readyAt: 24:00, until: 10:00"), "EK0803", "next day"),
        (schedule("readyAt: 08:55+01:00, until: 10:00"), "EK0803", "set `timeZone`"),
        (schedule("readyAt: 2026-11-27T08:55, until: 10:00"), "EK0803", "in `date`"),
        (schedule("from: 08:55, until: 10:00"), "EK0803", "readyAt"),
        (schedule("readyAt: 08:55, until: 10:00, date: 27.11.2026"), "EK0803", "2026-11-27"),
        (schedule("readyAt: 08:55, until: 10:00, date: 2026-02-30"), "EK0803", "not a date"),
        (
            schedule("readyAt: 08:55, until: 10:00, date: 2026-11-27, days: [Fri]"),
            "EK0803",
            "`days`",
        ),
        (
            schedule("readyAt: 08:55, until: 10:00, days: Mon-Fri"),
            "EK0203",
            "[Mon, Tue, Wed, Thu, Fri]",
        ),
        (schedule("readyAt: 08:55, until: 10:00, timeZone: CEST"), "EK0705", "Europe/Berlin"),
        (LIMITS, "EK0211", "shrinks to 3"),
        (
            schedule("readyAt: 08:55, until: 10:00") + ", learnWeeks: 3",
            "EK0211",
            "without `metrics`",
        ),
        (schedule("readyAt: 20:00, until: 06:00").replace("9", "1"), "EK0211", "only raise"),
    ],
)
def test_one_message_for_each_mistake(block: str, code: str, words: str) -> None:
    """Each mistake gives one error or warning that says what to do."""
    (found,) = with_block(block).diagnostics
    assert found.code == code
    assert words in f"{found.message} {found.help}"


@pytest.mark.parametrize(
    ("edit", "code"),
    [
        (("  placement:", "  quorum: {}\n  placement:"), "EK0208"),
        (("maxSkew: 1", "maxPerZone: 10"), "EK0407"),
        (
            (
                "storageAccountType: Premium_LRS, sizeGiB: 64",
                "ephemeral: {}, caching: ReadOnly",
            ),
            "EK0801",
        ),
    ],
)
def test_conflicts_with_other_fields(edit: tuple[str, str], code: str) -> None:
    """A voting group cannot scale, zones need room for the maximum, and a warm pool needs disks that are kept."""
    sizes = ("Standard_D2s_v5, Standard_D2as_v5", "Standard_D2ds_v5")
    specs = with_block(f"{LIMITS}, {CPU}, warm: {{members: 1}}", edit, sizes)
    assert [one.code for one in specs.errors] == [code]


@pytest.mark.parametrize(("day", "is_past"), [("2020-11-27", True), ("2999-11-27", False)])
def test_validate_reports_past_date(day: str, tmp_path: Path, *, is_past: bool) -> None:
    """``validate`` accepts a schedule whose date has passed, and says so."""
    block = schedule(f"date: {day}, readyAt: 08:55, until: 10:00")
    shell = Shell(tmp_path)
    ran = shell.run(
        "validate", shell.write("web.yaml", edited(("replicas: 6", f"autoscale: {{{block}}}")))
    )
    assert (ran.code, f"was for {day}, which has passed" in ran.err) == (0, is_past)
