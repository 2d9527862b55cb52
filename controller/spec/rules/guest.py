"""Rules for the guest: operating system, data, extensions, patching, health, security."""

from __future__ import annotations

from typing import TYPE_CHECKING

from controller.spec.diagnostic import Severity
from controller.spec.error_codes import Code
from controller.spec.model.guest import Payload
from controller.spec.rules.view import Finding, duplicates, templates_of
from providers.limits import MAX_WINDOWS_USER_NAME, RESERVED_USER_NAMES

if TYPE_CHECKING:
    from collections.abc import Iterator

    from controller.spec.model.fleet import FleetDocument
    from controller.spec.model.guest import Health, Patching, Security
    from controller.spec.model.template import Template
    from controller.spec.yaml.nodes import Path

_MODES = {
    "Linux": ("ImageDefault", "AutomaticByPlatform"),
    "Windows": ("AutomaticByOS", "AutomaticByPlatform", "Manual"),
}


def findings(document: FleetDocument) -> Iterator[Finding]:
    """Yield the findings for the guest configuration of each template."""
    zones = document.spec.placement.zones or ()
    for path, template in templates_of(document):
        yield from _system(path, template)
        yield from _payloads(path, template)
        yield from _extensions(path, template)
        if template.patching is not None:
            yield from _patching((*path, "patching"), template.patching, template.os)
        if template.health is not None:
            yield from _health((*path, "health"), template.health)
        if template.security is not None:
            yield from _security((*path, "security"), template.security)
        if template.proximity_placement_group is not None and len(zones) > 1:
            yield Finding(
                Code.PROXIMITY,
                (*path, "proximityPlacementGroup"),
                "a proximity placement group is in one datacenter, but the fleet uses "
                f"{len(zones)} zones",
                "use one zone, or remove the proximity placement group",
                also=(("spec", "placement"),),
                at_key=True,
            )


def _system(path: Path, template: Template) -> Iterator[Finding]:
    other = {"Linux": "timeZone", "Windows": "sshPublicKeys"}[template.os]
    given = {"Linux": bool(template.time_zone), "Windows": bool(template.ssh_public_keys)}
    if given[template.os]:
        yield Finding(
            Code.WRONG_OS,
            (*path, other),
            f"`{other}` is not supported on {template.os}",
            "remove it, or correct `os`",
            also=((*path, "os"),),
            at_key=True,
        )
    if template.os == "Linux" and not template.ssh_public_keys:
        yield Finding(
            Code.SSH_KEY,
            (*path, "sshPublicKeys"),
            "there is no SSH key: logging in is impossible, and Azure rejects most images",
            "add at least one key to `sshPublicKeys`",
            severity=Severity.WARNING,
        )
    yield from _user_name((*path, "adminUsername"), template)


def _user_name(path: Path, template: Template) -> Iterator[Finding]:
    name = template.admin_username
    if name.lower() in RESERVED_USER_NAMES:
        message = f"Azure does not allow the administrator name `{name}`"
    elif template.os == "Windows" and len(name) > MAX_WINDOWS_USER_NAME:
        message = f"a user name on Windows can have at most {MAX_WINDOWS_USER_NAME} characters"
    elif template.os == "Windows" and name.endswith("."):
        message = "a user name on Windows cannot end with a dot"
    else:
        return
    yield Finding(
        Code.RESOURCE_NAME,
        path,
        message,
        "use another name, such as `azureuser`",
        also=((*path[:-1], "os"),) if template.os == "Windows" else (),
    )


def _payloads(path: Path, template: Template) -> Iterator[Finding]:
    for name, payload in (("userData", template.user_data), ("customData", template.custom_data)):
        if isinstance(payload, Payload) and (payload.inline is None) == (payload.file is None):
            given = payload.inline is not None
            yield Finding(
                Code.FIELDS_EXCLUDE,
                (*path, name),
                f"`{name}` has both `inline` and `file`" if given else f"`{name}` is empty",
                "set either `inline` or `file`",
                at_key=True,
            )


