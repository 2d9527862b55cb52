"""The roles and Bicep templates of ``deploy/azure``. These tests compare text; ``make bicep`` compiles the templates."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from controller.core.doctor.permissions import NEEDS, ROLE_PARAMETERS
from tests.harness.source_files import ROOT
from tests.providers.azure.test_azure_role import action_of, all_requests

AZURE = ROOT / "deploy" / "azure"
TEMPLATES = sorted(AZURE.glob("*.bicep"))
BRACKETS = {")": "(", "]": "[", "}": "{"}
_MODULE = re.compile(r"(?m)^module (\w+) '([\w-]+\.bicep)'")
_PARAMETER = re.compile(r"(?m)^param (\w+) \w+( =)?")


def actions(role: str) -> list[str]:
    """Return the actions that a role file allows."""
    found: list[str] = json.loads((AZURE / f"{role}.json").read_text())["Actions"]
    return found


def template(name: str) -> str:
    """Return a Bicep file without its comments."""
    return re.sub(r"(?m)^\s*//.*$", "", (AZURE / name).read_text())


def block(text: str, start: int) -> str:
    """Return the text between the first brace after ``start`` and its closing brace."""
    first = text.index("{", start) + 1
    depth = 1
    for index in range(first, len(text)):
        depth += {"{": 1, "}": -1}.get(text[index], 0)
        if depth == 0:
            return text[first:index]
    raise AssertionError(text[start : start + 80])


def test_network_role_cannot_change_networks() -> None:
    """The role for network resource groups only reads and joins, and the operator role allows the same."""
    allowed = actions("network-role")
    assert set(allowed) < set(actions("role"))
    assert all(
        re.fullmatch(r"Microsoft\.Network/.*/(read|join/action|joinIpConfiguration/action)", one)
        for one in set(allowed) - {"Microsoft.Insights/metrics/read"}
    )
    assert "Microsoft.Network/virtualNetworks/subnets/join/action" in allowed


def test_plan_role_allows_only_reads() -> None:
    """The role for pull requests allows exactly the provider's read requests in resource groups."""
    sent = {
        action_of(one)
        for one in all_requests()
        if one.method == "GET" and "/resourcegroups/" in one.path.lower()
    }
    # Only the daemon reads metrics.
    assert sorted(actions("plan-role")) == sorted(sent - {"Microsoft.Insights/metrics/read"})
    assert all(one.endswith("/read") for one in actions("plan-role"))


def test_subscription_role_is_exact() -> None:
    """The role for the subscription allows exactly the requests that the provider sends there. All of them read."""
    sent = {action_of(one) for one in all_requests() if "/resourcegroups/" not in one.path.lower()}
    sent |= next(set(need.actions) for need in NEEDS if "doctor" in need.feature)
    assert sorted(actions("subscription-role")) == sorted(sent)
    assert all(one.endswith("/read") for one in sent)


def test_roles_have_what_features_need() -> None:
    """Each role of the controller has exactly the permissions of its features, and `main.bicep` the parameter that `doctor` names."""
    assert {one.name for one in AZURE.glob("*.json")} == {*ROLE_PARAMETERS, "plan-role.json"}
    for role, parameter in ROLE_PARAMETERS.items():
        needed = {action for need in NEEDS if role in need.roles for action in need.actions}
        assert set(actions(role.removesuffix(".json"))) == needed, role
        assert f"param {parameter.removesuffix('=true')}" in template("main.bicep")
        rows = [
            one
            for one in (ROOT / "docs/reference/permissions.md").read_text().splitlines()
            if f"| [`{role}`]" in one
        ]
        assert parameter in rows[0], role


def test_each_role_file_is_used() -> None:
    """Each role file is loaded by ``permissions.bicep``, which does not define actions itself."""
    text = template("permissions.bicep")
    used = re.findall(r"loadJsonContent\('([\w-]+\.json)'\)", text)
    assert sorted(used) == sorted(path.name for path in AZURE.glob("*.json"))
    assert all("'Microsoft.Compute" not in template(path.name) for path in TEMPLATES)


def test_controller_gets_no_operator_role_for_networks() -> None:
    """In the resource groups of networks, only the network role is assigned to the controller."""
    text = template("permissions.bicep")
    assigned = {
        groups: re.findall(r"roleDefinitionId: (\w+)\.outputs", block(text, found.start()))
        for found in re.finditer(r"for name in (\w+):", text)
        for groups in [found[1]]
    }
    assert assigned["networkResourceGroups"] == ["networkRole"]
    assert assigned["planGroups"] == ["planRole"]


