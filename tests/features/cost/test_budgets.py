"""Budgets by label and paid sizes, for fleets whose passes run at the same time."""

from __future__ import annotations

import asyncio
import json
from collections import Counter
from decimal import Decimal
from typing import TYPE_CHECKING, Any

import pytest

from controller.cli.config.config_file import read_config
from controller.cli.main import cli
from controller.core.acceptance.selector import parse_selector
from controller.core.cost.policy import CostBudget, CostPolicy, PaidSize
from controller.core.cost.usage import usage_of
from controller.engine.observe.cost import CostKeeper
from controller.engine.reconciler import reconcile_once
from controller.engine.services import Services
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from providers.errors import Forbidden
from tests.features.cost.priced import OTHER, PRICES, SMALL, PricedFleet
from tests.features.waves.test_quarantine import request_quarantine
from tests.harness import running_fleet as running
from tests.harness.builders import NOW

if TYPE_CHECKING:
    from pathlib import Path

    from controller.spec.values import Fleet

pytestmark = pytest.mark.slow
SHOP = CostPolicy((CostBudget(parse_selector("team=shop"), "team=shop", Decimal(5)),))


class Cloud(running.SimulatedProvider):
    """Lets other passes run during each read, and refuses to show the fleets in ``hidden``."""

    hidden: frozenset[str] = frozenset()

    async def observe(self, ref: Any, *more: Any, **named: Any) -> Any:
        await asyncio.sleep(0)
        if ref.name in self.hidden:
            raise Forbidden("AuthorizationFailed", "no access")
        return await super().observe(ref, *more, **named)


class Fleets:
    """Several fleets in one region, and the process that manages them."""

    def __init__(self, policy: CostPolicy) -> None:
        self.region = running.SimulatedRegion.fresh(NOW, seed=1)
        self.cloud = Cloud(self.region)
        self.policy = policy
        self.specs: dict[str, Fleet] = {}
        self.blocked: dict[str, list[str]] = {}

    def want(self, name: str, replicas: int, team: str = "shop", **spec: Any) -> None:
        azure = {
            "subscription": running.SUBSCRIPTION,
            "resourceGroup": "web-rg",
            "location": "westeurope",
        }
        fields = {
            "azure": azure,
            "replicas": replicas,
            "sizes": [SMALL],
            "template": running.template(),
        }
        document = {
            "apiVersion": "evenkeel/v1alpha1",
            "kind": "Fleet",
            "metadata": {"name": name, "labels": {"team": team}},
            "spec": {**fields, "placement": {"zones": ["1", "2", "3"]}, **spec},
        }
        (self.specs[name],) = compile_specs(
            [SourceFile("a.yaml", json.dumps(document).encode())]
        ).fleets

    def run(self, *names: str) -> None:
        """Make three passes in a new process, over some fleets or all."""
        services = Services(prices=PRICES, costs=CostKeeper(self.policy, self.specs.values))
        fleets = [self.specs[name] for name in names or self.specs]
        for _ in range(3):
            self.region.clock.advance(240)
            for one in asyncio.run(
                reconcile_once(fleets, self.cloud, self.region.clock, services=services)
            ):
                assert (one.incident, one.violations) == (None, ())
                self.blocked[one.fleet] = [each.detail for each in one.plan.blocked]

    def sizes(self, name: str) -> Counter[str]:
        return Counter(one.size for one in self.region.listed(self.specs[name].ref))

    @property
    def counts(self) -> dict[str, int]:
        return {name: self.sizes(name).total() for name in self.specs}


def test_shared_budget() -> None:
    """Fleets that start at once share a budget, one of another team is not limited, and a scale-in frees its part."""
    fleets = Fleets(SHOP)
    for name, team in (("web", "shop"), ("api", "shop"), ("lab", "science")):
        fleets.want(name, 4, team)
    fleets.run()
    assert fleets.counts == {"web": 4, "api": 1, "lab": 4}
    words = "6 USD an hour with 4 of other fleets, and the budget for team=shop is 5"
    assert fleets.blocked["api"][0].endswith(words)
    fleets.want("web", 2)
    fleets.run()
    assert fleets.counts == {"web": 2, "api": 3, "lab": 4}


