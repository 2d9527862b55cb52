"""Azure does not keep the custom data of a VM. A reimage of a managed OS disk must bring the same data again."""

import json
from collections.abc import Callable

created = {}
REFUSAL = {
    "error": {
        "code": "BadRequest",
        "message": "A reimage needs the custom data with which the VM was created.",
    }
}


def answer(method: str, path: str, body: bytes, forward: Callable) -> tuple:
    resource = path.partition("?")[0].lower()
    sent = json.loads(body) if body else {}
    if method == "PUT" and "osProfile" in sent.get("properties", {}):
        created[resource] = sent["properties"]["osProfile"].get("customData")
    given = sent.get("osProfile", {}).get("customData")
    if resource.endswith("/reimage") and given != created[resource.removesuffix("/reimage")]:
        return 400, {"Content-Type": "application/json"}, json.dumps(REFUSAL).encode()
    return forward()
