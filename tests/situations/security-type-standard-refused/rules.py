"""Before api-version 2025-11-01, Azure refuses the security type Standard unless the subscription has registered a feature."""

import json
import re
from collections.abc import Callable

REFUSAL = {
    "error": {
        "code": "BadRequest",
        "message": "securityType Standard needs the feature Microsoft.Compute/UseStandardSecurityType.",
    }
}


def answer(method: str, path: str, body: bytes, forward: Callable) -> tuple:
    if method == "PUT" and "/virtualmachines/" in path.lower():
        kind = json.loads(body).get("properties", {}).get("securityProfile", {}).get("securityType")
        if kind == "Standard" and re.search(r"api-version=([\d-]+)", path)[1] < "2025-11-01":
            return 400, {"Content-Type": "application/json"}, json.dumps(REFUSAL).encode()
    return forward()
