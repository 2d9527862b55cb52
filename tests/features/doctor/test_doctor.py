"""`evenkeel doctor`: each fault is named with its remedy, and what could not be checked is no pass."""

from __future__ import annotations

import asyncio
import json
import os
import socket
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Any

import pytest

from controller.core.doctor.permissions import NEEDS
from controller.core.doctor.usage import Usage
from controller.engine.doctor.examination import examine, read_lease_container
from controller.engine.metric_sources.definition import MetricDefinition, SourceKind
from controller.engine.setup.compose import Composition
from controller.engine.setup.leases import LeaseSettings
from controller.spec.used_groups import used_resources
from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.provider import AzureProvider
from providers.simulated.world.scenario import ImageChange, NotOffered
from tests.cli.commands.test_azure_commands import serving
from tests.features.companions.companion_fleet import BACKUP, RULE, CompanionFleet
from tests.features.companions.test_nat_ports import with_rules
from tests.harness.fakes import azurite
from tests.harness.fakes.arm_server import ConstantToken
from tests.harness.fakes.emulated_azure import EmulatedCloud, send_to_emulator
from tests.harness.fakes.fake_arm import ARM, FakeClock, FakeTransport, Reply, SentRequest
from tests.harness.running_fleet import NETWORK, NEW, quick, vm
from tests.harness.slot_fleet import with_disks
from tests.harness.source_files import ROOT
from tests.providers.azure.test_azure_companions import NAMED_OTHERWISE
from tests.providers.azure.test_azure_role import action_of

if TYPE_CHECKING:
    from pathlib import Path

    from controller.core.doctor.checks import Check
    from controller.spec.values import Fleet
    from providers.simulated.region import SimulatedRegion
    from tests.cli.command_line import Shell

SUBNET = f"{NETWORK}/virtualNetworks/shop/subnets/web"
LOCKED = {"manageLocks": True, "instances": [{"name": vm(1), "owner": "ana", "reason": "data"}]}
SIZE = "Standard_D2s_v5"


def refusal(status: int, code: str) -> Reply:
    """An error of ARM."""
    return Reply(status, {"error": {"code": code, "message": "no"}})


def allowing(*roles: str, without: tuple[str, ...] = ()) -> Reply:
    """Azure's list of permissions for an identity with these roles of `deploy/azure`."""
    files = (json.loads((ROOT / f"deploy/azure/{one}.json").read_text()) for one in roles)
    return Reply(
        200, {"value": [{"actions": one["Actions"], "notActions": without} for one in files]}
    )


class Account:
    """A fleet behind the emulator, by default without VMs. ``answers`` replace those for paths with these endings."""

    def __init__(self, *, is_running: bool = False, **spec: Any) -> None:
        self.answers: dict[str, Reply] = {}
        self.metrics: dict[str, MetricDefinition] = {}
        self.running = CompanionFleet(self._connect, replicas=0)
        self.running.edit(**{"replicas": 3, **spec})
        if is_running:
            self.running.converge()
        for group in ("web-rg", "ops"):
            path = self.running.fleet.ref.resource_group_id.replace("web-rg", group)
            query, token = {"api-version": "2022-09-01"}, {"authorization": "Bearer az"}
            self._answer(SentRequest("PUT", path, query, token, b'{"location": "westeurope"}'))

    def _connect(self, region: SimulatedRegion) -> AzureProvider:
        self.cloud = EmulatedCloud(region, throttle=False)
        return self.cloud.provider

    def _answer(self, sent: SentRequest) -> Reply:
        own = (reply for ending, reply in self.answers.items() if sent.path.endswith(ending))
        return next(own, None) or send_to_emulator(self.cloud.emulator, sent)

    def examine(self, *others: Fleet, skew: timedelta = timedelta()) -> list[Check]:
        """Make the checks with a credential, and make sure that they only read."""
        clock, transport = (
            FakeClock(self.running.region.clock.now + skew),
            FakeTransport(self._answer),
        )
        provider = AzureProvider(
            Endpoint(ARM, scopes=("arm",), credential=ConstantToken),
            ConnectionOptions(Rates(clock, published_limits=False), clock),
            transports=lambda _: transport,
        )
        fleets, composition = [self.running.fleet, *others], Composition(provider, clock)
        found = asyncio.run(examine(fleets, composition, self.metrics, {}, is_emulator=False))
        assert {one.method for one in transport.sent} == {"GET"}
        assert all(one.remedy for one in found if one.result not in {"ok", "skipped"})
        return found

    def problems(self, *others: Fleet, skew: timedelta = timedelta()) -> dict[str, str]:
        """The text of what is not ok, by result and check."""
        found: dict[str, str] = {}
        for one in self.examine(*others, skew=skew):
            if one.result != "ok":
                key = f"{one.result} {one.name}"
                found[key] = f"{found.get(key, '')} {one.subject}: {one.message}; {one.remedy}"
        return found


