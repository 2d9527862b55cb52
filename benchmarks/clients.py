"""The commands with which Evenkeel, Terraform, az and the Azure SDKs do the tasks of ``comparison``."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from enum import Enum, auto
from functools import partial
from importlib.metadata import version
from pathlib import Path
from typing import TYPE_CHECKING

from benchmarks.running_emulator import BIN, GROUP

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benchmarks.running_emulator import Arm

ROOT = Path(__file__).resolve().parent.parent
_AZ = Path(os.environ.get("AZ_VENV", ROOT / ".venv-az")) / "bin" / "az"
_NODE = ROOT / "tests" / "harness" / "clients" / "node"
_INIT_TERRAFORM = ROOT / "benchmarks" / "terraform" / "init.sh"


class Task(Enum):
    """What a client is asked to do."""

    CREATE = auto()
    READ = auto()
    REPLACE = auto()
    SHRINK = auto()


@dataclass(frozen=True, slots=True)
class Client:
    """``commands`` do one of the ``tasks``, after which there is a given number of VMs.

    ``prepare`` is not measured, and returns the version of the client.
    """

    name: str
    tasks: tuple[Task, ...]
    prepare: Callable[[Arm], str]
    commands: Callable[[Arm, Task, int], Iterator[list[str]]]


def _evenkeel(arm: Arm, task: Task, count: int) -> Iterator[list[str]]:
    text = (ROOT / "specs" / "web.yaml").read_text(encoding="utf-8")
    text = text.replace("replicas: 6", f"replicas: {count}")
    # Like the other clients: Regular VMs without extensions.
    text = re.sub(r"(?m)^  spot:\n(    .*\n)+", "", text)
    text = re.sub(r"(?m)^    health:.*\n", "", text)
    (arm.folder / "web.yaml").write_text(text, encoding="utf-8")
    command = [str(BIN / "evenkeel"), "reconcile", "web.yaml", "--provider", "azure"]
    command += ["--arm-url", arm.url, "--arm-ca", arm.ca_file]
    if task is Task.SHRINK:
        plan = arm.output([*command, "--dry-run"])
        if asked := re.search(r"--approve[ =](\w+)", plan):
            command += ["--approve", asked[1]]
    yield [*command, "--detailed-exitcode" if task is Task.READ else "--until-converged"]


def _prepare_terraform(kind: str, arm: Arm) -> str:
    place = {"URL": arm.url, "CA": arm.ca_file, "SUBSCRIPTION": arm.subscription}
    environment = {**os.environ, **place, "TENANT": arm.tenant}
    printed = subprocess.check_output(
        [_INIT_TERRAFORM, kind], text=True, cwd=arm.folder, env=environment
    )
    arm.variables.update(line.split("=", 1) for line in printed.split("\0") if line)
    found = json.loads(arm.output(["terraform", "version", "-json"]))
    (provider,) = found["provider_selections"].values()
    return f"Terraform {found['terraform_version']}, azurerm {provider}"


def _terraform(arm: Arm, task: Task, count: int) -> Iterator[list[str]]:
    verb = ["plan", "-detailed-exitcode"] if task is Task.READ else ["apply", "-auto-approve"]
    group = f"/subscriptions/{arm.subscription}/resourceGroups/{GROUP}"
    subnet = f"{group}/providers/Microsoft.Network/virtualNetworks/net/subnets/web"
    values = [f"-var=group={GROUP}", f"-var=subnet={subnet}", f"-var=replicas={count}"]
    # With the default of 10 it would create the VMs in five rounds.
    yield ["terraform", *verb, "-parallelism=50", *values]


def _python_sdk(arm: Arm, task: Task, count: int) -> Iterator[list[str]]:
    verbs = {Task.CREATE: "run", Task.READ: "list", Task.REPLACE: "fill", Task.SHRINK: "shrink"}
    place = [arm.url, arm.ca_file, arm.subscription, GROUP, str(count)]
    yield [sys.executable, str(ROOT / "benchmarks" / "plain_sdk.py"), verbs[task], *place]


def _prepare_javascript(arm: Arm) -> str:
    arm.variables["NODE_EXTRA_CA_CERTS"] = arm.ca_file
    package = _NODE / "node_modules" / "@azure" / "arm-compute" / "package.json"
    return f"@azure/arm-compute {json.loads(package.read_text())['version']}"


def _javascript_sdk(arm: Arm, task: Task, count: int) -> Iterator[list[str]]:
    verb = "list" if task is Task.READ else "run"
    yield ["node", str(_NODE / "loop.mjs"), verb, arm.url, arm.subscription, GROUP, str(count)]


def _prepare_az(arm: Arm) -> str:
    """Point az at the emulator, and create its resource group and network."""
    switches = ("INSTANCE_DISCOVERY", "COLLECT_TELEMETRY", "ENCRYPT_TOKEN_CACHE")
    arm.variables.update({f"AZURE_CORE_{name}": "false" for name in switches})
    arm.variables.update(REQUESTS_CA_BUNDLE=arm.ca_file, AZURE_CONFIG_DIR=str(arm.folder / "az"))
    az, group = str(_AZ), ["--resource-group", GROUP]
    login = [az, "login", "--service-principal", "--username", "any", "--password", "any"]
    arm.run(
        [az, "cloud", "register", "--name", "LOCAL", "--endpoint-resource-manager", arm.url],
        [az, "cloud", "set", "--name", "LOCAL"],
        [*login, "--tenant", arm.tenant],
        [az, "group", "create", "--name", GROUP, "--location", "westeurope"],
        [az, "network", "vnet", "create", "--name", "net", "--subnet-name", "web", *group],
    )
    return f"az {json.loads(arm.output([az, 'version']))['azure-cli']}"


def _az(_arm: Arm, task: Task, count: int) -> Iterator[list[str]]:
    az, group = str(_AZ), ["--resource-group", GROUP]
    if task is Task.READ:
        yield [az, "vm", "list", "--output", "none", *group]
        return
    make_set = [az, "vmss", "create", "--name", "web", "--orchestration-mode", "Flexible"]
    yield [*make_set, "--zones", "1", "2", "3", "--platform-fault-domain-count", "1", *group]
    make_vms = [az, "vm", "create", "--vmss", "web", "--image", "Ubuntu2204", *group]
    make_vms += ["--size", "Standard_D2s_v5", "--vnet-name", "net", "--subnet", "web"]
    make_vms += ["--admin-username", "azureuser", "--generate-ssh-keys", "--nsg-rule", "NONE"]
    make_vms += ["--public-ip-address", ""]
    # --count works for one zone.
    for zone in (1, 2, 3):
        share = str((count + 3 - zone) // 3)
        yield [*make_vms, "--name", f"web{zone}", "--zone", str(zone), "--count", share]


_BASICS = (Task.CREATE, Task.READ)
EVENKEEL = Client("Evenkeel", tuple(Task), lambda _: "", _evenkeel)
PYTHON_SDK = Client(
    "Python SDK",
    tuple(Task),
    lambda _: f"azure-mgmt-compute {version('azure-mgmt-compute')}",
    _python_sdk,
)
JAVASCRIPT_SDK = Client("JavaScript SDK", _BASICS, _prepare_javascript, _javascript_sdk)
_TERRAFORM = [
    Client(name, (*_BASICS, Task.SHRINK), partial(_prepare_terraform, kind), _terraform)
    for name, kind in (("Terraform, VMs", "vms"), ("Terraform, scale set", "scale_set"))
]


def installed() -> list[Client]:
    """Return the clients that can run here, and name the others. Installs Terraform if there is micromamba."""
    has_terraform = subprocess.run([_INIT_TERRAFORM], check=False).returncode == 0
    optional = [(one, has_terraform) for one in _TERRAFORM]
    optional.append((JAVASCRIPT_SDK, (_NODE / "node_modules").is_dir()))
    optional.append((Client("az", _BASICS, _prepare_az, _az), _AZ.exists()))
    if missing := [one.name for one, is_there in optional if not is_there]:
        print(f"skipped until make clients installs them: {'; '.join(missing)}", file=sys.stderr)
    return [EVENKEEL, PYTHON_SDK, *(one for one, is_there in optional if is_there)]
