"""The command ``selftest``: checks the resource group, asks, runs the stages, cleans up, and writes report and traffic."""

from __future__ import annotations

import hashlib
import os
import re
import sys
from dataclasses import dataclass, replace
from importlib.metadata import version
from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.handlers.azure_reader import need_azure, only_subscription, read_azure
from controller.cli.handlers.open_provider import FAILURE_CODES, composed
from controller.cli.main import Terminated
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.selftest_text import Progress, announcement, report_lines
from controller.cli.output.suggested_command import suggested_command
from controller.core.model.phrases import some
from controller.engine.pass_report import failure_verdict
from controller.engine.selftest.cleanup import created_by, runs_in
from controller.engine.selftest.recording import Anonymizer
from controller.engine.selftest.report import Stage
from controller.engine.selftest.resources import Resources, name_of
from controller.engine.selftest.scratch import WEB, Scratch, SelftestError, choose_size, zones_of
from controller.engine.selftest.stages import Selftest
from controller.engine.setup.compose import Settings
from controller.engine.system.passwords import new_password
from controller.formats.text import json_text
from controller.formats.views.error_explanations import explain_failure
from providers.companions import NAME
from providers.errors import ProviderError
from providers.plain_requests import PlainRequests

if TYPE_CHECKING:
    from collections.abc import Sequence

    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from controller.engine.setup.compose import Composition
    from providers.base import Document
    from providers.plain_requests import Exchange

REPORT = "report.json"
RECORDING = "recordings/evenkeel-selftest/traffic.json"
"""With this path, the directory can be given to the conformance tests."""


@dataclass(frozen=True, slots=True)
class SelftestRequest:
    """The options of ``selftest``."""

    group: str
    subscription: str | None = None
    size: str | None = None
    metadata: str | None = None
    output_dir: str | None = None
    clean: bool = False
    yes: bool = False


def selftest(request: SelftestRequest, source: ProviderOptions, printer: Printer) -> int:
    """Run the command, and return its exit code."""
    need_azure(source, "selftest")
    for option, name in (("resource-group", request.group), ("subscription", request.subscription)):
        if name is not None and not re.fullmatch(NAME, name):
            raise click.UsageError(f"--{option} has characters that Azure does not allow: {name!r}")
    printer.message(f"evenkeel: {source.sentence}")
    subscription = request.subscription or read_azure(source, only_subscription)
    traffic: list[Exchange] = []
    settings = Settings(
        source.provider,
        arm_url=source.arm_url,
        arm_ca=source.arm_ca,
        environment=os.environ,
        on_exchange=traffic.append,
    )
    with composed(settings) as composition:
        command = SelftestCommand(replace(request, subscription=subscription), composition, printer)
        return command.run(traffic)


