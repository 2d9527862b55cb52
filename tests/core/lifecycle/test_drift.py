"""Drift: only fields of the template are compared, and what Azure hides or adds is not drift."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from controller.core.model.observed import Memory
from controller.core.model.steps import FieldDrift, MemberDrift
from controller.core.plan import plan
from controller.spec.values import SizeChoice
from providers.base import PowerState, ProvisioningState
from tests.harness.builders import D2AS, D2S, NOW, TEMPLATE, a_fleet, a_member, a_pool, observed


def drift(wanted: dict[str, Any], found: dict[str, Any] | None) -> list[tuple[str, str, str]]:
    """The fields in which a document differs from a template."""
    template = replace(TEMPLATE, document=wanted)
    one = a_member(document=found)
    made = plan(a_fleet(pools=(a_pool(1, template=template),)), observed([one]), Memory(), NOW)
    return [(row.path, row.wanted, row.found) for each in made.drift for row in each.fields]


@pytest.mark.parametrize(
    ("wanted", "found"),
    [
        ({"a": 1}, None),
        ({"a": 1}, {}),
        ({"a": 1}, {"a": 1, "b": 2}),
        ({"a": {"b": "Premium_LRS"}}, {"a": {"b": "premium_lrs"}}),
        ({"a": True}, {"a": True}),
        ({"a": "/Subscriptions/X"}, {"a": "/subscriptions/x"}),
        ({"a": {"b": 1}}, {"a": None}),
        (
            {"osProfile": {"customData": "x", "computerName": "y"}},
            {"osProfile": {"customData": "z"}},
        ),
        ({"name": "{name}-nic"}, {"name": "web-000001-nic"}),
        ({"rows": [{"lun": 0, "size": 4}]}, {"rows": [{"lun": 1}, {"lun": 0, "size": 4}]}),
        ({"rows": [{"lun": 0, "size": 4}]}, {"rows": [{"lun": 1, "size": 8}]}),
        (
            {"ssh": {"publicKeys": [{"keyData": "ssh-rsa A"}, {"keyData": "ssh-rsa B"}]}},
            {"ssh": {"publicKeys": [{"keyData": "ssh-rsa B ops"}, {"keyData": "ssh-rsa A"}]}},
        ),
        ({"rows": []}, {"rows": [1]}),
        ({"rows": [1, 2]}, {"rows": [1, 2, 3]}),
        ({"rows": [1]}, {}),
        ({"rows": [1]}, {"rows": "text"}),
    ],
)
def test_no_drift(wanted: dict[str, Any], found: dict[str, Any] | None) -> None:
    """Fields that are not set, not returned, added by Azure or different only in case are not drift."""
    assert drift(wanted, found) == []


@pytest.mark.parametrize(
    ("wanted", "found", "fields"),
    [
        ({"a": 1}, {"a": 2}, [("a", "1", "2")]),
        (
            {"ssh": {"publicKeys": [{"keyData": "ssh-rsa A"}, {"keyData": "ssh-rsa B"}]}},
            {"ssh": {"publicKeys": [{"keyData": "ssh-rsa B"}, {"keyData": "ssh-rsa C"}]}},
            [("ssh.publicKeys[0].keyData", "ssh-rsa A", "ssh-rsa C")],
        ),
        ({"a": {"b": "x"}}, {"a": {"b": "y"}}, [("a.b", "x", "y")]),
        ({"a": True}, {"a": False}, [("a", "True", "False")]),
        (
            {"disks": [{"lun": 0, "size": 4}]},
            {"disks": [{"lun": 1, "size": 4}, {"lun": 0, "size": 8}]},
            [("disks[0].size", "4", "8")],
        ),
        (
            {"nics": [{"name": "A", "fast": True}]},
            {"nics": [{"name": "a", "fast": False}]},
            [("nics[a].fast", "True", "False")],
        ),
        (
            {"nics": [{"name": "{name}-nic", "fast": True}]},
            {"nics": [{"name": "web-000001-nic", "fast": False}]},
            [("nics[0].fast", "True", "False")],
        ),
        (
            {"ids": [{"id": "/X", "n": 1}]},
            {"ids": [{"id": "/x", "n": 2}]},
            [("ids[/x].n", "1", "2")],
        ),
        ({"rows": [1, 2]}, {"rows": [1]}, [("rows", "2 entries", "1 entries")]),
        ({"rows": ["x"]}, {"rows": ["y"]}, [("rows[0]", "x", "y")]),
        ({"rows": [{"port": 1}]}, {"rows": [{"port": 2}]}, [("rows[0].port", "1", "2")]),
        ({"b": 1, "a": 1}, {"a": 2, "b": 2}, [("a", "1", "2"), ("b", "1", "2")]),
    ],
)
def test_drifted_fields(
    wanted: dict[str, Any], found: dict[str, Any], fields: list[tuple[str, str, str]]
) -> None:
    """Each field that differs is reported with its path, the wanted value and the actual value."""
    assert drift(wanted, found) == fields


@pytest.mark.parametrize(
    ("fingerprint", "drifted"), [(None, False), (TEMPLATE.fingerprint, False), ("v1:old", True)]
)
def test_other_fingerprint_is_drift(fingerprint: str | None, drifted: bool) -> None:
    """A VM with another fingerprint has drifted; one without a fingerprint counts as up to date."""
    one = replace(a_member(), fingerprint=fingerprint)
    made = plan(a_fleet(1), observed([one]), Memory(), NOW)
    wanted = (MemberDrift("web-000001", "v1:old", ()),) if drifted else ()
    assert (made.drift, made.steps) == (wanted, ())


@pytest.mark.parametrize(("size", "drifted"), [(D2S, False), (D2AS.upper(), False), ("B1s", True)])
def test_other_size_is_drift(size: str, drifted: bool) -> None:
    """A VM whose size is not in its pool has drifted. Case is ignored."""
    pool = a_pool(1, sizes=(SizeChoice(D2S, 0), SizeChoice(D2AS, 1)))
    made = plan(a_fleet(pools=(pool,)), observed([a_member(size=size)]), Memory(), NOW)
    field = FieldDrift("hardwareProfile.vmSize", f"{D2S} or {D2AS}", size)
    assert [each.fields for each in made.drift] == ([(field,)] if drifted else [])


def test_drift_without_fingerprint() -> None:
    """A VM without a fingerprint is compared, too."""
    one = replace(a_member(size="B1s"), fingerprint=None)
    made = plan(a_fleet(1), observed([one]), Memory(), NOW)
    fields = (FieldDrift("hardwareProfile.vmSize", D2S, "B1s"),)
    assert made.drift == (MemberDrift("web-000001", "", fields),)


def test_each_vm_is_compared_with_its_pool() -> None:
    """VMs with equal documents are compared with the templates of their own pools."""
    pools = tuple(
        a_pool(2, name=name, template=replace(TEMPLATE, document={"image": name}))
        for name in ("linux", "windows")
    )
    linux, windows = {"image": "linux"}, {"image": "windows"}
    shown = [("linux", linux), ("linux", windows), ("windows", linux), ("windows", windows)]
    rows = [
        replace(a_member(serial, document=document), pool=pool)
        for serial, (pool, document) in enumerate(shown, start=1)
    ]
    made = plan(a_fleet(pools=pools), observed(rows), Memory(), NOW)
    assert [one.instance for one in made.drift] == ["web-000002", "web-000003"]


def test_drift_is_only_reported() -> None:
    """Drift is reported in a note, and no VM is replaced."""
    rows = [replace(a_member(n), fingerprint="v1:old") for n in range(1, 6)]
    made = plan(a_fleet(5), observed(rows), Memory(), NOW)
    words = (
        "web-000001, web-000002, web-000003 and 2 more differ from the template; "
        "Evenkeel does not replace them"
    )
    assert (made.steps, words in made.notes) == ((), True)


def test_deleted_vms_are_not_compared() -> None:
    """VMs that are being deleted or whose creation failed are not compared."""
    rows = [
        replace(a_member(1, provisioning_state=ProvisioningState.DELETING), fingerprint="v1:old"),
        replace(
            a_member(
                2,
                provisioning_state=ProvisioningState.FAILED,
                power_state=PowerState.UNKNOWN,
                created_at=NOW,
            ),
            fingerprint="v1:old",
        ),
    ]
    assert plan(a_fleet(1), observed(rows), Memory(), NOW).drift == ()


@pytest.mark.parametrize(
    ("shown", "differs"),
    [(None, False), (("/ID", "/of-a-policy"), False), ((), True), (("/earlier",), True)],
)
def test_identities(shown: tuple[str, ...] | None, differs: bool) -> None:
    """A VM that is known to lack an identity of the template differs from it; one with more identities does not."""
    fleet = a_fleet(pools=(a_pool(1, template=replace(TEMPLATE, identity_ids=("/id",))),))
    made = plan(fleet, observed([a_member(identity_ids=shown)]), Memory(), NOW)
    assert [row.wanted for one in made.drift for row in one.fields] == ["/id"] * differs