def test_lost_vm_keeps_its_part() -> None:
    """A fleet that waits for the budget does not take the part of another's lost VM, also in a new process."""
    fleets = Fleets(SHOP)
    fleets.want("web", 4)
    fleets.want("api", 4)
    fleets.run()
    fleets.region.delete_one(fleets.specs["web"].ref, running.vm(1))
    fleets.run("api")
    assert fleets.counts == {"web": 3, "api": 1}
    fleets.run()
    assert fleets.counts == {"web": 4, "api": 1}


def test_unreadable_fleet() -> None:
    """While another fleet of the budget cannot be read, a lost VM is replaced and none is added."""
    fleets = Fleets(SHOP)
    fleets.want("web", 2)
    fleets.want("api", 1)
    fleets.run()
    fleets.cloud.hidden = frozenset({"api"})
    fleets.region.delete_one(fleets.specs["web"].ref, running.vm(1))
    fleets.want("web", 3)
    fleets.run("web")
    assert fleets.counts == {"web": 2, "api": 1}
    assert fleets.blocked["web"][0].endswith("cannot be checked: api cannot be read")


def test_paid_sizes() -> None:
    """Two fleets that start at once use exactly the paid VMs of their region before their preferred size."""
    paid = (PaidSize(OTHER, "westeurope", 4), PaidSize(OTHER, "eastus", 9))
    fleets = Fleets(CostPolicy(paid=paid))
    for name in ("web", "api"):
        fleets.want(name, 3, sizes=[SMALL, OTHER])
    fleets.run()
    assert (fleets.sizes("web"), fleets.sizes("api")) == ({OTHER: 3}, {OTHER: 1, SMALL: 2})
    fleets.region.delete_one(fleets.specs["web"].ref, running.vm(1))
    fleets.run()
    assert fleets.sizes("web") == {OTHER: 3}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("budgets: 40", "`budgets` needs a list"),
        ("budgets: [40]", "needs a mapping"),
        ("budgets: [{match: a=b}]", "needs `maxHourlyCost`"),
        ("budgets: [{match: '=', maxHourlyCost: 1}]", "is not a label selector"),
        ("budgets: [{match: '', maxHourlyCost: 0}]", "needs a number above 0"),
        ("budgets: [{match: '', maxHourlyCost: 4 USD}]", "needs a number above 0"),
        ("paid: [{size: D2s_v5, region: eastus, count: 1}]", "needs the name of a size"),
        ("paid: [{size: Standard_D2s_v5, region: eastus, cont: 1}]", "unknown setting `cont`"),
    ],
)
def test_invalid_settings(tmp_path: Path, text: str, message: str) -> None:
    """Each mistake in the config file gives one error."""
    (tmp_path / "config.yaml").write_text(text)
    (error,) = read_config(tmp_path / "config.yaml", cli).diagnostics
    assert message in error.message


def test_quarantine_and_lost_vm() -> None:
    """Other fleets count a VM in quarantine in addition to the part of a lost VM."""
    web = PricedFleet(9)
    web.missing = 1
    request_quarantine(web, running.vm(1), hours=2)
    web.until(lambda: web.last.observed.quarantined and web.last.converged, 20)
    web.lose(running.vm(2))
    assert usage_of(PRICES, web.fleet, web.preview().observed).amount == 4


def test_paid_size_that_a_spec_has_dropped() -> None:
    """VMs that still run with a paid size count, also if their spec no longer has that size."""
    fleets = Fleets(CostPolicy(paid=(PaidSize(OTHER, "westeurope", 2),)))
    fleets.want("web", 2, sizes=[OTHER])
    fleets.run()
    fleets.want("web", 2)
    fleets.want("api", 2, sizes=[SMALL, OTHER])
    fleets.run()
    assert (fleets.sizes("web"), fleets.sizes("api")) == ({OTHER: 2}, {SMALL: 2})
