"""Rules and vaults as users of the commands see them."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from providers.simulated.world.companions import ServiceFault, ServiceProblem
from tests.cli.commands.test_azure_commands import serving
from tests.features.companions.companion_fleet import RULE, VAULT

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow

FIELDS = f"  dataCollectionRules: [{RULE}]\n  backup: {{vault: {VAULT}, policy: daily}}\n"


def write(shell: Shell, fields: str = FIELDS) -> str:
    name = shell.spec(replicas=2)
    lines = (shell.folder / name).read_text().splitlines(keepends=True)
    return shell.write(name, "".join(one for one in lines if "spot:" not in one) + fields)


def test_requests_reach_arm(shell: Shell) -> None:
    """D1, B1: Over HTTP, each VM gets one association and one protected item, and each request is audited with its reason."""
    with serving() as arm:
        shell.run("reconcile", write(shell, ""), *arm.options())
        arm.emulator.region.clock.advance(300)
        ran = shell.run("reconcile", write(shell), "--audit", "trail", *arm.options())
        arm.emulator.region.clock.advance(300)
        again = shell.run(
            "reconcile", write(shell), "--dry-run", "--detailed-exitcode", *arm.options()
        )
    assert (ran.code, again.code) == (0, 0), ran.err
    sent = [path for method, path in arm.requests if method == "PUT"]
    assert sum("/dataCollectionRuleAssociations/evenkeel-vminsights-" in one for one in sent) == 2
    assert sum("/protectedItems/VM;iaasvmcontainerv2;web-rg;web-00000" in one for one in sent) == 2
    records = [json.loads(line) for line in (shell.folder / "trail").read_text().splitlines()]
    text = json.dumps(records)
    assert (text.count('"AssociationMissing"'), text.count('"BackupMissing"')) == (2, 2)
    assert "Unplanned" not in text
    print(
        shell.run("audit", "show", "--audit", "trail").out, shell.run("audit", "show", "trail").out
    )


def test_single_pass_shows_a_late_failure(shell: Shell) -> None:
    """B4: A backup request that fails after `reconcile` has ended is shown by the next command, until it has succeeded."""
    with serving() as arm:
        region = arm.emulator.region

        def reconcile(*options: str) -> str:
            region.clock.advance(300)
            ran = shell.run("reconcile", write(shell), *options, *arm.options())
            return " ".join(ran.out.split())

        reconcile()
        region.use(
            replace(region.scenario, services=(ServiceFault(ServiceProblem.OPERATION_FAILS),))
        )
        assert "has failed" not in reconcile()
        region.use(replace(region.scenario, services=()))
        said = "vault main has failed for web-000001, web-000002, which is tried again: CloudInternalError"
        assert said in reconcile("--dry-run")
        assert said in reconcile()
        assert "has failed" not in reconcile()


def test_plan_shows_the_changes(shell: Shell) -> None:
    """D2: A plan lists the associations that it adds and removes, as text and as JSON, and counts them as changes."""
    shell.run("reconcile", write(shell, ""), "--until-converged")
    added = shell.run("reconcile", write(shell), "--dry-run", "--detailed-exitcode")
    assert (added.code, added.out.count("AssociationMissing")) == (2, 2)
    shell.run("reconcile", write(shell), "--until-converged")
    ran = shell.run("reconcile", write(shell, ""), "--dry-run", "--detailed-exitcode")
    assert ran.code == 2
    assert "remove the association with data collection rule vminsights" in ran.out
    assert "Plan: 0 to add, 2 to change, 0 to destroy." in ran.out
    (plan,) = shell.run("reconcile", write(shell, ""), "--dry-run", "-o", "json").document["fleets"]
    assert [one["operation"] for one in plan["companions"]] == ["dissociate"] * 2


def test_problem_is_in_the_result(shell: Shell) -> None:
    """D4, B4: A fleet converges although its rule and vault do not exist, and the result names both."""
    scenario = shell.scenario("{services: [{problem: missing}]}")
    ran = shell.run("reconcile", write(shell), "--until-converged", "--scenario", scenario)
    assert ran.code == 0
    assert "! data collection rule vminsights cannot be read" in ran.out
    assert "! backup vault main cannot be read" in ran.out


@pytest.mark.parametrize(
    ("fields", "said"),
    [
        (f"  dataCollectionRules: [{VAULT}]\n", "not the ARM id of a data collection rule"),
        (f"  dataCollectionRules: [{RULE}/../x]\n", "`..` is not a valid name"),
        (f"  dataCollectionRules: [{RULE}, {RULE.upper()}]\n", "duplicate entry"),
        (FIELDS.replace("RecoveryServices", "KeyVault"), "not the ARM id of a Recovery Services"),
        (FIELDS.replace("daily", "../../other"), "is not the name of a backup policy"),
    ],
    ids=range(5),
)
def test_wrong_ids_are_errors(shell: Shell, fields: str, said: str) -> None:
    """An id of another type, or a name that leaves its path, makes the spec invalid."""
    ran = shell.run("validate", write(shell, fields))
    assert ran.code == 1
    assert said in " ".join((ran.out + ran.err).split())


def test_backups_with_rollouts_warn(shell: Shell) -> None:
    """Backups of VMs that are replaced regularly give the warning EK0720."""
    ran = shell.run("validate", write(shell, FIELDS + "  update: {}\n"))
    assert (ran.code, "EK0720" in ran.out + ran.err) == (0, True)


def test_other_groups_must_be_allowed(shell: Shell) -> None:
    """With `--allow-group`, a spec cannot use a rule or a vault in another resource group."""
    allowed = ("--dry-run", "--allow-group", "web-rg", "--allow-group", "net")
    assert shell.run("reconcile", write(shell, ""), *allowed).code == 0
    for line in FIELDS.splitlines(keepends=True):
        assert shell.run("reconcile", write(shell, line), *allowed).code == 1
    assert shell.run("reconcile", write(shell), *allowed, "--allow-group", "ops").code == 0
