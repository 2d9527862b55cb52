"""`template.naming`: VMs are found under their names, which cannot change and which no other fleet has."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest

from controller.core.acceptance.acceptance import FreezeReason
from controller.core.cleanup import orphans
from controller.core.companions.backup import without_member
from controller.core.guard import cleanup
from controller.core.guard.proposal import Proposal
from controller.core.lifecycle import unlisted
from controller.core.model import tags
from controller.core.model.observed import Memory
from controller.core.model.reasons import Prevented
from controller.engine.metric_sources.member_names import by_member
from controller.spec.compile import compile_specs
from controller.spec.values import Naming
from providers import operations
from providers.base import OrphanKind
from tests.core.acceptance.source_readings import OTHER, SpecHistory, content, fleet_named
from tests.core.cleanup import orphan_observations as left
from tests.features.companions.companion_fleet import BACKUP, CompanionFleet
from tests.features.shared_settings.examples import compiled, example, spec
from tests.harness.builders import NOW
from tests.harness.running_fleet import NEW, RunningFleet, pools, quick, template

pytestmark = pytest.mark.slow

NAMING = example("naming:")["template"]["naming"]


def named(*serials: int) -> list[str]:
    return [f"vm-web-prod-{one:06}" for one in serials]


def hosts(web: RunningFleet) -> list[str]:
    return sorted(one.document["osProfile"]["computerName"] for one in web.vms.values())


def measured(web: RunningFleet, host: str) -> list[str]:
    """The VMs that a value for this host is about, if their documents lack host names like those of Azure."""
    instances = [replace(one.instance, document=None) for one in web.last.observed.members]
    return list(by_member({host: 7}, web.fleet.ref, instances, {}, web.fleet))


def test_example() -> None:
    """VMs get the names of the page, also in a rollout and after a loss that a new process finds, and metrics find their hosts."""
    web = RunningFleet(replicas=2, template=template(naming=NAMING), update=quick())
    assert (sorted(web.vms), hosts(web)) == (named(1, 2), ["WEUPweb000001", "WEUPweb000002"])
    web.edit(template=template(NEW, naming=NAMING))
    web.converge()
    web.by_hand(named(3)[0], operations.SingleDelete())
    web.skip(600)
    web.new_process()
    web.converge()
    assert sorted(web.vms) == named(4, 5)
    assert measured(web, "weupweb000005:9100") == named(5)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (None, NAMING),
        (None, {"host": "h{serial}"}),
        (NAMING, None),
        (NAMING, {**NAMING, "vm": "other-{serial}"}),
        (NAMING, {"vm": NAMING["vm"]}),
    ],
)
def test_names_are_fixed(before: Any, after: Any) -> None:
    """After an edit of the names, no VM and no tag changes until it is undone."""
    web = RunningFleet(replicas=2, template=template(naming=before))
    found = web.tags
    web.edit(replicas=3, template=template(naming=after))
    web.run(2)
    assert [one.reason for one in web.plan.blocked] == [Prevented.NAMING]
    assert (web.requests, web.tags) == ([], found)
    web.edit(template=template(naming=before))
    web.converge()
    assert len(web.vms) == 3


def test_refused_names_stop_no_backups() -> None:
    """A spec that is deleted with the names of another fleet leaves the backups of that fleet's deleted VM alone."""
    running = CompanionFleet(replicas=1, backup=BACKUP)
    running.by_hand("web-000001", operations.SingleDelete())
    running.metadata["name"] = "api"
    running.edit()
    running.new_process()
    running.converge()
    copied = template(naming={"vm": "web-{serial}"})
    running.edit(template=copied, state="Absent", deletionPolicy="Delete")
    running.run(3)
    assert running.backups() == {"web-000001": "daily", "api-000001": "daily"}


def test_lost_tags() -> None:
    """If a script removes the tags of the scale set, its VMs show which names are the right ones."""
    web = RunningFleet(replicas=2, template=template(naming=NAMING))
    web.write_tags({})
    web.new_process()
    web.edit(replicas=3, template=template(naming={"vm": "other-{serial}"}))
    web.one_pass()
    assert (web.requests, web.tags) == ([], {})
    web.edit(template=template(naming=NAMING))
    web.converge()
    assert sorted(web.vms) == named(1, 2, 3)
    assert web.tags[tags.NAMING] == "vm-web-prod-{serial} WEUPweb{serial}"


