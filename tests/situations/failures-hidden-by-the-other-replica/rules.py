"""Each connection to Azure is dropped."""

from collections.abc import Callable


def answer(_method: str, _path: str, _body: bytes, _forward: Callable) -> tuple | None:
    return None
