"""The command ``doctor``: one line for each check, and the remedy for each failure."""

from __future__ import annotations

import os
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from controller.cli.config.current import configured_hooks, configured_metrics, configured_receivers
from controller.cli.handlers.load_specs import load_specs
from controller.cli.handlers.open_provider import lease_of_changes, open_provider
from controller.cli.handlers.receivers import check_urls
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.screen import Paint
from controller.core.doctor.checks import Result, Topic
from controller.core.model.suggestions import suggest
from controller.engine.doctor import endpoints, examination
from controller.engine.system import event_loop
from controller.formats.text import without_controls
from controller.formats.views.phrases import counted

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.cli.handlers.load_specs import Loaded
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from controller.cli.output.screen import Screen
    from controller.core.doctor.checks import Check
    from controller.engine.notifications.receiver import Receiver
    from controller.engine.setup.leases import LeaseSettings
    from controller.spec.values import Fleet

_PAINTS = {
    Result.OK: Paint.ADDED,
    Result.WARNING: Paint.WARNED,
    Result.FAILED: Paint.REMOVED,
    Result.UNKNOWN: Paint.REMOVED,
    Result.SKIPPED: Paint.MUTED,
}
_RESULT_WIDTH = max(map(len, Result))


def doctor(
    paths: tuple[str, ...], source: ProviderOptions, lease: str | None, printer: Printer
) -> int:
    """Make all checks, print them and return the exit code."""
    specs, leasing = load_specs(paths, printer), lease_of_changes()
    leasing = replace(leasing, lease=lease or leasing.lease)
    checks = [
        _of_specs(paths, specs),
        *_of_provider(specs.fleets, source, leasing),
        *event_loop.run(_of_settings(specs.fleets, leasing)),
    ]
    is_ready = not any(one.prevents_success for one in checks)
    counts = Counter(one.result for one in checks)
    if printer.output == "text":
        printer.data("\n".join(_lines(checks, printer.out)))
        summary = ", ".join(f"{counts[one]} {one}" for one in Result if counts[one])
        printer.data(f"\n{counted(len(checks), 'check')}: {summary}")
    else:
        printer.document(
            {
                "formatVersion": "1.0",
                "ok": is_ready,
                "summary": {str(one): counts[one] for one in Result},
                "checks": [_entry(one) for one in checks],
            }
        )
    return Exit.DONE if is_ready else Exit.ERROR


def _of_specs(paths: Sequence[str], specs: Loaded) -> Check:
    topic = Topic("specs", " ".join(paths))
    if errors := [one for one in specs.diagnostics if one.is_error]:
        words = f"{counted(len(errors), 'error')}, so not all fleets are checked; {errors[0].file}: {errors[0].message}"
        return topic.failed(words, f"correct the errors that {suggest('validate')} shows")
    return topic.ok(counted(len(specs.fleets), "valid fleet"))


def _of_provider(
    fleets: Sequence[Fleet], source: ProviderOptions, lease: LeaseSettings
) -> list[Check]:
    metrics, is_emulator = configured_metrics() or {}, source.arm_url is not None
    try:
        with open_provider(source, read_only=True, lease=lease) as composition:
            return composition.run(
                examination.examine(
                    fleets, composition, metrics, os.environ, is_emulator=is_emulator
                )
            )
    except CommandError as error:
        if error.code is Exit.USAGE or source.provider != "azure":
            raise
        remedy = error.hint or "set the variables that the message names"
        return [
            Topic("credential").failed(error.message, remedy),
            Topic("clock").unknown("there is no credential"),
            *(Topic("plan", one.title).unknown(examination.NOT_CHECKED) for one in fleets),
            *(Topic("metric", name).unknown("there is no credential") for name in metrics),
        ]


async def _of_settings(fleets: Sequence[Fleet], lease: LeaseSettings) -> list[Check]:
    return [
        await examination.read_lease_container(lease),
        *await endpoints.read_hooks(fleets, configured_hooks(), os.environ),
        *[await _of_receiver(name, one) for name, one in configured_receivers().items()],
    ]


async def _of_receiver(name: str, receiver: Receiver) -> Check:
    try:
        check_urls({name: receiver})
    except CommandError as error:
        return Topic("receiver", name).failed(
            error.message.removeprefix(f"receiver {name}: "), error.hint
        )
    return await endpoints.read_receiver(name, receiver, os.environ)


def _lines(checks: Sequence[Check], screen: Screen) -> Iterator[str]:
    width = max(len(one.name) for one in checks)
    for one in checks:
        result = screen.paint(one.result.ljust(_RESULT_WIDTH), _PAINTS[one.result])
        text = ": ".join(filter(None, (one.subject, one.message)))
        yield f"{result}  {one.name:{width}}  {_one_line(text)}"
        if one.remedy:
            yield f"{'':{_RESULT_WIDTH}}  {'':{width}}  what to do: {_one_line(one.remedy)}"


def _one_line(text: str) -> str:
    return without_controls(" ".join(text.split()))


def _entry(check: Check) -> dict[str, str | None]:
    return {
        "check": check.name,
        "subject": check.subject or None,
        "status": str(check.result),
        "message": check.message,
        "remedy": check.remedy or None,
    }
