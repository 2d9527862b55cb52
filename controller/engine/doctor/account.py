"""Checks the credential, the clock, resource providers, resource groups and permissions."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.core.doctor import permissions
from controller.core.doctor.checks import Result, Topic
from controller.core.doctor.usage import group_of
from controller.engine.doctor.remedies import remedy_of
from providers import clock_skew
from providers.errors import ClockSkew, Forbidden, ProviderError

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from controller.core.doctor.checks import Check
    from controller.core.doctor.usage import Usage
    from controller.engine.system.clock import Clock
    from providers.account import AccountReader, Grant

_CREDENTIAL_REMEDY = (
    "check the AZURE_* variables, and that the identity is in the tenant of the subscription"
)
_ROLE_REMEDY = "assign deploy/azure/subscription-role.json on the subscription; deploy/azure/main.bicep does that always"


async def read_access(
    reader: AccountReader, subscription: str, clock: Clock | None
) -> tuple[Check, Check]:
    """Check the credential and the clock. ``clock`` is None with an emulator, which has a time of its own."""
    credential, time = Topic("credential", f"subscription {subscription}"), Topic("clock")
    accepted = credential.ok("Azure accepts it" if clock else "the emulator accepts any token")
    try:
        azure_time = await reader.sign_in(subscription)
    except ClockSkew as error:
        return accepted, time.failed(error.message, remedy_of(error, "correct the clock"))
    except ProviderError as error:
        refused = credential.failed(str(error), remedy_of(error, _CREDENTIAL_REMEDY))
        return refused, time.unknown("no request to Azure has succeeded")
    if clock is None:
        return accepted, time.skipped("the emulator has a time of its own")
    if azure_time is None:
        return accepted, time.unknown("Azure's answer has no date", "check the proxy")
    minutes = clock_skew.TOLERATED.total_seconds() / 60
    return accepted, time.ok(f"within {minutes:.0f} minutes of Azure's")


class Account:
    """Checks what fleets need of their subscriptions. Each question is asked once."""

    def __init__(self, reader: AccountReader, fleets: Sequence[Usage]) -> None:
        self._reader = reader
        self._fleets = fleets
        self._own_groups = {used.group.lower() for used in fleets}
        self._missing_groups: set[str] = set()
        self._grants: dict[str, Sequence[Grant] | ProviderError] = {}

    async def read(self) -> list[Check]:
        """Check resource providers, then groups, then permissions."""
        fleets = self._fleets
        namespaces = (
            (one.fleet.ref.subscription, name) for one in fleets for name in one.namespaces
        )
        found = [await self._registration(*one) for one in dict.fromkeys(namespaces)]
        groups = _distinct(group_of(name) for one in fleets for name in (one.group, *one.ids))
        found += [await self._group(one) for one in groups]
        asked = [
            (need, scope)
            for need in permissions.NEEDS
            for scope in _distinct(scope for one in fleets for scope in need.scopes(one))
        ]
        asked.sort(key=lambda one: one[1].lower())
        # What cannot be checked in a scope is the same for all features, and is said once.
        return found + list(dict.fromkeys([await self._permission(*one) for one in asked]))

    async def _registration(self, subscription: str, namespace: str) -> Check:
        topic = Topic("resource provider", namespace)
        try:
            state = await self._reader.registration(subscription, namespace)
        except ProviderError as error:
            return _unread(topic, error)
        if state.lower() == "registered":
            return topic.ok("registered")
        command = f"az provider register --namespace {namespace} --subscription {subscription}"
        return topic.failed(f"its state is {state}", f"as an owner, run `{command} --wait`")

    async def _group(self, group_id: str) -> Check:
        topic = Topic("resource group", group_id.rpartition("/")[2])
        try:
            exists = await self._reader.group_exists(group_id)
        except ProviderError as error:
            if isinstance(error, Forbidden) and group_id.lower() not in self._own_groups:
                return topic.skipped(
                    "the identity may not read it; only the resources in it are needed"
                )
            return _unread(topic, error)
        if exists:
            return topic.ok("exists")
        self._missing_groups.add(group_id.lower())
        return topic.failed(
            "does not exist", "create it with `az group create`, or correct the spec"
        )

    async def _permission(self, need: permissions.Need, scope: str) -> Check:
        topic, group = Topic("permission", _short(scope)), group_of(scope)
        if group.lower() in self._missing_groups:
            return Topic("permission", _short(group)).unknown("the resource group does not exist")
        try:
            missing = await self._missing(need.actions, scope)
        except ProviderError as error:
            return _unread(topic, error)
        if not missing:
            return topic.ok(need.feature)
        remedy = permissions.remedy(need, scope, is_in_own_group=group.lower() in self._own_groups)
        report = topic.warning if need.is_optional else topic.failed
        return report(f"{need.feature}: missing {', '.join(missing)}", remedy)

    async def _missing(self, actions: Sequence[str], scope: str) -> list[str]:
        """Return the actions that no role allows. Most roles are on groups, so a resource is asked only if that is not enough."""
        group = group_of(scope)
        if group == scope:
            return _not_allowed(actions, await self._read_grants(scope))
        try:
            missing = _not_allowed(actions, await self._read_grants(group))
        except Forbidden:
            return _not_allowed(actions, await self._read_grants(scope))
        if not missing:
            return []
        try:
            return _not_allowed(missing, await self._read_grants(scope))
        except ProviderError:
            # A scale set that is still to be created has only the roles of its group.
            if any(scope.lower() == one.fleet.ref.id.lower() for one in self._fleets):
                return missing
            raise

    async def _read_grants(self, scope: str) -> Sequence[Grant]:
        key = scope.lower()
        if key not in self._grants:
            try:
                self._grants[key] = await self._reader.grants(scope)
            except ProviderError as error:
                self._grants[key] = error
        found = self._grants[key]
        if isinstance(found, ProviderError):
            raise found
        return found


def has_access(checks: Iterable[Check]) -> bool:
    """Whether further requests can succeed after these checks of ``read_access``."""
    return all(one.result is not Result.FAILED for one in checks)


def _not_allowed(actions: Sequence[str], grants: Sequence[Grant]) -> list[str]:
    return [action for action in actions if not any(one.allows(action) for one in grants)]


def _unread(topic: Topic, error: ProviderError) -> Check:
    remedy = _ROLE_REMEDY if isinstance(error, Forbidden) else remedy_of(error, "try again")
    return topic.unknown(str(error), remedy)


def _distinct(ids: Iterable[str]) -> list[str]:
    return list({one.lower(): one for one in ids}.values())


def _short(scope: str) -> str:
    """Return ``subscription ID``, ``web-rg`` or ``network-rg/shop/web``."""
    parts = scope.split("/")
    return "/".join([*parts[4:5], *parts[8::2]]) or f"subscription {parts[2]}"
