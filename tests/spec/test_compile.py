"""Compiling specs: values, digests, approvals, and which fleets an error freezes."""

from __future__ import annotations

import gc
from datetime import UTC, datetime

import pytest

from controller.spec import values
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.base import ScaleSetRef
from tests.harness.cpu_limit import at_most
from tests.spec.spec_texts import GUID, WEB, compiled, edited

ID = f"/subscriptions/{GUID}/resourcegroups/web-rg/providers/microsoft.compute/virtualmachinescalesets/web"


CONTROL = """\
  replicas: 6
  scaleIn: {order: SpreadFirst, age: Newest, remove: [web-000003]}
  protection:
    instances:
      - {name: web-000001, owner: me, reason: audit, until: "2027-01-31T19:00:00+01:00"}
    manageLocks: true
  adopt: [old-1]
  limits:
    maxDelete: 3
    overrides: [{guard: meltdown, owner: me, until: "2027-01-31T18:00:00Z", reason: drill}]
  quorum: {voters: 5}
  deletion: Single
  deletionPolicy: Delete
  deletionHoldMinutes: 30
  state: Absent
  suspend: true
  tags: {owner: me}"""
CAPPED = """\
zones: ["1", "2", "3"]
    exclude: ["2"]
    weights: {"1": 2}
    maxPerZone: 4
    maxPercentPerZone: 70
    minDomains: 2"""


def fleet_of(*edits: tuple[str, str]) -> values.Fleet:
    """Return the fleet of an edited ``WEB``."""
    specs = compiled(edited(*edits))
    assert specs.errors == ()
    return specs.fleets[0]


def test_example_becomes_values() -> None:
    """The example compiles to the expected values, with defaults filled in."""
    fleet = fleet_of()
    assert fleet.ref == ScaleSetRef(GUID, "web-rg", "web", "westeurope")
    assert fleet.placement == values.Placement(zones=("1", "2", "3"))
    assert fleet.pools[0].sizes == (
        values.SizeChoice("Standard_D2s_v5", 0),
        values.SizeChoice("Standard_D2as_v5", 1),
    )
    assert fleet.pools[0].spot == values.Spot(2, 50, values.EvictionPolicy.DELETE)
    assert (fleet.name, fleet.replicas, fleet.labels) == ("web", 6, {"team": "payments"})
    assert (fleet.limits, fleet.scale_in, fleet.holds) == (values.Limits(), values.ScaleIn(), {})
    assert fleet.source == "0.yaml:1"


def test_abbreviated_ids_are_accepted() -> None:
    """Abbreviated ids and keys, as used in the documentation, are accepted."""
    text = edited(
        ("ssh-ed25519 AAAA ops", "ssh-ed25519 AAAA… ops"),
        (
            WEB[WEB.index("/subscriptions/") : WEB.index("\n      outbound")],
            "/subscriptions/…/subnets/web",
        ),
    )
    assert compiled(text).diagnostics == ()


def test_control_fields_become_values() -> None:
    """Guards, protections, quorum and policies become values, with times in a time zone."""
    fleet = fleet_of(
        (
            "  replicas: 6",
            CONTROL,
        )
    )
    until = datetime(2027, 1, 31, 18, tzinfo=UTC)
    assert fleet.scale_in == values.ScaleIn(
        values.VictimOrder.SPREAD_FIRST, values.VictimAge.NEWEST, ("web-000003",)
    )
    assert fleet.holds == {"web-000001": values.Hold("me", "audit", until)}
    assert fleet.limits.overrides == (values.Override("meltdown", "me", until, "drill"),)
    assert (fleet.limits.max_delete, fleet.adopt) == (3, ("old-1",))
    assert fleet.quorum == values.Quorum(voters=5)
    assert fleet.deletion is values.DeletionMode.SINGLE
    assert (fleet.deletion_policy, fleet.deletion_hold_minutes) == (
        values.DeletionPolicy.DELETE,
        30,
    )
    assert (fleet.absent, fleet.suspended, fleet.manage_locks) == (True, True, True)


