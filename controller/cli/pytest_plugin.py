"""The pytest fixture ``azure_compute``: an emulator of Azure for one test (docs/emulator/clients.md).

pytest loads this file in every run, as the module ``_evenkeel_pytest``. So it imports nothing of Evenkeel until a
test uses the fixture.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from collections.abc import Iterator

    from providers.emulator.azure_compute import AzureCompute

_OPTIONS = ("scenario", "seed", "speed", "skip_waits", "throttle", "strict", "unhelpful")


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line(
        "markers", f"azure_compute({', '.join(_OPTIONS)}): options of the fixture azure_compute"
    )


@pytest.fixture
def azure_compute(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[AzureCompute]:
    """An emulator of Azure Resource Manager with an empty region, on a port of its own."""
    given = _marked(request)
    try:
        from controller.engine.system.clock import WallClock  # noqa: PLC0415 -- only for the fixture
        from providers.emulator.azure_compute import Options, running  # noqa: PLC0415 -- only for the fixture
    except ImportError as error:
        raise pytest.UsageError(
            f"azure_compute cannot import Evenkeel: {error}. Evenkeel's packages are called `controller` "
            "and `providers`. If your project has one of these names, too, start the command `emulator` "
            "as a separate process instead."
        ) from error
    directory = tmp_path_factory.mktemp("azure_compute")
    with running(Options(**given), directory, WallClock().now) as emulator:
        yield emulator


def _marked(request: pytest.FixtureRequest) -> dict[str, Any]:
    """The options of all markers; that of a test wins over that of its class or module."""
    given: dict[str, Any] = {}
    for marker in request.node.iter_markers("azure_compute"):
        if marker.args or marker.kwargs.keys() - set(_OPTIONS):
            raise pytest.UsageError(
                f"the marker azure_compute takes only these keyword arguments: {', '.join(_OPTIONS)}"
            )
        given = {**marker.kwargs, **given}
    if isinstance(given.get("scenario"), str):
        given["scenario"] = request.config.rootpath / given["scenario"]
    return given
