"""Commands share the list of VM sizes through a file in the state directory."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.engine.observe.document_files import DocumentFiles
from providers.azure.http.pipeline import ConnectionOptions, Endpoint
from providers.azure.http.rate_limits import Rates
from providers.azure.provider import AzureProvider
from providers.azure.stored_sizes import StoredSizes
from tests.harness.fakes.emulated_azure import ORIGIN, EmulatedCloud
from tests.providers.region_setup import REF, run

if TYPE_CHECKING:
    from pathlib import Path

    from providers.base import Catalog

pytestmark = pytest.mark.slow


def command(
    cloud: EmulatedCloud, directory: Path, *, name: str = "one", writes: bool = True
) -> tuple[Catalog, bool]:
    """Return the catalog that a new process gets, and whether it has requested the sizes."""
    clock = cloud.region.clock
    provider = AzureProvider(
        Endpoint(ORIGIN),
        ConnectionOptions(Rates(clock, published_limits=False), clock),
        transports=lambda _endpoint: cloud.transport,
        stored_sizes=StoredSizes(
            DocumentFiles(directory), name, lambda: writes, lambda _sizes: True
        ),
    )
    cloud.transport.sent.clear()
    catalog = run(provider.catalog(REF.subscription, REF.location))
    return catalog, any(one.path.endswith("/skus") for one in cloud.transport.sent)


def test_sizes_are_kept_for_half_an_hour(tmp_path: Path) -> None:
    """The next command gets the same sizes without a request, but with the present quota, until they are 30 minutes old."""
    cloud = EmulatedCloud()
    first, _ = command(cloud, tmp_path)
    cloud.advance(29 * 60)
    assert command(cloud, tmp_path) == (first, False)
    cloud.limit_quota(2)
    assert command(cloud, tmp_path)[0].quotas["standardDSv5Family"].limit == 2
    cloud.advance(60)
    assert command(cloud, tmp_path)[1]


def test_unusable_file_is_replaced(tmp_path: Path) -> None:
    """Sizes are read again if the file is damaged or from another cloud."""
    cloud = EmulatedCloud()
    command(cloud, tmp_path)
    (file,) = (tmp_path / "sizes").glob("*.json")
    file.write_bytes(file.read_bytes()[:100])
    assert [command(cloud, tmp_path, name=one)[1] for one in "aab"] == [True, False, True]


def test_sizes_need_no_file(tmp_path: Path) -> None:
    """A command that may not write leaves no file, and one that cannot write still gets the sizes."""
    cloud = EmulatedCloud()
    assert command(cloud, tmp_path, writes=False)[0].sizes
    assert not any(tmp_path.iterdir())
    (tmp_path / "sizes").touch()
    catalog, _ = command(cloud, tmp_path)
    assert (bool(catalog.sizes), catalog.unread) == (True, ())
