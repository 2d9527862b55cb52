"""The Azure provider passes the provider contract with the emulated ARM."""

from __future__ import annotations

import pytest

from tests.harness.fakes.emulated_azure import EmulatedCloud
from tests.providers.contract import ProviderContract
from tests.providers.lifecycle_contract import LifecycleContract

pytestmark = pytest.mark.slow


class TestAzureAdapter(ProviderContract, LifecycleContract):
    """The provider contract over ARM."""

    @pytest.fixture
    def cloud(self) -> EmulatedCloud:
        """A new region behind a new emulator."""
        return EmulatedCloud()
