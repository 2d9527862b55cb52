"""Rate limiting of requests: token buckets with Azure's published limits, adjusted to its responses."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from providers.azure.http.rate_limits import Limit, LimitScope, Rates, remaining
from providers.azure.http.request_limits import limits_of, subscription_of
from providers.errors import Throttled
from tests.harness.fakes.fake_arm import NOW, FakeClock, Reply, SentRequest, azure_setup
from tests.providers.azure.arm_documents import a_vm, arm_with
from tests.providers.region_setup import REF, SUBSCRIPTION, a_request, run

LIMIT = Limit("Microsoft.Compute/PutVMSubscriptionMaximum", 100, 10)
SCOPE = LimitScope(SUBSCRIPTION, "westeurope")
VM = f"{REF.resource_group_id}/providers/Microsoft.Compute/virtualMachines"
SET = f"{REF.resource_group_id}/providers/Microsoft.Compute/virtualMachineScaleSets"


@pytest.mark.parametrize(
    ("method", "path", "names"),
    [
        ("PUT", f"{VM}/a", ["subscription-writes", "PutVM"]),
        ("DELETE", f"{VM}/a", ["subscription-deletes", "DeleteVM"]),
        ("POST", f"{VM}/a/deallocate", ["subscription-writes", "DeleteVM"]),
        ("POST", f"{VM}/a/start", ["subscription-writes", "UpdateVM"]),
        ("PATCH", f"{VM}/a", ["subscription-writes", "UpdateVM"]),
        ("GET", VM, ["subscription-reads", "HighCostGet"]),
        ("GET", f"{VM}/a", ["subscription-reads", "LowCostGet"]),
        ("PUT", f"{SET}/a", ["subscription-writes", "CreateVMScaleSet"]),
        ("PATCH", f"{SET}/a", ["subscription-writes", "VMScaleSetActions"]),
        ("DELETE", f"{SET}/a", ["subscription-deletes", "DeleteVMScaleSet"]),
        ("GET", f"{SET}/a", ["subscription-reads", "GetVMScaleSet"]),
        (
            "POST",
            f"{SET}/a/delete",
            ["subscription-writes", "VMScaleSetBatchedVMRequests", "VMScaleSetActions"],
        ),
        ("GET", "/subscriptions/s/providers/Microsoft.Compute/skus", ["subscription-reads"]),
        (
            "GET",
            f"{REF.resource_group_id}/providers/Microsoft.Authorization/locks",
            ["subscription-reads"],
        ),
    ],
)
def test_requests_have_limits(method: str, path: str, names: list[str]) -> None:
    """Each request counts toward ARM's limit for its method and Compute's limit for its operation."""
    limits = [limit.name for limit in limits_of(method, path.upper())]
    short_names = [name.rpartition("/")[2].removesuffix("SubscriptionMaximum") for name in limits]
    assert short_names == names


def test_subscription_ignores_case() -> None:
    """The subscription id is compared without regard to case."""
    assert subscription_of("/Subscriptions/ABC/x") == "abc"
    assert subscription_of("/providers/x") == ""


def test_reserve_is_kept_for_others() -> None:
    """By default a fifth of each limit is reserved for other clients."""
    clock = FakeClock()
    rates = Rates(clock)
    for _ in range(80):
        run(rates.acquire(SCOPE, [LIMIT]))
    assert clock.slept == []
    run(rates.acquire(SCOPE, [LIMIT]))
    assert clock.slept == [pytest.approx(0.1)]


def test_reserve_can_be_zero() -> None:
    """Without a reserve, all but two tokens can be used; these two allow for network delays."""
    clock = FakeClock()
    rates = Rates(clock, reserve=0.0)
    for _ in range(98):
        run(rates.acquire(SCOPE, [LIMIT]))
    assert clock.slept == []
    run(rates.acquire(SCOPE, [LIMIT]))
    assert clock.slept == [pytest.approx(0.1)]


def test_limits_refill_over_time() -> None:
    """A bucket refills over time up to its capacity."""
    clock = FakeClock()
    rates = Rates(clock)
    for _ in range(50):
        run(rates.acquire(SCOPE, [LIMIT]))
    clock.now += timedelta(seconds=2)
    assert rates.tokens(SCOPE, LIMIT) == pytest.approx(70)
    clock.now += timedelta(hours=1)
    assert rates.tokens(SCOPE, LIMIT) == 100


def test_regions_have_separate_limits() -> None:
    """Limits are separate for each region."""
    rates = Rates(FakeClock())
    for _ in range(80):
        run(rates.acquire(SCOPE, [LIMIT]))
    assert rates.tokens(SCOPE, LIMIT) == 20
    assert rates.tokens(LimitScope(SUBSCRIPTION, "northeurope"), LIMIT) == 100


@pytest.mark.parametrize(
    ("number", "tokens"), [("40", 40), ("4000", 100), ("-1", -1), ("many", 100)]
)
def test_headers_only_lower_the_count(number: str, tokens: float) -> None:
    """Azure's number of remaining requests can lower the local count but not raise it."""
    rates = Rates(FakeClock())
    header = {"x-ms-ratelimit-remaining-resource": f"{LIMIT.name};{number}"}
    rates.update(SCOPE, [LIMIT], header)
    assert rates.tokens(SCOPE, LIMIT) == tokens


