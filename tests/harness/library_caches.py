"""Caches for what libraries would compute again in each test. ``make thorough`` and runs of single tests do not use them."""

from __future__ import annotations

import sys
import typing
from functools import cache, partial

from jinja2 import Environment
from jinja2.bccache import Bucket, BytecodeCache


class _InMemory(BytecodeCache):
    def __init__(self) -> None:
        self._compiled: dict[str, bytes] = {}

    def load_bytecode(self, bucket: Bucket) -> None:
        # The bucket ignores the code of a template that has been changed.
        if bucket.key in self._compiled:
            bucket.bytecode_from_string(self._compiled[bucket.key])

    def dump_bytecode(self, bucket: Bucket) -> None:
        self._compiled[bucket.key] = bucket.bytecode_to_string()


def share_compiled_templates() -> None:
    """Compile the templates of the status page once, instead of once for each daemon and server."""
    if pages := sys.modules.get("controller.web.pages"):
        pages.Environment = partial(Environment, bytecode_cache=_InMemory())


def remember_protocol_members() -> None:
    """List the members of a protocol once, as Python 3.12 does. Python 3.11 lists them for each ``isinstance``."""
    if sys.version_info < (3, 12):
        typing._get_protocol_attrs = cache(typing._get_protocol_attrs)
