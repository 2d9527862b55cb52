"""Each VM that is asked for by name takes a moment, as it does with Azure: 16 questions at once, and 25 a second allowed."""

from collections.abc import Callable


def answer(method: str, path: str, _body: bytes, forward: Callable) -> tuple | None:
    if method == "GET" and "/virtualmachines/web-" in path.lower():
        return forward(delay=1.7)
    return forward()
