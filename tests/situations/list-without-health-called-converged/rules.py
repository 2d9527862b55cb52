"""A list shows only the ids of extensions, and of each instance view the states and the fault domain.

The guest's report, with health and the states of extensions, needs a request for the one VM. Each request is listed in requests.txt.
"""

import json
from collections.abc import Callable
from pathlib import Path

Answer = tuple[int, dict[str, str], bytes]

LISTED = ("statuses", "platformFaultDomain")


def answer(method: str, path: str, _body: bytes, forward: Callable[[], Answer]) -> Answer:
    status, headers, text = forward()
    with Path("requests.txt").open("a", encoding="utf-8") as log:
        log.write(f"{method} {path} {status}\n")
    is_list = path.partition("?")[0].lower().endswith("/microsoft.compute/virtualmachines")
    if method != "GET" or status != 200 or not is_list:
        return status, headers, text
    page = json.loads(text)
    for vm in page["value"]:
        if view := vm.get("properties", {}).get("instanceView"):
            vm["properties"]["instanceView"] = {key: view[key] for key in LISTED if key in view}
        if vm.get("resources"):
            vm["resources"] = [{"id": extension["id"]} for extension in vm["resources"]]
    return status, headers, json.dumps(page).encode()
