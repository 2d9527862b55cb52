"""``evenkeel selftest`` against the emulator, in both of its modes and in virtual time."""

from __future__ import annotations

import json
import re
import signal
import ssl
import subprocess
import sys
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any
from urllib.parse import quote, urlencode
from urllib.request import HTTPSHandler, ProxyHandler, Request, build_opener

import pytest

from controller.cli.handlers.selftest import RECORDING, REPORT, SelftestCommand, SelftestRequest
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.printer import Printer
from controller.engine.selftest.questions import NONCE_SCRIPT
from controller.engine.selftest.recording import Anonymizer
from controller.engine.selftest.scratch import WEB, Scratch
from controller.engine.services import Services
from controller.engine.setup.compose import Composition
from providers.azure.http.pipeline import ConnectionOptions
from providers.azure.http.rate_limits import Rates
from providers.base import LockLevel
from providers.plain_requests import Exchange
from providers.simulated.world.scenario import CommandOutput, MetricValue
from tests.features.spot_notices.stand_ins import MetadataService
from tests.harness.conformance.report_page import replayed
from tests.harness.fakes.emulated_azure import EmulatedCloud, send_to_emulator
from tests.harness.fakes.fake_arm import Reply, SentRequest, an_error
from tests.harness.fakes.json_server import json_server
from tests.harness.thorough import THOROUGH, one_in
from tests.harness.virtual_time import LoopClock, run_in_time_of
from tests.providers.region_setup import an_empty_region

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine
    from pathlib import Path

    from providers.emulator.azure_compute import AzureCompute
    from tests.cli.command_line import Shell

SUBSCRIPTION, GROUP = "5ab5c219-7c1d-4e0f-9a3b-0123456789ab", "Contoso-Scratch"
GROUP_ID = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/{GROUP}"
FOREIGN = f"{GROUP_ID}/providers/Microsoft.Network/publicIPAddresses/selftest-0123abcd-ip"


@dataclass(frozen=True, slots=True)
class InVirtualTime(Composition):
    """Runs work in the time of the region."""

    def run(self, work: Coroutine[Any, Any, Any]) -> Any:
        return run_in_time_of(self.region.clock, work)


class Account:
    """A subscription with an empty resource group. ``intercept`` sees each request first, and may answer it."""

    def __init__(self, directory: Path, *, unhelpful: bool = False, **scenario: Any) -> None:
        region = an_empty_region()
        region.use(replace(region.scenario, strict=True, **scenario))
        self.directory, self.traffic = directory, list[Exchange]()
        self.intercept: Callable[[SentRequest], Reply | None] = lambda _: None
        clock = LoopClock(region.clock)
        options = ConnectionOptions(Rates(clock), clock, on_exchange=self.traffic.append)
        self.cloud = EmulatedCloud(region, unhelpful=unhelpful, options=options)
        emulator = self.cloud.emulator
        emulator.settings = replace(emulator.settings, subscription=SUBSCRIPTION)
        answer = self.cloud.transport.answer
        self.cloud.transport.answer = lambda sent: self.intercept(sent) or answer(sent)
        services = Services(new_fallbacks=options.fallbacks.unreported)
        self.composition = InVirtualTime(self.cloud.provider, clock, region, services=services)
        self.send("PUT", GROUP_ID, {"location": "westeurope"})

    def send(self, method: str, path: str, body: Any = None) -> Any:
        query, headers = {"api-version": "2024-03-01"}, {"authorization": "Bearer any"}
        sent = SentRequest(method, path, query, headers, json.dumps(body).encode() if body else b"")
        reply = send_to_emulator(self.cloud.emulator, sent)
        assert reply.status < 300, reply
        return json.loads(reply.content)

    def selftest(self, **options: Any) -> int:
        given = {"yes": True, "output_dir": str(self.directory)} | options
        request = SelftestRequest(GROUP, SUBSCRIPTION, **given)
        return SelftestCommand(request, self.composition, Printer()).run(self.traffic)

    @property
    def resources(self) -> list[str]:
        return [row["id"] for row in self.send("GET", f"{GROUP_ID}/resources")["value"]]

    @property
    def report(self) -> dict[str, Any]:
        return json.loads((self.directory / REPORT).read_text())

    @property
    def results(self) -> dict[str, str]:
        return {stage["name"]: stage["result"] for stage in self.report["stages"]}

    @property
    def changes(self) -> list[SentRequest]:
        return [sent for sent in self.cloud.transport.sent if sent.method != "GET"]

    def when_locked(self, act: Callable[[], object]) -> None:
        """Act once, at the first request after the run has created its lock."""

        def intercept(_sent: SentRequest) -> None:
            if self.cloud.region.world.locks():
                self.intercept = lambda _: None
                act()

        self.intercept = intercept


