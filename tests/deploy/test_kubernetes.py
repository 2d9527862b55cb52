"""The Kubernetes manifests, as kustomize renders them: schema, security settings, selectors and options."""

from __future__ import annotations

import copy
import re
import shutil
from pathlib import Path
from typing import Any

import kubernetes_validate  # type: ignore[import-untyped]  # it ships no types
import pytest
from click.testing import CliRunner

from controller.cli.commands.emulator import DEFAULT_PORT
from controller.cli.commands.emulator import command as emulator
from controller.cli.commands.run import command
from tests.deploy.kustomize import Manifest, render
from tests.harness.source_files import ROOT

KUBERNETES = ROOT / "deploy" / "kubernetes"
OVERLAYS = sorted(path.name for path in (KUBERNETES / "overlays").iterdir())
SETTINGS = (
    KUBERNETES / "base" / "settings.env",
    ROOT / "Dockerfile",
    ROOT / "deploy" / "systemd" / "evenkeel.service",
)


def of_kind(kind: str, overlay: str) -> list[Manifest]:
    return [one for one in render(KUBERNETES / "overlays" / overlay) if one["kind"] == kind]


def workload(overlay: str) -> Manifest:
    [found] = of_kind("StatefulSet", overlay)
    return found


def pod(overlay: str) -> dict[str, Any]:
    spec: dict[str, Any] = workload(overlay)["spec"]["template"]["spec"]
    return spec


@pytest.mark.slow
@pytest.mark.parametrize("overlay", OVERLAYS)
def test_manifests_match_the_schema(overlay: str) -> None:
    """All resources of all overlays match the Kubernetes schema and have no unknown fields."""
    newest = kubernetes_validate.latest_version()
    for one in render(KUBERNETES / "overlays" / overlay):
        kubernetes_validate.validate(one, newest, strict=True)


@pytest.mark.slow
def test_unknown_field_is_found() -> None:
    """The same check reports an unknown field."""
    found = copy.deepcopy(workload(OVERLAYS[0]))
    found["spec"]["replica"] = 2
    with pytest.raises(kubernetes_validate.ValidationError):
        kubernetes_validate.validate(found, kubernetes_validate.latest_version(), strict=True)


@pytest.mark.slow
@pytest.mark.parametrize("overlay", OVERLAYS)
def test_containers_are_restricted(overlay: str) -> None:
    """Containers run without privileges, with a read-only root file system and a memory limit."""
    assert pod(overlay)["securityContext"]["runAsNonRoot"] is True
    for container in pod(overlay)["containers"]:
        context = container["securityContext"]
        assert context["allowPrivilegeEscalation"] is False
        assert context["readOnlyRootFilesystem"] is True
        assert context["capabilities"] == {"drop": ["ALL"]}
        assert "memory" in container["resources"]["limits"]


@pytest.mark.parametrize("overlay", OVERLAYS)
def test_only_the_controller_gets_the_identity(overlay: str) -> None:
    """All containers except that of Evenkeel are excluded from workload identity."""
    metadata = workload(overlay)["spec"]["template"]["metadata"]
    skipped = metadata.get("annotations", {}).get("azure.workload.identity/skip-containers", "")
    names = {container["name"] for container in pod(overlay)["containers"]}
    assert names - set(skipped.split(";")) == {"evenkeel"}


@pytest.mark.parametrize("overlay", OVERLAYS)
def test_selectors_match_the_pods(overlay: str) -> None:
    """Service, disruption budget and network policies select the pods."""
    labels = workload(overlay)["spec"]["template"]["metadata"]["labels"].items()
    selectors = [one["spec"]["selector"] for one in of_kind("Service", overlay)]
    selectors += [
        one["spec"]["selector"]["matchLabels"] for one in of_kind("PodDisruptionBudget", overlay)
    ]
    selectors += [
        one["spec"]["podSelector"]["matchLabels"] for one in of_kind("NetworkPolicy", overlay)
    ]
    assert len(selectors) >= 3
    assert all(selector.items() <= labels for selector in selectors)


@pytest.mark.parametrize("overlay", OVERLAYS)
def test_mounts_have_volumes(overlay: str) -> None:
    """Each mount has a volume, and the specs are in one of the mounts."""
    volumes = {volume["name"] for volume in pod(overlay)["volumes"]}
    [container] = [one for one in pod(overlay)["containers"] if one["name"] == "evenkeel"]
    mounts = {mount["mountPath"]: mount["name"] for mount in container["volumeMounts"]}
    assert set(mounts.values()) <= volumes
    assert any(Path(container["args"][1]).is_relative_to(mount) for mount in mounts)


