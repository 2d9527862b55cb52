"""Options for leases, and acquiring the leases of the fleets that a command changes."""

from __future__ import annotations

import os
from dataclasses import dataclass, replace
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.handlers.open_provider import FAILURE_CODES
from controller.cli.output.exit_codes import CommandError, Exit
from controller.engine.hooks.fenced import fenced_services
from controller.engine.lease.fleet_lease import key_of
from controller.engine.middleware.lease_fence import with_lease
from controller.engine.pass_report import failure_verdict
from controller.engine.setup.compose import CompositionError
from controller.engine.setup.leases import LeaseSettings, command_lease, while_holding
from providers.errors import LeaseHeld, ProviderError
from providers.leases import LeaseAddress, LeaseAddressError

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Sequence
    from typing import Any

    from controller.cli.options.definitions import ProviderOptions
    from controller.engine.setup.compose import Composition
    from controller.spec.values import Fleet

DEFAULT_STATE_DIRECTORY = ".evenkeel"
SHORTEST, LONGEST = 15, 60
_DEFAULT_SECONDS = 45
_KEYWORDS = ("none", "file")


@dataclass(frozen=True, slots=True)
class LeaseOptions:
    """The values of the lease options. ``where`` None: the default of the provider."""

    where: str | None = None
    seconds: int = _DEFAULT_SECONDS
    state_directory: Path = Path(DEFAULT_STATE_DIRECTORY)

    def settings(
        self, source: ProviderOptions, role: str, *, dry_run: bool = False
    ) -> LeaseSettings:
        """Return the lease settings. The default for Azure is a lock on this host.

        A simulated region needs no lease, because its file is locked while it is used. A dry run needs none either.
        """
        default = "file" if source.provider == "azure" else "none"
        return LeaseSettings(
            lease="none" if dry_run else self.where or default,
            role=role,
            state_directory=self.state_directory,
            scope=source.arm_url or "",
            lease_seconds=self.seconds,
            environment=os.environ,
        )


def lease_options(function: Callable[..., int]) -> Callable[..., int]:
    """Add ``--lease``, ``--lease-seconds`` and ``--state-dir``; passed on as ``leasing``."""

    @wraps(function)
    def collected(**values: object) -> int:
        where, seconds = values.pop("lease"), values.pop("lease_seconds")
        leasing = LeaseOptions(
            where=None if where is None else str(where),
            seconds=int(str(seconds)),
            state_directory=Path(str(values.pop("state_dir"))),
        )
        return function(leasing=leasing, **values)

    for option in reversed(LEASE_OPTIONS):
        collected = option(collected)
    return collected


def _where(_context: click.Context, _parameter: click.Parameter, given: str | None) -> str | None:
    """Check the value of ``--lease``."""
    if given is None or given in _KEYWORDS:
        return given
    try:
        LeaseAddress.parse(given)
    except LeaseAddressError as error:
        raise click.BadParameter(f"{error}; or file, or none") from error
    return given


LEASE_OPTIONS = (
    click.option(
        "--lease",
        envvar="EVENKEEL_LEASE",
        metavar="WHERE",
        callback=_where,
        help="Lease that this process needs to change fleets: URL of a blob container, file (a lock on this host) or "
        "none. Default for azure: file",
    ),
    click.option(
        "--lease-seconds",
        type=click.IntRange(SHORTEST, LONGEST),
        default=_DEFAULT_SECONDS,
        envvar="EVENKEEL_LEASE_SECONDS",
        metavar="SECONDS",
        help=f"Duration of a lease; use the same value for all processes. Default: {_DEFAULT_SECONDS}",
    ),
    click.option(
        "--state-dir",
        envvar="EVENKEEL_STATE_DIR",
        default=DEFAULT_STATE_DIRECTORY,
        metavar="DIR",
        help=f"Directory for locks and other state. Default: {DEFAULT_STATE_DIRECTORY}",
    ),
)


@dataclass(frozen=True, slots=True)
class FleetLeases:
    """The leases of the fleets that a command changes."""

    composition: Composition
    settings: LeaseSettings
    fleets: Sequence[Fleet]

    def run[T](self, work: Callable[[Composition], Coroutine[Any, Any, T]]) -> T:
        """Run ``work`` while holding the leases of all fleets. Raises ``CommandError`` if one is not available.

        The provider and the services that ``work`` gets make changes only while the leases are valid.
        """
        try:
            fleet_lease = command_lease(self.settings)
        except CompositionError as error:
            code = FAILURE_CODES.get(error.verdict, Exit.ERROR)
            raise CommandError(str(error), code=code) from error
        if self.settings.is_leased:
            # An import cannot be cancelled. Within a change, it could delay the request until the lease has ended.
            self.composition.preload()
        provider = with_lease(self.composition.provider, fleet_lease, self.composition.clock)
        services = fenced_services(
            self.composition.services,
            lambda ref: fleet_lease.write_refusal(key_of(ref), fleet_lease.mutation_seconds),
            self.composition.clock,
        )
        composition = replace(self.composition, provider=provider, services=services)
        keys = [key_of(fleet.ref) for fleet in self.fleets]
        try:
            return self.composition.run(while_holding(fleet_lease, keys, lambda: work(composition)))
        except LeaseHeld as error:
            raise CommandError(
                f"nothing was done: {error.message}",
                hint="try again when that process has ended, or stop it",
                code=Exit.THROTTLED,
            ) from error
        except ProviderError as error:
            code = FAILURE_CODES.get(failure_verdict(error), Exit.ERROR)
            raise CommandError(f"nothing was done: {error}", code=code) from error
