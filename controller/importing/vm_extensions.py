"""Converts the extensions of a VM to ``extensions`` and ``health`` of a template."""

from __future__ import annotations

import json
from graphlib import CycleError, TopologicalSorter
from typing import TYPE_CHECKING, TypeAlias

from controller.importing.commented_yaml import quoted
from controller.importing.inventory import at, entries, mapping, number, present, text, unless
from controller.importing.secrets import is_secret

if TYPE_CHECKING:
    from collections.abc import Collection

    from controller.importing.inventory import Fields, Resource

Remarks: TypeAlias = list[tuple[str, str]]

_HEALTH_NUMBERS = {
    "port": "port",
    "intervalInSeconds": "intervalSeconds",
    "numberOfProbes": "probes",
    "gracePeriod": "gracePeriodSeconds",
}
_HEALTH_SETTINGS = frozenset({"protocol", "requestPath", *_HEALTH_NUMBERS})


def extension_fields(vm: Resource, secrets: Collection[str], remarks: Remarks) -> Fields:
    """Return ``extensions`` in an order in which they can be installed, and ``health``."""
    found: dict[str, Fields] = {}
    health: Fields = {}
    own_id = text(vm, "id").lower()
    for extension in sorted(entries(vm, "resources"), key=_name):
        name, model = _name(extension), mapping(extension, "properties")
        if own_id and own_id in json.dumps(at(model, "settings")).lower():
            words = f"{quoted(name)} is left out, because its settings name the VM itself"
            remarks.append(("extensions", words))
        elif not health and (probe := _health(model)):
            health = probe
        else:
            found[name] = _extension(name, model, secrets, remarks)
    return present(extensions=_in_order(found), health=health)


def _name(extension: Resource) -> str:
    return text(extension, "name").rpartition("/")[2]


def _extension(name: str, model: Resource, secrets: Collection[str], remarks: Remarks) -> Fields:
    settings = dict(mapping(model, "settings"))
    # A reviewer of the spec could not see a secret in it: it is encoded, and often compressed.
    for key in [key for key in settings if key.lower() == "script"]:
        del settings[key]
        words = f"the script of {quoted(name)} was not copied, because it may contain secrets"
        remarks.append(("extensions", words))
    for key in [key for key, value in settings.items() if is_secret(key, value, secrets)]:
        del settings[key]
        words = f"the setting {quoted(key)} of {quoted(name)} looks like a secret and is left out"
        remarks.append(("extensions", words))
    vault = mapping(model, "protectedSettingsFromKeyVault")
    return present(
        name=name,
        publisher=text(model, "publisher"),
        type=text(model, "type"),
        typeHandlerVersion=text(model, "typeHandlerVersion"),
        autoUpgradeMinorVersion=unless(at(model, "autoUpgradeMinorVersion"), default=True),
        enableAutomaticUpgrade=at(model, "enableAutomaticUpgrade") or None,
        settings=settings,
        protectedSettingsFromKeyVault=present(
            secretUrl=text(vault, "secretUrl"), sourceVault=text(vault, "sourceVault.id")
        ),
        provisionAfterExtensions=[str(one) for one in entries(model, "provisionAfterExtensions")],
        suppressFailures=at(model, "suppressFailures") or None,
    )


def _health(model: Resource) -> Fields:
    """Return the probe of an Application Health extension; empty if ``health`` cannot express the extension."""
    settings = mapping(model, "settings")
    is_health = text(model, "type").lower().startswith("applicationhealth")
    if not is_health or not text(settings, "protocol") or not settings.keys() <= _HEALTH_SETTINGS:
        return {}
    return present(
        protocol=text(settings, "protocol").lower(),
        path=text(settings, "requestPath"),
        states="Rich" if text(model, "typeHandlerVersion").startswith("2") else None,
        **{field: number(settings, name) for name, field in _HEALTH_NUMBERS.items()},
    )


def _in_order(found: dict[str, Fields]) -> list[Fields]:
    needs = {name: one.get("provisionAfterExtensions", ()) for name, one in found.items()}
    try:
        return [found[name] for name in TopologicalSorter(needs).static_order() if name in found]
    except CycleError:
        # The validation of the spec reports it.
        return list(found.values())
