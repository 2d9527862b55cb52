"""The first creation reaches Azure, and the connection ends before the answer. Whatever comes after that goes through."""

from collections.abc import Callable

broken = []


def answer(method: str, path: str, _body: bytes, forward: Callable) -> tuple | None:
    found = forward()
    if method == "PUT" and "/virtualMachines/" in path and not broken:
        broken.append(path)
        return None
    return found
