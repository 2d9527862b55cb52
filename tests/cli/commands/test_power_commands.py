"""``evenkeel restart`` and its siblings: one operation on one instance, if enough others serve."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pytest

from controller.cli.handlers.load_specs import read_specs
from controller.cli.handlers.local_actions import writer_of
from controller.cli.output.printer import Printer
from controller.engine.actions.requests import ActionError, ActionRequest, Person
from controller.engine.actions.table import ActionName
from providers.base import PowerOperation
from providers.middleware import Middleware
from tests.cli.commands.running_fleet import PATH, RunningFleet, words

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


def _state(shell: Shell, name: str) -> str:
    rows = shell.run("get", "instances", "web", "--no-headers").out.splitlines()
    return next(row.split()[4] for row in rows if row.startswith(name))


def test_one_vm_is_missing_at_a_time(shell: Shell) -> None:
    """A VM is stopped and recorded; the next one is left alone except with --force, and Azure's refusal is shown."""
    shell.converged(replicas=3)
    stopped = shell.run("stop", "web/web-000001", "--reason", "memory test", "--audit", "a.log")
    assert (stopped.code, stopped.out) == (0, "stop web/web-000001: requested\n")
    trail = (shell.folder / "a.log").read_text(encoding="utf-8")
    assert "stop was requested: memory test" in trail
    assert "evenkeel stop" in trail
    refused = shell.run("restart", "web/web-000002")
    assert refused.code == 1
    assert "without it, 1 of 3 VMs would serve" in " ".join(refused.err.split())
    assert shell.run("restart", "web/web-000002", "--force").code == 0
    assert "another operation is in progress" in words(shell.run("start", "web/web-000001").err)


def test_restarting_vm_is_awaited(shell: Shell) -> None:
    """While one VM restarts, another one is left alone."""
    shell.converged(replicas=3)
    assert shell.run("restart", "web/web-000001").code == 0
    assert shell.run("restart", "web/web-000002").code == 1


def test_check_only(shell: Shell) -> None:
    """With --dry-run, nothing is changed."""
    shell.converged(replicas=3)
    shown = shell.run("redeploy", "web/web-000001", "--dry-run").out
    assert shown.startswith("redeploy web/web-000001: would be accepted\n")
    assert "0 to add, 1 to change, 0 to destroy" in shown
    assert _state(shell, "web-000001") == "Running"


def test_spot_vm_is_not_deallocated(shell: Shell) -> None:
    """A deallocated Spot VM would look evicted, so the command refuses it."""
    shell.converged(replicas=6)
    rows = shell.run("get", "instances", "web", "--no-headers").out.splitlines()
    name = next(row.split()[0] for row in rows if " Spot " in row)
    refused = shell.run("deallocate", f"web/{name}")
    assert refused.code == 1
    assert "looks evicted" in refused.err


def test_mark_is_written_first(shell: Shell) -> None:
    """The scale set records a stop before it is sent; repair then leaves the VM off until it is started."""
    fleet = RunningFleet.create(shell, "repair: {graceMinutes: 1}")
    assert shell.run("stop", "web/web-000001", "--audit", "a.log").code == 0
    assert [one["call"] for one in fleet.intents()] == ["putGroup", "operate"]
    assert "web-000001 is stopped" in words(fleet.reconcile().out)
    assert shell.run("replace", "web/web-000001", "--cancel").code == 0
    assert fleet.work() == [("web-000001", "Stop", "Resting")]
    assert "already sent" in shell.run("stop", "web/web-000001", "--cancel").err
    assert shell.run("start", "web/web-000001").code == 0
    assert fleet.reconcile().code == 0
    assert "already running" in shell.run("start", "web/web-000001").out
    assert fleet.work() == []


def test_floor_is_checked_on_retry(shell: Shell) -> None:
    """If another command stops a VM between the check and the write, the first one checks again and refuses."""
    fleet = RunningFleet.create(shell)
    (spec,) = read_specs([str(shell.folder / PATH)]).fleets
    first = ActionRequest(
        action=ActionName.STOP, person=Person("ana", "user"), instance="web-000001"
    )

    async def stop(composition: Any, request: ActionRequest) -> None:
        writer = writer_of(composition, None, Printer())
        await writer.write(await writer.decide(spec, request))

    with fleet.opened() as direct:

        class Overtaken(Middleware):
            async def on_change(self, change: Any, call_next: Any) -> Any:
                del change
                await stop(direct, replace(first, instance="web-000002"))
                return await call_next()

        with pytest.raises(ActionError, match="web-000001 was not changed: without it, 1 of 3"):
            direct.run(stop(replace(direct, provider=Overtaken(direct.provider)), first))
    assert fleet.work() == [("web-000002", "Stop", "InProgress")]


