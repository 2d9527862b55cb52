"""The simulated provider passes the provider contract."""

from __future__ import annotations

import pytest

from providers.simulated.provider import SimulatedProvider
from tests.harness.fakes.region_controls import RegionControls
from tests.providers.contract import ProviderContract
from tests.providers.lifecycle_contract import LifecycleContract
from tests.providers.region_setup import an_empty_region


class SimulatedCloud(RegionControls):
    """The simulated provider, with control over its region."""

    def __init__(self) -> None:
        super().__init__(an_empty_region())
        self.provider = SimulatedProvider(self.region)


class TestSimulatedRegion(ProviderContract, LifecycleContract):
    """The provider contract in memory."""

    @pytest.fixture
    def cloud(self) -> SimulatedCloud:
        """A new region."""
        return SimulatedCloud()