def test_remaining_requests_are_read() -> None:
    """All forms of the header are read; limits of single resources are ignored."""
    headers = {
        "x-ms-ratelimit-remaining-subscription-writes": "199",
        "x-ms-ratelimit-remaining-resource": (
            "Microsoft.Compute/PutVMSubscriptionMaximum;1499, Microsoft.Compute/PutVMResource;11,"
            "Microsoft.Compute/HighCostGet3Min;159"
        ),
    }
    assert remaining(headers) == {
        "subscription-writes": 199,
        "Microsoft.Compute/PutVMSubscriptionMaximum": 1499,
        "Microsoft.Compute/HighCostGet3Min": 159,
    }


def test_long_waits_are_refused() -> None:
    """A request that would wait more than 30 seconds raises Throttled and uses no token."""
    rates = Rates(FakeClock())
    rates.block(SCOPE, [LIMIT], NOW + timedelta(seconds=31))
    with pytest.raises(Throttled) as refusal:
        run(rates.acquire(SCOPE, [LIMIT]))
    assert refusal.value.until == NOW + timedelta(seconds=31)
    assert rates.tokens(SCOPE, LIMIT) == 100


def test_waiting_requests_queue() -> None:
    """Concurrent requests wait for different tokens."""
    clock = FakeClock()
    rates = Rates(clock)
    rates.update(SCOPE, [LIMIT], {"x-ms-ratelimit-remaining-resource": f"{LIMIT.name};20"})
    waits = []
    for _ in range(3):
        before = clock.now
        run(rates.acquire(SCOPE, [LIMIT]))
        waits.append((clock.now - before).total_seconds())
        clock.now = before
    assert waits == [pytest.approx(0.1), pytest.approx(0.2), pytest.approx(0.3)]


def throttling(header: dict[str, str]) -> Reply:
    """A 429 response of Compute with a Retry-After of 20 seconds."""
    return Reply(429, {"error": {"code": "OperationNotAllowed"}}, {"Retry-After": "20"} | header)


def test_throttled_creations_do_not_delay_lists() -> None:
    """After a 429 for a creation, further creations wait, but lists do not."""
    arm = arm_with(a_vm())

    def answer(sent: SentRequest) -> Reply:
        throttled = sent.method == "PUT" and setup.clock.now == NOW
        return throttling({}) if throttled else arm(sent)

    setup = azure_setup(answer, published_limits=True)
    with pytest.raises(Throttled) as refusal:
        run(setup.provider.create(REF, a_request()))
    assert refusal.value.until == NOW + timedelta(seconds=20)
    run(setup.provider.observe(REF))
    assert setup.clock.slept == []
    run(setup.provider.create(REF, a_request()))
    assert setup.clock.slept == [20]


def test_throttling_affects_the_whole_region() -> None:
    """After a 429 for a creation, all fleets of the same subscription and region wait."""
    arm = arm_with(a_vm())

    def answer(sent: SentRequest) -> Reply:
        throttled = sent.method == "PUT" and setup.clock.now == NOW and "/web-rg/" in sent.path
        return throttling({}) if throttled else arm(sent)

    setup = azure_setup(answer, published_limits=True)
    with pytest.raises(Throttled):
        run(setup.provider.create(REF, a_request()))
    other_region = replace(REF, resource_group="far-rg", name="far", location="northeurope")
    run(setup.provider.create(other_region, a_request("far-000001")))
    assert setup.clock.slept == []
    same_region = replace(REF, resource_group="db-rg", name="db")
    run(setup.provider.create(same_region, a_request("db-000001")))
    assert setup.clock.slept == [20]