@pytest.mark.parametrize(
    ("placement", "expected"),
    [
        ("faultDomains: 3", values.Placement(fault_domains=3)),
        ("faultDomains: max", values.Placement(fault_domains=1)),
        (
            CAPPED,
            values.Placement(
                zones=("1", "2", "3"),
                excluded=frozenset({"2"}),
                weights={"1": 2},
                max_per_domain=4,
                max_percent_per_domain=70,
                min_domains=2,
            ),
        ),
    ],
)
def test_placements(placement: str, expected: values.Placement) -> None:
    """Each kind of placement compiles to its value."""
    assert fleet_of(('zones: ["1", "2", "3"]', placement)).placement == expected


def test_pools_in_order() -> None:
    """Pools keep their order, replicas and templates."""
    start = WEB.index("  sizes:")
    own = "".join(f"    {line}\n" for line in WEB[start:].splitlines())
    pools = "  pools:\n" + "".join(
        f"    - name: {name}\n      replicas: {count}\n{own}"
        for name, count in (("a", 2), ("b", 3))
    )
    text = WEB[:start].replace("  replicas: 6\n", "") + pools
    fleet = compiled(text).fleets[0]
    assert [(pool.name, pool.replicas) for pool in fleet.pools] == [("a", 2), ("b", 3)]


def test_scale_set_can_have_another_name() -> None:
    """The scale set can have a different name from the fleet."""
    fleet = fleet_of(("    location:", "    scaleSet: web-vmss\n    location:"))
    assert (fleet.name, fleet.ref.name) == ("web", "web-vmss")


def test_approval_does_not_change_digest() -> None:
    """The approval annotation is read, and is not part of the digest that it approves."""
    plain, approved = (
        fleet_of(),
        fleet_of(("  labels:", "  annotations: {evenkeel/approve: t1}\n  labels:")),
    )
    assert (plain.approval, approved.approval) == (None, "t1")
    assert plain.spec_digest == approved.spec_digest


@pytest.mark.parametrize(
    "edit",
    [
        ("replicas: 6", "replicas: 5"),
        ("name: web", "name: web2"),
        ("resourceGroup: web-rg", "resourceGroup: other-rg"),
        ("team: payments", "team: other"),
        ("  labels:", "  annotations: {note: x}\n  labels:"),
        ("sizeGiB: 64", "sizeGiB: 65"),
    ],
)
def test_digest_covers_spec(edit: tuple[str, str]) -> None:
    """Every edit except an approval changes the digest."""
    assert fleet_of(edit).spec_digest != fleet_of().spec_digest


@pytest.mark.parametrize(
    "edit",
    [
        ("metadata:\n", "# a comment\nmetadata:\n"),
        ("resourceGroup: web-rg", "resourceGroup: 'web-rg'"),
        ("    os: Linux\n", "    os: Linux   \n"),
    ],
)
def test_digest_ignores_formatting(edit: tuple[str, str]) -> None:
    """Comments, quotes and trailing spaces do not change the digest."""
    assert fleet_of(edit).spec_digest == fleet_of().spec_digest


def test_error_freezes_only_its_fleet() -> None:
    """An error freezes the fleet of its document; other documents in the file still apply."""
    good = edited(("name: web", "name: api"))
    specs = compiled(f"{edited(('replicas: 6', 'replicas: six'))}---\n{good}")
    assert [fleet.name for fleet in specs.fleets] == ["api"]
    (broken,) = specs.broken
    assert (broken.name, broken.scale_set_id, broken.file, broken.line) == ("web", ID, "0.yaml", 1)


def test_text_after_syntax_error_is_unknown() -> None:
    """After a syntax error, the rest of the file counts as a broken spec of an unknown fleet."""
    specs = compiled(
        f"{WEB}---\n{edited(('name: web', 'name: api'), ('replicas: 6', 'replicas: ['))}"
    )
    assert [fleet.name for fleet in specs.fleets] == ["web"]
    assert [(broken.name, broken.scale_set_id is None) for broken in specs.broken] == [
        ("api", False),
        (None, True),
    ]


@pytest.mark.parametrize(
    ("content", "code"),
    [
        (b"", "EK0114"),
        (b"# nothing\n---\n", "EK0114"),
        (b"a: \xff", "EK0101"),
        ("name: web".encode("utf-16")[:-1], "EK0101"),
        (b"x" * (256 * 1024 + 1), "EK0004"),
        (b"just text", "EK0203"),
        (b"- apiVersion: evenkeel/v1alpha1", "EK0203"),
    ],
)
def test_files_without_fleet(content: bytes, code: str) -> None:
    """A file without a readable fleet gives one error and one broken spec of an unknown fleet."""
    specs = compiled(content)
    assert [error.code.value for error in specs.errors] == [code]
    assert [broken.scale_set_id for broken in specs.broken] == [None]


