"""The observation document, which ``observe`` writes and ``--observed`` reads."""

from __future__ import annotations

import json
from dataclasses import replace
from datetime import timedelta

import pytest

from controller.core.model import tags
from controller.core.model.observed import Memory, Observed, Serials
from controller.core.plan import plan
from controller.engine.observe.fleet import update_memory
from controller.formats.documents.observation import (
    missing_fleet_error,
    observation_document,
    read_observation,
)
from controller.formats.documents.reading import DocumentError
from controller.formats.text import json_text
from controller.formats.yaml_text import yaml_text
from providers.base import (
    BalancerFacts,
    Extension,
    Failure,
    Health,
    LockLevel,
    NetworkFacts,
    OrphanedResource,
    OrphanKind,
    PowerState,
    ProvisioningState,
    SubnetFacts,
)
from tests.formats.example_documents import OBSERVATION, changed, web, without
from tests.harness.builders import (
    NOW,
    REF,
    a_catalog,
    a_fleet,
    a_lock,
    a_member,
    a_scale_set,
    members_in,
    observed,
)


def read(text: str) -> Observed:
    """Read the observation of the fleet ``web``."""
    return read_observation(text, "seen.json", [web()])["web"]


def full_observation() -> Observed:
    """Return an observation with a value in every field."""
    failed = a_member(
        4,
        "2",
        provisioning_state=ProvisioningState.FAILED,
        power_state=PowerState.UNKNOWN,
        health=Health.UNHEALTHY,
        created_at=NOW - timedelta(minutes=5, microseconds=7),
        tags={tags.HOLD: "owner=ops;until=2027-01-01T00:00:00Z;reason=disk", tags.POOL: "linux"},
        resources=(
            f"{REF.resource_group_id}/providers/Microsoft.Network/networkInterfaces/web-4-nic",
        ),
        failure=Failure("AllocationFailed", "no room", NOW),
        protected=True,
        identity_ids=("/identity",),
        image_version="1.2.3",
        maintenance_until=NOW + timedelta(days=3),
        is_patching=True,
        document={"osProfile": {"computerName": "web-4"}, "numbers": [1, 2.5, None, True]},
    )
    unlisted = replace(a_member(5, None, created_at=None, fault_domain=2), listed=False)
    unmanaged = a_member(6, "9", owned=False)
    group = replace(
        a_scale_set(9, floor=5),
        tags={**a_scale_set(9, floor=5).tags, tags.RESERVED_AT: "2026-11-21T11:59:00+00:00"},
    )
    return observed(
        (a_member(1), replace(failed, is_new=True), unlisted, unmanaged),
        locks=(a_lock("web-000001", LockLevel.READ_ONLY),),
        serials=Serials(5, 9),
        reserved_at=NOW - timedelta(minutes=1),
        scale_set=group,
        catalog=a_catalog({"cores": (100, 8)}),
    )


def test_example_observation() -> None:
    """The example observation is read."""
    found = read(OBSERVATION)
    assert [member.name[-1] for member in found.members] == ["1", "2", "4", "6"]
    assert found.serials == Serials(7, 7)
    assert found.locks is not None
    assert found.locks[0].level is LockLevel.CAN_NOT_DELETE


def extension_states() -> Observed:
    """Return VMs with extensions in each state, without extensions, and with unknown extensions."""
    failure = Failure("VMExtensionProvisioningError", "exit code 1", NOW)
    extensions = (
        (Extension("agent", ProvisioningState.SUCCEEDED),),
        (Extension("agent", ProvisioningState.FAILED, failure), Extension("probe")),
        (),
        None,
    )
    return observed(
        [a_member(serial, extensions=one) for serial, one in enumerate(extensions, start=1)]
    )


OBSERVATIONS = {
    "extensions": extension_states(),
    "all fields": full_observation(),
    "no scale set": Observed(NOW, exists=False, members=(), locks=()),
    "empty scale set": observed(),
    "locks unreadable": observed(members_in({"1": 2}), locks=None),
    "no tag": observed([replace(a_member(1), set_up=True)], serials=None, scale_set=None),
}


