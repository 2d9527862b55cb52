"""Azure takes connections and says nothing."""

from collections.abc import Callable


def answer(_method: str, _path: str, _body: bytes, forward: Callable) -> tuple | None:
    return forward(delay=600)
