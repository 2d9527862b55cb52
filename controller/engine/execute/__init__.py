"""Every change of a pass. ``steps`` sends them in an order in which a crash does no harm."""

from typing import TYPE_CHECKING

from providers.moved import forward

if not TYPE_CHECKING:  # a type checker would accept any name
    __getattr__ = forward(__name__)