@pytest.mark.parametrize("observation", OBSERVATIONS.values(), ids=OBSERVATIONS)
def test_saved_observation_is_equal(observation: Observed) -> None:
    """Reading a saved observation returns an equal one."""
    text = json_text(observation_document(observation.observed_at, {"web": observation}))
    assert read_observation(text, "seen.json", [a_fleet()]) == {"web": observation}


def test_document_is_reproduced() -> None:
    """A document that is read and written again has the same text."""
    text = json_text(observation_document(NOW, {"web": full_observation()}))
    again = read_observation(text, "seen.json", [a_fleet()])
    assert json_text(observation_document(NOW, again)) == text


@pytest.mark.parametrize("replicas", [0, 3, 9, 40])
def test_plan_from_saved_observation(replicas: int) -> None:
    """A plan from a saved observation equals the plan from the observation itself."""
    fleet, observation = a_fleet(replicas), replace(full_observation(), observed_at=NOW)
    text = json_text(observation_document(NOW, {"web": observation}, specs=[fleet]))
    saved = read_observation(text, "seen.json", [fleet])["web"]
    memory = update_memory(observation, Memory(), NOW)
    assert plan(fleet, saved, update_memory(saved, Memory(), NOW), NOW) == plan(
        fleet, observation, memory, NOW
    )


def test_optional_keys_have_defaults() -> None:
    """Values that the provider may not report can be missing."""
    text = OBSERVATION
    for key in ("createdAt", "health", "tags", "zone", "faultDomain", "owned"):
        text = without(text, f"fleets/web/instances/0/{key}")
    for key in ("locks", "serials"):
        text = without(text, f"fleets/web/{key}")
    found = read(text)
    assert found.members[0].owned
    assert found.members[0].instance.health is Health.UNKNOWN
    assert (found.locks, found.serials) == ((), None)


def test_null_locks_are_unreadable() -> None:
    """``"locks": null`` means that the locks are unknown, not that there are none."""
    assert read(changed(OBSERVATION, "fleets/web/locks", None)).locks is None


def test_fingerprint_overrides_the_tag() -> None:
    """The key ``fingerprint`` overrides the tag."""
    tagged = changed(OBSERVATION, "fleets/web/instances/0/tags", {tags.TEMPLATE: "v1:tag"})
    both = changed(tagged, "fleets/web/instances/0/fingerprint", "v1:key")
    assert read(tagged).members[0].fingerprint == "v1:tag"
    assert read(both).members[0].fingerprint == "v1:key"


def test_unknown_keys_are_ignored() -> None:
    """Unknown keys at any level are ignored, because a later release may add keys."""
    text = OBSERVATION
    for path in ("new", "fleets/web/new", "fleets/web/instances/0/new", "fleets/web/locks/0/new"):
        text = changed(text, path, {"deep": [None]})
    assert read(text) == read(OBSERVATION)


def test_other_fleets_are_ignored() -> None:
    """Only the requested fleets are read."""
    other = json.loads(OBSERVATION)["fleets"]["web"]
    found = read_observation(changed(OBSERVATION, "fleets/db", other), "seen.json", [web()])
    assert list(found) == ["web"]


def test_times_are_converted_to_utc() -> None:
    """A time in another time zone is converted to UTC."""
    text = changed(OBSERVATION, "observedAt", "2026-11-21T13:00:00+01:00")
    assert read(text).observed_at == NOW
    assert read(text).observed_at.isoformat() == "2026-11-21T12:00:00+00:00"


