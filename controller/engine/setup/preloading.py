"""Imports at the start of a daemon what commands import only when they need it.

A daemon runs for months. If its installation is upgraded or removed meanwhile, a later import fails or mixes two versions.
"""

from __future__ import annotations

from importlib import import_module

OF_DAEMON = (
    "controller.engine.hooks.hook_request",
    "controller.engine.metric_sources.prometheus_source",
    "controller.engine.observe.certificate_files",
    "controller.sources.watch",
)
"""Modules that need a large library. A test checks that no late import is missing."""


def preload(*names: str) -> None:
    """Import these modules."""
    for name in names:
        import_module(name)