def test_deployed_roles_pass() -> None:
    """With the roles that `main.bicep` always assigns, all checks of an ordinary fleet pass."""
    account = Account(update=quick(), drain={}, repair={})
    account.answers["/permissions"] = allowing("role", "subscription-role", "health-role")
    found = account.examine()
    assert {one.result for one in found} == {"ok"}
    assert {one.name for one in found} == {
        "credential", "clock", "resource provider", "resource group", "permission",
        "plan", "network", "sizes", "quota", "image",
    }  # fmt: skip


@pytest.mark.parametrize(
    ("spec", "role", "parameter"),
    [
        ({"protection": LOCKED}, "lock-role", "manageLocks=true"),
        ({"backup": BACKUP}, "backup-role", "vaultResourceGroups"),
        ({"dataCollectionRules": [RULE]}, "monitoring-role", "ruleResourceGroups"),
        ({"state": "Absent", "deletionPolicy": "Delete"}, "ending-role", "deleteScaleSets=true"),
    ],
)
def test_feature_asks_for_its_role(spec: dict[str, Any], role: str, parameter: str) -> None:
    """A feature without its role fails with the parameter that assigns it, and passes with it."""
    account = Account(**spec)
    account.answers["/permissions"] = allowing("role")
    words = account.problems()["failed permission"]
    assert f"{role}.json" in words
    assert parameter in words
    account.answers["/permissions"] = allowing("role", role)
    assert not any(one.prevents_success for one in account.examine())


def test_wildcards_and_scopes() -> None:
    """Wildcards and case do not matter, `notActions` limit only their role, and a role on the resource is enough."""
    account = Account()
    contributor = {"actions": ["*"], "notActions": ["microsoft.network/*/JOIN/action"]}
    others = {"actions": ["Microsoft.Network/loadBalancers/*", "*/networkInterfaces/*"]}
    account.answers["/permissions"] = Reply(200, {"value": [contributor, others]})
    assert (
        "missing Microsoft.Network/virtualNetworks/subnets/join/action;"
        in account.problems()["failed permission"]
    )
    account.answers = {
        f"{SUBNET}/providers/Microsoft.Authorization/permissions": allowing("network-role"),
        **account.answers,
    }
    assert account.problems() == {}


@pytest.mark.parametrize(
    ("ending", "reply", "expected"),
    [
        ("/permissions", refusal(403, "AuthorizationFailed"), "unknown permission"),
        ("/permissions", Reply(200, {}), "unknown permission"),
        ("/permissions", Reply(200, {"value": []}), "failed permission"),
        (
            "/Microsoft.Network",
            Reply(200, {"registrationState": "NotRegistered"}),
            "failed resource provider",
        ),
        ("/Microsoft.Compute", refusal(403, "AuthorizationFailed"), "unknown resource provider"),
        ("/Microsoft.Compute", refusal(401, "InvalidAuthenticationToken"), "failed credential"),
        ("/web-rg", refusal(404, "ResourceGroupNotFound"), "failed resource group"),
        ("/web-rg", refusal(500, "InternalServerError"), "unknown resource group"),
        ("/subnets/web", refusal(404, "NotFound"), "failed network"),
        ("/subnets/web", refusal(403, "AuthorizationFailed"), "unknown network"),
        ("/westeurope/usages", refusal(403, "AuthorizationFailed"), "unknown quota"),
        ("/skus", refusal(403, "AuthorizationFailed"), "unknown sizes"),
        ("/1.0.0", refusal(403, "AuthorizationFailed"), "unknown image"),
        ("/virtualMachines", refusal(403, "AuthorizationFailed"), "failed plan"),
    ],
)
def test_bad_answer_is_no_pass(ending: str, reply: Reply, expected: str) -> None:
    """An answer that shows a fault fails its check, and one that shows nothing leaves it unknown."""
    account = Account()
    account.answers[ending] = reply
    assert expected in account.problems()