def test_refused_request_leaves_no_record(shell: Shell) -> None:
    """If the role lacks a right, the error names it and the remedy, and the VM counts as serving again."""
    fleet = RunningFleet.create(shell)
    fleet.use("{failures: [{call: operate, error: forbidden}]}")
    refused = shell.run("restart", "web/web-000001")
    assert refused.code == 69
    assert "Microsoft.Compute/virtualMachines/restart/action" in refused.err
    assert "deploy the templates in deploy/azure again" in words(refused.err)
    assert (fleet.status()["available"], fleet.work()) == (3, [])


def test_lost_answer_keeps_the_record(shell: Shell) -> None:
    """If a request may have arrived, the VM counts as out of service."""
    fleet = RunningFleet.create(shell)
    fleet.use("{failures: [{call: operate, error: outcomeUnknown}]}")
    assert "it is unknown whether" in words(shell.run("restart", "web/web-000001").err)
    assert fleet.work() == [("web-000001", "Restart", "InProgress")]


def test_only_start_needs_no_record(shell: Shell) -> None:
    """While the scale set cannot be written, a VM can be started, and none is stopped."""
    fleet = RunningFleet.create(shell)
    shell.run("stop", "web/web-000001")
    fleet.reconcile()
    fleet.use("{failures: [{call: putGroup, error: forbidden, times: 9}]}")
    assert shell.run("stop", "web/web-000002", "--force").code == 69
    started = shell.run("start", "web/web-000001")
    assert (started.code, started.out) == (0, "start web/web-000001: requested\n")
    assert "the start is not recorded" in started.err
    shell.run("wait", "web", "--for", "jsonpath={.ready}=3")
    assert set(fleet.states().values()) == {"Running"}


def test_restart_waits_for_the_drain(shell: Shell) -> None:
    """With drain in the spec, a restart is only recorded, and passes stop the traffic, restart the VM and restore it."""
    fleet = RunningFleet.create(shell, "drain: {timeoutMinutes: 1}")
    assert shell.run("restart", "web/web-000001", "--dry-run").out.startswith(
        "restart web/web-000001: would be recorded\n"
    )
    assert fleet.work() == []
    assert "It is drained first" in shell.run("restart", "web/web-000001", "--audit", "a.log").out
    assert fleet.reconcile("--audit", "a.log").code == 0
    sent = [one["request"] for one in fleet.intents() if one["call"] != "putGroup"]
    assert [one.get("operation") or ("stop" if one["stop"] else "restore") for one in sent] == [
        "stop",
        "restart",
        "restore",
    ]


def test_recorded_request_is_withdrawn_or_forced(shell: Shell) -> None:
    """Only the same command withdraws a recorded request, and --force sends one without a drain."""
    fleet = RunningFleet.create(shell, "drain: {}")
    shell.run("stop", "web/web-000001")
    assert (
        "There is no request to restart it."
        in shell.run("restart", "web/web-000001", "--cancel").out
    )
    assert shell.run("stop", "web/web-000001", "--cancel").out == "stop web/web-000001: withdrawn\n"
    assert fleet.work() == []
    assert (
        shell.run("stop", "web/web-000001", "--force", "-o", "json").document["result"]
        == "requested"
    )
    assert shell.run("stop", "web/web-000001", "--force", "--cancel").code == 64


def test_drain_lasts_until_it_is_cancelled(shell: Shell) -> None:
    """A drained VM counts as missing, stays drained after a restart, and serves again after --cancel."""
    fleet = RunningFleet.create(shell, "drain: {timeoutMinutes: 1}")
    assert shell.run("drain", "web/web-000001").code == 0
    assert "without it, 1 of 3" in shell.run("drain", "web/web-000002").err
    fleet.reconcile()
    assert shell.run("restart", "web/web-000001").out.startswith(
        "restart web/web-000001: requested\nIt stays drained"
    )
    fleet.reconcile()
    assert fleet.work() == [("web-000001", "Drain", "Resting")]
    assert shell.run("drain", "web/web-000001", "--cancel").code == 0
    assert fleet.reconcile().code == 0
    assert (fleet.status()["available"], fleet.work()) == (3, [])


