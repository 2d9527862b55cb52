"""Builds the provider for Azure, or for its emulator, from the settings."""

from __future__ import annotations

import hashlib
import os
import uuid
from contextlib import suppress
from typing import TYPE_CHECKING

from controller.core.placement.offerings import offers_all
from controller.engine.observe.document_files import DocumentFiles
from controller.engine.pass_report import Verdict
from controller.engine.services import Services
from controller.engine.setup.compose import Composition, CompositionError
from controller.engine.system.clock import WallClock
from controller.engine.system.trusted_clock import TrustedClock
from providers.azure.http.pipeline import ConnectionOptions, Endpoint, import_sdk
from providers.azure.http.rate_limits import MAX_WAIT_SECONDS, Rates
from providers.azure.provider import AzureProvider
from providers.azure.stored_sizes import StoredSizes
lazy from providers.azure.http.identity import (
    IdentityError,
    cloud_of,
    credential_kind,
    credential_of,
)

if TYPE_CHECKING:
    from controller.engine.setup.compose import Settings
    from controller.engine.system.clock import Clock


def open_azure(settings: Settings) -> Composition:
    """Return the provider and its clock. Nothing is sent yet. Raises ``CompositionError``."""
    clock, limit = TrustedClock(WallClock()), settings.mutation_seconds
    options = ConnectionOptions(
        # An emulator does not have Azure's rate limits.
        rates=Rates(clock, published_limits=settings.arm_url is None),
        clock=clock,
        read_only=settings.read_only,
        correlation=_run_id(clock),
        # Waiting for a rate limit may take only a part of the time limit of a change.
        max_wait=MAX_WAIT_SECONDS if limit is None else min(MAX_WAIT_SECONDS, limit / 4),
        early_sizes=True,
        lists_scale_sets=settings.read_only and settings.is_dry_run,
        is_single_pass=settings.is_single_pass,
        on_exchange=settings.on_exchange,
    )
    endpoint = _endpoint(settings)
    provider = AzureProvider(endpoint, options, stored_sizes=_stored_sizes(settings, endpoint))
    return Composition(
        provider,
        clock,
        close=provider.close,
        preload=(lambda: None) if settings.read_only else import_sdk,
        clock_problem=lambda: clock.problem,
        clock_epoch=lambda: clock.epoch,
        services=Services(
            suggested_wait=options.suggested_wait.seconds,
            new_fallbacks=options.fallbacks.unreported,
        ),
    )


def _stored_sizes(settings: Settings, endpoint: Endpoint) -> StoredSizes | None:
    """Keep the VM sizes in the state directory. It is not created for them, and a command that only reads writes nothing."""
    directory, cloud = settings.state_directory, endpoint.url
    if directory is None:
        return None
    if settings.arm_ca is not None:
        # An emulator gets a new CA at each start, and may have another scenario then.
        with suppress(OSError):
            cloud += f" {hashlib.sha256(settings.arm_ca.read_bytes()).hexdigest()}"
    return StoredSizes(
        DocumentFiles(directory),
        cloud,
        lambda: not settings.read_only and os.access(directory, os.W_OK),
        lambda catalog: bool(settings.fleets) and offers_all(catalog, settings.fleets),
    )


def _run_id(clock: Clock) -> str:
    """Return an id for all requests of this process, for Azure's activity log."""
    identity = f"{clock.now.isoformat()} {os.getpid()}"
    return str(uuid.UUID(hashlib.sha256(identity.encode()).hexdigest()[:32]))


def _endpoint(settings: Settings) -> Endpoint:
    """Return the address and credentials of ARM. The credential is checked here and created for each connection."""
    ca_file = None if settings.arm_ca is None else str(settings.arm_ca)
    if settings.arm_url is not None:
        return Endpoint(settings.arm_url.rstrip("/"), ca_file=ca_file)
    environment = settings.environment
    try:
        cloud = cloud_of(environment)
        credential_kind(environment)
    except IdentityError as error:
        raise CompositionError(str(error), Verdict.UNREACHABLE) from error
    return Endpoint(
        cloud.arm_url,
        scopes=cloud.scopes,
        credential=lambda: credential_of(environment, cloud),
        ca_file=ca_file,
    )
