"""One subscription does not answer: its requests hang. The other one works."""

from collections.abc import Callable


def answer(_method: str, path: str, _body: bytes, forward: Callable) -> tuple | None:
    if "/subscriptions/11111111-" in path:
        return forward(delay=600)
    return forward()