def test_ended_drain_shows_without_daemon(shell: Shell) -> None:
    """``rollout status`` calls no hook, and shows what it has answered to the last ``reconcile``."""
    fleet = RunningFleet.create(shell, "drain: {timeoutMinutes: 30, hooks: [worker]}")
    shell.write("done.yaml", "hooks: {worker: {command: ['true']}}")
    shell.write("busy.yaml", "hooks: {worker: {command: [sh, -c, 'exit 75']}}")
    assert shell.run("drain", "web/web-000001").code == 0
    shell.run("--config", "done.yaml", "reconcile", PATH, "--until-converged")
    assert fleet.work() == [("web-000001", "Drain", "Resting")]
    assert "be drained" not in shell.run("rollout", "status", "web").out
    shell.run("--config", "busy.yaml", "reconcile", PATH)
    assert fleet.work() == [("web-000001", "Drain", "Draining")]
    assert "being drained" in shell.run("rollout", "status", "web").out


def test_drain_without_effect_is_reported(shell: Shell) -> None:
    """Without a load balancer and hooks, the command says that traffic does not stop."""
    shell.converged(replicas=3)
    assert "its traffic does not stop" in words(shell.run("drain", "web/web-000001").out)


def test_reimage_needs_consent(shell: Shell) -> None:
    """The OS disk is erased only with its own flag, and never under a lock or hold, which a restart ignores."""
    fleet = RunningFleet.create(shell)
    fleet.use("{locks: [{level: CanNotDelete, instance: web-000001}]}")
    shell.run("hold", "web/web-000002", "--owner", "ana")
    assert (
        "CanNotDelete lock"
        in shell.run("reimage", "web/web-000001", "--erase-os-disk", "--force").err
    )
    assert "held by ana" in shell.run("reimage", "web/web-000002", "--erase-os-disk", "--force").err
    assert shell.run("restart", "web/web-000001", "--dry-run").code == 0
    assert "add --erase-os-disk" in shell.run("reimage", "web/web-000003", "--force").err
    assert fleet.work() == []
    assert shell.run("reimage", "web/web-000003", "--erase-os-disk", "--audit", "a.log").code == 0
    assert fleet.intents()[-1]["request"] == {"operation": "reimage"}


def test_quorum_keeps_its_majority(shell: Shell) -> None:
    """One of two voters is not stopped, although another VM would serve."""
    text = (shell.folder / shell.spec(replicas=2)).read_text(encoding="utf-8")
    lines = [one for one in text.splitlines() if "spot:" not in one]
    shell.write(PATH, "\n".join([*lines, "  quorum: {}", ""]))
    assert shell.run("reconcile", PATH, "--until-converged").code == 0
    assert "majority" in shell.run("stop", "web/web-000001").err


def test_stop_outlasts_a_drain(shell: Shell) -> None:
    """Repair does not start a stopped VM after its drain or its replacement is cancelled."""
    fleet = RunningFleet.create(shell, "repair: {graceMinutes: 1}")
    shell.run("stop", "web/web-000001")
    fleet.reconcile()
    for options in ((), ("--cancel",)):
        assert shell.run("drain", "web/web-000001", *options).code == 0
        fleet.reconcile()
        assert fleet.work() == [("web-000001", "Stop", "Resting")]
    shell.run("replace", "web/web-000001")
    assert "stays off until" in shell.run("replace", "web/web-000001", "--cancel").out
    fleet.reconcile()
    assert fleet.work() == [("web-000001", "Stop", "Resting")]
    assert shell.run("stop", "web/web-000001").code == 0
    assert shell.run("start", "web/web-000001", "--dry-run").code == 0


def test_stop_outlasts_overridden_requests(shell: Shell) -> None:
    """A stopped VM stays off if a drain takes the place of its replacement, and is then cancelled."""
    fleet = RunningFleet.create(shell, "repair: {graceMinutes: 1}")
    shell.run("stop", "web/web-000001")
    fleet.reconcile()
    for command in (["replace"], ["drain"], ["drain", "--cancel"]):
        assert shell.run(*command, "web/web-000001").code == 0
    fleet.reconcile()
    assert fleet.work() == [("web-000001", "Stop", "Resting")]


def test_start_withdraws_a_stop_that_waits(shell: Shell) -> None:
    """A VM that is started while its stop waits for the drain keeps running."""
    fleet = RunningFleet.create(shell, "drain: {timeoutMinutes: 1}")
    shell.run("stop", "web/web-000001")
    assert "The request to stop it is withdrawn" in words(shell.run("start", "web/web-000001").out)
    assert fleet.reconcile().code == 0