@pytest.mark.parametrize("overlay", OVERLAYS)
def test_pods_do_not_share_a_state_directory(overlay: str) -> None:
    """Each pod has a volume and a directory of its own for its state, so all replicas can run at once."""
    claims = workload(overlay)["spec"]["volumeClaimTemplates"]
    assert [claim["metadata"]["name"] for claim in claims] == ["state"]
    [container] = [one for one in pod(overlay)["containers"] if one["name"] == "evenkeel"]
    [mount] = [one for one in container["volumeMounts"] if one["name"] == "state"]
    assert mount["subPathExpr"] == "$(POD_NAME)"


def test_base_works_without_persistent_volumes() -> None:
    """Without the component ``persistent-state``, the pods belong to a Deployment and keep their state in an emptyDir."""
    kinds = {one["kind"] for one in render(KUBERNETES / "base")}
    assert "Deployment" in kinds
    assert "StatefulSet" not in kinds


def test_dns_caches_can_be_reached() -> None:
    """The network policy allows DNS at the link-local addresses of caches on the node, and nothing else there."""
    [policy] = of_kind("NetworkPolicy", "configmap")
    dns, https, _ = policy["spec"]["egress"]
    blocks = {one["ipBlock"]["cidr"] for one in dns["to"] if "ipBlock" in one}
    assert blocks == {"169.254.20.10/32", "169.254.10.0/24"}
    assert {one["port"] for one in dns["ports"]} == {53}
    assert https["to"][0]["ipBlock"]["except"] == ["169.254.0.0/16"]


@pytest.mark.parametrize("overlay", ["configmap", "git-sync"])
def test_replicas_reach_each_other(overlay: str) -> None:
    """Each pod advertises its own address, and the network policy lets pods connect to that of another."""
    [container] = [one for one in pod(overlay)["containers"] if one["name"] == "evenkeel"]
    own = {"fieldRef": {"fieldPath": "status.podIP"}}
    assert {"name": "EVENKEEL_ADVERTISE_ADDRESS", "valueFrom": own} in container["env"]
    peers = {"podSelector": workload(overlay)["spec"]["selector"]}
    for direction, side in (("ingress", "from"), ("egress", "to")):
        policies = (one["spec"] for one in of_kind("NetworkPolicy", overlay))
        rules = [rule for one in policies for rule in one.get(direction, ())]
        [rule] = [one for one in rules if peers in one.get(side, ())]
        assert rule["ports"] == [{"protocol": "TCP", "port": "http"}]


def test_service_variables_are_no_settings() -> None:
    """In a pod, EVENKEEL_PORT can be the address of a service called evenkeel. The emulator ignores it."""
    with CliRunner(env={"EVENKEEL_PORT": "tcp://10.0.12.7:80"}).isolation():
        assert emulator.make_context("emulator", []).params["port"] == DEFAULT_PORT
    with CliRunner(env={"EVENKEEL_PORT": "8080"}).isolation():
        assert emulator.make_context("emulator", []).params["port"] == 8080


@pytest.mark.parametrize("path", SETTINGS, ids=lambda path: path.name)
def test_settings_are_options(path: Path) -> None:
    """Each EVENKEEL_ variable that is set belongs to an option of ``evenkeel run``."""
    known = {str(option.envvar) for option in command.params if option.envvar}
    used = set(re.findall(r"\b(EVENKEEL_\w+)=", path.read_text(encoding="utf-8")))
    assert used
    assert used - known == set()


def test_git_sync_can_use_ssh() -> None:
    """The git-sync sidecar runs as the user of its image, because ssh refuses to run as one that is not in /etc/passwd."""
    [sidecar] = [one for one in pod("git-sync")["containers"] if one["name"] == "git-sync"]
    assert (pod("git-sync")["securityContext"] | sidecar["securityContext"])["runAsUser"] == 65533


@pytest.mark.slow
def test_component_mounts_hooks(tmp_path: Path) -> None:
    """With the component for hooks, the pod has the config file at its default path."""
    overlay = shutil.copytree(KUBERNETES, tmp_path / "copy") / "overlays" / "configmap"
    file = overlay / "kustomization.yaml"
    file.write_text(
        file.read_text().replace("components:", "components:\n  - ../../components/hooks")
    )
    resources = render(overlay)
    [found] = [one for one in resources if one["kind"] == "StatefulSet"]
    kubernetes_validate.validate(found, kubernetes_validate.latest_version(), strict=True)
    spec = found["spec"]["template"]["spec"]
    mounts = {one["mountPath"]: one["name"] for one in spec["containers"][0]["volumeMounts"]}
    [volume] = [one for one in spec["volumes"] if one["name"] == mounts["/etc/evenkeel"]]
    [config] = [one for one in resources if one["metadata"]["name"] == volume["configMap"]["name"]]
    assert config["data"]["config.yaml"].startswith("hooks:")
