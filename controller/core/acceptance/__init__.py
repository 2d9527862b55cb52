"""Which specs are in force, and which fleets are frozen."""

from typing import TYPE_CHECKING

from providers.moved import forward

if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