def test_only_own_names_are_searched() -> None:
    """Unlisted VMs, NICs and backups are those with the pattern, and not those with the name of the fleet."""
    web = RunningFleet(replicas=2, template=template(naming=NAMING))
    web.one_pass()
    fleet, observed = web.fleet, replace(web.last.observed, members=())
    assert list(unlisted.recent_names(fleet, observed, Memory())) == named(1, 2)
    names, both = orphans.orphan_names(fleet, observed), [*named(1), "web-000001"]
    nics = [SimpleNamespace(name=f"{one}-nic", kind=OrphanKind.INTERFACE) for one in both]
    assert [names.owner(one) for one in nics] == [*named(1), None]
    items = [SimpleNamespace(vm=fleet.ref.instance_id(one)) for one in both]
    assert without_member(fleet, observed, items) == named(1)


@pytest.mark.parametrize(("host", "first"), [(None, "db-1"), ("sql{slot}p", "sql1p")])
def test_slots(host: str | None, first: str) -> None:
    """A slot keeps a host name that follows the patterns."""
    naming = {"vm": "db-{serial}"} | ({"host": host} if host else {})
    identity = {"keep": ["address", "hostName"]}
    web = RunningFleet(replicas=1, template=template(naming=naming), identity=identity)
    assert (list(web.vms), hosts(web)) == (["db-000001"], [first])
    assert measured(web, first) == ["db-000001"]


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"naming": {"vm": "{serial}-web"}}, "end with one hyphen and `{serial}`"),
        ({"naming": {"vm": "a_b-{serial}"}}, "lower-case letters"),
        ({"naming": {"vm": "x" * 37 + "-{serial}"}}, "longer than 36"),
        ({"naming": {"host": "web"}}, "contain `{serial}` or `{slot}`"),
        ({"naming": {"host": "web{slot}"}}, "`identity.keep` has `hostName`"),
        (
            {"naming": {"host": "production{serial}"}, "os": "Windows", "sshPublicKeys": None},
            "15 characters",
        ),
    ],
)
def test_invalid(fields: dict[str, Any], words: str) -> None:
    """Names that Azure refuses, or that do not tell VMs apart, are errors."""
    (error,) = compiled(template=template(**fields)).errors
    assert words in error.message


def test_pools_agree() -> None:
    """Pools share their serial numbers, and so their names."""
    fields = pools(a=1, b=1)
    fields["pools"][1]["template"]["naming"] = NAMING
    (error,) = compiled(**fields).errors
    assert "differs from that of the first pool" in error.message


@pytest.mark.parametrize("naming", [{"vm": "web-{serial}"}, {"host": "WEB-{serial}"}])
def test_two_fleets(naming: dict[str, str]) -> None:
    """A fleet cannot have the VM names or host names of another one, unless that is in another resource group."""
    own = template(naming=naming)
    found = compile_specs([spec("web"), spec("api", template=own)])
    assert (found.fleets, [one.code for one in found.errors]) == ((), ["EK0306"] * 2)
    assert not compile_specs([spec("web"), spec("api", "api-rg", template=own)]).errors


def test_new_fleet_in_another_source() -> None:
    """A daemon freezes a new fleet that has the names of another one, and keeps managing that one."""
    history, api = SpecHistory(), fleet_named("api", naming=Naming("web"))
    history.read(content(fleet_named("web")), content(root=OTHER))
    history.read(content(fleet_named("web")), content(api, root=OTHER))
    assert (history.active, history.reason("api")) == (["web"], FreezeReason.CLAIMED_TWICE)


def test_orphans() -> None:
    """A disk with the names of the fleet is deleted. The guard refuses that if the spec or the scale set has others."""
    fleet = replace(left.cleaning_fleet(), name="shop", naming=Naming("web"))
    seen = left.observed_with(left.a_disk())
    made = left.planned(seen, fleet)
    assert left.steps_of(made) == [f"delete {left.a_disk().name}"]
    assert not list(cleanup.check(Proposal(fleet, seen, made, NOW)))
    assert list(
        cleanup.check(Proposal(replace(fleet, name="web", naming=Naming("db")), seen, made, NOW))
    )
    recorded = {**seen.scale_set.tags, tags.NAMING: "db-{serial}"}
    other = replace(seen, scale_set=replace(seen.scale_set, tags=recorded))
    assert list(cleanup.check(Proposal(fleet, other, made, NOW)))
