"""Makes the pictures of the README from simulated regions: ``python -m tests.harness.pictures DIRECTORY``."""

from __future__ import annotations

import io
import os
import re
import shlex
import subprocess
import sys
from datetime import timedelta
from pathlib import Path
from tempfile import TemporaryDirectory

from rich.console import Console
from rich.terminal_theme import MONOKAI
from rich.text import Text

from controller.engine.daemon.address_watch import AddressWatch
from tests.engine.reconcile_setup import run
from tests.harness.fakes.browser import running_chromium, served
from tests.harness.source_files import ROOT
from tests.web.lifecycle_setup import Lifecycle
from tests.web.region_clock import SteppedClock

COLUMNS = 88
PLAN = "evenkeel plan"
PAGE_WIDTH = 1100


def plan_picture() -> str:
    """Return what a terminal shows for the plan that adds VMs to the example fleet, as SVG."""
    spec = (ROOT / "specs" / "web.yaml").read_text()
    with TemporaryDirectory() as folder:
        file = Path(folder, "specs", "web.yaml")
        file.parent.mkdir()
        file.write_text(spec)
        _output("evenkeel reconcile specs --until-converged", folder)
        file.write_text(re.sub(r"replicas: \d+", "replicas: 9", spec))
        plan = _output(PLAN, folder)
    console = Console(file=io.StringIO(), record=True, width=COLUMNS, color_system="truecolor")
    console.print(Text(f"$ {PLAN}", style="bold"), Text.from_ansi(plan.rstrip()), sep="\n")
    picture = console.export_svg(title="", theme=MONOKAI, unique_id="plan")
    # The picture must load no fonts from elsewhere.
    return re.sub(r"@font-face \{[^}]*\}\s*", "", picture)


def _output(command: str, folder: str) -> str:
    own = {name: value for name, value in os.environ.items() if not name.startswith("EVENKEEL_")}
    own.pop("NO_COLOR", None)
    terminal = {"FORCE_COLOR": "1", "COLUMNS": str(COLUMNS), "LC_ALL": "C.UTF-8"}
    program, *words = shlex.split(command)
    return subprocess.run(  # noqa: S603 -- the program beside this Python
        [Path(sys.executable).with_name(program), *words],
        cwd=folder,
        env=own | terminal,
        capture_output=True,
        encoding="utf-8",
        check=True,
    ).stdout


def page_picture() -> bytes:
    """Return the status page of a fleet in the middle of a rollout, down to its VMs, as PNG."""
    life = Lifecycle(update={}, replicas=6)
    life.store.simulated = True
    life.edit("1.1.0")
    life.until(lambda plan: plan.rollouts[0].updated == 3 and not plan.steps)
    clock = life.region.clock
    run(AddressWatch(life.store, life.provider, clock).read_missing())
    due = clock.now + timedelta(seconds=life.reports[-1].next_pass_seconds)
    life.store.update_fleet(life.state.key, next_pass_at=due)
    with running_chromium() as chromium:

        async def photograph() -> bytes:
            size = {"width": PAGE_WIDTH, "height": 1400}
            async with (
                served(life, SteppedClock(life)) as address,
                chromium.opened(f"{address}/fleets/web", viewport=size) as page,
            ):
                await page.locator("#live").wait_for(state="visible")
                end = await page.evaluate("vms.getBoundingClientRect().bottom")
                return await page.screenshot(
                    clip={"x": 0, "y": 0, "width": PAGE_WIDTH, "height": end + 16}
                )

        return chromium.run(photograph())


def main(directory: Path) -> None:
    """Write both pictures."""
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "plan.svg").write_text(plan_picture(), encoding="utf-8")
    (directory / "status-page.png").write_bytes(page_picture())


if __name__ == "__main__":
    main(Path(sys.argv[1]))