ONE = "fleets/web/instances/0"
WRONG_VALUES = [
    (f"{ONE}/zone", 1, "instances[0].zone: expected a string, found 1"),
    (f"{ONE}/zone", "", "instances[0].zone: expected a string that is not empty"),
    (f"{ONE}/zone", ["1"], "instances[0].zone: expected a string, found a list"),
    (
        f"{ONE}/faultDomain",
        "0",
        "instances[0].faultDomain: expected a whole number, found the string",
    ),
    (f"{ONE}/faultDomain", 1.5, "instances[0].faultDomain: expected a whole number, found 1.5"),
    (f"{ONE}/faultDomain", -1, "instances[0].faultDomain: expected at least 0, found -1"),
    (f"{ONE}/faultDomain", True, "instances[0].faultDomain: expected a whole number, found true"),
    (f"{ONE}/priority", "spot", "instances[0].priority: expected 'Regular' or 'Spot'"),
    (f"{ONE}/provisioningState", "ok", "expected 'Creating', 'Updating', 'Succeeded'"),
    (f"{ONE}/powerState", None, "instances[0].powerState: expected 'unknown', 'creating'"),
    (f"{ONE}/health", "good", "instances[0].health: expected 'Unknown', 'Initializing'"),
    (f"{ONE}/name", None, "instances[0].name: expected a string, found null"),
    (f"{ONE}/name", "web-000002", "fleets.web: VM web-000002 is listed 2 times"),
    (f"{ONE}/name", "WEB-000002", "fleets.web: VM web-000002 is listed 2 times"),
    (f"{ONE}/size", 2, "instances[0].size: expected a string, found 2"),
    (f"{ONE}/owned", "yes", "instances[0].owned: expected true or false, found the string"),
    (f"{ONE}/tags", {"a": 1}, "instances[0].tags.a: expected a string, found 1"),
    (f"{ONE}/tags", {"a b": None}, 'instances[0].tags["a b"]: expected a string'),
    (f"{ONE}/createdAt", "2026-11-20", "instances[0].createdAt: expected a time such as"),
    (f"{ONE}/createdAt", 1, "instances[0].createdAt: expected a time such as"),
    (f"{ONE}/createdAt", "2026-11-20T08:00:00", "expected a time with a time zone, such as"),
    (f"{ONE}/createdAt", "9999-12-31T23:59:59Z", "expected a time between 1970 and 2199"),
    (ONE, 7, "fleets.web.instances[0]: expected an object, found 7"),
    ("fleets/web/instances", {}, "fleets.web.instances: expected a list, found an object"),
    ("fleets/web/instances", None, "instances is missing; use [] for a scale set without VMs"),
    ("fleets/web/locks", "none", "fleets.web.locks: expected a list, found the string"),
    ("fleets/web/locks/0/level", "Delete", "locks[0].level: expected 'CanNotDelete' or 'ReadOnly'"),
    ("fleets/web/locks/0/scope", "", "locks[0].scope: expected a string that is not empty"),
    ("fleets/web/serials", {"floor": 8, "next": 7}, "serials: next (7) is less than floor (8)"),
    ("fleets/web/serials/next", 10**9, "serials: more than 10000 numbers between"),
    ("fleets/web/serials/floor", 0, "serials.floor: expected at least 1, found 0"),
    ("fleets/web/exists", False, "fleets.web: exists is false, but there are instances"),
    ("fleets/web/exists", 1, "fleets.web.exists: expected true or false, found 1"),
    ("fleets/web/group", [], "fleets.web.group: expected an object, found a list"),
    ("fleets", [], "fleets: expected an object, found a list"),
    ("observedAt", "noon", "observedAt: expected a time such as"),
    ("formatVersion", "2.0", "this program reads versions 1.x, not 2.0"),
    ("formatVersion", 1.0, 'expected a string such as "1.0", found 1.0'),
    ("formatVersion", "one", 'expected a string such as "1.0", found the string "one"'),
]


@pytest.mark.parametrize(("path", "value", "message"), WRONG_VALUES)
def test_invalid_values_are_reported(path: str, value: object, message: str) -> None:
    """An invalid value is reported with its path, the expected and the actual value."""
    with pytest.raises(DocumentError) as caught:
        read(changed(OBSERVATION, path, value))
    assert message in str(caught.value)
    assert str(caught.value).startswith("seen.json: ")


