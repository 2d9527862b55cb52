"""A plan that is saved does not rest on the list of scale sets, which may be outdated."""

from __future__ import annotations

from copy import deepcopy
from typing import TYPE_CHECKING

import pytest

from providers.azure.scale_set_lists import MIN_CALLS
from tests.cli.commands.test_azure_commands import Recorder, serving

if TYPE_CHECKING:
    from providers.emulator.http.messages import Reply, Request
    from tests.cli.command_line import Shell

pytestmark = pytest.mark.slow


class LaggingList(Recorder):
    """Shows each scale set in lists as it was when it was first read."""

    def __init__(self) -> None:
        super().__init__()
        self._rows: dict[str, object] = {}

    def record(self, request: Request, _url: str, reply: Reply) -> None:
        head, _, name = request.path.rpartition("/")
        if request.method != "GET" or reply.status != 200 or not isinstance(reply.body, dict):
            return
        if head.endswith("/virtualMachineScaleSets"):
            self._rows.setdefault(name, deepcopy(reply.body))
        elif name == "virtualMachineScaleSets":
            reply.body["value"] = list(self._rows.values())


def test_saved_plan_can_be_applied(shell: Shell) -> None:
    """While the list lacks the last change of a scale set, a new plan for many fleets is not rejected as outdated."""
    names = [f"web{number:02}" for number in range(2 * MIN_CALLS)]
    with serving(LaggingList) as arm:

        def reconcile(*words: str) -> None:
            ran = shell.run("reconcile", *words, *arm.options())
            assert ran.code == 0, ran.err

        for name in names:
            file = shell.folder / shell.spec(name, replicas=0)
            file.write_text(file.read_text().replace(f"{name}-rg", "shared-rg"))
        reconcile("specs")
        # An override changes only the scale set. A new VM would outdate the plan too, by becoming healthy.
        ran = shell.run(
            "scale", names[-1], "--replicas=1", "--for=1d", "--specs=specs", *arm.options()
        )
        assert ran.code == 0, ran.err
        reconcile("specs", "--dry-run", "--out", "plan.json")
        reconcile("specs", "--apply", "plan.json")
