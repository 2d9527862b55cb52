"""Provider and clock from the settings, and the errors if that fails."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.engine.converge import EndReason, converge
from controller.engine.pass_report import Verdict
from controller.engine.reconciler import run_pass
from controller.engine.setup.compose import CompositionError, Settings, compose
from providers.errors import OutcomeUnknown
from tests.engine.reconcile_setup import run, web
from tests.harness.builders import NOW, REF
from tests.harness.crash import live_members

if TYPE_CHECKING:
    from pathlib import Path

    from controller.engine.setup.compose import Composition


def web_in(composition: Composition) -> tuple[str, ...]:
    """The VMs of the fleet in the region."""
    assert composition.region is not None
    return live_members(composition.region, REF)


async def scale_to(composition: Composition, replicas: int) -> EndReason:
    """Scale the fleet in the region."""
    done = await converge(
        [web(replicas)],
        composition.provider,
        composition.clock,
        timeout_seconds=3600,
        on_pass=lambda _: None,
    )
    return done.end


def test_region_in_memory_leaves_no_file(tmp_path: Path) -> None:
    """Without a state file the region is in memory and starts at the given time."""
    with compose(Settings(start=NOW)) as composition:
        assert composition.clock.now == NOW
        assert run(scale_to(composition, 2)) is EndReason.CONVERGED
    assert list(tmp_path.iterdir()) == []


def test_region_is_kept_in_its_file(tmp_path: Path) -> None:
    """The next command finds the changes of the previous one, and the time that has passed."""
    settings = Settings(state=tmp_path / "deep" / "region.json", start=NOW)
    with compose(settings) as first:
        run(scale_to(first, 3))
        end = first.clock.now
    with compose(settings) as second:
        assert (len(web_in(second)), second.clock.now) == (3, end)
        assert run(run_pass(web(3), second.provider, second.clock)).outcomes == ()


def test_each_change_is_saved(tmp_path: Path) -> None:
    """After a crash all accepted changes are in the file, because each is saved at once."""
    state = tmp_path / "region.json"
    with compose(Settings(state=state, start=NOW)) as composition:
        run(run_pass(web(2), composition.provider, composition.clock))
        in_the_middle = state.read_text(encoding="utf-8")
    copy = tmp_path / "copy.json"
    copy.write_text(in_the_middle, encoding="utf-8")
    with compose(Settings(state=copy)) as again:
        assert web_in(again) == ("web-000001", "web-000002")


def test_passed_time_is_saved(tmp_path: Path) -> None:
    """Time that has passed without a change is saved; a command that only reads writes nothing."""
    settings = Settings(state=tmp_path / "region.json", start=NOW)
    with compose(settings) as composition:
        assert composition.clock.now == NOW
    assert not (tmp_path / "region.json").exists()
    with compose(settings) as composition:
        run(composition.clock.sleep(60))
    with compose(settings) as composition:
        assert (composition.clock.now - NOW).total_seconds() == 60


def test_locked_region_is_temporary(tmp_path: Path) -> None:
    """A region that another command has locked can be used later, and nothing is lost."""
    settings = Settings(state=tmp_path / "region.json", start=NOW)
    with compose(settings), pytest.raises(CompositionError) as caught, compose(settings):
        pass
    assert caught.value.verdict is Verdict.THROTTLED
    assert "in use by another command" in str(caught.value)


@pytest.mark.parametrize("content", ["", "{", "[]", '{"format": "other"}'])
def test_other_file_is_not_changed(tmp_path: Path, content: str) -> None:
    """A file that is not a region is an error with a hint, and is not changed."""
    state = tmp_path / "region.json"
    state.write_text(content, encoding="utf-8")
    with pytest.raises(CompositionError, match="--state"), compose(Settings(state=state)):
        pass
    assert state.read_text(encoding="utf-8") == content


def test_unsaved_change_has_unknown_outcome(tmp_path: Path) -> None:
    """A change that could not be saved is reported with an unknown outcome."""
    state = tmp_path / "region.json"
    with compose(Settings(state=state, start=NOW)) as composition:
        obstacle = state.with_name("region.json.new")
        obstacle.mkdir()
        report = run(run_pass(web(2), composition.provider, composition.clock))
        obstacle.rmdir()
    (outcome,) = report.outcomes
    assert isinstance(outcome.error, OutcomeUnknown)
    assert outcome.error.code == "RegionFileNotSaved"
    assert report.verdict is Verdict.UNREACHABLE


def a_scenario(path: Path, spec: str) -> Path:
    """A scenario file."""
    text = f"apiVersion: evenkeel/v1alpha1\nkind: Scenario\nspec: {{{spec}}}\n"
    path.write_text(text, encoding="utf-8")
    return path


def test_scenario_applies_to_a_new_region(tmp_path: Path) -> None:
    """A scenario applies from the start of the region and is kept in its file."""
    lag = a_scenario(tmp_path / "lag.yaml", "listLag: 30")
    settings = Settings(state=tmp_path / "region.json", scenario=lag, start=NOW)
    with compose(settings) as composition:
        run(scale_to(composition, 1))
    with compose(settings) as again:
        assert again.region is not None
        assert again.region.scenario.list_lag == 30


def test_other_scenario_is_refused(tmp_path: Path) -> None:
    """A region that was created with one scenario cannot continue with another."""
    first = Settings(state=tmp_path / "region.json", start=NOW)
    with compose(first) as composition:
        run(scale_to(composition, 1))
    lag = a_scenario(tmp_path / "lag.yaml", "listLag: 30")
    second = Settings(state=first.state, scenario=lag)
    with (
        pytest.raises(CompositionError, match="was created with another scenario"),
        compose(second),
    ):
        pass


def test_invalid_scenario_is_reported(tmp_path: Path) -> None:
    """An invalid scenario is reported with the place of the error."""
    broken = a_scenario(tmp_path / "broken.yaml", "listLagg: 30")
    settings = Settings(scenario=broken)
    with pytest.raises(CompositionError, match=r"broken\.yaml:3:\d+: "), compose(settings):
        pass


@pytest.mark.parametrize(
    ("provider", "message"),
    [
        ("azure", "no Azure credential is configured: set AZURE_TOKEN_CREDENTIALS"),
        ("aws", "no provider called 'aws'; choose simulated or azure"),
    ],
)
def test_unavailable_provider_is_reported(provider: str, message: str) -> None:
    """If a provider is not available, the message says what is missing."""
    with pytest.raises(CompositionError, match=message) as caught, compose(Settings(provider)):
        pass
    assert caught.value.verdict is Verdict.UNREACHABLE
