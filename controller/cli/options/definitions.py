"""Options that several commands share, and their environment variables."""

from __future__ import annotations

import os
from dataclasses import dataclass
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import click

from controller.cli.options.web_address import web_address
from controller.cli.output.printer import Printer
from controller.cli.output.screen import shorten
from controller.cli.output.suggested_command import SPEC_ARGUMENTS

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from controller.cli.options.output_format import FormType

DEFAULT_SPECS = "specs/"
DEFAULT_STATE = ".evenkeel/region.json"
IN_MEMORY = "none"
DEFAULT_TIMEOUT_SECONDS = 3600.0
"""One hour: three times the longest creation of a VM in Azure."""

_COLORS = click.Choice(["auto", "always", "never"])


@dataclass(frozen=True, slots=True)
class ProviderOptions:
    """The provider of the VMs and its settings.

    ``provider`` is empty if ``EVENKEEL_PROVIDER`` is set to nothing, as in the container image: then there is no default.
    ``named``: the provider was chosen explicitly. ``state`` None: the simulated region exists only in memory.
    """

    provider: str = "simulated"
    named: bool = False
    state: Path | None = Path(DEFAULT_STATE)
    scenario: Path | None = None
    arm_url: str | None = None
    arm_ca: Path | None = None

    @property
    def sentence(self) -> str:
        """The provider in words, printed before the command starts."""
        if self.provider != "simulated":
            return f"provider {self.provider or 'not set'}" + (
                f" at {self.arm_url}" if self.arm_url else ""
            )
        place = "in memory only" if self.state is None else f"kept in {shorten(str(self.state))}"
        return f"simulated region {place}" + ("" if self.named else " (no --provider given)")


def printer_options(
    outputs: Sequence[str] = (),
) -> Callable[[Callable[..., int]], Callable[..., int]]:
    """Add ``-v``, ``--log-format``, ``--color`` and, given formats, ``-o``; passed on as ``printer``."""

    def decorate(function: Callable[..., int]) -> Callable[..., int]:
        @wraps(function)
        def collected(**values: object) -> int:
            taken = {
                name: values.pop(name)
                for name in ("output", "verbose", "log_format", "color")
                if name in values
            }
            return function(printer=Printer(**taken), **values)  # type: ignore[arg-type]  # click has checked

        options = [*_printer_options(), *([_output_option(outputs)] if outputs else [])]
        return _with(options, collected)

    return decorate


def source_options(function: Callable[..., int]) -> Callable[..., int]:
    """Add the options that select the provider; passed on as ``source``."""

    @wraps(function)
    def collected(**values: object) -> int:
        source = provider_options_of(values)
        for name in ("provider", "state", "scenario", "arm_url", "arm_ca"):
            del values[name]
        return function(source=source, **values)

    return _with(_source_options(), collected)


def specs_option(function: Callable[..., int]) -> Callable[..., int]:
    """Add ``--specs``; passed on as ``paths``."""
    option = click.option(
        "--specs",
        "paths",
        multiple=True,
        default=(DEFAULT_SPECS,),
        # With a path type, click splits the environment variable at colons, like PATH.
        type=click.Path(readable=False),
        envvar="EVENKEEL_SPECS",
        metavar="PATH",
        help=f"Spec file or directory; can be repeated. Default: {DEFAULT_SPECS}",
    )
    return option(function)


def specs_argument(function: Callable[..., int]) -> Callable[..., int]:
    """Add ``--specs`` to a command that takes the same paths as arguments. ``StrictCommand`` joins both in ``paths``."""
    return click.argument(SPEC_ARGUMENTS, nargs=-1, metavar="[PATH]...")(specs_option(function))


