"""Azure accepts the deletion (202), and its operation fails a moment later: the VM stays, and the operation says why."""

import os
from collections.abc import Callable

HERE = f"http://127.0.0.1:{os.environ['PORT2']}/subscriptions/00000000-0000-0000-0000-000000000000/providers/Microsoft.Compute/locations/westeurope/operations/42?api-version=2024-07-01"
FAILED = b'{"status": "Failed", "error": {"code": "OperationNotAllowed", "message": "Disk web-000003_OsDisk_1 is being exported and cannot be deleted. End the export (SAS access) first."}}'


def answer(method: str, path: str, _body: bytes, forward: Callable) -> tuple | None:
    place = path.partition("?")[0].lower()
    if (method == "POST" and place.endswith("/web/delete")) or (
        method == "DELETE" and "/virtualmachines/" in place
    ):
        return 202, {"Location": HERE, "Azure-AsyncOperation": HERE}, b""
    if place.endswith("/operations/42"):
        return 200, {"Content-Type": "application/json"}, FAILED
    return forward()
