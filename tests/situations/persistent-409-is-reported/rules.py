"""The resource group is being deleted, which hangs (a lock, a busy subnet): every creation is refused with 409."""

from collections.abc import Callable

REFUSED = b'{"error": {"code": "ResourceGroupBeingDeleted", "message": "The resource group web-rg is in deprovisioning state and cannot perform this operation."}}'


def answer(method: str, path: str, _body: bytes, forward: Callable) -> tuple | None:
    if method == "PUT" and "/virtualMachines/" in path:
        return 409, {"Content-Type": "application/json"}, REFUSED
    return forward()
