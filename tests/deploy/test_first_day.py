"""The commands of docs/guides/azure.md against the emulator, with a substitute for ``az``."""

from __future__ import annotations

import re
import shlex
import shutil
from typing import TYPE_CHECKING

import pytest

from tests.cli.commands.test_azure_commands import serving
from tests.deploy.bare_system import BareSystem, blocks
from tests.docs.pages import DOCS
from tests.harness.preloaded_program import preloaded
from tests.harness.thorough import THOROUGH
from tests.importing.existing_sets import GROUP, KEY, SUBNET, SUBSCRIPTION, Shop

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from tests.cli.commands.test_azure_commands import Arm

pytestmark = pytest.mark.slow

PAGE = DOCS / "guides/azure.md"


@pytest.fixture(name="arm")
def _arm() -> Iterator[Arm]:
    """An emulator with a network, and with the groups that the page creates with ``az``."""
    with serving() as arm:
        shop = Shop(arm.emulator)
        names = re.findall(r"^az group create --name (\S+)", PAGE.read_text(), re.MULTILINE)
        groups = [f"/subscriptions/{SUBSCRIPTION}/resourceGroups/{name}" for name in names]
        for group in (GROUP, *groups):
            shop.send("PUT", group, {"location": "westeurope"}, "2022-09-01")
        yield arm


@pytest.fixture(name="system")
def _system(tmp_path: Path, arm: Arm) -> BareSystem:
    """A system without specs, on which Evenkeel talks to the emulator."""
    system = BareSystem.create(tmp_path)
    shutil.rmtree(system.source / "specs")
    program = system.root / "programs" / "evenkeel"
    settings = f"LC_ALL=C.UTF-8 EVENKEEL_ARM_URL={arm.url}"
    program.write_text(f'#!/bin/sh\n{settings} exec {shlex.join(preloaded())} "$@"\n')
    program.chmod(0o755)
    return system


def test_first_day(system: BareSystem, arm: Arm) -> None:
    """Every command succeeds, and the one VM of the first fleet is all that remains.

    The self-test waits for half a minute, so only a thorough run includes it; ``test_selftest.py`` runs it in virtual time.
    """
    (system.root / ".ssh").mkdir()
    (system.root / ".ssh/id_ed25519.pub").write_text(KEY)
    [sign_in], [self_test] = blocks(PAGE, "Sign in"), blocks(PAGE, "Self-test")
    commands = [
        f"HOME={system.root} SUBNET_ID={SUBNET} CLIENT_ID={SUBSCRIPTION}",
        sign_in,
        *([f"{self_test.rstrip()} --yes"] if THOROUGH else []),
        *blocks(PAGE, "A first fleet"),
        *blocks(PAGE, "An identity for the daemon"),
    ]
    system.run("\n".join(commands))
    assert arm.members == ["web-000001"]
    assert len(list(system.source.glob("selftest-*/report.json"))) == THOROUGH