def test_second_stop_after_a_start_elsewhere(shell: Shell) -> None:
    """A VM that was started in the portal is stopped again, and ``start`` says that only a pass undoes its drain."""
    fleet = RunningFleet.create(shell, "drain: {timeoutMinutes: 1}")
    shell.run("stop", "web/web-000001")
    fleet.reconcile()
    (spec,) = read_specs([str(shell.folder / PATH)]).fleets
    with fleet.opened() as opened:
        opened.run(opened.provider.operate(spec.ref, "web-000001", PowerOperation.START))
        opened.run(opened.clock.sleep(600))
    shell.run("stop", "web/web-000001")
    fleet.reconcile()
    assert fleet.states()["web-000001"] == "Stopped"
    assert "--until-converged" in shell.run("start", "web/web-000001").out


def test_restart_is_reported_as_it_is(shell: Shell) -> None:
    """A pass calls a restart no installation, and a restart that was sent is no change of a later pass."""
    RunningFleet.create(shell, "drain: {timeoutMinutes: 1}")
    shell.run("restart", "web/web-000001")
    said = ""
    while "VM operation" not in said and said.count("Plan:") < 8:
        said += words(shell.run("reconcile", PATH).out)
        with RunningFleet(shell).opened() as opened:
            opened.run(opened.clock.sleep(90))
            assert opened.region is not None
            opened.region.world.changes += 1
    assert ("accepted: 1 backend pool change" in said, "installation" in said) == (True, False)
    assert "accepted: 1 VM operation" in said
    assert "0 to change" in shell.run("reconcile", PATH, "--dry-run").out


def test_failing_hook_is_reported(shell: Shell) -> None:
    """``--until-converged`` warns about a hook that has failed, although the drain went on at its timeout."""
    fleet = RunningFleet.create(shell, "drain: {timeoutMinutes: 1, hooks: [sessions]}")
    shell.write("c.yaml", "hooks: {sessions: {command: [./missing.py]}}")
    fleet.edit("replicas: 3", "replicas: 2")
    ended = shell.run("--config", "c.yaml", "reconcile", PATH, "--until-converged")
    assert ended.code == 0
    assert "warning: web: the last answer about web-000003: hook sessions failed" in words(
        ended.err
    )


def test_stop_in_progress_outlasts_a_replacement(shell: Shell) -> None:
    """A VM that is still stopping stays off when its replacement is withdrawn."""
    fleet = RunningFleet.create(shell, "repair: {graceMinutes: 1}")
    for command in (["stop"], ["replace"], ["replace", "--cancel"]):
        shell.run(command[0], "web/web-000001", *command[1:])
    with fleet.opened() as opened:
        opened.region.clock.advance(120)
        opened.region.world.changes += 1
    fleet.reconcile()
    assert fleet.states()["web-000001"] == "Stopped"


def test_start_needs_no_room_for_a_tag(shell: Shell) -> None:
    """A stopped VM is started although its scale set has 50 tags."""
    fleet = RunningFleet.create(shell)
    assert shell.run("stop", "web/web-000001").code == 0
    fleet.reconcile()
    fleet.change_tags(lambda found: _filled(found, without="evenkeel-leaving"))
    started = shell.run("start", "web/web-000001")
    assert started.out == "start web/web-000001: requested\n", started.err


def _filled(found: dict[str, str], *, without: str) -> dict[str, str]:
    kept = {name: text for name, text in found.items() if name != without}
    return kept | {f"own-{number}": "x" for number in range(50 - len(kept))}


@pytest.mark.parametrize(
    ("request_", "withdrawal"),
    [("replace", "replace --cancel"), ("restart", "restart --cancel"), ("stop", "start")],
)
def test_deferred_request_is_withdrawn(shell: Shell, request_: str, withdrawal: str) -> None:
    """A request can be withdrawn while a scale-in drains its VM, which then serves again if the scale-in is withdrawn too."""
    fleet = RunningFleet.create(shell, "drain: {}")
    assert shell.run(request_, "web/web-000003").code == 0
    scale_in = ("replicas: 3", "replicas: 2\n  scaleIn: {remove: [web-000003]}")
    fleet.edit(*scale_in)
    shell.run("reconcile", PATH)
    assert shell.run(*withdrawal.split(), "web/web-000003").code == 0
    fleet.edit(*reversed(scale_in))
    assert fleet.reconcile("--audit", "a.log").code == 0
    assert {one["call"] for one in fleet.intents()} <= {"putGroup", "setTraffic"}
    assert (fleet.status()["available"], fleet.work()) == (3, [])


def test_request_names_the_ended_quarantine(shell: Shell) -> None:
    """A command says that it ends a quarantine which has not begun."""
    RunningFleet.create(shell)
    assert shell.run("quarantine", "web/web-000001", "--for", "1h").code == 0
    said = words(shell.run("replace", "web/web-000001").out)
    assert "This takes the place of the quarantine of web-000001." in said
