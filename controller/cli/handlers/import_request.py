"""The options of ``import``, and the scale sets that they name."""

from __future__ import annotations

import json
import re
import sys
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.core.model.phrases import some
from controller.importing.arm_template import DEPLOYMENTS, evaluate_template
from controller.importing.az_output import inventories_in_output
from controller.importing.commented_yaml import quoted
from controller.importing.file_inventory import inventories_in
from controller.importing.inventory import (
    AVAILABILITY_SETS,
    SETS,
    VMS,
    CannotImportError,
    at,
    mapping,
    text,
)
from controller.importing.old_sets import any_set_ref, is_old, kind_of
from controller.importing.secrets import as_secrets
from controller.importing.supplied_values import SuppliedValues
from controller.importing.terraform_plan import Plan
from controller.importing.terraform_state import inventories_in_plan, inventories_in_state, is_plan

if TYPE_CHECKING:
    from controller.importing.inventory import Inventory, Resource
    from providers.base import ScaleSetRef

_GUID = re.compile(r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_GROUP = re.compile(r"[\w().-]{0,89}[\w()-]")
_SET = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9_.-]{0,62}[A-Za-z0-9_])?")
_FLEET = re.compile(r"[a-z](?:[a-z0-9-]{0,34}[a-z0-9])?")
_STRING_OR_COMMENT = re.compile(r'("(?:[^"\\]|\\.)*+")|//[^\n]*|/\*.*?\*/', re.DOTALL)
_STRING_OR_LAST_COMMA = re.compile(r'("(?:[^"\\]|\\.)*+")|,(?=\s*+[]}])', re.DOTALL)


@dataclass(frozen=True, slots=True)
class Target:
    """What the command line names. A part that it does not name is empty."""

    subscription: str
    group: str
    name: str
    kind: str = ""

    def matches(self, ref: ScaleSetRef, kind: str = SETS) -> bool:
        """Whether a set of a file is meant."""
        pairs = (
            (self.kind, kind),
            (self.subscription, ref.subscription),
            (self.group, ref.resource_group),
            (self.name, ref.name),
        )
        return all(wanted.lower() in {"", found.lower()} for wanted, found in pairs)


@dataclass(frozen=True, slots=True)
class ImportRequest:
    """The arguments and options of the command."""

    scale_set: str | None
    group: str | None
    subscription: str | None
    name: str | None
    output_dir: str | None
    from_terraform: str | None
    from_template: str | None
    parameters: str | None
    location: str | None
    ignore_capacity: bool
    from_az: tuple[str, ...] = ()
    supplied: tuple[str, ...] = ()

    @property
    def file(self) -> str | None:
        """The state, plan or template, or the first file with the output of az."""
        return self.from_terraform or self.from_template or next(iter(self.from_az), None)

    @property
    def values(self) -> dict[str, str]:
        """The texts of ``--set`` by name."""
        return dict(one.split("=", 1) for one in self.supplied)

    @property
    def names_subscription(self) -> bool:
        """Whether the source says itself which scale sets it has, and where they are."""
        return bool(self.from_terraform or self.from_az)

    def target(self) -> Target:
        """Check the options. Raises ``click.UsageError``."""
        rules = (
            (self.scale_set and self.group, "name either a scale set or --all GROUP"),
            (self.from_terraform and self.from_template, "--from-terraform and --from-template exclude each other"),
            (self.from_az and (self.from_terraform or self.from_template), "--from-az excludes --from-terraform and --from-template"),
            (not (self.scale_set or self.group or self.names_subscription), "name a scale set as GROUP/NAME, or a resource group with --all GROUP"),
            (self.name and not self.scale_set, "--name needs one scale set, as GROUP/NAME"),
            (self.name and not _FLEET.fullmatch(self.name), "--name must have 1 to 36 lower-case letters, digits and hyphens, and start with a letter"),
            (self.parameters and not self.from_template, "--parameters needs --from-template"),
            (self.supplied and not self.file, "--set needs --from-template, --from-terraform or --from-az"),
            (not all(one.find("=") > 0 for one in self.supplied), "--set takes NAME=VALUE"),
        )  # fmt: skip
        for is_broken, message in rules:
            if is_broken:
                raise click.UsageError(message)
        found = self._named()
        if found.subscription and not _GUID.fullmatch(found.subscription):
            raise click.UsageError(
                "the subscription must be its id, a GUID; `az account list` shows it"
            )
        if self.group and not _GROUP.fullmatch(self.group):
            raise click.UsageError(f"{self.group!r} is not the name of a resource group")
        if self.scale_set and not (_GROUP.fullmatch(found.group) and _SET.fullmatch(found.name)):
            raise click.UsageError(
                f"{self.scale_set!r} is neither GROUP/NAME nor the ARM id of a scale set"
            )
        return found

    def _named(self) -> Target:
        arm_id = self.scale_set or ""
        if ref := any_set_ref(arm_id):
            return Target(ref.subscription, ref.resource_group, ref.name, kind_of(arm_id))
        group, _, name = (self.scale_set or self.group or "").partition("/")
        return Target(self.subscription or "", group, name)