@pytest.mark.parametrize(
    ("scenario", "expected", "words"),
    [
        ({"default_quota": 4}, "failed quota", "room for only 2"),
        ({"default_quota": 6}, "warning quota", "the surge of an update"),
        ({"not_offered": (NotOffered(SIZE),)}, "failed sizes", "not offered"),
        ({"not_offered": (NotOffered(SIZE, ("2",)),)}, "warning sizes", "zone 2"),
        ({"images": (ImageChange(version="1.0.0", delete=True),)}, "failed image", "1.0.0"),
    ],
)
def test_limits_of_the_region(scenario: dict[str, Any], expected: str, words: str) -> None:
    """What prevents the fleet fails, and what only limits it gives a warning."""
    account = Account(update=quick())
    account.running.scenario(**scenario)
    assert words in account.problems()[expected]


def test_faults_do_not_hide_each_other() -> None:
    """A subnet without outbound access is found also for a complete fleet, and a small quota also behind it."""
    account = Account()
    account.running.edit(
        template=account.running.spec["template"] | {"network": {"subnet": SUBNET}}
    )
    account.running.converge()
    account.running.scenario(default_quota=6)
    account.answers["/subnets/web"] = Reply(
        200, {"id": SUBNET, "properties": {"addressPrefix": "10.0.0.0/24"}}
    )
    assert list(account.problems()) == ["failed network"]
    account.running.edit(replicas=4)
    assert list(account.problems()) == ["failed network", "failed quota"]


@pytest.mark.parametrize("spec", [{}, {"identity": {}, "template": with_disks()}])
def test_fleets_share_the_quota(spec: dict[str, Any]) -> None:
    """Two fleets that each fit into the quota fail if they do not fit together, also if their first pass creates no VM."""
    account = Account(**spec)
    account.running.scenario(default_quota=8)
    web = account.running.fleet
    other = replace(web, name="api", ref=replace(web.ref, name="api"))
    assert "api: the quota" in account.problems(other)["failed quota"]
    account.running.scenario(default_quota=12)
    assert account.problems(other) == {}


def test_missing_nat_rule() -> None:
    """A slot whose NAT rule does not exist fails the check, and plans warn of it while the slot still has its VM."""
    account = Account(is_running=True, identity={}, template=with_rules("ssh-{slot}"), replicas=2)
    assert account.problems() == {}
    account.running.edit(template=with_rules("shh-{slot}"))
    words = "inbound NAT rule shh-2 does not exist, so slot 2 can get no new VM"
    assert words in account.problems()["failed network"]
    assert f"warning: {words}" in account.running.preview().plan.notes


def test_metric_of_azure_monitor() -> None:
    """A metric of Azure Monitor passes with a current value, and fails if Azure refuses it."""
    account = Account(is_running=True)
    metrics = [{"name": "load", "targetPerMember": 5}]
    account.running.edit(
        replicas=None, autoscale={"minReplicas": 3, "maxReplicas": 4, "metrics": metrics}
    )
    account.metrics["load"] = MetricDefinition(
        SourceKind.AZURE_MONITOR, location="{set}", query="Percentage CPU"
    )
    minute = account.running.region.clock.now.replace(second=0, microsecond=0) - timedelta(
        minutes=2
    )
    series = {"data": [{"timeStamp": minute.isoformat(), "average": 7}]}
    account.answers["/metrics"] = Reply(200, {"value": [{"timeseries": [series]}]})
    assert "its value is 7" in {one.message for one in account.examine()}
    account.answers["/metrics"] = refusal(403, "AuthorizationFailed")
    assert "load of web" in account.problems()["failed metric"]


@pytest.mark.slow
def test_lease_container(tmp_path: Path) -> None:
    """A container that Azurite lists passes, and one that does not exist fails."""
    with azurite.running_azurite(tmp_path) as storage:
        container, key = storage.container("leases"), {"AZURE_STORAGE_KEY": azurite.KEY}
        settings = (
            LeaseSettings(one, "doctor", environment=key) for one in (container, f"{container}2")
        )
        found = [asyncio.run(read_lease_container(one)).result for one in settings]
    assert found == ["ok", "failed"]


def test_wrong_clock() -> None:
    """A wrong clock fails its own check and not that of the credential, and the fleet is reported as not checked."""
    found = Account().problems(skew=timedelta(hours=2))
    assert list(found) == ["failed clock", "unknown plan"]
    assert "2 hours ahead" in found["failed clock"]


