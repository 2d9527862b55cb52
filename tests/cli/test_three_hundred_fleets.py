"""Plans 300 random fleets in one run from a saved observation, and compares the plans with a brute-force search."""

from __future__ import annotations

import json
import random
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from controller.cli.main import cli
from controller.core.placement import spot_mix
from controller.spec.values import Spot
from providers.base import Priority
from tests.harness import spread_oracle
from tests.harness.builders import D2S, SUBSCRIPTION, a_pool
from tests.harness.spread_oracle import Place

SEED = 20261121
CLASSES = ("Regular", "Spot")
SPEC = """\
apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata: {{name: {name}}}
spec:
  azure: {{subscription: {subscription}, resourceGroup: rg, location: westeurope}}
  replicas: {replicas}
  placement: {{zones: {zones}{cap}}}
  sizes: [Standard_D2s_v5]
{spot}\
  template:
    image: {{publisher: Canonical, offer: ubuntu-24_04-lts, sku: server, version: latest}}
    sshPublicKeys: ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs ops"]
    network:
      subnet: /subscriptions/{subscription}/resourceGroups/rg/providers/Microsoft.Network/virtualNetworks/v/subnets/s
      outbound: natGateway
"""


class GeneratedFleet:
    """A random fleet: its spec, its existing VMs, and which of them are locked."""

    def __init__(self, rng: random.Random, name: str) -> None:
        self.name = name
        self.zones = [str(n) for n in range(1, rng.randint(1, 3) + 1)]
        self.spot = Spot(rng.randint(0, 2), rng.choice([0, 50])) if rng.random() < 0.5 else None
        classes = CLASSES if self.spot else CLASSES[:1]
        self.counts: dict[Place, int] = {
            (klass, zone): rng.randint(0, 3) if klass in classes else 0
            for klass in CLASSES
            for zone in self.zones
        }
        self.members = [place for place, count in self.counts.items() for _ in range(count)]
        rng.shuffle(self.members)
        self.locked = {n for n in range(len(self.members)) if rng.random() < 0.25}
        self.replicas = max(0, len(self.members) + rng.randint(-4, 5))
        enough = max(1, -(-self.replicas // len(self.zones)))
        self.cap = enough + rng.randint(0, 1) if rng.random() < 0.4 else None

    def member_name(self, index: int) -> str:
        return f"{self.name}-{index + 1:06d}"

    def spec(self) -> str:
        spot = self.spot
        lines = (
            f"  spot: {{baseRegular: {spot.base_regular}, "
            f"regularPercentageAboveBase: {spot.regular_percentage_above_base}}}\n"
            if spot
            else ""
        )
        cap = f", maxPerZone: {self.cap}" if self.cap else ""
        return SPEC.format(
            name=self.name,
            subscription=SUBSCRIPTION,
            replicas=self.replicas,
            zones=json.dumps(self.zones),
            cap=cap,
            spot=lines,
        )

    def observation(self) -> dict[str, Any]:
        scope = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/RG/providers"
        return {
            "exists": True,
            "instances": [
                {
                    "name": self.member_name(index),
                    "zone": zone,
                    "faultDomain": None,
                    "size": D2S,
                    "priority": klass,
                    "provisioningState": "Succeeded",
                    "powerState": "running",
                    "owned": True,
                }
                for index, (klass, zone) in enumerate(self.members)
            ],
            "locks": [
                {
                    "level": "CanNotDelete",
                    "scope": f"{scope}/Microsoft.Compute/virtualMachines/{self.member_name(index)}",
                }
                for index in sorted(self.locked)
            ],
        }

    def check(self, made: dict[str, Any]) -> None:
        """Check that no other plan for this fleet is better."""
        change = self.replicas - len(self.members)
        after = self.after(made)
        if change > 0:
            self.check_growth(made, after, change)
        elif change < 0:
            self.check_loss(made, after, -change)
        else:
            assert made["steps"] == []
        assert made["spread"]["skewAfter"] == spread_oracle.skew(after, self.zones)

    def after(self, made: dict[str, Any]) -> dict[Place, int]:
        after = Counter(self.counts)
        for step in made["steps"]:
            if step["verb"] == "create":
                after[step["priority"], step["zone"]] += 1
            for name in step.get("instances", ()):
                index = int(name[-6:]) - 1
                assert index not in self.locked
                after[self.members[index]] -= 1
        return {place: after[place] for place in self.counts}

    def check_growth(self, made: dict[str, Any], after: dict[Place, int], change: int) -> None:
        there = Counter(zone for _, zone in self.members)
        cap = self.cap or 1000
        room = {zone: max(0, cap - there[zone]) for zone in self.zones}
        units = min(change, sum(room.values()))
        present = Counter(klass for klass, _ in self.members)
        wanted = spot_mix.split_by_priority(a_pool(spot=self.spot), present, units)
        assert sum(after.values()) == len(self.members) + units
        assert made["summary"]["blocked"] == change - units
        best = spread_oracle.best_growth(
            self.counts, dict.fromkeys(self.counts, units), wanted, self.zones, room
        )
        assert spread_oracle.score(after, self.zones) == best

    def check_loss(self, made: dict[str, Any], after: dict[Place, int], change: int) -> None:
        free: Counter[Place] = Counter(
            place for index, place in enumerate(self.members) if index not in self.locked
        )
        base = min(self.spot.base_regular, self.replicas) if self.spot else 0
        regular = max(0, spread_oracle.total(self.counts, Priority.REGULAR) - base)
        deletable = min(regular, spread_oracle.total(free, Priority.REGULAR))
        units = min(change, deletable + spread_oracle.total(free, Priority.SPOT))
        target = spot_mix.targets(self.spot, self.replicas)
        room = {place: free[place] for place in self.counts}
        best = spread_oracle.best_loss(self.counts, room, units, self.zones, target, regular)
        assert spread_oracle.loss_score(after, self.zones, target) == best
        assert made["summary"]["blocked"] == change - units


@pytest.fixture(scope="module")
def fleets(tmp_path_factory: pytest.TempPathFactory) -> tuple[list[GeneratedFleet], dict[str, Any]]:
    """Return 300 fleets and the output of one run for all of them."""
    print(f"seed {SEED}")
    rng = random.Random(SEED)
    folder = tmp_path_factory.mktemp("fleets")
    generated = [GeneratedFleet(rng, f"f{number}") for number in range(300)]
    for fleet in generated:
        (folder / f"{fleet.name}.yaml").write_text(fleet.spec(), encoding="utf-8")
    seen = {
        "formatVersion": "1.0",
        "observedAt": "2026-11-21T12:00:00Z",
        "fleets": {fleet.name: fleet.observation() for fleet in generated},
    }
    saved: Path = tmp_path_factory.mktemp("seen") / "obs.json"
    saved.write_text(json.dumps(seen), encoding="utf-8")
    words = ["reconcile", str(folder), "--dry-run", "--observed", str(saved), "-o", "json"]
    result = CliRunner().invoke(cli, words)
    assert result.exit_code == 0, result.stderr
    return generated, json.loads(result.stdout)


@pytest.mark.slow
def test_plans_are_optimal(fleets: tuple[list[GeneratedFleet], dict[str, Any]]) -> None:
    """No plan for 300 fleets is worse than the best one, and the summary of the run is the sum over all fleets."""
    generated, document = fleets
    made = {one["fleet"]: one for one in document["fleets"]}
    assert (document["errored"], len(made)) == (False, 300)
    blocked = {name: len(one["blocked"]) for name, one in made.items()}
    assert document["summary"]["blocked"] == sum(blocked.values())
    for fleet in generated:
        fleet.check({**made[fleet.name], "summary": {"blocked": blocked[fleet.name]}})