@pytest.mark.slow
@pytest.mark.parametrize(("unhelpful", "answer"), [(False, "yes"), (True, "no")])
def test_whole_run(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], answer: str, *, unhelpful: bool
) -> None:
    """All stages pass, each question has the mode's answer, nothing is left, and the conformance tests replay the traffic."""
    nonces = CommandOutput(stdout="signed\ncached\n" if unhelpful else "signed\nsigned\n")
    cpu = MetricValue("Percentage CPU", 5)
    account = Account(tmp_path, unhelpful=unhelpful, metrics=(cpu,), run_commands=(nonces,))
    code = account.selftest(metadata="http://127.0.0.1:1")
    printed = capsys.readouterr()
    assert (code, set(account.results.values())) == (Exit.DONE, {"passed"}), printed.err
    assert [one["answer"] for one in account.report["questions"]] == [answer] * 10, printed.err
    assert bool(account.report["fallbacks"]) is unhelpful
    assert (account.resources, list(account.cloud.region.world.locks())) == ([], [])
    assert re.search(
        r"up to 4 VMs.*Standard_B1s.*costs roughly 0\.\d\d USD", printed.err, re.DOTALL
    )
    assert printed.out.endswith("The self-test has passed.\n")

    written = (tmp_path / RECORDING).read_text() + (tmp_path / REPORT).read_text()
    assert not re.search(
        f"{SUBSCRIPTION}|{GROUP}|ssh-ed25519|Bearer|localhost", written, re.IGNORECASE
    )
    assert all(one.startswith("0" * 8) for one in re.findall(r"\w{8}(?:-\w{4}){3}-\w{12}", written))
    if THOROUGH or unhelpful:
        _check_replay(tmp_path, len(account.traffic), unhelpful=unhelpful)


def _check_replay(directory: Path, requests: int, *, unhelpful: bool) -> None:
    ledger = replayed(directory)
    assert ledger.cases == 1
    assert ledger.asked > 0.8 * requests, ledger.left_out
    refusals = {one.operation for one in ledger.times if "instead of 400" in one.how}
    assert ("POST virtualMachineScaleSets/delete" in refusals) is unhelpful
    assert ledger.equal > (0.8 if unhelpful else 0.95) * ledger.compared


@pytest.mark.slow
def test_interruption_deletes_only_its_own(tmp_path: Path) -> None:
    """After Ctrl-C the run deletes its VMs and its lock and writes the report; what others have created meanwhile stays."""
    account = Account(tmp_path)

    def interrupt() -> None:
        # The portal proposes this name for a new disk of a VM.
        vm = next(one for one in account.resources if one.endswith("-web-000001"))
        others.append(f"{vm.replace('/virtualMachines/', '/disks/')}_DataDisk_0")
        empty = {"creationData": {"createOption": "Empty"}, "diskSizeGB": 4}
        account.send("PUT", FOREIGN, {"location": "westeurope"})
        account.send("PUT", others[1], {"location": "westeurope", "properties": empty})
        signal.raise_signal(signal.SIGINT)

    others = [FOREIGN]
    account.when_locked(interrupt)
    assert account.selftest() == Exit.INTERRUPTED
    assert (set(account.resources), list(account.cloud.region.world.locks())) == (set(others), [])
    assert (account.results["rollout"], account.results["cleanup"]) == ("skipped", "passed")
    assert "0123abcd" not in (tmp_path / RECORDING).read_text()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "ending", "reply"),
    one_in(
        3,
        [
            ("DELETE", r"/locks/[^/]+", an_error(503, "ServiceUnavailable")),
            ("DELETE", r"/virtualMachines/[^/]+", an_error(409, "ScopeLocked")),
            ("DELETE", r"/virtualMachineScaleSets/[^/]+", an_error(400, "OperationNotAllowed")),
        ],
    ),
)
def test_cleanup_outlasts_a_refusal(tmp_path: Path, method: str, ending: str, reply: Reply) -> None:
    """All is deleted although Azure fails once, or still knows a lock or a VM that is gone."""
    account, replies = Account(tmp_path), [reply]

    def interrupt() -> None:
        account.intercept = lambda sent: (
            replies.pop()
            if replies and sent.method == method and re.search(f"{ending}$", sent.path)
            else None
        )
        signal.raise_signal(signal.SIGINT)

    account.when_locked(interrupt)
    assert account.selftest() == Exit.INTERRUPTED
    assert (replies, account.resources) == ([], [])