def test_byte_order_mark_accepted() -> None:
    """A byte order mark and Windows line endings are accepted."""
    specs = compiled(b"\xef\xbb\xbf" + WEB.replace("\n", "\r\n").encode())
    assert specs.errors == ()
    assert specs.fleets[0].spec_digest == fleet_of().spec_digest


def test_duplicate_scale_set_freezes_both() -> None:
    """If two documents use the same scale set, in upper or lower case, both fleets are frozen."""
    other = edited(("name: web", "name: api"), ("location:", "scaleSet: WEB\n    location:"))
    specs = compiled(WEB, other)
    assert specs.fleets == ()
    assert [(error.file, error.line, error.code.value) for error in specs.errors] == [
        ("0.yaml", 4, "EK0307"),
        ("1.yaml", 10, "EK0307"),
    ]
    assert specs.errors[0].notes == ("also used in 1.yaml:1",)


def test_broken_spec_claims_its_scale_set() -> None:
    """A broken spec still claims its scale set, so no other spec can use it."""
    specs = compiled(
        WEB, edited(("name: web", "name: api"), ("location: w", "scaleSet: web\n    locatio: w"))
    )
    assert specs.fleets == ()


def test_duplicate_fleet_name_is_an_error() -> None:
    """Two fleets of one resource group with the same name are both errors. In different groups they are two fleets."""
    specs = compiled(WEB, edited(("resourceGroup: web-rg", "resourceGroup: other-rg")))
    assert (len(specs.fleets), specs.errors) == (2, ())
    specs = compiled(WEB, edited(("location: w", "scaleSet: web-2\n    location: w")))
    assert [(error.file, error.code.value) for error in specs.errors] == [
        ("0.yaml", "EK0306"),
        ("1.yaml", "EK0306"),
    ]


def test_scenarios_are_ignored() -> None:
    """A scenario of the simulated region in a spec directory is neither a fleet nor an error."""
    scenario = (
        "apiVersion: evenkeel/v1alpha1\nkind: Scenario\nmetadata: {name: x}\nspec: {listLag: 4}\n"
    )
    specs = compiled(WEB, scenario)
    assert (len(specs.fleets), specs.broken, specs.diagnostics) == (1, (), ())


SUSPENSION = '[{{process: {}, owner: ana, reason: audit, until: "2027-01-31T18:00:00Z"}}]'


def test_single_processes_can_be_suspended() -> None:
    """A list under ``suspend`` suspends single processes, each with an owner, a reason and an end."""
    fleet = fleet_of(("  replicas: 6", "  replicas: 6\n  suspend: " + SUSPENSION.format("delete")))
    until = datetime(2027, 1, 31, 18, tzinfo=UTC)
    one = values.Suspension(values.Process.DELETE, "ana", "audit", until)
    assert (fleet.suspended, fleet.suspensions) == (False, (one,))


@pytest.mark.parametrize("process", ["create", "delete", "sweep"])
def test_effective_suspension_gives_no_warning(process: str) -> None:
    """Suspending a process that is implemented gives no warning."""
    text = edited(("  replicas: 6", "  replicas: 6\n  suspend: " + SUSPENSION.format(process)))
    assert compiled(text).diagnostics == ()


def test_empty_list_suspends_nothing() -> None:
    """An empty list under ``suspend`` suspends nothing."""
    fleet = fleet_of(("  replicas: 6", "  replicas: 6\n  suspend: []"))
    assert (fleet.suspended, fleet.suspensions) == (False, ())


