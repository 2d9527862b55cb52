"""The config file: defaults for options, hooks, metrics, receivers, waves and budgets."""

from typing import TYPE_CHECKING

from providers.moved import forward

if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
