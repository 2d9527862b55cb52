"""A daemon in virtual time whose fleets follow metrics from real files."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Any

from controller.cli.config.config_file import read_config
from controller.cli.main import cli
from controller.engine.metric_sources.sampler import MetricSettings
from tests.engine.daemon.service_setup import run_service
from tests.harness.fakes.daemon_process import write_spec

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from tests.engine.daemon.service_setup import Script, ServiceSetup


CONFIG = """\
metrics:
  cpu: {file: "cpu-{fleet}.json"}
  requests: {file: "requests-{fleet}.json"}
  busy: {file: "busy-{fleet}.json", perMember: true}
  monitor: {azureMonitor: "{set}", metric: Requests, aggregation: Total}
"""


def autoscaled(directory: Path, more: str = "", name: str = "web", **targets: float) -> None:
    """Write the spec of a fleet with 2 to 20 members. ``more`` has further fields, each followed by a comma."""
    write_spec(directory / "specs", name, 0)
    metrics = ", ".join(f"{{name: {one}, targetPerMember: {n}}}" for one, n in targets.items())
    block = f"autoscale: {{minReplicas: 2, maxReplicas: 20, {more} metrics: [{metrics}]}}"
    path = directory / "specs" / f"{name}.yaml"
    path.write_text(path.read_text().replace("replicas: 0", block))


def run_sampled[T](
    directory: Path, script: Script[T], config: str = CONFIG, **more: Any
) -> tuple[ServiceSetup, T]:
    """Run a daemon with the metrics of a config file. It observes idle fleets only every ten minutes."""
    (directory / "config.yaml").write_text(config)
    read = read_config(directory / "config.yaml", cli)
    assert read.metrics is not None
    assert not read.diagnostics
    more = {"resync_seconds": 600.0, "heartbeat_seconds": 120.0, **more}
    return run_service(directory, script, metrics=MetricSettings(read.metrics), **more)


def publish(setup: ServiceSetup, fleet: str = "web", **values: float | dict[str, float]) -> None:
    """Write the files of these metrics, with the present time."""
    for name, value in values.items():
        document = {"members" if isinstance(value, dict) else "value": value}
        text = json.dumps({**document, "time": setup.host.now.isoformat()})
        (setup.directory / f"{name}-{fleet}.json").write_text(text)


async def publish_for(
    setup: ServiceSetup,
    minutes: float,
    until: Callable[[], bool] = lambda: False,
    **values: float | dict[str, float],
) -> float:
    """Publish values every 15 seconds for some minutes, or until a condition holds. Return the minutes that have passed."""
    started = setup.host.elapsed
    while setup.host.elapsed - started < minutes * 60 and not until():
        publish(setup, "web", **values)
        await setup.host.sleep(15)
    return (setup.host.elapsed - started) / 60


def members(setup: ServiceSetup, fleet: str = "web") -> list[str]:
    """The VMs of a fleet at its last observation."""
    state = setup.service.store.view().fleet(fleet)
    report = state.last_plan_report if state else None
    return [one.name for one in report.observed.members] if report and report.observed else []


def count(setup: ServiceSetup, fleet: str = "web") -> int:
    """The count that the last pass has decided."""
    report = setup.state(fleet).last_plan_report
    assert report is not None
    return report.decisions[""].count


def condition(setup: ServiceSetup, name: str, fleet: str = "web") -> str:
    """Status, reason and message of a condition."""
    one = next(one for one in setup.state(fleet).conditions if one.type == name)
    return f"{one.status} {one.reason}: {one.message}"


def events(setup: ServiceSetup, *reasons: str) -> list[str]:
    """The messages of the events of ``web`` with these reasons."""
    return [one.event.message for one in setup.events("web") if one.event.reason in reasons]