def inventories_of_file(request: ImportRequest, target: Target) -> list[Inventory]:
    """Return the scale sets of the state or template that are meant. Raises ``CannotImportError``."""
    path = request.file or "-"
    file = " with ".join(map(_shown_file, request.from_az or [path]))
    try:
        if request.from_az:
            saved = {_shown_file(one): _read(one, _shown_file(one)) for one in request.from_az}
            found = inventories_in_output(saved, file, SuppliedValues(request.values))
        elif request.from_terraform:
            found = _in_terraform(_read_json(path, file), file, request, target)
        else:
            found = _in_template(_read_json(path, file), file, request, target)
    except RecursionError:
        raise CannotImportError(
            f"{file} is nested too deeply, or its values refer to each other"
        ) from None
    meant = [one for one in found if target.matches(one.ref, kind_of(text(one.scale_set, "id")))]
    if not meant:
        names = [_shown(one.ref, target) for one in found]
        raise CannotImportError(
            f"{file} has no {'such ' if names else ''}scale set",
            f"it has {some(names)}"
            if names
            else "to read a resource group from Azure instead, name it with --all",
        )
    for one in meant:
        ref = one.ref
        if not (
            _GUID.fullmatch(ref.subscription)
            and _GROUP.fullmatch(ref.resource_group)
            and _SET.fullmatch(ref.name)
        ):
            raise CannotImportError(f"{file} has an invalid id of a scale set: {quoted(ref.id)}")
    return meant


def _shown_file(path: str) -> str:
    return "standard input" if path == "-" else path


def _shown(ref: ScaleSetRef, target: Target) -> str:
    is_elsewhere = target.subscription.lower() not in {"", ref.subscription.lower()}
    place = f" in the subscription {ref.subscription}" if is_elsewhere else ""
    return f"{ref.resource_group}/{ref.name}{place}"


def _parameters(path: str | None) -> Resource:
    given = _read_json(path, path) if path else {}
    # `az bicep build-params --stdout` prints the file as a text within another object.
    if inner := text(given, "parametersJson"):
        given = _parsed(inner.encode(errors="replace"), path or "", path or "")
    is_file = any(at(given, one) is not None for one in ("$schema", "contentVersion", "parameters"))
    return mapping(given, "parameters") if is_file else given


def _in_terraform(
    document: Resource, file: str, request: ImportRequest, target: Target
) -> list[Inventory]:
    supplied = SuppliedValues(request.values)
    if is_plan(document):
        return inventories_in_plan(Plan(document, target.subscription, supplied), file)
    supplied.check_all_used()
    return inventories_in_state(document, file)


def _in_template(
    template: Resource, file: str, request: ImportRequest, target: Target
) -> list[Inventory]:
    if not isinstance(at(template, "resources"), list | dict) or at(template, "terraform_version"):
        raise CannotImportError(f"{file} is not an ARM template", "it must have `resources`")
    if not target.subscription:
        raise click.UsageError("a template does not name its subscription; add --subscription")
    result = evaluate_template(
        template,
        _parameters(request.parameters),
        subscription=target.subscription,
        group=target.group,
        location=request.location or "",
        supplied=request.values,
    )
    found = inventories_in(result.resources, file)
    unknown = result.unknown(SETS, AVAILABILITY_SETS, VMS, DEPLOYMENTS)
    if unknown and not any(target.matches(one.ref) for one in found):
        raise CannotImportError(
            f"no scale set was found in {file}, and these values are unknown: {', '.join(unknown)}",
            "add --set or --parameters, or read the resource group from Azure with --all",
        )
    advice = (
        f"Remove the scale set and its VMs from {quoted(file)}: deploying it again would undo the adoption. "
        "Do not deploy the rest in complete mode or as a deployment stack that deletes resources: both would delete them"
    )
    warnings = []
    if (more := result.unknown(SETS, DEPLOYMENTS)) and not target.name:
        warnings.append(
            f"Parts of {quoted(file)} could not be evaluated, and may have more scale sets: {some(more)}. "
            "Without --from-template, all scale sets of the group are imported"
        )
    secrets = as_secrets(result.secure)
    return [
        replace(
            one,
            warnings=(*([] if is_old(one.scale_set) else [advice]), *warnings, *one.warnings),
            unknown=result.unknown(f"{VMS}/extensions" if one.vms else f"{SETS}/extensions", VMS),
            is_declaration=True,
            secrets=secrets,
        )
        for one in found
    ]


def _read_json(path: str, file: str) -> Resource:
    return _parsed(_read(path, file), path, file)


def _read(path: str, file: str) -> bytes:
    try:
        return sys.stdin.buffer.read() if path == "-" else Path(path).read_bytes()
    except OSError as error:
        raise CannotImportError(f"{file} cannot be read: {error.strerror}") from error


def _parsed(content: bytes, path: str, file: str) -> Resource:
    try:
        whole = content.decode(json.detect_encoding(content))
        # Azure accepts comments, trailing commas and strings of several lines in templates.
        bare = _STRING_OR_COMMENT.sub(lambda found: found[1] or "\n" * found[0].count("\n"), whole)
        bare = _STRING_OR_LAST_COMMA.sub(lambda found: found[1] or " ", bare)
        document = json.loads(bare, strict=False, parse_constant=str)
    except ValueError as error:
        is_bicep = path.endswith((".bicep", ".bicepparam"))
        hint = "compile it with `az bicep build` or `az bicep build-params`" if is_bicep else ""
        raise CannotImportError(f"{file} is not JSON: {error}", hint) from error
    if not isinstance(document, dict):
        raise CannotImportError(f"{file} is not a JSON object")
    return document