@pytest.mark.parametrize("scope", [GROUP_ID, f"/subscriptions/{SUBSCRIPTION}"])
def test_locked_group_is_refused(tmp_path: Path, scope: str) -> None:
    """Under a lock that would prevent the cleanup, nothing is created."""
    account = Account(tmp_path)
    account.cloud.add_lock(LockLevel.CAN_NOT_DELETE, scope)
    with pytest.raises(CommandError, match="could not delete what it creates"):
        account.selftest()
    assert account.changes == []


@pytest.mark.slow
def test_clean_after_a_kill(tmp_path: Path) -> None:
    """If a run could not clean up, the next one is refused, and --clean deletes what is left, but nothing with a similar name."""
    account = Account(tmp_path)

    def cut_off() -> None:
        account.intercept = lambda _: an_error(403, "AuthorizationFailed")

    account.when_locked(cut_off)
    with pytest.raises(CommandError, match="may cost money"):
        account.selftest()
    account.intercept = lambda _: None
    with pytest.raises(CommandError, match="not empty") as refusal:
        account.selftest()
    assert "--clean" in refusal.value.command
    account.send("PUT", FOREIGN, {"location": "westeurope"})
    assert account.selftest(clean=True) == Exit.DONE
    assert (account.resources, list(account.cloud.region.world.locks())) == ([FOREIGN], [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "stage"), one_in(2, [("/natGateways/", "network"), ("/locks/", "lock")])
)
def test_failed_stage(tmp_path: Path, path: str, stage: str) -> None:
    """Without a permission, one stage fails with Azure's words and exit code 1, and only those that need it are skipped."""
    account = Account(tmp_path)
    refusal = an_error(403, "AuthorizationFailed", "ana@contoso.com may not write this")
    account.intercept = lambda sent: refusal if sent.method == "PUT" and path in sent.path else None
    assert account.selftest() == Exit.ERROR
    (failed,) = (one for one in account.report["stages"] if one["result"] == "failed")
    assert (failed["name"], "skipped" in account.results.values()) == (stage, stage == "network")
    assert "user@example.com may not write this" in failed["detail"]
    assert account.resources == []


def test_refusals_change_nothing(tmp_path: Path) -> None:
    """Without consent, quota, a known size or an empty group, nothing is sent but reads."""
    account = Account(tmp_path, quotas={"cores": 7})
    with pytest.raises(CommandError, match="nothing was changed") as refusal:
        account.selftest(yes=False)
    assert "--yes" in refusal.value.hint
    for size in ("Standard_D2s_v5", "Standard_Q1"):
        with pytest.raises(CommandError, match=f"{size} is not offered .* with quota for 4 VMs"):
            account.selftest(size=size)
    account.send("PUT", FOREIGN, {"location": "westeurope"})
    with pytest.raises(CommandError, match="not empty: it has selftest-0123abcd-ip"):
        account.selftest()
    assert account.selftest(clean=True) == Exit.DONE
    assert (account.changes, list(tmp_path.iterdir())) == ([], [])


def test_command_line(shell: Shell, azure_compute: AzureCompute) -> None:
    """The command needs Azure and an existing group with a valid name, finds the subscription, and asks before it starts."""
    azure = (
        "--provider=azure",
        f"--arm-url={azure_compute.url}",
        f"--arm-ca={azure_compute.ca_file}",
    )
    assert shell.run("selftest", "-g", "scratch").code == Exit.USAGE
    assert shell.run("selftest", "-g", "scratch/..", *azure).code == Exit.USAGE
    missing = shell.run("selftest", "--resource-group", "scratch", *azure)
    assert (missing.code, "az group create" in missing.err) == (Exit.ERROR, True)
    group = f"{azure_compute.url}/subscriptions/{azure_compute.subscription}/resourceGroups/scratch"
    body, headers = b'{"location": "westeurope"}', {"Authorization": "Bearer any"}
    request = Request(f"{group}?api-version=2021-04-01", body, headers, method="PUT")  # noqa: S310 -- the emulator
    trusting = HTTPSHandler(context=ssl.create_default_context(cafile=azure_compute.ca_file))
    build_opener(ProxyHandler({}), trusting).open(request).close()
    unasked = shell.run("selftest", "--resource-group", "scratch", *azure)
    assert (unasked.code, "costs roughly" in unasked.err) == (Exit.USAGE, True)


