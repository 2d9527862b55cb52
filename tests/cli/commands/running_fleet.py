"""A fleet that exists in the simulated region of a shell, for tests of the commands that change it."""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from controller.cli.handlers.load_specs import read_specs
from controller.cli.handlers.open_provider import composed
from controller.engine.setup.compose import Settings
from providers.base import ScaleSetRequest

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextlib import AbstractContextManager

    from controller.engine.setup.compose import Composition
    from tests.cli.command_line import Ran, Shell

PATH = "specs/web.yaml"
_POOL = "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/net/providers/Microsoft.Network/loadBalancers/l/backendAddressPools/p"


def words(text: str) -> str:
    """Return a text without its line breaks."""
    return " ".join(text.split())


@dataclass(frozen=True, slots=True)
class RunningFleet:
    """The fleet ``web``, with a health probe and a load balancer."""

    shell: Shell

    @classmethod
    def create(cls, shell: Shell, *blocks: str, replicas: int = 3) -> RunningFleet:
        """Create the fleet; each block is a further line of its spec."""
        text = (shell.folder / shell.spec(replicas=replicas)).read_text(encoding="utf-8")
        text += (
            f"      loadBalancerBackendPools: [{_POOL}]\n    health: {{protocol: tcp, port: 80}}\n"
        )
        shell.write(PATH, text + "".join(f"  {one}\n" for one in blocks))
        fleet = cls(shell)
        assert fleet.reconcile().code == 0
        return fleet

    def edit(self, before: str = "sizeGiB: 64", after: str = "sizeGiB: 128") -> None:
        """Edit the spec; by default its template."""
        text = (self.shell.folder / PATH).read_text(encoding="utf-8")
        assert before in text
        self.shell.write(PATH, text.replace(before, after))

    def reconcile(self, *options: str) -> Ran:
        """Make passes until the fleet matches its spec or needs a person."""
        return self.shell.run("reconcile", PATH, "--until-converged", *options)

    def use(self, scenario: str) -> None:
        """Give the region a scenario."""
        file = self.shell.folder / self.shell.scenario(scenario)
        with composed(Settings(provider="simulated", scenario=file)) as new, self.opened() as own:
            assert new.region is not None
            assert own.region is not None
            own.region.use(new.region.scenario)
            own.region.world.changes += 1

    def change_tags(self, change: Callable[[dict[str, str]], dict[str, str]]) -> None:
        """Change the tags of the scale set, as another tool does."""
        [fleet] = read_specs((str(self.shell.folder / PATH),)).fleets
        with self.opened() as own:
            found = own.run(own.provider.observe(fleet.ref, ())).scale_set
            assert found is not None
            request = ScaleSetRequest(found.zones, found.fault_domain_count, change({**found.tags}))
            own.run(own.provider.put_group(fleet.ref, request, etag=found.etag))

    def opened(self) -> AbstractContextManager[Composition]:
        """Open the region, as a command does."""
        return composed(
            Settings(provider="simulated", state=self.shell.folder / ".evenkeel/region.json")
        )

    def status(self) -> Any:
        """Return the JSON of ``rollout status``."""
        return self.shell.run("rollout", "status", "web", "-o", "json").document

    def work(self) -> list[tuple[str, str, str]]:
        """Return the name, action and stage of each VM that is worked on."""
        return [(one["name"], one["action"], one["stage"]) for one in self.status()["instances"]]

    def states(self) -> dict[str, str]:
        """Return the state of each VM."""
        items = self.shell.run("get", "instances", "web", "-o", "json").document["items"]
        return {one["name"]: one["state"] for one in items}

    def intents(self) -> list[Any]:
        """Return the requests in the audit trail ``a.log``."""
        lines = (self.shell.folder / "a.log").read_text(encoding="utf-8").splitlines()
        return [one for one in map(json.loads, lines) if one["kind"] == "intent"]
