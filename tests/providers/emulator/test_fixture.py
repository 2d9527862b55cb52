"""The pytest fixture ``azure_compute``."""

from __future__ import annotations

import asyncio
from datetime import timedelta
from pathlib import Path

import pytest
from azure.mgmt.compute import ComputeManagementClient, aio

from controller.cli.pytest_plugin import azure_compute
from providers.emulator.azure_compute import (
    AzureCompute,
    Options,
    advance,
    answer_without_waiting,
    running,
)
from providers.emulator.http.messages import Request
from providers.simulated.scenario_file import ScenarioError
from tests.harness.fakes.arm_clients import a_client, a_scale_set, a_vm
from tests.providers.emulator.templates import (
    DEPLOYMENT,
    a_network_resource,
    a_nic_resource,
    a_template,
    deploy,
    deployment_properties,
)

__all__ = ["azure_compute"]

pytestmark = pytest.mark.slow

TEMPLATE = a_template(a_network_resource(), a_nic_resource())


def test_waits_are_skipped(azure_compute: AzureCompute) -> None:
    """The creation of a VM takes its time on the region's clock, and one poll."""
    before, requests = azure_compute.advance(0), []
    with azure_compute.client(ComputeManagementClient, raw_request_hook=requests.append) as compute:
        poller = compute.virtual_machines.begin_create_or_update(
            "web-rg", "a", a_vm(in_scale_set=False)
        )
        assert poller.result().provisioning_state == "Succeeded"
    assert [one.http_request.method for one in requests] == ["PUT", "GET", "GET"]
    assert azure_compute.advance(0) - before > timedelta(seconds=10)


def test_asynchronous_client(azure_compute: AzureCompute) -> None:
    """A client from an ``aio`` module gets a credential that fits."""

    async def create() -> str | None:
        async with azure_compute.client(aio.ComputeManagementClient) as compute:
            sets = compute.virtual_machine_scale_sets
            return (
                await (await sets.begin_create_or_update("a", "web", a_scale_set())).result()
            ).name

    assert asyncio.run(create()) == "web"


def test_invalid_scenario(azure_compute: AzureCompute, tmp_path: Path) -> None:
    """An unknown field of a scenario is named."""
    options, now = Options(scenario={"capacty": []}), azure_compute.advance(0)
    with (
        pytest.raises(ScenarioError, match=r"spec\.capacty: unknown field"),
        running(options, tmp_path, now),
    ):
        pass


def test_deployments_need_no_polls() -> None:
    """One advance of the clock, or one poll, finishes a deployment with several stages."""
    advanced, polled = a_client(), a_client()
    deploy(advanced, TEMPLATE)
    advance(advanced.emulator, 60)
    assert deployment_properties(advanced)["provisioningState"] == "Succeeded"
    deploy(polled, TEMPLATE)
    path, headers = f"{DEPLOYMENT}/operationStatuses/1", {"authorization": "Bearer any"}
    request = Request("GET", path, {"api-version": "2022-09-01"}, headers)
    assert answer_without_waiting(polled.emulator, request).body == {"status": "Succeeded"}
