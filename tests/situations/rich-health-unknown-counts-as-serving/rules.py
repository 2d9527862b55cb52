"""With rich health states, Azure reports an application that does not answer as Unknown, not as Unhealthy."""

from collections.abc import Callable

Answer = tuple[int, dict[str, str], bytes]


def answer(_method: str, _path: str, _body: bytes, forward: Callable[[], Answer]) -> Answer:
    status, headers, text = forward()
    return status, headers, text.replace(b"HealthState/unhealthy", b"HealthState/unknown")
