"""The plan document, which ``reconcile --dry-run`` writes and ``--apply`` reads."""

from __future__ import annotations

import json
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controller.core.model.observed import Memory
from controller.core.model.reasons import Blocked, Prevented, Reason
from controller.core.model.steps import (
    Approval,
    Create,
    Delete,
    DeleteSet,
    EnsureSet,
    FieldDrift,
    Install,
    MarkSet,
    MemberDrift,
    Plan,
    Step,
    Sweep,
    Tag,
    Victim,
)
from controller.core.plan import plan
from controller.formats.documents.observation import read_observation
from controller.formats.documents.plan_document import plan_document, step_entry
from controller.formats.documents.reading import DocumentError
from controller.formats.documents.saved_plan import plan_differences, read_plan, seal
from controller.formats.text import json_text
from providers.base import Json, Priority
from tests.formats.example_documents import OBSERVATION, PLAN, changed, lacks, web, without
from tests.harness.builders import D2S, NOW, a_fleet, a_lock, members_in, observed

CREATE = Create(
    "web-000007", "", "2", None, D2S, Priority.REGULAR, Reason.SCALE_OUT, "zone 2 is empty"
)
DELETE = Delete(Reason.SCALE_IN, (Victim("web-000003", "zone 1 is fullest"),), inferred=False)


def a_plan(*steps: Step, **over: Any) -> Plan:
    """Return a plan of a balanced fleet with these steps."""
    made = plan(a_fleet(3), observed(members_in({"1": 1, "2": 1, "3": 1})), Memory(), NOW)
    return replace(made, steps=steps, hash=f"sha256:{len(steps)}", **over)


def saved(made: Plan) -> str:
    """Return the text that ``--out`` writes."""
    return json_text(plan_document([made], {}))


def test_example_plan() -> None:
    """The example observation gives the example plan."""
    fleet = web()
    observation = read_observation(OBSERVATION, "seen.json", [fleet])["web"]
    found = plan_document([plan(fleet, observation, Memory(), observation.observed_at)], {})
    wanted = json.loads(PLAN)
    assert json.loads(json_text(found))["fleets"][0]["hash"].startswith("sha256:")
    assert lacks(json.loads(json_text(found)), wanted) == [
        "/fleets/0/hash: " + repr(hash_of(found))
    ]


def hash_of(document: dict[str, Json]) -> object:
    """Return the hash of the first fleet."""
    return json.loads(json.dumps(document))["fleets"][0]["hash"]


SWEEP = Sweep("/subscriptions/s/nic", "web-000001", True, Reason.LEFT_OVER, "gone")  # noqa: FBT003 -- a field of a value

STEPS: list[tuple[Step, dict[str, Json]]] = [
    (
        EnsureSet(Reason.SET_MISSING, "it is not there", ("1", "2"), 1),
        {
            "verb": "ensureSet",
            "zones": ["1", "2"],
            "faultDomainCount": 1,
            "reason": "SetMissing",
            "why": "it is not there",
        },
    ),
    (
        CREATE,
        {
            "verb": "create",
            "instance": "web-000007",
            "zone": "2",
            "faultDomain": None,
            "size": D2S,
            "priority": "Regular",
            "reason": "ScaleOut",
            "why": "zone 2 is empty",
        },
    ),
    (
        replace(CREATE, zone=None, fault_domain=1, pool="linux", replaces="web-000001", retry=True),
        {
            "verb": "create",
            "instance": "web-000007",
            "zone": None,
            "faultDomain": 1,
            "size": D2S,
            "priority": "Regular",
            "reason": "ScaleOut",
            "why": "zone 2 is empty",
            "pool": "linux",
            "replaces": "web-000001",
            "retry": True,
        },
    ),
    (
        replace(DELETE, victims=(*DELETE.victims, Victim("web-000002", "oldest", "web-000001"))),
        {
            "verb": "delete",
            "instances": ["web-000003", "web-000002"],
            "reason": "ScaleIn",
            "why": {"web-000003": "zone 1 is fullest", "web-000002": "oldest"},
            "inferred": False,
            "runnerUp": {"web-000002": "web-000001"},
        },
    ),
    (
        Tag("found-vm", {"evenkeel-owner": "ek-1", "old": None}, Reason.ADOPT, "asked for"),
        {
            "verb": "tag",
            "instance": "found-vm",
            "tags": {"evenkeel-owner": "ek-1", "old": None},
            "reason": "Adopt",
            "why": "asked for",
        },
    ),
    (
        Install("web-000001", "agent", Reason.EXTENSION_MISSING, "it lacks agent"),
        {
            "verb": "operate",
            "operation": "installExtension",
            "instance": "web-000001",
            "extension": "agent",
            "reason": "ExtensionMissing",
            "why": "it lacks agent",
        },
    ),
    (
        MarkSet(Reason.TOMBSTONE, "the spec says Absent", marked=True),
        {
            "verb": "markSet",
            "tombstone": True,
            "reason": "Tombstone",
            "why": "the spec says Absent",
        },
    ),
    (
        DeleteSet(Reason.TOMBSTONE, "no VM is left"),
        {"verb": "deleteSet", "reason": "Tombstone", "why": "no VM is left"},
    ),
    (
        SWEEP,
        {
            "verb": "sweep",
            "action": "mark",
            "resource": "/subscriptions/s/nic",
            "instance": "web-000001",
            "reason": "LeftOver",
            "why": "gone",
        },
    ),
    (
        replace(SWEEP, marks=False),
        {
            "verb": "sweep",
            "action": "delete",
            "resource": "/subscriptions/s/nic",
            "instance": "web-000001",
            "reason": "LeftOver",
            "why": "gone",
        },
    ),
]