def test_what_azure_adds_is_removed() -> None:
    """Signed URLs, tags of policies, authors, addresses, tokens and the locks of others are not recorded."""
    scratch = Scratch(SUBSCRIPTION, GROUP, "westeurope", "0123abcd")
    own = {
        "id": scratch.ref(WEB).id.upper(),
        "tags": {"owner": "Contoso", "evenkeel-pool": "kept"},
        "systemData": {"createdBy": "Contoso"},
        "properties": {
            "ipAddress": "20.1.2.3",
            "uri": "https://blob.example/x?sv=1&sig=Contoso123456",
        },
    }
    above = {"id": f"/subscriptions/{SUBSCRIPTION}/providers/Microsoft.Authorization/locks/Contoso"}
    operation = f"https://localhost/subscriptions/{SUBSCRIPTION}/operations/a?api-version=1&t=6&c=Contoso&s=Contoso"
    headers = {"location": operation, "x-ms-routing-request-id": "Contoso", "set-cookie": "Contoso"}
    received = json.dumps({"value": [own, above]}).encode()
    exchange = Exchange(
        "GET", f"https://localhost{GROUP_ID}/resources", b"", 200, headers, received
    )
    text = json.dumps(Anonymizer(scratch).recording([exchange]))
    assert not re.search(rf"contoso|{SUBSCRIPTION}|20\.1\.2\.3", text, re.IGNORECASE)
    assert "kept" in text
    assert "/operations/a?api-version=1" in text


def test_what_policies_add_is_removed() -> None:
    """Extensions, identities and storage of others on a VM are not recorded, nor the use of quotas, nor an encoded group."""
    scratch = Scratch(SUBSCRIPTION, "Übung(Contoso)", "westeurope", "0123abcd")
    vm = scratch.ref(WEB).instance_id(f"{scratch.prefix}web-000001")
    identity = f"{GROUP_ID}/providers/Microsoft.ManagedIdentity/userAssignedIdentities/Contoso"
    health = {"name": "HealthExtension", "properties": {"settings": {"protocol": "kept"}}}
    scanner = {"name": "Scanner", "properties": {"settings": {"LicenseCode": "Contoso"}}}
    output = {"name": "Script", "substatuses": [{"message": "joined Contoso"}]}
    received = {
        "id": vm,
        "identity": {"userAssignedIdentities": {identity: {}}},
        "resources": [health, scanner],
        "properties": {
            "instanceView": {"extensions": [output]},
            "bootDiagnostics": {"storageUri": "https://contoso.blob.core.windows.net/"},
        },
        "currentValue": 4711,
    }
    url = f"https://localhost{quote(vm)}?{urlencode({'$filter': repr(vm)})}"
    exchange = Exchange("GET", url, b"", 200, {}, json.dumps(received).encode())
    text = json.dumps(Anonymizer(scratch).recording([exchange]))
    assert not re.search("contoso|bung|4711", text, re.IGNORECASE)
    assert (text.count("selftest-0123abcd-web-000001"), "kept" in text) == (3, True)


@pytest.mark.parametrize(("is_cached", "second"), [(False, "signed"), (True, "cached")])
def test_script_finds_cached_nonces(second: str, *, is_cached: bool) -> None:
    """The script for the VM tells a metadata service that repeats its first document from one that signs each nonce."""
    service, answers = MetadataService("web-000001", "id"), []

    def answer(asked: Any) -> tuple[int, Any]:
        answers.append(service(asked))
        return answers[0 if is_cached else -1]

    with json_server(answer) as url:
        command = [sys.executable, "-c", NONCE_SCRIPT, url]
        ended = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60)  # noqa: S603 -- our own script
    assert ended.stdout.split() == ["signed", second]
