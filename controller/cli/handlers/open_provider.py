"""Opens the provider that the options select, and turns its errors into messages and exit codes."""

from __future__ import annotations

import os
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.config.current import configured_hooks
from controller.cli.config.loaded_fleets import configured_costs, configured_waves
from controller.cli.options.prices import configured_prices
from controller.cli.output.exit_codes import CommandError, Exit
from controller.engine.observe.lookups import Lookups
from controller.engine.pass_report import Verdict
from controller.engine.setup.compose import CompositionError, Settings, compose
from controller.engine.setup.leases import NONE, LeaseSettings
from controller.engine.setup.services import with_services

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from controller.cli.options.definitions import ProviderOptions
    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet

_DAEMON_HINT = (
    "if a daemon uses this file, get, describe, explain and wait can query it: add --server URL"
)
FAILURE_CODES = {Verdict.UNREACHABLE: Exit.UNREACHABLE, Verdict.THROTTLED: Exit.THROTTLED}


@contextmanager
def open_provider(  # noqa: PLR0913 -- optional parameters are keywords
    source: ProviderOptions,
    *,
    read_only: bool = False,
    mutation_seconds: float | None = None,
    speed: float | None = None,
    lease: LeaseSettings | None = None,
    hooks: bool = False,
    fleets: Sequence[Fleet] = (),
    is_dry_run: bool = False,
    is_single_pass: bool = False,
) -> Iterator[Composition]:
    """Open the provider for the duration of a ``with`` block. Raises ``CommandError``.

    ``read_only``: requests that would change something in Azure are not sent. ``mutation_seconds``: the timeout of a
    change. ``speed``: the clock of a simulated region runs on its own, this many times as fast as the wall clock.
    ``lease`` says where templates are stored, for a command with such options. ``hooks``: passes may call hooks.
    With ``fleets``, the VM sizes in the state directory may be used. ``is_dry_run`` and ``is_single_pass``: see ``Settings``.
    """
    if not source.provider:
        raise CommandError(
            "no provider is set",
            hint="set EVENKEEL_PROVIDER to azure, or to simulated to try Evenkeel without Azure",
            code=Exit.USAGE,
        )
    lease = lease or lease_of_changes()
    settings = Settings(
        provider=source.provider,
        state=source.state,
        scenario=source.scenario,
        arm_url=source.arm_url,
        arm_ca=source.arm_ca,
        environment=os.environ,
        read_only=read_only,
        mutation_seconds=mutation_seconds,
        speed=speed,
        state_directory=lease.state_directory,
        fleets=tuple(fleets),
        is_dry_run=is_dry_run,
        is_single_pass=is_single_pass,
    )
    with composed(settings) as composition:
        defined = configured_hooks() if hooks else None
        opened = with_services(composition, settings, lease, defined)
        services = replace(opened.services, waves=configured_waves(opened), image_versions={})
        services = replace(services, lookups=Lookups(os.environ, defined or {}))
        services = replace(services, prices=configured_prices(), costs=configured_costs())
        yield replace(opened, services=services)


def lease_of_changes() -> LeaseSettings:
    """Return where ``run`` and ``reconcile`` store templates, as far as the environment and the config file tell."""
    where = _setting("lease", "EVENKEEL_LEASE") or NONE
    directory = (
        _setting("state_dir", "EVENKEEL_STATE_DIR") or LeaseSettings(NONE, "").state_directory
    )
    return LeaseSettings(where, "read", Path(directory), environment=os.environ)


def _setting(name: str, variable: str) -> str:
    context = click.get_current_context(silent=True)
    if context and context.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE:
        return str(context.params[name])
    defaults = (context.find_root().default_map if context else None) or {}
    in_file = (defaults.get(command, {}).get(name) for command in ("run", "reconcile"))
    return os.environ.get(variable) or next(filter(None, in_file), "")


@contextmanager
def composed(settings: Settings) -> Iterator[Composition]:
    """Open a provider by its settings for the duration of a ``with`` block. Raises ``CommandError``."""
    try:
        with compose(settings) as composition:
            yield composition
    except CompositionError as error:
        code = FAILURE_CODES.get(error.verdict, Exit.ERROR)
        hint = _DAEMON_HINT if code is Exit.THROTTLED else ""
        raise CommandError(str(error), hint=hint, code=code) from error