def provider_options_of(values: Mapping[str, object]) -> ProviderOptions:
    """Return the options of ``source_options`` among the values of a command. Raises ``click.UsageError``."""
    provider, state, scenario = values["provider"], values["state"], values["scenario"]
    url, ca_file = values["arm_url"], values["arm_ca"]
    default = os.environ.get("EVENKEEL_PROVIDER", "simulated")
    if provider != "azure" and is_on_command_line("arm_url"):
        raise click.UsageError("--arm-url needs --provider azure")
    return ProviderOptions(
        provider=str(provider or default),
        named=provider is not None,
        state=None if state == IN_MEMORY else Path(str(state)),
        scenario=None if scenario is None else Path(str(scenario)),
        arm_url=None if url is None else str(url),
        arm_ca=None if ca_file is None else Path(str(ca_file)),
    )


def is_on_command_line(parameter: str) -> bool:
    """Whether an option was given on the command line, not by its environment variable."""
    source = click.get_current_context().get_parameter_source(parameter)
    return source is click.core.ParameterSource.COMMANDLINE


def _web_address(
    _context: click.Context, _parameter: click.Parameter, given: str | None
) -> str | None:
    """Check the value of ``--arm-url``: a scheme and a host without a path."""
    if given is None:
        return None
    example = "https://localhost:8443"
    url = web_address(given, example)
    if urlsplit(url).path:
        raise click.BadParameter(f"{given!r} has a path; write a URL such as {example}")
    return url


def form_option(form: FormType) -> Callable[[Callable[..., int]], Callable[..., int]]:
    """Add ``-o`` with formats and templates; passed on as ``form``."""
    return click.option(
        "-o",
        "--output",
        "form",
        type=form,
        default="text",
        envvar="EVENKEEL_OUTPUT",
        metavar="FORM",
        help=f"Output format: {form.words}. Default: text",
    )


def _output_option(outputs: Sequence[str]) -> Callable[[Callable[..., int]], Callable[..., int]]:
    return click.option(
        "-o",
        "--output",
        type=click.Choice(list(outputs)),
        default=outputs[0],
        envvar="EVENKEEL_OUTPUT",
        help="Output format.",
    )


def _printer_options() -> list[Callable[[Callable[..., int]], Callable[..., int]]]:
    return [
        click.option(
            "-v",
            "--verbose",
            count=True,
            envvar="EVENKEEL_VERBOSE",
            help="Show more: the alternatives to each choice, and log lines.",
        ),
        click.option(
            "--log-format",
            type=click.Choice(["console", "json"]),
            default="console",
            envvar="EVENKEEL_LOG_FORMAT",
            help="Format of log lines on stderr.",
        ),
        click.option(
            "--color",
            type=_COLORS,
            default="auto",
            envvar="EVENKEEL_COLOR",
            help="When to use colour. auto: on a terminal or with FORCE_COLOR, unless NO_COLOR is set.",
        ),
    ]


def _source_options() -> list[Callable[[Callable[..., int]], Callable[..., int]]]:
    return [
        click.option(
            "--provider",
            type=click.Choice(["simulated", "azure"]),
            envvar="EVENKEEL_PROVIDER",
            help="Provider of the VMs. Default: simulated",
        ),
        click.option(
            "--state",
            default=DEFAULT_STATE,
            envvar="EVENKEEL_STATE",
            metavar="FILE",
            help=f"File for the simulated region; none: keep it in memory. Default: {DEFAULT_STATE}",
        ),
        click.option(
            "--scenario",
            envvar="EVENKEEL_SCENARIO",
            metavar="FILE",
            help="File with faults and limits for the simulated region.",
        ),
        click.option(
            "--arm-url",
            envvar="EVENKEEL_ARM_URL",
            metavar="URL",
            callback=_web_address,
            help="With --provider azure: URL of an ARM emulator to use instead of Azure; needs no credential.",
        ),
        click.option(
            "--arm-ca",
            envvar="EVENKEEL_ARM_CA",
            metavar="FILE",
            type=click.Path(exists=True, dir_okay=False),
            help="CA certificate for --arm-url.",
        ),
    ]


def _with(
    options: Sequence[Callable[[Callable[..., int]], Callable[..., int]]],
    function: Callable[..., int],
) -> Callable[..., int]:
    for option in reversed(options):
        function = option(function)
    return function
