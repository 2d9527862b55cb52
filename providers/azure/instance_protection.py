"""Reads Azure's instance protection, one request for each instance.

Flexible scale sets have it since API version 2023-09-01, but perhaps only with a profile. The role of version 0.1 cannot read it.
"""

from __future__ import annotations

from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING

import msgspec

from providers.azure.fallbacks import Fallback, is_unsupported
from providers.azure.http.errors import error_of
from providers.azure.http.responses import Answer, fault_of
from providers.azure.reading import COMPUTE_API, gather_limited
from providers.azure.views import decode
from providers.errors import Forbidden, NotFound

if TYPE_CHECKING:
    from collections.abc import Sequence

    from providers.azure.reading import Reader


class _Policy(msgspec.Struct, frozen=True, rename="camel"):
    protect_from_scale_in: bool = False
    protect_from_scale_set_actions: bool = False


class _Properties(msgspec.Struct, frozen=True, rename="camel"):
    protection_policy: _Policy = _Policy()


class _ScaleSetVm(msgspec.Struct, frozen=True):
    properties: _Properties = _Properties()


class InstanceProtection:
    """Remembers the scale sets for which Azure has shown protection: there, a refusal does not mean that there is none."""

    def __init__(self) -> None:
        self._shown: set[str] = set()

    async def protected(self, reader: Reader, names: Sequence[str]) -> frozenset[str] | None:
        """Return the instances with a protection policy; None if the identity may not read it, or the scale set cannot have one."""
        connection = reader.connection
        try:
            found = await gather_limited(partial(self._read, reader), names, connection.clock)
        except Forbidden:
            return None
        refusal = next((one for one in found if isinstance(one, Answer)), None)
        if refusal is None:
            return frozenset(name for name, is_set in zip(names, found, strict=True) if is_set)
        if reader.ref.id.lower() in self._shown or await reader.has_profile():
            raise error_of(refusal, mutation=False, now=connection.clock.now)
        # The policy is written at the path that Azure refuses, so no instance can have one.
        connection.fallbacks.note(Fallback.NO_PROTECTION)
        return None

    async def _read(self, reader: Reader, name: str) -> bool | Answer:
        """Return whether an instance is protected, or the answer if Azure calls the request invalid."""
        connection, ref = reader.connection, reader.ref
        path, query = f"{ref.id}/virtualMachines/{name}", {"api-version": COMPUTE_API}
        answer = await connection.get_any(path, query, region=ref.location)
        if answer.is_success:
            self._shown.add(ref.id.lower())
            policy = decode(answer.body, _ScaleSetVm).properties.protection_policy
            return policy.protect_from_scale_in or policy.protect_from_scale_set_actions
        error = error_of(answer, mutation=False, now=connection.clock.now)
        if isinstance(error, NotFound):
            return False
        # An answer without an error code comes from a proxy.
        is_invalid = answer.status == HTTPStatus.BAD_REQUEST and fault_of(answer).codes
        if is_invalid and is_unsupported(error):
            return answer
        raise error
