"""Random requests: every response has ARM's format, and the region can still be saved."""

from __future__ import annotations

import re
from random import Random

import pytest

from providers.emulator.services import ROUTES
from providers.simulated.region_file import decode, encode
from tests.harness.fakes.arm_clients import (
    RESOURCE_GROUP,
    SCALE_SET,
    SCALE_SET_FILTER,
    SUBSCRIPTION_ID,
    VM,
    Client,
    a_client_with_scale_set,
    a_scale_set,
    a_scale_set_with_profile,
    a_vm,
)
from tests.harness.thorough import one_in
from tests.providers.region_setup import SUBSCRIPTION

INVALID_VALUES: tuple[object, ...] = (
    None,
    True,
    -1,
    0,
    3.5,
    "",
    "x",
    [],
    {},
    ["1", "2"],
    {"id": None},
    [None],
    [{}],
    10**30,
)
COMPUTE_ROUTES = [
    route for route in ROUTES if "Microsoft.Compute" in route.pattern or "+scope" in route.pattern
]
FILTERS = ("x", "name eq 'a'", SCALE_SET_FILTER, "atScope()", "location eq 'westeurope'", "'")


def damaged(value: object, random: Random) -> object:
    """Replace or remove a few random parts of a value."""
    if random.random() < 0.04:
        return random.choice(INVALID_VALUES)
    if isinstance(value, dict):
        return {
            name: damaged(part, random) for name, part in value.items() if random.random() > 0.02
        }
    if isinstance(value, list):
        return [damaged(part, random) for part in value]
    return value


def path_for(pattern: str, random: Random) -> str:
    """Return a path for this pattern, mostly of existing resources."""
    known = {
        "subscription": [SUBSCRIPTION],
        "group": ["web-rg", "WEB-rg", "other-rg"],
        "name": ["web", "web-000001", "web-000002", f"n{random.randint(0, 9)}"],
        "location": ["westeurope", "nowhere"],
        "+scope": [VM, RESOURCE_GROUP, SUBSCRIPTION_ID, SCALE_SET],
        "member": ["web-000001"],
    }
    return re.sub(r"\{([^}]+)\}", lambda part: random.choice(known.get(part[1], ["x"])), pattern)


def send_something(client: Client, random: Random) -> None:
    """Send one random request, valid or not, and check the format of the response."""
    route = random.choice(COMPUTE_ROUTES)
    body = None
    if route.method in {"PUT", "PATCH", "POST"}:
        bodies = (
            a_vm(),
            a_vm(in_scale_set=False),
            a_scale_set(),
            a_scale_set_with_profile(2),
            {"tags": {"a": "b"}},
        )
        body = damaged(random.choice(bodies), random)
    query = {
        "$filter": random.choice(FILTERS) if random.random() < 0.3 else "",
        "$expand": random.choice(("instanceView", "userData", "x", "")),
    }
    path = path_for(route.pattern, random)
    answer = client.send(
        route.method, path, body, query={name: text for name, text in query.items() if text}
    )
    if answer.status >= 400:
        assert answer.code, path
        assert answer.message, path
    else:
        assert 200 <= answer.status <= 204, path


@pytest.mark.slow
@pytest.mark.parametrize("seed", one_in(4, range(4)))
def test_any_request_is_answered(seed: int) -> None:
    """Hundreds of malformed requests raise no exception, and the region can be saved and loaded."""
    print("seed", seed)
    random = Random(seed)
    client = a_client_with_scale_set(instances=3)
    for _ in range(300):
        send_something(client, random)
        client.wait(random.choice((0, 0, 0, 20, 120)))
    text = encode(client.emulator.region)
    assert encode(decode(text)) == text


@pytest.mark.parametrize("content", [b"{", b'{"location": NaN}', b"\xff", b"[" * 100_000])
def test_invalid_json_is_refused(content: bytes) -> None:
    """A body that is not valid JSON is refused."""
    from providers.emulator.http.errors import ArmError
    from providers.emulator.http.messages import Request

    with pytest.raises(ArmError) as refused:
        Request("PUT", VM, content=content).document()
    assert (refused.value.status, refused.value.code) == (400, "InvalidRequestContent")