@pytest.mark.parametrize(
    "path",
    ["formatVersion", "observedAt", "fleets", "fleets/web/exists"]
    + [f"{ONE}/{key}" for key in ("name", "size", "priority", "provisioningState", "powerState")],
)
def test_missing_keys_are_reported(path: str) -> None:
    """A missing key that a plan needs is an error."""
    with pytest.raises(DocumentError, match=": missing"):
        read(without(OBSERVATION, path))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "line 1, column 1: invalid JSON"),
        ("fleets: {}", "formatVersion: missing"),
        ("fleets: {a: [}", "line 1: invalid YAML"),
        ("fleets: &a [*a]", "line 1: anchor `&a` is not supported"),
        ('{"a": 1,\n "b": }', "line 2, column 7: invalid JSON"),
        ("[]", "expected an observation document, found a list"),
        ("null", "expected an observation document, found null"),
        ('{"a": 1, "a": 2}', 'the key "a" occurs twice in one object'),
        ('{"formatVersion": NaN}', "NaN is not a valid JSON number"),
        ("[" * 100_000, "nested too deeply"),
        ("9" * 5_000, "a number with too many digits"),
        ("{}", "formatVersion: missing"),
    ],
)
def test_other_texts_are_rejected(text: str, message: str) -> None:
    """A text that is not an observation is rejected with an error."""
    with pytest.raises(DocumentError) as caught:
        read(text)
    assert message in str(caught.value)


def test_yaml_is_read_like_json() -> None:
    """An observation written as YAML, as by ``observe -o yaml``, is the same; an unknown value stays unknown."""
    unknown = replace(full_observation(), locks=None)
    document = observation_document(NOW, {"web": unknown})
    assert read(yaml_text(document)) == read(json_text(document))
    assert read(yaml_text(document)).locks is None


def test_all_errors_are_reported() -> None:
    """All errors of a document are reported together, up to ten."""
    text = OBSERVATION
    for index in range(4):
        for key in ("zone", "size", "owned"):
            text = changed(text, f"fleets/web/instances/{index}/{key}", 5)
    with pytest.raises(DocumentError) as caught:
        read(text)
    assert len(caught.value.problems) == 12
    assert str(caught.value).endswith("and 2 more errors")


def test_missing_fleet_is_not_empty() -> None:
    """A fleet that is missing in the observation is omitted, and not treated as empty."""
    seen = read_observation(OBSERVATION, "seen.json", [web(), a_fleet(name="db")])
    assert list(seen) == ["web"]
    assert missing_fleet_error("db", seen).startswith(
        "fleet db is missing in the observation, which contains web."
    )


def test_orphans_and_network_are_read() -> None:
    """Orphaned resources and the network are saved and read. A missing key means that they are unknown."""
    network = NetworkFacts(
        subnets={"/s": SubnetFacts(nat_gateway=False, route_table=True, free_addresses=3)},
        balancers={"/lb": BalancerFacts(standard=True, outbound=False, pools=frozenset({"/p"}))},
        missing=frozenset({"/gone"}),
    )
    found = (
        OrphanedResource("/nic", OrphanKind.INTERFACE),
        OrphanedResource("/disk", OrphanKind.DISK, {"a": "b"}, True, "/vm", False),  # noqa: FBT003 -- fields of a value
        OrphanedResource("/old", OrphanKind.DISK, created_at=NOW, owner_created_at=NOW),
    )
    catalog = replace(a_catalog(), network=network)
    observation = observed(members_in({"1": 1}), orphans=found, catalog=catalog)
    seen = read(json_text(observation_document(NOW, {"web": observation})))
    assert (seen.orphans, seen.catalog) == (found, catalog)
    silent = observed(members_in({"1": 1}))
    assert read(json_text(observation_document(NOW, {"web": silent}))).orphans is None


def test_secrets_are_omitted() -> None:
    """Secrets of a VM are not saved."""
    secret = {"osProfile": {"adminPassword": "s3cret", "customData": "czNjcmV0"}, "userData": "s"}
    observation = observed((a_member(1, document={**secret, "licenseType": "None"}),))
    text = json_text(observation_document(NOW, {"web": observation}))
    assert '"licenseType": "None"' in text
    assert not any(word in text for word in ("s3cret", "czNjcmV0", "userData"))


def test_catalog_has_only_used_sizes() -> None:
    """If the specs are given, only the sizes that a fleet uses are saved."""
    observation = observed(members_in({"1": 1}), catalog=a_catalog())
    document = observation_document(NOW, {"web": observation}, specs=[a_fleet()])
    text = json_text(document)
    assert "Standard_D2s_v5" in text
    assert "Standard_D2as_v5" not in text