@pytest.mark.slow
def test_passes_need_no_other_permission() -> None:
    """Each request of a fleet's creation, rollout, drain and scale-in has a permission that `doctor` checks for its spec."""
    spec = {"update": quick(), "drain": {}, "protection": LOCKED, "backup": BACKUP}
    account = Account(**spec, dataCollectionRules=[RULE])
    running = account.running
    running.converge()
    running.edit(NEW, protection={"manageLocks": True})
    running.converge()
    running.missing = 1
    running.edit(replicas=2)
    running.converge()
    used = Usage(running.fleet, used_resources(running.fleet))
    checked = {action for need in NEEDS if list(need.scopes(used)) for action in need.actions}
    sent = {NAMED_OTHERWISE.get(one, one) for one in map(action_of, account.cloud.transport.sent)}
    assert sent - checked == set()


def statuses(document: Any) -> dict[tuple[str, str], str]:
    """The status of each check by its name and subject."""
    return {(one["check"], one["subject"]): one["status"] for one in document["checks"]}


@pytest.mark.slow
def test_command_with_the_emulator(shell: Shell) -> None:
    """The command prints a line for each check and remedy, exits with 1 on a failure, and only reads."""
    shell.spec()
    with serving() as arm:
        ran = shell.run("doctor", *arm.options())
        document = shell.run("doctor", "specs", "-o", "json", *arm.options()).document
        assert {method for method, _ in arm.requests} == {"GET"}
    assert (ran.code, document["ok"]) == (1, False)
    assert statuses(document)["resource group", "web-rg"] == "failed"
    remedies = sum(one["remedy"] is not None for one in document["checks"])
    assert len(ran.out.splitlines()) == len(document["checks"]) + remedies + 2
    assert [one.name for one in shell.folder.iterdir()] == ["specs"]
    assert shell.run("doctor").code == 0


@pytest.mark.slow
def test_invalid_spec_and_no_credential(shell: Shell) -> None:
    """An invalid spec fails but the others are checked, and a missing credential is a failed check."""
    shell.spec()
    shell.broken_spec()
    ran = shell.run("doctor", "-o", "json")
    assert (ran.code, statuses(ran.document)["quota", "web"]) == (1, "ok")
    unset = dict.fromkeys((name for name in os.environ if name.startswith("AZURE_")), "")
    ran = shell.run("doctor", "--provider", "azure", "-o", "json", env=unset)
    assert (ran.code, statuses(ran.document)["credential", None]) == (1, "failed")


@pytest.mark.slow
def test_config_file(shell: Shell) -> None:
    """Hooks, metrics, receivers and the lease container are checked without running a hook or sending anything to a URL."""
    spec = shell.spec()
    metrics = ", ".join(f"{{name: {one}, targetPerMember: 5}}" for one in ("queue", "old", "lost"))
    scaling = f"  autoscale: {{minReplicas: 1, maxReplicas: 3, metrics: [{metrics}]}}\n"
    text = (shell.folder / spec).read_text().replace("  replicas: 6\n", scaling)
    shell.write(spec, f"{text}  drain: {{hooks: [absent], timeoutMinutes: 5}}\n")
    (shell.folder / shell.write("hook.sh", "#!/bin/sh\ntouch called\n")).chmod(0o755)
    shell.write("queue.json", "7")
    shell.write("old.json", '{"value": 1, "time": 0}')
    with socket.create_server(("127.0.0.1", 0)) as listening, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        there, away = (f"http://127.0.0.1:{one.getsockname()[1]}" for one in (listening, closed))
        config = {
            "hooks": {
                "good": {"command": ["./hook.sh"]},
                "plain": {"command": ["./queue.json"]},
                "token": {"url": there, "tokenEnv": "NO_SUCH_TOKEN"},
            },
            "metrics": {one: {"file": f"{one}.json"} for one in ("queue", "old", "lost", "spare")},
            "notify": {
                "up": {"url": there},
                "down": {"url": f"{away}/secret-part"},
                "unset": {"urlEnv": "NO_SUCH_URL"},
            },
        }
        file, lease = shell.write("config.yaml", json.dumps(config)), f"{away}/account/leases"
        words = ("--config", file, "doctor", "--lease", lease, "-o", "json")
        ran = shell.run(*words, env={"AZURE_STORAGE_KEY": "a2V5"})
        assert not ran.err
        listening.settimeout(5)
        with listening.accept()[0] as connection:
            assert connection.recv(1) == b""
    failed = {
        subject for (_, subject), status in statuses(ran.document).items() if status == "failed"
    }
    assert failed == {
        "absent",
        "plain",
        "token",
        "old of web",
        "lost of web",
        "down",
        "unset",
        lease,
    }
    assert statuses(ran.document)["metric", "spare"] == "skipped"
    assert "its value is 7" in ran.out
    assert "secret-part" not in ran.out
    assert not (shell.folder / "called").exists()
