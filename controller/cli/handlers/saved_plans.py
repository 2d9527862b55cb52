"""Saved observations and plans: planning from an observation, saving a plan, and applying a saved plan."""

from __future__ import annotations

import asyncio
import os
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from controller.cli.handlers.fleet_context import failure_code
from controller.cli.output.exit_codes import CommandError
from controller.engine.pass_notes import with_fallbacks
from controller.engine.reconciler import apply_plan, reconcile_once
from controller.engine.setup.replay import replay
from controller.formats.documents.observation import read_observation
from controller.formats.documents.plan_document import plan_document
from controller.formats.documents.reading import DocumentError
from controller.formats.documents.saved_plan import plan_differences, read_plan, seal
from controller.formats.redact import redact
from controller.formats.text import json_text
from controller.sources.spec_files import STANDARD_INPUT
from providers.encodings import MAX_DOCUMENT_BYTES, NotTextError, decode_text, read_limited
from providers.private_files import Sync, replace_file

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from controller.cli.handlers.reconcile_output import Result
    from controller.engine.pass_report import PassReport
    from controller.engine.reconciler import ProviderWrapper
    from controller.engine.setup.compose import Composition
    from controller.formats.documents.saved_plan import SavedPlan
    from controller.spec.values import Fleet

_OPEN_INPUT = Path("/dev/stdin")


def plan_from_observation(file: Path, fleets: Sequence[Fleet]) -> tuple[PassReport, ...]:
    """Plan from a saved observation, at the time of that observation, without a provider.

    A fleet that is missing in the observation fails; the others are planned.
    """
    try:
        observed = read_observation(_read(file), str(file), fleets)
    except DocumentError as error:
        raise CommandError(str(error)) from error
    return replay(fleets, observed)


def save_plan(file: Path, result: Result) -> None:
    """Save the plan document for ``--apply``."""
    clean = redact(plan_document(result.plans, result.errors, result.fleets))
    text = json_text(seal(clean if isinstance(clean, dict) else {}))
    try:
        _replace(file, text)
    except OSError as error:
        reason = error.strerror or "unknown reason"
        raise CommandError(f"cannot save the plan to {file}: {reason}") from error


def _replace(file: Path, text: str) -> None:
    """Write a file in one step, so that a full disk does not destroy the previous one. Raises ``OSError``."""
    target = file.resolve()
    is_special = file.exists() and not file.is_file()
    if is_special or not os.access(target.parent, os.W_OK):
        file.write_text(text, encoding="utf-8")
        return

    def open_with_mode_of_target(temporary: Path, flags: int) -> int:
        if target.exists():
            temporary.touch()
            temporary.chmod(target.stat().st_mode)
        return os.open(temporary, flags | os.O_CREAT, 0o666)

    replace_file(
        target,
        text.encode(),
        temporary=target.with_name(f"{target.name}.new"),
        sync=Sync.NOTHING,
        opener=open_with_mode_of_target,
        clean_up=True,
    )


async def apply_saved(
    file: Path,
    fleets: Sequence[Fleet],
    composition: Composition,
    wrap_provider: ProviderWrapper | None = None,
    *,
    plan_again: str,
) -> tuple[PassReport, ...]:
    """Plan again, and apply the plan if it equals the saved one.

    Raises ``CommandError`` if it does not, with ``plan_again``, the command that saves a new plan.
    """
    saved = _saved(file, fleets)
    wanted = [
        replace(fleet, approval=f"{fleet.approval or ''} {saved[fleet.title].approval}")
        for fleet in fleets
        if fleet.title in saved
    ]
    reports = await reconcile_once(
        wanted, composition.provider, composition.clock, dry_run=True, services=composition.services
    )
    # The plan compared here is applied as it is; planning a third time could give a different one.
    changed = [line for report in reports for line in _differences(saved[report.fleet], report)]
    if changed:
        lines = "".join(f"\n  {line}" for line in changed)
        raise CommandError(
            f"the plan in {file} is out of date; nothing was done. Differences:{lines}",
            hint="make a new plan:",
            command=plan_again,
        )
    done = (
        apply_plan(
            fleet,
            report,
            composition.provider,
            composition.clock,
            wrap_provider=wrap_provider,
            services=composition.services,
        )
        for fleet, report in zip(wanted, reports, strict=True)
    )
    return tuple(with_fallbacks(one, composition.services) for one in await asyncio.gather(*done))


def _saved(file: Path, fleets: Sequence[Fleet]) -> Mapping[str, SavedPlan]:
    try:
        saved = read_plan(_read(file), str(file))
    except DocumentError as error:
        raise CommandError(str(error)) from error
    absent = [name for name in saved if name not in {fleet.title for fleet in fleets}]
    if absent:
        raise CommandError(
            f"the plan in {file} cannot be applied; nothing was done. "
            f"It includes {', '.join(absent)}, for which there is no valid spec",
            hint="give the same specs as for the plan, or make a new plan",
        )
    return saved


def _differences(saved: SavedPlan, report: PassReport) -> tuple[str, ...]:
    """Return how a new plan differs from the saved one. Raises ``CommandError`` if there is no new one."""
    if report.plan is None:
        why = next(iter(report.error_messages), "could not be observed")
        raise CommandError(
            f"{report.fleet}: {why}; nothing was done", code=failure_code(report.error)
        )
    return tuple(f"{report.fleet}: {line}" for line in plan_differences(saved, report.plan))


def _read(file: Path) -> str:
    is_input = str(file) == STANDARD_INPUT
    try:
        return decode_text(read_limited(_OPEN_INPUT if is_input else file, MAX_DOCUMENT_BYTES))
    except OSError as error:
        reason = error.strerror or "unknown reason"
        raise CommandError(f"{file} cannot be read: {reason}") from error
    except NotTextError as error:
        raise CommandError(f"{file}: {error}", hint=error.remedy) from error
