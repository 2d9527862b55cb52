"""Azure's usage report of the region fails; everything else works."""

from collections.abc import Callable


def answer(_method: str, path: str, _body: bytes, forward: Callable) -> tuple | None:
    if "microsoft.compute/locations/" in path.lower() and "/usages" in path:
        return (
            500,
            {"Content-Type": "application/json"},
            b'{"error": {"code": "InternalServerError", "message": "Encountered internal server error."}}',
        )
    return forward()