class SelftestCommand:
    """The command with an open provider."""

    def __init__(
        self, request: SelftestRequest, composition: Composition, printer: Printer
    ) -> None:
        if not isinstance(composition.provider, PlainRequests):
            raise CommandError("this provider cannot create a network")
        self._request = request
        self._composition = composition
        self._printer = printer
        self._resources = Resources(composition.provider, composition.clock)

    def run(self, traffic: list[Exchange]) -> int:
        """Test or clean up. The provider adds its requests to ``traffic``. Raises ``CommandError``."""
        try:
            scratch, listed = self._composition.run(self._read_group())
            if self._request.clean:
                return self._clean(scratch, listed)
            scratch = self._prepare(scratch, listed)
        except ProviderError as error:
            lines = ("nothing was changed", *explain_failure(error.code, error.message))
            code = FAILURE_CODES.get(failure_verdict(error), Exit.ERROR)
            raise CommandError("\n".join(lines), code=code) from error
        directory = Path(self._request.output_dir or scratch.prefix.rstrip("-"))
        (directory / RECORDING).parent.mkdir(parents=True, exist_ok=True)
        # What was read so far describes the subscription, not the run.
        traffic.clear()
        return self._test(scratch, directory, traffic)

    async def _read_group(self) -> tuple[Scratch, Sequence[Document]]:
        request, run = self._request, hashlib.sha256(new_password().encode()).hexdigest()[:8]
        scratch = Scratch(request.subscription or "", request.group, "", run)
        group = await self._resources.read(scratch.group_id)
        if group is None:
            raise CommandError(
                f"the subscription {scratch.subscription} has no resource group {scratch.group}",
                hint="create an empty one:",
                command=f"az group create --name '{scratch.group}' --location LOCATION",
            )
        listed = await self._resources.read_list(f"{scratch.group_id}/resources")
        return replace(scratch, location=str(group.get("location"))), listed

    def _prepare(self, scratch: Scratch, listed: Sequence[Document]) -> Scratch:
        """Choose the size, and get the consent of the user."""
        if listed:
            names = some([name_of(str(row.get("id"))) for row in listed])
            is_left = bool(runs_in(scratch, listed))
            raise CommandError(
                f"the resource group {scratch.group} is not empty: it has {names}",
                hint="delete what an earlier run has left:" if is_left else "choose an empty one",
                command=self._clean_command if is_left else "",
            )
        composition = self._composition
        if locks := composition.run(composition.provider.observe(scratch.ref(WEB), ())).locks:
            raise CommandError(
                f"the self-test could not delete what it creates: {locks[0].scope} has a lock",
                hint="use a resource group without a lock on it or on its subscription",
            )
        catalog = composition.run(
            composition.provider.catalog(scratch.subscription, scratch.location)
        )
        try:
            size = choose_size(catalog, self._request.size)
            scratch = replace(scratch, size=size.name, zones=zones_of(size))
            scratch.fleet(WEB, {"replicas": 1, "template": scratch.template()})
        except SelftestError as error:
            hint = (
                "choose another size with --size, request quota, or use a group in another location"
            )
            raise CommandError(str(error), hint=hint) from error
        self._printer.message(announcement(scratch, size))
        self._confirm("Start?")
        return scratch

    def _test(self, scratch: Scratch, directory: Path, traffic: Sequence[Exchange]) -> int:
        test = self._selftest(scratch)
        self._printer.message(f"If this process is killed, clean up with:\n  {self._clean_command}")
        try:
            interruption = self._run_and_clean_up(test)
        finally:
            self._write(scratch, test, directory, traffic)
        if not test.report.findings[Stage.CLEANUP].is_good:
            raise self._left_over(test)
        return interruption or (Exit.DONE if test.report.has_passed else Exit.ERROR)

    def _run_and_clean_up(self, test: Selftest) -> Exit | None:
        """Return the exit code of an interruption, if there was one. Only a second one stops the cleanup."""
        try:
            self._composition.run(test.run(self._request.metadata or ""))
            self._composition.run(test.clean_up())
        except (KeyboardInterrupt, Terminated) as reason:
            self._printer.message("evenkeel: interrupted; deleting what was created")
            self._composition.run(test.clean_up())
            return Exit.TERMINATED if isinstance(reason, Terminated) else Exit.INTERRUPTED
        except Exception:
            self._composition.run(test.clean_up())
            raise
        return None

    def _write(
        self, scratch: Scratch, test: Selftest, directory: Path, traffic: Sequence[Exchange]
    ) -> None:
        printer, anonymizer = self._printer, Anonymizer(scratch)
        report: Document = {
            "evenkeel": version("evenkeel"),
            "endedAt": self._composition.clock.now.isoformat(timespec="seconds"),
            "location": scratch.location,
            "size": scratch.size,
            **test.report.document(),
        }
        (directory / RECORDING).write_text(json_text(anonymizer.recording(traffic)), "utf-8")
        (directory / REPORT).write_text(json_text(anonymizer.value(report)), "utf-8")
        if printer.output == "text":
            printer.data("\n".join(report_lines(test.report, printer.out)))
        else:
            printer.document(report)
        printer.message(f"evenkeel: the report and the traffic are in {directory}")

    def _clean(self, group: Scratch, listed: Sequence[Document]) -> int:
        runs = runs_in(group, listed)
        own = [name_of(one) for run in runs for one in created_by(run, listed)]
        if own:
            self._printer.message("\n  ".join((f"A self-test has left in {group.group}:", *own)))
            self._confirm("Delete these?")
        for test in map(self._selftest, runs):
            if not self._composition.run(test.clean_up()):
                raise self._left_over(test)
        others = "; its other resources were not touched" if len(listed) > len(own) else ""
        self._printer.message(f"evenkeel: {group.group} has nothing left of a self-test{others}")
        return Exit.DONE

    def _selftest(self, scratch: Scratch) -> Selftest:
        composition = self._composition
        progress = Progress(self._printer, composition.clock)
        return Selftest(
            scratch, composition.provider, self._resources, composition.services, progress
        )

    def _confirm(self, question: str) -> None:
        if self._request.yes:
            return
        if sys.stdin is None or not sys.stdin.isatty():
            hint = "there is no terminal to ask; add --yes"
            raise CommandError("nothing was changed", hint=hint, code=Exit.USAGE)
        if not click.confirm(question, err=True):
            raise CommandError("nothing was changed")

    def _left_over(self, test: Selftest) -> CommandError:
        return CommandError(
            f"resources of the self-test are left, and may cost money: {test.report.findings[Stage.CLEANUP].detail}",
            hint="remove the cause, then run:",
            command=self._clean_command,
        )

    @property
    def _clean_command(self) -> str:
        request = self._request
        options = (f"--resource-group={request.group}", f"--subscription={request.subscription}")
        return suggested_command("selftest", options=(*options, "--clean"))