def _extensions(path: Path, template: Template) -> Iterator[Finding]:
    place = (*path, "extensions")
    names = [extension.name for extension in template.extensions]
    for index, name in duplicates(names):
        yield Finding(
            Code.DUPLICATE_ENTRY,
            (*place, index, "name"),
            f"duplicate extension name `{name}`",
            "give each extension a unique name",
        )
    handlers = [f"{extension.publisher}/{extension.type}" for extension in template.extensions]
    # Others fail with "Multiple VMExtensions per handler not supported" (MicrosoftDocs/azure-docs, issue 55085).
    for index, handler in duplicates(handlers):
        yield Finding(
            Code.DUPLICATE_ENTRY,
            (*place, index, "type"),
            f"Azure installs only one extension of `{handler}` on a VM",
            "combine both into one extension",
        )
    for index, extension in enumerate(template.extensions):
        earlier = {name.lower() for name in names[:index]}
        for step, required in enumerate(extension.provision_after_extensions):
            if required.lower() not in earlier:
                yield Finding(
                    Code.EXTENSION_ORDER,
                    (*place, index, "provisionAfterExtensions", step),
                    f"extension `{required}` is not listed before this one",
                    "extensions are installed in the order of the list; list the required ones first",
                )
        if extension.type.startswith("ApplicationHealth") and template.health is not None:
            yield Finding(
                Code.DUPLICATE_ENTRY,
                (*place, index, "type"),
                "`health` already adds the Application Health extension",
                "remove one of them",
            )


def _patching(path: Path, patching: Patching, system: str) -> Iterator[Finding]:
    allowed = _MODES[system]
    if patching.mode is not None and patching.mode not in allowed:
        yield Finding(
            Code.WRONG_OS,
            (*path, "mode"),
            f"{system} does not support the patch mode `{patching.mode}`",
            "write one of " + ", ".join(f"`{mode}`" for mode in allowed),
            also=((*path[:-1], "os"),),
        )
    if patching.hotpatching is not None and system == "Linux":
        yield Finding(
            Code.WRONG_OS,
            (*path, "hotpatching"),
            "hotpatching is supported only on Windows",
            "remove it",
            also=((*path[:-1], "os"),),
            at_key=True,
        )
    elif patching.mode != "AutomaticByPlatform":
        by_platform = {
            "reboot": patching.reboot,
            "bypassPlatformSafetyChecksOnUserSchedule": (
                patching.bypass_platform_safety_checks_on_user_schedule
            ),
            "hotpatching": patching.hotpatching,
        }
        for name, value in by_platform.items():
            if value is not None:
                yield Finding(
                    Code.FIELDS_EXCLUDE,
                    (*path, name),
                    f"`{name}` requires `mode: AutomaticByPlatform`",
                    "set the mode, or remove the field",
                    also=((*path, "mode"),),
                    at_key=True,
                )


def _health(path: Path, health: Health) -> Iterator[Finding]:
    if health.protocol == "tcp":
        if health.port is None:
            yield Finding(Code.MISSING_FIELD, (*path, "port"), "tcp requires `port`", "add `port:`")
        if health.path is not None:
            yield Finding(
                Code.FIELDS_EXCLUDE,
                (*path, "path"),
                "tcp does not support `path`",
                "remove it, or write `protocol: http`",
                also=((*path, "protocol"),),
                at_key=True,
            )
        if health.states == "Rich":
            yield Finding(
                Code.FIELDS_EXCLUDE,
                (*path, "states"),
                "tcp does not support rich health states, because they are read from the response "
                "body",
                "write `protocol: http`, or `states: Binary`",
                also=((*path, "protocol"),),
            )
    elif health.path is None:
        yield Finding(
            Code.MISSING_FIELD,
            (*path, "path"),
            f"{health.protocol} requires `path`",
            "add `path:`, such as `/healthz`",
        )
    if health.grace_period_seconds is not None and health.states == "Binary":
        yield Finding(
            Code.FIELDS_EXCLUDE,
            (*path, "gracePeriodSeconds"),
            "`gracePeriodSeconds` requires `states: Rich`",
            "write `states: Rich`, or remove the field",
            also=((*path, "states"),),
            at_key=True,
        )


def _security(path: Path, security: Security) -> Iterator[Finding]:
    special = security.type in {"TrustedLaunch", "ConfidentialVM"}
    for name, value in (("secureBoot", security.secure_boot), ("vTpm", security.v_tpm)):
        if value is not None and not special:
            yield Finding(
                Code.SECURITY,
                (*path, name),
                f"`{name}` requires `type: TrustedLaunch` or `type: ConfidentialVM`",
                "set the type, or remove the field",
                also=((*path, "type"),),
                at_key=True,
            )
    confidential = security.type == "ConfidentialVM"
    if confidential != (security.disk_encryption is not None):
        yield Finding(
            Code.SECURITY,
            (*path, "type") if confidential else (*path, "diskEncryption"),
            "`type: ConfidentialVM` and `diskEncryption` require each other",
            "set both, or neither",
            also=((*path, "diskEncryption"),),
        )