@pytest.mark.parametrize(("step", "entry"), STEPS)
def test_entry_of_each_step(step: Step, entry: dict[str, Json]) -> None:
    """Each kind of step has its keys, and optional keys only with a value."""
    assert step_entry(step) == entry


def test_summary_counts_sweeps() -> None:
    """Orphaned resources are counted once in ``sweep``, and in ``delete`` if they are deleted now or in a later pass."""
    assert "sweep" not in plan_document([a_plan(CREATE)], {})["summary"]  # type: ignore[operator]  # a JSON object
    later = replace(SWEEP, marks=False)
    other = replace(SWEEP, leftover=f"{SWEEP.leftover}-2")
    summary = plan_document([a_plan(SWEEP, other, later=(later,))], {})["summary"]
    assert isinstance(summary, dict)
    assert (summary["sweep"], summary["delete"]) == (2, 1)


def test_summary_counts_kinds() -> None:
    """A creation that replaces a VM counts as replacement, and each deleted VM as deletion."""
    tag = Tag("found-vm", {}, Reason.ADOPT, "asked for")
    install = Install("web-000001", "agent", Reason.EXTENSION_MISSING, "it lacks agent")
    steps = (CREATE, replace(CREATE, replaces="web-000002"), DELETE, tag, install)
    blocked = (Blocked(Prevented.LOCKED, "CanNotDelete lock on the VM", "web-000001"),)
    made = a_plan(*steps, blocked=blocked, unchanged=4)
    assert plan_document([made], {})["summary"] == {
        "create": 1,
        "delete": 1,
        "replace": 1,
        "change": 2,
        "unchanged": 4,
        "blocked": 1,
    }


def test_summary_counts_deleted_scale_sets() -> None:
    """Marking a scale set for deletion counts as a change, deleting it as a deletion."""
    mark = MarkSet(Reason.TOMBSTONE, "the spec says Absent", marked=True)
    made = a_plan(mark, DeleteSet(Reason.TOMBSTONE, "no VM is left"))
    summary = plan_document([made], {})["summary"]
    assert isinstance(summary, dict)
    assert (summary["change"], summary["delete"]) == (1, 1)


def test_entry_of_a_blocked_change() -> None:
    """A blocked change has its instance, reason, detail and end."""
    end = NOW + timedelta(hours=1)
    blocked = (
        Blocked(Prevented.LOCKED, "CanNotDelete lock on the VM", "web-000001"),
        Blocked(Prevented.NO_CAPACITY, "zone 2 is full", None, end),
    )
    fleet = json.loads(saved(a_plan(blocked=blocked)))["fleets"][0]
    assert fleet["blocked"] == [
        {
            "instance": "web-000001",
            "reason": "Locked",
            "detail": "CanNotDelete lock on the VM",
            "until": None,
        },
        {
            "instance": None,
            "reason": "NoCapacity",
            "detail": "zone 2 is full",
            "until": "2026-11-21T13:00:00Z",
        },
    ]


@pytest.mark.parametrize("given", [True, False])
def test_approval_is_null_once_given(given: bool) -> None:
    """``approval`` is only a pending approval; one that was given is in ``approved``."""
    made = a_plan(approval=Approval("abc", "40 of 50 members", given))
    fleet = json.loads(saved(made))["fleets"][0]
    words = {"token": "abc", "why": "40 of 50 members"}
    assert fleet["approval"] == (None if given else words)
    assert fleet.get("approved") == (words if given else None)


def test_drift_lists_fields() -> None:
    """A VM that differs from its template has each field with the wanted and the actual value."""
    drift = MemberDrift("web-000001", "v1:old", (FieldDrift("osDisk.diskSizeGB", "64", "32"),))
    fleet = json.loads(saved(a_plan(drift=(drift,))))["fleets"][0]
    assert fleet["drift"] == [
        {
            "instance": "web-000001",
            "fingerprint": "v1:old",
            "fields": [{"path": "osDisk.diskSizeGB", "wanted": "64", "found": "32"}],
        }
    ]


