"""The list of locks has two pages, and the second is answered with 404."""

import json
import os
from collections.abc import Callable


def answer(method: str, path: str, _body: bytes, forward: Callable) -> tuple | None:
    if method == "GET" and "/locks?" in path:
        if "skiptoken" in path:
            return (
                404,
                {"Content-Type": "application/json"},
                b'{"error": {"code": "NotFound", "message": "The page was not found."}}',
            )
        page = {
            "value": [],
            "nextLink": f"http://127.0.0.1:{os.environ['PORT2']}{path}&$skiptoken=2",
        }
        return 200, {"Content-Type": "application/json"}, json.dumps(page).encode()
    return forward()
