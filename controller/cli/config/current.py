"""What the running command has read: its config file, and the specs that waves and budgets need."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from controller.cli.config.config_file import Config
    from controller.engine.hooks.hook_definition import HookDefinition
    from controller.engine.metric_sources.definition import MetricDefinition
    from controller.engine.notifications.receiver import Receiver
    from controller.spec.values import Fleet

LOADED_FLEETS = "evenkeel.loaded_fleets"
INVALID_SPECS = "evenkeel.invalid_specs"


def current_config() -> Config | None:
    """Return the config file of the running command; None if it has none."""
    context = click.get_current_context(silent=True)
    return context.meta.get("evenkeel.config") if context else None


def configured_hooks() -> Mapping[str, HookDefinition]:
    """Return the hooks of the config file."""
    config = current_config()
    return {} if config is None else dict(config.hooks)


def configured_metrics() -> Mapping[str, MetricDefinition] | None:
    """Return the metrics of the config file; None without such a section."""
    config = current_config()
    return None if config is None else config.metrics


def configured_receivers() -> Mapping[str, Receiver]:
    """Return the receivers of the config file."""
    config = current_config()
    return {} if config is None else dict(config.receivers)


def remember_fleets(fleets: Iterable[Fleet], invalid: Iterable[str]) -> None:
    """Add specs that the running command has read, and the files of invalid ones."""
    if context := click.get_current_context(silent=True):
        by_id = {fleet.ref.id.lower(): fleet for fleet in fleets}
        context.meta.setdefault(LOADED_FLEETS, {}).update(by_id)
        context.meta.setdefault(INVALID_SPECS, set()).update(invalid)
