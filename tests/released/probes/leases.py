"""Leases in Azure Storage, which processes of two versions share during an upgrade."""

from __future__ import annotations

import hashlib
import json
import uuid
from typing import TYPE_CHECKING, Any

from azure.storage.blob import ContainerClient

from tests.cli.command_line import Shell
from tests.harness.fakes.azurite import KEY, running_azurite

if TYPE_CHECKING:
    from pathlib import Path


def leases(release: Path) -> dict[str, Any]:
    """Reconcile beside blobs of the release: while it holds their leases, and after it gave them back."""
    blobs = json.loads((release / "stored/leases.json").read_text())
    shell = Shell(release / "stored/fleets")
    command = ("reconcile", "specs", "--state", "region.json", "--lease")
    with running_azurite(release) as azurite:
        address = azurite.container("leases")
        with ContainerClient.from_container_url(address, credential=KEY) as container:
            held = [
                container.upload_blob(name, b"", metadata=metadata).acquire_lease(
                    lease_id=_lease_id(name, blobs)
                )
                for name, metadata in blobs.items()
            ]
            refused = shell.run(*command, address, env={"AZURE_STORAGE_KEY": KEY})
            unchanged = metadata_of(container) == blobs
            for lease in held:
                lease.release()
            done = shell.run(*command, address, env={"AZURE_STORAGE_KEY": KEY})
            now = metadata_of(container)
    holder = next(iter(blobs.values()))
    return {
        "held": {
            "exit code": refused.code,
            "blobs unchanged": unchanged,
            "error names the holder": holder["host"] in refused.err
            and holder["pid"] in refused.err,
        },
        "free": {
            "exit code": done.code,
            "blobs taken": [name for name in blobs if now.get(name) != blobs[name]],
            "new blobs": sorted({*now} - {*blobs}),
        },
    }


def _lease_id(name: str, blobs: dict[str, Any]) -> str:
    """The id with which the release holds a blob. Since 0.2.0, processes publish claims and share the leases of shards."""
    has_claims = any(blob.startswith("claims/") for blob in blobs)
    holder = "shared" if has_claims and name.startswith("shards/") else "released"
    return str(uuid.UUID(hashlib.sha256(f"{holder} {name}".encode()).hexdigest()[:32]))


def metadata_of(container: ContainerClient) -> dict[str, dict[str, str]]:
    """The metadata of each blob of a container, by its name."""
    return {one.name: one.metadata for one in container.list_blobs(include=["metadata"])}
