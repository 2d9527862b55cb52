"""Azure accepts connections and does not answer."""

from collections.abc import Callable


def answer(_method: str, _path: str, _body: bytes, forward: Callable) -> tuple | None:
    return forward(delay=600)