def test_errors_are_listed() -> None:
    """A fleet without a plan is in ``errors`` with its reason, and ``errored`` is true."""
    document = plan_document([], {"db": "db.yaml:3:1: unknown field"})
    assert document["errored"] is True
    assert document["errors"] == [{"fleet": "db", "error": "db.yaml:3:1: unknown field"}]


def test_equal_plans_have_equal_text() -> None:
    """Two plans from the same observation give the same text."""
    observation = observed(members_in({"1": 4, "2": 1}), locks=(a_lock("web-000001"),))
    first, second = (plan(a_fleet(3), observation, Memory(), NOW) for _ in range(2))
    assert saved(first) == saved(second)


def test_saved_plan_is_read() -> None:
    """Reading a saved plan returns its hash and its steps."""
    made = a_plan(CREATE, DELETE)
    found = read_plan(sealed(made))["web"]
    assert (found.fleet, found.hash) == ("web", "sha256:2")
    assert list(found.steps) == [step_entry(CREATE), step_entry(DELETE)]


DIFFERENCES = [
    ((CREATE,), (CREATE,), ()),
    (
        (CREATE,),
        (),
        ("web-000007: no longer planned: creation of a Regular Standard_D2s_v5 in zone 2",),
    ),
    ((), (DELETE,), ("web-000003: newly planned: deletion (ScaleIn)",)),
    (
        (CREATE,),
        (replace(CREATE, zone="3"), EnsureSet(Reason.SET_MISSING, "", (), 1)),
        (
            (
                "web-000007: was creation of a Regular Standard_D2s_v5 in zone 2, "
                "now creation of a Regular Standard_D2s_v5 in zone 3"
            ),
            "scale set: newly planned: creation",
        ),
    ),
]


@pytest.mark.parametrize(("old", "new", "lines"), DIFFERENCES)
def test_differences_between_plans(
    old: tuple[Step, ...], new: tuple[Step, ...], lines: tuple[str, ...]
) -> None:
    """The differences between two plans are described for each instance."""
    assert plan_differences(read_plan(saved(a_plan(*old)))["web"], a_plan(*new)) == lines


def test_equal_steps_with_another_hash() -> None:
    """If only the hash differs, the state of the fleet has changed."""
    before = read_plan(sealed(a_plan(CREATE)))["web"]
    after = replace(a_plan(CREATE), hash="sha256:other")
    assert plan_differences(before, after) == (
        "the steps are equal, but the state of the fleet has changed",
    )


def sealed(made: Plan) -> str:
    """Return the text that ``--out`` writes."""
    return json_text(seal(plan_document([made], {})))


def test_plans_of_other_versions_compare_steps() -> None:
    """A plan whose hash was computed differently is current if its steps, counts and serial numbers are equal."""
    before = read_plan(saved(a_plan(CREATE)))["web"]
    reworded = replace(CREATE, why="in other words", runner_up="")
    assert plan_differences(before, replace(a_plan(reworded), hash="sha256:other")) == ()
    assert plan_differences(before, replace(a_plan(CREATE), observed=17)) != ()


@pytest.mark.parametrize("old", ["web-000007", "Standard_D2s_v5", CREATE.why])
def test_edited_plan_is_rejected(old: str) -> None:
    """A plan with an edited step or sentence is not applied."""
    text = sealed(a_plan(CREATE))
    assert old in text
    with pytest.raises(DocumentError, match="changed after it was saved"):
        read_plan(text.replace(old, "something else"))


GOOD = json_text(plan_document([a_plan(CREATE)], {}))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "invalid JSON"),
        (OBSERVATION, "errored: missing"),
        (without(GOOD, "formatVersion"), 'formatVersion: missing; a plan document has "1.0"'),
        (changed(GOOD, "formatVersion", "3.1"), "reads versions 1.x, not 3.1"),
        (changed(GOOD, "errored", value=True), "errored: the plan was made with errors"),
        (changed(GOOD, "errored", "no"), "errored: expected true or false"),
        (without(GOOD, "fleets/0/hash"), "fleets[0].hash: missing"),
        (changed(GOOD, "fleets/0/steps", {}), "fleets[0].steps: expected a list, found an object"),
        (changed(GOOD, "fleets/0/steps/0", 1), "fleets[0].steps[0]: expected an object, found 1"),
        (changed(GOOD, "fleets", [json.loads(GOOD)["fleets"][0]] * 2), "a fleet occurs twice"),
    ],
)
def test_invalid_plan_is_rejected(text: str, message: str) -> None:
    """A file that is not a plan, or one with errors, is rejected with the reason."""
    with pytest.raises(DocumentError) as caught:
        read_plan(text, "plan.json")
    assert message in str(caught.value)
