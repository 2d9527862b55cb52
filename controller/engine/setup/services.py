"""Builds the hook runner and the template store from the settings."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from controller.engine.audit.history_store import HistoryStore
from controller.engine.hooks.fenced import fenced_services
from controller.engine.hooks.hook_runners import ConfiguredHooks, DoneHooks
from controller.engine.observe.document_files import DocumentFiles
from controller.engine.observe.template_stores import DocumentTemplateStore, MemoryTemplateStore
from controller.engine.services import Services
from controller.engine.setup.compose import SIMULATED
from controller.engine.setup.leases import documents_beside_leases

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.engine.hooks.hook_definition import HookDefinition
    from controller.engine.setup.compose import Composition, Settings
    from controller.engine.setup.leases import LeaseSettings
    from controller.engine.system.clock import Clock


def with_services(
    composition: Composition,
    settings: Settings,
    lease: LeaseSettings,
    hooks: Mapping[str, HookDefinition] | None,
) -> Composition:
    """Add the services to a provider. ``hooks`` None: none is called. Nothing is opened before it is used.

    With ``settings.read_only``, no hook is called and no template is written.
    """
    scope, clock = _scope(settings), composition.clock
    runner = None
    if hooks is not None and not settings.read_only:
        runner = ConfiguredHooks(hooks, clock, settings.environment, simulated=bool(scope))
    if settings.provider == SIMULATED and settings.state is None:
        return replace(composition, services=Services(runner, MemoryTemplateStore()))
    documents = (
        documents_beside_leases(lease) if lease.is_leased else DocumentFiles(lease.state_directory)
    )
    templates = DocumentTemplateStore(documents, scope, is_shared=lease.is_leased)
    history = HistoryStore(documents, scope) if lease.is_leased else None
    services = replace(composition.services, hooks=runner, templates=templates, history=history)
    if settings.read_only:
        services = fenced_services(services, lambda _: "this command only reads", clock)

    async def close() -> None:
        try:
            await documents.close()
        finally:
            if composition.close is not None:
                await composition.close()

    return replace(composition, services=services, close=close)


def simulation_services(clock: Clock) -> Services:
    """Return services that run no hook and write no file: all hooks answer done."""
    return Services(DoneHooks(clock), MemoryTemplateStore())


def _scope(settings: Settings) -> str:
    """Name the cloud unless it is Azure, so that trying a spec does not replace the templates of its real fleet."""
    if settings.provider == SIMULATED:
        return f"simulated {settings.state.name if settings.state else ''}"
    return "emulator" if settings.arm_url else ""
