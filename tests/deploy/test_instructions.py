"""The instructions of docs/guides/deploy.md, followed word for word. They end with a managed fleet."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from tests.deploy.bare_system import (
    HERE,
    BareSystem,
    blocks,
    emulated_azure,
    started,
    started_service,
    variables,
)
from tests.deploy.kustomize import render
from tests.harness.fakes.azurite import ACCOUNT, KEY, running_azurite
from tests.harness.source_files import ROOT

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.harness.fakes.azurite import Azurite

pytestmark = pytest.mark.slow

PAGE = ROOT / "docs" / "guides/deploy.md"


@pytest.fixture(name="system")
def _system(tmp_path: Path) -> BareSystem:
    return BareSystem.create(tmp_path)


@pytest.fixture(name="azure")
def _azure(tmp_path: Path) -> Iterator[str]:
    with emulated_azure(tmp_path) as url:
        yield url


def test_systemd(system: BareSystem, azure: str) -> None:
    """After the commands for systemd, the service as defined in its unit manages the fleets in /etc/evenkeel/specs."""
    install, start = blocks(PAGE, "systemd")
    system.run(install)
    installed = [call for call in system.calls if call[0] == "pip"]
    assert installed[0][1:] == [
        "install",
        "--no-deps",
        "--require-hashes",
        "-r",
        "requirements.lock",
    ]
    assert "--no-deps" in installed[1]
    etc = system.root / "etc"
    assert (etc / "evenkeel" / "evenkeel.env").stat().st_mode & 0o077 == 0
    assert all(path.stat().st_mode & 0o007 == 0 for path in (etc / "evenkeel").rglob("*"))
    (etc / "evenkeel" / "evenkeel.env").write_text(f"EVENKEEL_ARM_URL={azure}\n")
    system.run(start)
    assert system.calls[-1] == ["systemctl", "enable", "--now", "evenkeel"]

    with started_service(system) as service:
        assert service.event("pass", fleet="web")["creates"] == 6


def container_environment(
    azure: str, container: dict[str, Any], system: BareSystem
) -> dict[str, str]:
    """Return the variables of a container, from the Dockerfile and the manifests."""
    dockerfile = (ROOT / "Dockerfile").read_text()
    image = re.search(r"^ENV (.*?[^\\])$", dockerfile, re.MULTILINE | re.DOTALL)
    assert image is not None
    found = variables(image[1].replace("\\\n", " "))
    wanted = container["envFrom"][0]["configMapRef"]["name"]
    [settings] = [
        one
        for one in render(system.source / "deploy/kubernetes/overlays/git-sync")
        if one["kind"] == "ConfigMap" and one["metadata"]["name"] == wanted
    ]
    return {**found, **settings["data"], "EVENKEEL_ARM_URL": azure, **HERE}


def lease_url(system: BareSystem, azurite: Azurite, wanted: str) -> str:
    """Create the storage that the documented deployment creates, and return the local URL of ``wanted``."""
    [deployed] = [call for call in system.calls if call[:3] == ["az", "deployment", "sub"]]
    account = dict(one.split("=", 1) for one in deployed if "=" in one)["leaseAccountName"]
    template = (system.source / "deploy" / "azure" / "main.bicep").read_text()
    [name] = re.findall(r"^param leaseContainerName string = '(.*)'", template, re.MULTILINE)
    azurite.container(name)
    prefix = f"https://{account}.blob.core.windows.net/"
    assert wanted.startswith(prefix)
    return f"{azurite.url}/{ACCOUNT}/{wanted.removeprefix(prefix)}"


def test_kubernetes(system: BareSystem, azure: str, tmp_path: Path) -> None:
    """After the commands for Kubernetes, two pods as defined in the manifests share the fleets of the repository."""
    prepare, deploy = blocks(PAGE, "Kubernetes")
    system.run(prepare)
    overlay = replace_placeholders(system)
    system.run(deploy)
    [applied] = [call[3] for call in system.calls if call[:3] == ["kubectl", "apply", "-k"]]
    assert system.source / applied == overlay

    [workload] = [one for one in render(overlay) if one["kind"] == "StatefulSet"]
    [container] = [
        one
        for one in workload["spec"]["template"]["spec"]["containers"]
        if one["name"] == "evenkeel"
    ]
    assert ["docker", "push", container["image"]] in system.calls
    revision = tmp_path / "git" / "0a1b2c3d"
    revision.mkdir(parents=True)
    (revision / "specs").symlink_to(system.source / "specs")
    (tmp_path / "git" / "current").symlink_to(revision)
    arguments = [one.replace("/git/", f"{tmp_path}/git/") for one in container["args"]]
    with running_azurite(tmp_path) as azurite:
        environment = container_environment(azure, container, system)
        environment["EVENKEEL_LEASE"] = lease_url(system, azurite, environment["EVENKEEL_LEASE"])
        environment["AZURE_STORAGE_KEY"] = KEY
        first, second = (
            environment | {"EVENKEEL_STATE_DIR": str(tmp_path / f"evenkeel-{number}")}
            for number in range(2)
        )
        with started(arguments, first, tmp_path) as one:
            assert one.event("pass", fleet="web")["creates"] == 6
            with started(arguments, second, tmp_path) as two:
                assert "the lease" in two.event("waits", fleet="web")["why"]


def replace_placeholders(system: BareSystem) -> Path:
    """Replace the placeholders as the page says. Returns the overlay, in which none is left."""
    section = PAGE.read_text().partition("\n## Kubernetes\n")[2]
    rows = re.findall(r"^\| `(REPLACE-[\w-]+)` \| `(.*?)` \| (.*?) \|$", section, re.MULTILINE)
    assert rows
    for placeholder, file, value in rows:
        path = system.source / "deploy" / "kubernetes" / file
        text = path.read_text()
        assert placeholder in text
        path.write_text(text.replace(placeholder, value.strip("`").replace(" ", "-")))
    overlay = system.source / "deploy" / "kubernetes" / "overlays" / "git-sync"
    assert "REPLACE" not in json.dumps(render(overlay))
    return overlay
