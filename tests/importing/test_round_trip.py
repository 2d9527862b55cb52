"""A fleet that Evenkeel has created is imported: both specs ask for the same VM, or ``import`` has said what differs."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from random import Random
from typing import TYPE_CHECKING, Any

import pytest

from controller.importing.valid_spec import ImportedSpec
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from tests.harness.thorough import one_in
from tests.importing.existing_sets import (
    GROUP,
    KEY,
    MONITOR,
    NETWORK,
    SUBNET,
    SUBSCRIPTION,
    UBUNTU,
    Shop,
)
from tests.importing.test_imported_sets import WINDOWS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.values import Fleet

COMPUTE = f"{GROUP}/providers/Microsoft.Compute"
VAULT = {
    "secretUrl": "https://shop.vault.azure.net/secrets/agent/1",
    "sourceVault": f"{GROUP}/providers/Microsoft.KeyVault/vaults/shop",
}
SCRIPT = {"publisher": "Microsoft.Azure.Extensions", "type": "CustomScript", "typeHandlerVersion": "2.1"}  # fmt: skip
INTERFACE: dict[str, list[Any]] = {
    "networkSecurityGroup": [f"{NETWORK}/networkSecurityGroups/apps"],
    "applicationSecurityGroups": [[f"{NETWORK}/applicationSecurityGroups/web"]],
    "loadBalancerBackendPools": [[f"{NETWORK}/loadBalancers/lb/backendAddressPools/all"]],
    "applicationGatewayBackendPools": [[f"{NETWORK}/applicationGateways/g/backendAddressPools/a"]],
    "acceleratedNetworking": [True, False],
    "ipForwarding": [True],
    "dnsServers": [["10.0.0.53", "10.0.0.54"]],
    "ipv6": [True],
    "publicIp": [{}, {"idleTimeoutMinutes": 9}, {"prefix": f"{NETWORK}/publicIPPrefixes/out"}],
}
DISK: dict[str, list[Any]] = {
    "storageAccountType": ["StandardSSD_LRS", "Premium_LRS", "Premium_ZRS"],
    "caching": ["None", "ReadOnly", "ReadWrite"],
    "deleteOption": ["Detach"],
    "diskEncryptionSetId": [f"{COMPUTE}/diskEncryptionSets/keys"],
}
TEMPLATE: dict[str, list[Any]] = {
    "adminUsername": ["ops"],
    "naming": [{"vm": "vm-{serial}", "host": "host{serial}"}],
    "identity": [{"userAssigned": [f"{GROUP}/providers/Microsoft.ManagedIdentity/userAssignedIdentities/web"]}],
    "userData": [{"inline": "role=web"}],
    "customData": [{"inline": "#cloud-config"}],
    "patching": [{"assessment": "AutomaticByPlatform"}, {"mode": "AutomaticByPlatform", "reboot": "Never", "bypassPlatformSafetyChecksOnUserSchedule": True}],
    "health": [{"protocol": "tcp", "port": 22}, {"protocol": "https", "path": "/up", "states": "Rich", "probes": 3, "gracePeriodSeconds": 60}],
    "terminateNotification": [{"timeoutMinutes": 9}],
    "bootDiagnostics": [{"enabled": False}, {"storageUri": "https://logs.blob.core.windows.net/"}],
    "security": [{"encryptionAtHost": True}, {"type": "TrustedLaunch", "secureBoot": False, "vTpm": True}],
    "overlay": [{"extensionsTimeBudget": "PT30M"}, {"osProfile": {"allowExtensionOperations": False}}, {"scheduledEventsPolicy": {"userInitiatedReboot": {"automaticallyApprove": True}}}],
    "extensions": [
        [MONITOR | {"name": "monitor", "enableAutomaticUpgrade": True, "forceUpdateTag": "2"}],
        [SCRIPT | {"name": "setup", "settings": {"script": "ZWNobyBoaQo="}, "suppressFailures": True}],
        [MONITOR | {"name": "z", "settings": {"apiKey": "Hunter2xyz", "levels": [1, None]}}, SCRIPT | {"name": "a", "protectedSettingsFromKeyVault": VAULT, "provisionAfterExtensions": ["z"]}],
    ],
}  # fmt: skip
SYSTEMS: list[dict[str, Any]] = [
    {"image": UBUNTU, "sshPublicKeys": [KEY]},
    {"image": UBUNTU, "sshPublicKeys": [KEY], "licenseType": "UBUNTU_PRO"},
    {"image": {"id": f"{COMPUTE}/galleries/g/images/web/versions/1.0.0"}, "sshPublicKeys": [KEY]},
    {"image": WINDOWS, "os": "Windows", "timeZone": "UTC", "licenseType": "Windows_Server"},
]
FLEET: dict[str, list[Any]] = {
    "spot": [{"evictionPolicy": "Delete"}, {"maxPrice": 0.5}],
    "tags": [{"team": "shop"}, {"team": "shop", "dbPassword": "Hunter2xyz"}],
    "dataCollectionRules": [[f"{GROUP}/providers/Microsoft.Insights/dataCollectionRules/logs"]],
}
CHOSEN_BY_AZURE = frozenset({"diskSizeGB", "storageAccountType", "enableAcceleratedNetworking"})
"""If the first request leaves one of these open, the second has what Azure chose."""
OF_ONE_VM = re.compile(r"\.tags\.evenkeel-|\.adminPassword$|^vm\.zones")


def some_of(random: Random, choices: dict[str, list[Any]]) -> dict[str, Any]:
    return {
        name: random.choice(values) for name, values in choices.items() if random.random() < 0.4
    }


def random_fleet(random: Random) -> Fleet:
    """Draw specs until one is valid."""
    while True:
        template = some_of(random, TEMPLATE) | random.choice(SYSTEMS)
        template["osDisk"] = some_of(random, DISK | {"sizeGiB": [200]})
        template["dataDisks"] = [
            {"lun": lun, "sizeGiB": 8, **some_of(random, DISK)}
            for lun in range(random.randrange(3))
        ]
        template["network"] = {"subnet": SUBNET, "outbound": "natGateway"} | some_of(
            random, INTERFACE
        )
        second = {"name": "data", "subnet": SUBNET} | some_of(random, INTERFACE)
        template |= some_of(random, {"nics": [[second]]})
        spec = some_of(random, FLEET) | {
            "azure": {"subscription": SUBSCRIPTION, "resourceGroup": "shop-rg", "location": "westeurope"},
            "placement": random.choice([{"zones": ["1", "2"]}, {"faultDomains": "max"}]),
            "replicas": 1,
            "sizes": [random.choice(["Standard_D2s_v5", "Standard_E4s_v5"])],
            "template": template,
        }  # fmt: skip
        head = {"apiVersion": "evenkeel/v1alpha1", "kind": "Fleet", "metadata": {"name": "web"}}
        compiled = compile_specs(
            [SourceFile("web.yaml", json.dumps(head | {"spec": spec}).encode())]
        )
        if not compiled.errors:
            return compiled.fleets[0]


def leaves(value: Any, path: str) -> Iterator[tuple[str, Any]]:
    if not isinstance(value, dict | list):
        yield path, value
        return
    for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
        yield from leaves(inner, f"{path}.{key}") if inner != {} else [(f"{path}.{key}", {})]


def requests_for_next_vm(shop: Shop, fleet: Fleet, replicas: int) -> dict[str, Any]:
    """Create one more VM, with nothing counting as missing. Return the values in its requests by path."""
    fleet = replace(fleet, pools=(replace(fleet.pools[0], replicas=replicas, missing=()),))
    shop.sent.clear()
    for _ in range(5):
        shop.one_pass(ImportedSpec("", fleet, ()))
    found: dict[str, Any] = {}
    for sent in shop.sent:
        name = re.search(rf"/virtualMachines/[^/]*0{replicas}(?:/.*/([^/]+))?$", sent.path)
        if sent.method == "PUT" and name:
            serial = rf"00000{replicas}\b|(?<=web-){replicas}\b|(?<=host){replicas}\b"
            body = json.loads(re.sub(serial, "SERIAL", json.dumps(sent.body)))
            found |= dict(leaves(body, name[1] or "vm"))
    assert found
    return {path: value for path, value in found.items() if not OF_ONE_VM.search(path)}


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(30, range(120)))
def test_each_difference_is_reported(seed: int) -> None:
    """Each value in which the requests for a new VM differ is named in a warning of the import."""
    print("seed", seed)
    shop = Shop()
    before = requests_for_next_vm(shop, random_fleet(Random(seed)), 1)
    imported = shop.imported("web")
    after = requests_for_next_vm(shop, replace(imported.fleet, suspended=False), 2)
    said = " ".join(imported.warnings)
    unreported = {
        path: (before.get(path), after.get(path))
        for path in {*before, *after}
        for name in [path.rpartition(".")[2]]
        if before.get(path) != after.get(path)
        and (path in before or name not in CHOSEN_BY_AZURE)
        and not re.search(rf"\b{re.escape(name)}[\"`]", said)
    }
    assert unreported == {}, said
    assert "Hunter2xyz" not in imported.text + said
