"""The subscription's security service adds an extension of its own to each VM, and it fails. The VMs stay Succeeded and healthy."""

import json
from collections.abc import Callable

Answer = tuple[int, dict[str, str], bytes]

FAILED = {
    "code": "ProvisioningState/failed/52",
    "level": "Error",
    "message": "onboarding failed: no connection to the service",
}


def answer(method: str, path: str, _body: bytes, forward: Callable[[], Answer]) -> Answer:
    status, headers, text = forward()
    if method != "GET" or status != 200 or "/microsoft.compute/virtualmachines" not in path.lower():
        return status, headers, text
    document = json.loads(text)
    for vm in document.get("value", [document]):
        view = vm.get("properties", {}).get("instanceView", {})
        if "vmHealth" in view:
            view.setdefault("extensions", []).append({"name": "MDE.Linux", "statuses": [FAILED]})
            vm.setdefault("resources", []).append({"id": f"{vm['id']}/extensions/MDE.Linux"})
    return status, headers, json.dumps(document).encode()
