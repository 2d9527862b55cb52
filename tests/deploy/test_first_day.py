"""The commands of docs/guides/azure.md against the emulator, with a substitute for ``az``."""

from __future__ import annotations

import json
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


def commands(*headings: str) -> str:
    return "".join(block for heading in headings for block in blocks(PAGE, heading))


def test_first_fleet(system: BareSystem, arm: Arm) -> None:
    """``doctor`` passes before and after the first fleet, whose one VM then exists in the emulator."""
    (system.root / ".ssh").mkdir()
    (system.root / ".ssh/id_ed25519.pub").write_text(KEY)
    known = f"HOME={system.root} SUBNET_ID={SUBNET} CLIENT_ID={SUBSCRIPTION}\n"
    system.run(known + commands("Sign in", "A first fleet", "An identity for the daemon"))
    assert arm.members == ["web-000001"]


@pytest.mark.skipif(not THOROUGH, reason="waits half a minute; test_selftest.py uses virtual time")
def test_self_test(system: BareSystem, arm: Arm) -> None:
    """Once it is confirmed, the self-test passes, leaves its report, and leaves no VM."""
    system.run(commands("Sign in", "Self-test").rstrip() + " --yes")
    [report] = system.source.glob("selftest-*/report.json")
    assert json.loads(report.read_text())
    assert arm.members == []