def test_limit_of_one_vm_delays_no_others() -> None:
    """A 429 caused by the limit of a single VM does not delay other VMs."""
    arm = arm_with(a_vm())
    policies = "Microsoft.Compute/PutVMSubscriptionMaximum;1400,Microsoft.Compute/PutVMResource;0"

    def answer(sent: SentRequest) -> Reply:
        throttled = sent.method == "PUT" and sent.path.endswith("/web-000001")
        header = {"x-ms-ratelimit-remaining-resource": policies}
        return throttling(header) if throttled else arm(sent)

    setup = azure_setup(answer, published_limits=True)
    with pytest.raises(Throttled) as refusal:
        run(setup.provider.create(REF, a_request()))
    assert refusal.value.until == NOW + timedelta(seconds=20)
    run(setup.provider.create(REF, a_request("web-000002")))
    assert setup.clock.slept == []


@pytest.mark.parametrize("published_limits", [True, False])
def test_used_up_limit_delays_requests(*, published_limits: bool) -> None:
    """A limit that Azure reports as used up delays requests, with or without published limits."""
    arm = arm_with()
    used_up = {"x-ms-ratelimit-remaining-subscription-writes": "0"}

    def answer(sent: SentRequest) -> Reply:
        return throttling(used_up) if setup.clock.now == NOW else arm(sent)

    setup = azure_setup(answer, published_limits=published_limits)
    with pytest.raises(Throttled):
        run(setup.provider.create(REF, a_request()))
    run(setup.provider.create(REF, a_request("web-000002")))
    assert setup.clock.slept == [20]


@pytest.mark.slow
def test_no_waiting_without_published_limits() -> None:
    """Without published limits, requests wait only after a 429."""
    setup = azure_setup(arm_with(), published_limits=False)
    for number in range(300):
        run(setup.provider.create(REF, a_request(f"web-{number:06d}")))
    assert setup.clock.slept == []


@pytest.mark.slow
def test_published_limits_space_out_requests() -> None:
    """With published limits, creations are spaced out after the first 160."""
    setup = azure_setup(arm_with(), published_limits=True)
    for number in range(200):
        run(setup.provider.create(REF, a_request(f"web-{number:06d}")))
    assert sum(setup.clock.slept) == pytest.approx(4.0, abs=0.2)


def test_deletions_do_not_wait() -> None:
    """A deletion raises Throttled instead of waiting, because the locks were read just before."""
    setup = azure_setup(lambda _sent: Reply(429, headers={"Retry-After": "10"}))
    refusals = []
    for _ in range(2):
        with pytest.raises(Throttled) as refusal:
            run(setup.provider.delete(REF, ["web-000001"]))
        refusals.append(refusal.value.code)
    assert refusals[1] == "OwnRateLimit"
    assert len(setup.request_lines) == 1
    assert setup.clock.slept == []


def test_repeated_refusals_block_longer() -> None:
    """If Azure answers 429 again and again with Retry-After 0, the pauses between requests grow."""
    refused = Reply(429, {"error": {"code": "TooManyRequests"}}, {"Retry-After": "0"})
    setup = azure_setup(lambda _sent: refused)
    for _ in range(5):
        with pytest.raises(Throttled):
            run(setup.provider.create(REF, a_request()))
    assert setup.clock.slept == [1, 2, 4, 8]


def test_clock_changes_do_not_block_requests() -> None:
    """After the clock was set back by an hour, a blocked limit still opens after the time that Azure gave."""

    class SetBackClock(FakeClock):
        set_back = timedelta()

        @property
        def elapsed(self) -> float:
            return (self.now - NOW + self.set_back).total_seconds()

    clock = SetBackClock()
    rates = Rates(clock)
    rates.block(SCOPE, [LIMIT], clock.now + timedelta(seconds=20))
    clock.set_back = timedelta(hours=1)
    clock.now -= clock.set_back
    run(rates.acquire(SCOPE, [LIMIT]))
    assert clock.slept == [pytest.approx(20)]