WARNINGS = [
    (("Standard_D2as_v5", "Standard_D2as_v99"), "EK0502", (16, 28)),
    (("location: westeurope", "location: westeurop"), "EK0309", (10, 15)),
    (("baseRegular: 2", "baseRegular: 6"), "EK0505", (18, 18)),
    (("      outbound: natGateway\n", ""), "EK0606", (26, 5)),
    (('    sshPublicKeys: ["ssh-ed25519 AAAA ops"]\n', ""), "EK0612", (21, 3)),
    (("  replicas: 6", "  replicas: 6\n  quorum: {voters: 4}"), "EK0701", (12, 3)),
    (("  replicas: 6", "  replicas: 6\n  quorum: {}"), "EK0701", (12, 3)),
    (("  placement:\n", "  placement:\n    weights: {1: 3, 2: 3, 3: 3}\n"), "EK0211", (13, 5)),
    (
        ("  replicas: 6", "  replicas: 6\n  suspend: " + SUSPENSION.format("rebalance")),
        "EK0211",
        (12, 23),
    ),
    (
        ("  replicas: 6", "  replicas: 6\n  suspend: " + SUSPENSION.format("repair")),
        "EK0211",
        (12, 23),
    ),
    (
        ("outbound:", "inboundNatRules: [/subscriptions/x/inboundNatRules/y]\n      outbound:"),
        "EK0210",
        (28, 7),
    ),
]


@pytest.mark.parametrize(("edit", "code", "at"), WARNINGS)
def test_warnings_do_not_freeze(edit: tuple[str, str], code: str, at: tuple[int, int]) -> None:
    """A warning is reported at its position, and the fleet is not frozen."""
    specs = compiled(edited(edit))
    reported = [
        (one.code.value, one.severity.value, (one.line, one.column)) for one in specs.diagnostics
    ]
    assert reported == [(code, "warning", at)]
    assert len(specs.fleets) == 1


def test_managed_image_limit() -> None:
    """A managed image allows 600 VMs, an image in a compute gallery 1,000."""
    old = "{publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}"
    scope = "/subscriptions/x/resourceGroups/y/providers/Microsoft.Compute"
    found = {}
    for kind in ("images/i", "galleries/g/images/i"):
        for count in (600, 601):
            text = edited((old, f"{{id: {scope}/{kind}}}"), ("replicas: 6", f"replicas: {count}"))
            found[kind, count] = [error.code.value for error in compiled(text).errors]
    assert found == {
        ("images/i", 600): [],
        ("images/i", 601): ["EK0404"],
        ("galleries/g/images/i", 600): [],
        ("galleries/g/images/i", 601): [],
    }


@pytest.mark.parametrize(
    ("location", "count", "note"),
    [
        ("westeurope", 3, None),
        ("uksouth", 2, None),
        ("uksouth", 3, "The specified fault domain count 3 must fall in the range 1 to 2."),
    ],
)
def test_fault_domains_of_region(location: str, count: int, note: str | None) -> None:
    """More fault domains than the region has are rejected with Azure's error message."""
    text = edited(
        ("location: westeurope", f"location: {location}"),
        ('zones: ["1", "2", "3"]', f"faultDomains: {count}"),
    )
    notes = [error.notes for error in compiled(text).errors]
    assert notes == ([] if note is None else [(f"Azure's error: InvalidParameter. {note}",)])


@pytest.mark.slow
def test_500_specs_compile_in_three_seconds() -> None:
    """500 specs compile in less than 3 seconds of CPU time, even on a slow machine."""
    files = [
        SourceFile(f"{number}.yaml", edited(("name: web", f"name: web{number}")).encode())
        for number in range(500)
    ]
    with at_most(3.0):
        assert len(compile_specs(files).fleets) == 500


def test_typographic_quotes_in_tags() -> None:
    """Quotes of a word processor become a part of a tag. The spec stays valid, with a warning."""
    specs = compiled(edited(("team: payments", "team: “payments”")))
    (warning,) = specs.diagnostics
    assert (warning.code, warning.is_error) == ("EK0102", False)
    assert specs.fleets[0].labels["team"] == "“payments”"


def test_compiling_pauses_garbage_collection() -> None:
    """The collector does not go through the objects of all specs again and again; it runs once afterwards."""
    collections: list[str] = []

    def collected(phase: str, _info: dict[str, int]) -> None:
        collections.append(phase)

    gc.callbacks.append(collected)
    try:
        specs = compiled(*(WEB.replace("web", f"web{number}") for number in range(20)))
    finally:
        gc.callbacks.remove(collected)
    assert (len(specs.fleets), gc.isenabled()) == (20, True)
    assert collections.count("start") <= 1
