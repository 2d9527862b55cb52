"""The stores of earlier templates: in memory, in files, and in blobs of Azurite."""

from __future__ import annotations

import asyncio
import json
import stat
from dataclasses import fields, replace
from typing import TYPE_CHECKING

import pytest

from controller.engine.observe.document_files import DocumentFiles
from controller.engine.observe.template_stores import DocumentTemplateStore, MemoryTemplateStore
from controller.engine.setup.leases import LeaseSettings, documents_beside_leases
from controller.spec.values import PoolVersion, SizeChoice, Template
from providers.azure.leases import AzureLeases, LeaseAccess
from providers.errors import NotFound, Rejected, Transient
from providers.leases import LeaseAddress
from tests.engine.lease.lease_contract import ANN, SECONDS, A
from tests.harness.builders import REF
from tests.harness.fakes.azurite import KEY

if TYPE_CHECKING:
    from pathlib import Path

    from controller.engine.services import TemplateStore
    from providers.leases import DocumentStore
    from tests.harness.fakes.azurite import Azurite

DOCUMENT = {"z": [1, 1.0, True, None, 2**70, 0.1], "a": {"userData": "pässword \ud800\n{name}"}}
OLD = PoolVersion(
    Template(DOCUMENT, "v1:a", "Windows", ("/id/A",), "v1:b", ("v0:c",)),
    (SizeChoice("Standard_D2s_v5", 2, 3),),
)
NEW = PoolVersion(Template({}, "v1:d"), ())


async def keeps_templates(store: TemplateStore) -> None:
    assert await store.read(REF) == ()
    await store.write(REF, [NEW])
    await store.write(REF, [OLD, NEW])
    # The text also shows the order of keys, and the difference between 1, 1.0 and True.
    assert repr(await store.read(replace(REF, name=REF.name.upper()))) == repr((OLD, NEW))
    assert await store.read(replace(REF, resource_group="other")) == ()
    await store.write(REF, [])
    await store.write(REF, [])
    assert await store.read(REF) == ()


def test_memory_and_files_keep_templates(tmp_path: Path) -> None:
    """What was written last for a scale set is read exactly, in any letter case of its id."""
    asyncio.run(keeps_templates(MemoryTemplateStore()))
    asyncio.run(keeps_templates(DocumentTemplateStore(DocumentFiles(tmp_path))))
    assert list(tmp_path.glob("templates/*.json")) == []


def test_example_has_all_fields() -> None:
    """No field of the example has its default, so that one that is not stored is noticed."""
    for value in (OLD, OLD.template, OLD.sizes[0]):
        assert [one.name for one in fields(value) if getattr(value, one.name) == one.default] == []


def written(directory: Path) -> tuple[DocumentTemplateStore, Path]:
    store = DocumentTemplateStore(DocumentFiles(directory))
    asyncio.run(store.write(REF, [OLD]))
    (file,) = directory.glob("templates/[!.]*")
    return store, file


def test_file_is_private(tmp_path: Path) -> None:
    """Only the owner can read the file, and git ignores it, also in a directory that existed before."""
    _, file = written(tmp_path)
    assert [stat.S_IMODE(one.stat().st_mode) for one in (file, file.parent)] == [0o600, 0o700]
    assert (file.parent / ".gitignore").read_text() == "*\n"


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ('"formatVersion": 1', '"formatVersion": 2', "newer version of Evenkeel, in format 2"),
        ('"formatVersion": 1', '"formatVersion": "1"', "are damaged"),
        ("Windows", "Linux", "are damaged"),
        ("]}}", "", "are damaged"),
    ],
)
def test_unreadable_file_is_kept(tmp_path: Path, old: str, new: str, words: str) -> None:
    """A damaged file or one of a newer version is an error with its path, and is not overwritten or deleted."""
    store, file = written(tmp_path)
    content = file.read_text().replace(old, new)
    file.write_text(content)
    for work in (store.read(REF), store.write(REF, [NEW]), store.write(REF, [])):
        with pytest.raises(Rejected, match=words) as caught:
            asyncio.run(work)
        assert str(file) in caught.value.message
    assert file.read_text() == content


def test_unusable_directory_is_not_empty(tmp_path: Path) -> None:
    """If the file cannot be read, that is an error and not an empty result."""
    (tmp_path / "templates").write_text("")
    with pytest.raises(Transient, match=r"cannot read .*: Not a directory"):
        asyncio.run(DocumentTemplateStore(DocumentFiles(tmp_path)).read(REF))


def test_format_is_stable(tmp_path: Path) -> None:
    """The name and the keys of the file are those that other versions look for."""
    _, file = written(tmp_path)
    document = json.loads(file.read_text())
    assert (file.name, document["sha256"][:12]) == (
        "web-092a18f273cbc0e90db2afa5.json",
        "b9b556cce0db",
    )


def blobs(address: str) -> DocumentStore:
    settings = LeaseSettings(address, "run", environment={"AZURE_STORAGE_KEY": KEY})
    return documents_beside_leases(settings)


@pytest.mark.slow
@pytest.mark.parametrize("folder", ["", "team"])
def test_blobs_beside_leases(azurite: Azurite, folder: str) -> None:
    """Blobs keep templates for another process, and the list of leases has all leases and no template."""
    address = f"{azurite.container(f'templates{folder}')}/{folder}"
    first, second = blobs(address), blobs(address)
    leases = AzureLeases(LeaseAddress.parse(address), LeaseAccess(key=KEY), call_seconds=30)
    names = ["claims/00/a-1", "processes/a", "shards/63"]

    async def story() -> None:
        try:
            await keeps_templates(DocumentTemplateStore(first))
            await DocumentTemplateStore(first).write(REF, [OLD])
            assert await DocumentTemplateStore(second).read(REF) == (OLD,)
            assert await leases.list_leases() == []
            for name in names:
                await leases.acquire(name, ANN, token=A, seconds=SECONDS)
            assert [one.name for one in await leases.list_leases()] == names
        finally:
            for one in (first, second, leases):
                await one.close()

    asyncio.run(story())


@pytest.mark.slow
def test_missing_container_is_not_empty(azurite: Azurite) -> None:
    """A container that does not exist is an error and not an empty result."""
    documents = blobs(f"{azurite.url}/devstoreaccount1/nowhere")

    async def story() -> None:
        try:
            await DocumentTemplateStore(documents).read(REF)
        finally:
            await documents.close()

    with pytest.raises(NotFound, match="container"):
        asyncio.run(story())


def test_invalid_address_fails_when_used() -> None:
    """An address that is not that of a container is an error of the first read."""
    store = DocumentTemplateStore(blobs("nonsense"))
    with pytest.raises(Rejected, match="not the address of a blob container"):
        asyncio.run(store.read(REF))
