"""The functions by which a program for version 0.2.0 asks for actions."""

from __future__ import annotations

import json
from contextlib import chdir
from datetime import timedelta
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from controller.cli.handlers.fleet_context import context_of, dry_pass
from controller.cli.handlers.load_specs import read_specs
from controller.cli.handlers.local_actions import CommandOptions
from controller.cli.options.definitions import ProviderOptions
from controller.cli.options.recording import RecordingOptions
from controller.cli.output.exit_codes import CommandError
from controller.cli.output.printer import Printer
from controller.core.model.tags import HOLD, QUARANTINE, ROLLOUT_PAUSE
from controller.core.rollout.control import Command
from controller.engine.actions.requests import Person
from controller.engine.actions.table import ActionName
from controller.spec.values import Action
from tests.cli.commands.running_fleet import PATH, RunningFleet

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.core.context.planning_context import PlanningContext
    from tests.cli.command_line import Shell

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::DeprecationWarning")]
FIRST, SECOND, THIRD = (("web", f"web-00000{number}") for number in (1, 2, 3))
OPTIONS = {
    "paths": (PATH,),
    "source": ProviderOptions(),
    "printer": Printer(output="json"),
    "recording": RecordingOptions("a test", Path("a.log"), Path(".evenkeel")),
}


def old(name: str) -> Any:
    """Return a class or function by its name in version 0.2.0, which must warn."""
    module, _, member = f"controller.{name}".rpartition(".")
    with pytest.warns(DeprecationWarning, match=member):
        return getattr(import_module(module), member)


def run(module: str, function: str, request: str, **fields: object) -> None:
    """Call an entry function with its request, and expect success."""
    asked = old(f"cli.{module}.{request}")(**OPTIONS, **fields)
    assert old(f"cli.{module}.{function}")(asked) == 0


def observed_context(fleet: RunningFleet) -> PlanningContext:
    """Return the facts of the fleet as they are now."""
    [spec] = read_specs((PATH,)).fleets
    with fleet.opened() as region:
        return context_of(spec, region.run(dry_pass(spec, region)))


@pytest.fixture
def fleet(shell: Shell) -> Iterator[RunningFleet]:
    """A fleet with rollouts in the working directory."""
    with chdir(shell.folder):
        yield RunningFleet.create(shell, "update: {}", replicas=11)


def test_old_entry_functions_act(fleet: RunningFleet) -> None:
    """Each entry function changes the region or the spec as its command does."""
    hold = ("change.hold_instance", "hold_instance", "HoldRequest")
    run(*hold, instance=FIRST, owner="ana", seconds=3600)
    assert fleet.intents()[-1]["request"]["tags"][HOLD].startswith("owner=ana;until=")
    run(*hold, instance=FIRST, cancel=True, force=True, program="release")
    assert not any(one.hold for one in observed_context(fleet).observed.members)

    run(
        "change.power_operation",
        "operate",
        "PowerRequest",
        action=Action.STOP,
        instance=FIRST,
        force=True,
    )
    run(
        "change.request_replacement",
        "request_replacement",
        "ReplacementRequest",
        instances=(SECOND,),
    )
    records = observed_context(fleet).disruption_records
    assert (records[FIRST[1]].action, records[SECOND[1]].action) == (Action.STOP, Action.REPLACE)

    run(
        "change.quarantine_instance",
        "quarantine",
        "QuarantineRequest",
        instance=THIRD,
        seconds=60,
        force=True,
    )
    assert QUARANTINE in observed_context(fleet).observed.scale_set.tags
    run(
        "change.change_rollout",
        "change_rollout",
        "RolloutRequest",
        fleet="web",
        action=Command.PAUSE,
    )
    assert observed_context(fleet).observed.scale_set.tags[ROLLOUT_PAUSE].startswith("all;")

    options = CommandOptions(**OPTIONS)
    for paused in (True, False):
        assert old("cli.actions.fleet_actions.set_paused")(options, "web", paused=paused) == 0
        assert observed_context(fleet).fleet.suspended is paused

    scale = ("actions.scale_fleet", "scale_fleet", "ScaleRequest")
    with pytest.raises(CommandError, match="use one of"):
        run(*scale, fleet="web")
    run(*scale, fleet="web", replicas=0)
    assert observed_context(fleet).fleet.replicas == 0
    token = fleet.shell.run("approve", "web").err.split()[-1]
    assert old("cli.actions.fleet_actions.approve")(options, "web", token) == 0
    assert token in Path(PATH).read_text(encoding="utf-8")
    run(*scale, fleet="web", minimum=12, seconds=3600, owner="bob", yes=True)
    assert "bob" in observed_context(fleet).observed.scale_set.tags["evenkeel-replicas"]


def test_old_helpers_give_their_results(
    fleet: RunningFleet, capsys: pytest.CaptureFixture[str]
) -> None:
    """A form becomes an override with its sentence and warning, a quarantine becomes tags, and documents keep their keys."""
    context = observed_context(fleet)
    end = (context.now + timedelta(hours=1)).replace(second=0, microsecond=0)
    form = {"replicas": "0", "pool": "", "until": f"{end:%Y-%m-%dT%H:%M}"}
    asked = old("web.actions.forms.request_of")(
        ActionName.SCALE, "web", Person("ana", "token"), form
    )
    module = "engine.actions.count_override"
    pool, override = old(f"{module}.override_for")(asked, context)
    assert (override.replicas, override.until, override.owner) == (0, end, "ana")
    assert old(f"{module}.sentence")(pool, override).startswith("sets an override: 0 VMs until")
    [warning] = old(f"{module}.warnings")(context, pool, override)
    assert "No further approval" in warning

    request = old("cli.change.quarantine_instance.QuarantineRequest")(
        **OPTIONS, instance=FIRST, seconds=60, force=True
    )
    tags = old("cli.change.quarantine_instance.new_tags")(request, context)
    assert (
        old(f"{module}.with_tags")(context.observed, tags).scale_set.tags[QUARANTINE]
        == tags[QUARANTINE]
    )

    document = old("web.api.list_document")([{"name": "web"}], end)
    old("cli.change.instance_checks.print_outcome")(
        Printer(output="json"), "done", ["a note"], document
    )
    assert json.loads(capsys.readouterr().out) == {
        "apiVersion": "evenkeel/v1alpha1",
        "kind": "List",
        "at": f"{end:%Y-%m-%dT%H:%M:%SZ}",
        "items": [{"name": "web"}],
        "notes": ["a note"],
    }
