"""Converts the extensions of a VM to ``extensions`` and ``health`` of a template."""

from __future__ import annotations

from graphlib import CycleError, TopologicalSorter
from typing import TYPE_CHECKING

from controller.importing.commented_yaml import quoted
from controller.importing.inventory import at, entries, mapping, present, text, unless
from controller.importing.secrets import is_named_secret, is_secret
from providers.arm_templates.values import Unknown

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from typing import Any

    from controller.importing.inventory import Fields
    from controller.importing.source import Source

PROTECTED = "protectedSettingsFromKeyVault"

_HEALTH_NUMBERS = {
    "port": "port",
    "intervalInSeconds": "intervalSeconds",
    "numberOfProbes": "probes",
    "gracePeriod": "gracePeriodSeconds",
}
_HEALTH_SETTINGS = frozenset({"protocol", "requestPath", *_HEALTH_NUMBERS})
_NEEDS_ONE_OF = {
    "customscript": ("commandToExecute", "script"),
    "customscriptextension": ("commandToExecute",),
    "customscriptforlinux": ("commandToExecute",),
    "jsonaddomainextension": ("Password",),
    "microsoftmonitoringagent": ("workspaceKey",),
    "omsagentforlinux": ("workspaceKey",),
}
"""Types of extensions that fail without one of these settings. If the public ones lack it, it is a protected one."""


def extension_fields(extensions: Sequence[Source], vm_id: str, secrets: Collection[str]) -> Fields:
    """Return ``extensions`` in an order in which they can be installed, and ``health``."""
    found: dict[str, Fields] = {}
    health: Fields = {}
    for extension in sorted(extensions, key=_name):
        name, model = _name(extension), extension.resource()["properties"]
        if not name:
            extension.report("extensions", "an extension has no known name", "extensions")
        elif vm_id and vm_id.lower() in repr(model["settings"].value).lower():
            words = f"{quoted(name)} is left out, because its settings name the VM itself"
            extension.report("extensions", words, f"extensions.{name}")
        elif (
            not health and _is_health(model) and not is_secret((), model["settings"].value, secrets)
        ):
            health = _health(model)
        else:
            found[name] = _extension(name, model, secrets)
    return present(extensions=_in_order(found), health=health)


def _name(extension: Source) -> str:
    return extension.text("name").rpartition("/")[2]


def _extension(name: str, model: Source, secrets: Collection[str]) -> Fields:
    vault = present(
        secretUrl=model.text(f"{PROTECTED}.secretUrl"),
        sourceVault=model.text(f"{PROTECTED}.sourceVault.id"),
    )
    if model["protectedSettings"] or (not vault and _lacks_settings(model.value)):
        words = f"there are protected settings for {quoted(name)}. Store them in a key vault, and add `{PROTECTED}`"
        model["protectedSettings"].report("extensions", words, f"extensions.{name}.{PROTECTED}")
    # Templates make this tag from the time. It only runs the extension again on existing VMs.
    is_tag_known = not isinstance(model["forceUpdateTag"].value, Unknown)
    return present(
        name=name,
        publisher=model.text("publisher"),
        type=model.text("type"),
        typeHandlerVersion=model.text("typeHandlerVersion"),
        autoUpgradeMinorVersion=unless(model.flag("autoUpgradeMinorVersion"), default=True),
        enableAutomaticUpgrade=model.flag("enableAutomaticUpgrade") or None,
        settings=_settings(name, model["settings"], secrets),
        protectedSettingsFromKeyVault=vault,
        provisionAfterExtensions=model.whole("provisionAfterExtensions"),
        suppressFailures=model.flag("suppressFailures") or None,
        forceUpdateTag=model.text("forceUpdateTag") if is_tag_known else None,
    )


def _lacks_settings(model: object) -> bool:
    needed = _NEEDS_ONE_OF.get(text(model, "type").lower(), ())
    is_known = not isinstance(at(model, "settings"), Unknown)
    return is_known and bool(needed) and not any(at(model, f"settings.{key}") for key in needed)


def _settings(name: str, settings: Source, secrets: Collection[str]) -> Any:
    """Return the settings without the values that are secret, or can hide a secret."""
    field = f"extensions.{name}"

    def is_kept(part: Source) -> bool:
        keys = [key for key in part.place[len(settings.place) :] if not key.isdecimal()]
        if [key.lower() for key in keys] == ["script"] and part:
            # A reviewer of the spec could not see a secret in it: it is encoded, and often compressed.
            words = f"the script of {quoted(name)} was not copied, because it may contain secrets"
            part.report("extensions", words, f"{field}.settings.script")
        elif is_named_secret(part.value) or (
            not part.parts() and is_secret(keys, part.value, secrets)
        ):
            words = f"the setting {quoted('.'.join(keys))} of {quoted(name)} looks like a secret and is left out"
            part.report("extensions", words, f"{field}.{PROTECTED}")
        else:
            return True
        return False

    if settings and isinstance(settings.value, str | list):
        words = f"the settings of {quoted(name)} are left out, because they are not an object"
        settings.report("extensions", words, f"{field}.settings")
        return None
    return settings.whole(keep=is_kept)


def _is_health(model: Source) -> bool:
    """Whether ``health`` can express an extension."""
    settings = mapping(model.value, "settings")
    is_health = text(model.value, "type").lower().startswith("applicationhealth")
    return is_health and bool(text(settings, "protocol")) and settings.keys() <= _HEALTH_SETTINGS


def _health(model: Source) -> Fields:
    # A spec installs this extension after all others.
    model.skip("publisher", "type", "provisionAfterExtensions")
    return present(
        protocol=model.text("settings.protocol").lower(),
        path=model.text("settings.requestPath"),
        states="Rich" if model.text("typeHandlerVersion").startswith("2") else None,
        **{field: model.number(f"settings.{name}") for name, field in _HEALTH_NUMBERS.items()},
    )


def _in_order(found: dict[str, Fields]) -> list[Fields]:
    needs = {
        name: [str(other) for other in entries(one, "provisionAfterExtensions")]
        for name, one in found.items()
    }
    try:
        return [found[name] for name in TopologicalSorter(needs).static_order() if name in found]
    except CycleError:
        # The validation of the spec reports it.
        return list(found.values())