def test_pools_of_networks_need_consent() -> None:
    """Backend pools in the resource groups of networks can be changed only with ``drainLoadBalancers``."""
    text = template("permissions.bicep")
    assert actions("drain-role") == ["Microsoft.Network/loadBalancers/backendAddressPools/write"]
    assert "param drainLoadBalancers bool = false" in template("main.bicep")
    assert "var drainGroups = drainLoadBalancers ? networkResourceGroups : []" in text
    assert text.count("drainRole.outputs") == 1
    assert "drainRole.outputs" in block(text, text.index("for name in drainGroups:"))


def test_locks_need_consent() -> None:
    """Only the role for locks can change locks, and it is assigned only with ``manageLocks``."""
    text = template("permissions.bicep")
    able = [one.stem for one in AZURE.glob("*.json") if "locks/delete" in one.read_text()]
    assert able == ["lock-role"]
    assert all("param manageLocks bool = false" in one for one in (text, template("main.bicep")))
    assert "var lockGroups = manageLocks ? resourceGroups : []" in text
    assert text.count("lockRole.outputs") == 1
    assert "lockRole.outputs" in block(text, text.index("for name in lockGroups:"))


@pytest.mark.parametrize("path", TEMPLATES, ids=lambda path: path.name)
def test_names_are_unique(path: Path) -> None:
    """Roles have different names in each subscription, and assignments for each principal.

    Azure requires unique role names in a tenant, and cannot change the principal of an assignment.
    """
    text = template(path.name)
    for found in re.finditer(r"Microsoft\.Authorization/(\w+)@", text):
        resource = block(text, found.end())
        [name] = re.findall(r"(?m)^  name: (.*)$", resource)
        if found[1] == "roleAssignments":
            assert "principalId" in name
        else:
            assert "subscription()" in name
            assert re.search(r"roleName: .*subscription\(\)", resource)


@pytest.mark.parametrize("path", TEMPLATES, ids=lambda path: path.name)
def test_modules_match_their_calls(path: Path) -> None:
    """Each module gets all its required parameters and no unknown ones, and only existing outputs are used."""
    text = template(path.name)
    for found in _MODULE.finditer(text):
        module = template(found[2])
        declared = dict(_PARAMETER.findall(module))
        call = block(text, found.end())
        given = set(re.findall(r"(?m)^\s+(\w+):", block(call, call.index("params:"))))
        assert given <= set(declared), found[0]
        assert {name for name, default in declared.items() if not default} <= given, found[0]
        outputs = set(re.findall(r"(?m)^output (\w+) ", module))
        assert set(re.findall(rf"\b{found[1]}\.outputs\.(\w+)", text)) <= outputs


@pytest.mark.parametrize("path", TEMPLATES, ids=lambda path: path.name)
def test_brackets_are_closed(path: Path) -> None:
    """Brackets and quotes are closed in order."""
    text = template(path.name)
    assert all(line.count("'") % 2 == 0 for line in text.splitlines())
    open_brackets: list[str] = []
    for character in re.sub(r"'[^']*'", "", text):
        if character in "([{":
            open_brackets.append(character)
        elif character in BRACKETS:
            assert open_brackets.pop() == BRACKETS[character]
    assert open_brackets == []


@pytest.mark.parametrize("name", ["azure.md", "deploy.md", "gitops.md"])
def test_identity_group_exists(name: str) -> None:
    """Each page creates the resource group of the identity before the deployment that needs it."""
    before, deployment = (
        (ROOT / "docs/guides" / name).read_text().split("az deployment sub create", 1)
    )
    group = re.search(r"identityResourceGroup=(\S+)", deployment)
    assert group is not None
    assert f"az group create --name {group[1]} " in before


def test_pull_requests_take_the_subject_prefix() -> None:
    """The subject has `repo:` once, with the prefix that the manual asks GitHub for, and with OWNER/REPO as in earlier versions."""
    assert "--jq .sub_claim_prefix" in (ROOT / "docs" / "guides/gitops.md").read_text()
    subject = "subject: 'repo:${replace(pullRequestRepository, 'repo:', '')}:pull_request'"
    assert subject in template("main.bicep")


def test_lease_storage_allows_no_keys() -> None:
    """The storage account for leases allows neither keys nor public access; the role covers one container."""
    text = template("leases.bicep")
    for line in ("allowSharedKeyAccess: false", "allowBlobPublicAccess: false"):
        assert line in text
    assert "scope: container\n" in block(text, text.index("roleAssignments@"))
