"""Asks for the values of a first spec, and writes it with the schema for editors."""

from __future__ import annotations

import json
import os
import re
import sys
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

import click

from controller.cli.handlers.new_files import check_new, write_new_specs
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.suggested_command import suggested_command
from controller.importing.commented_yaml import scalar, visible
from controller.spec.compile import compile_specs
from controller.spec.schema import spec_schema
from controller.spec.yaml.source import SourceFile
from providers import regions

if TYPE_CHECKING:
    from collections.abc import Mapping

    from controller.cli.output.printer import Printer
    from controller.spec.diagnostic import Diagnostic

_SCHEMA = "fleet.schema.json"
_QUESTIONS = {"name": "Name of the fleet", "replicas": "Number of VMs", "location": "Azure region"}
_NO_SUBSCRIPTION = "00000000-0000-0000-0000-000000000000"
_NO_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs example"
_SUBSCRIPTION = re.compile(r"/subscriptions/([^/]+)/", re.IGNORECASE)
_MAX_KEY_BYTES = 16_384
_EXISTS = "choose another --name or directory"

_SPEC = """\
# yaml-language-server: $schema={schema}
apiVersion: evenkeel/v1alpha1
kind: Fleet
metadata:
  # Its VMs get this name and a serial number.
  name: {name}
spec:
  azure:
{about_subscription}    subscription: {subscription}
    # The group must exist in Azure. Evenkeel creates the scale set and the VMs in it.
    resourceGroup: {group}
    location: {location}
  # Evenkeel creates or deletes VMs until there are this many.
  replicas: {replicas}
  placement:
{placement}
  # The first size that is available is used.
  sizes: [Standard_D2s_v5, Standard_D2as_v5]
  # To make half of the VMs above the first two Spot VMs:
  # spot: {{baseRegular: 2, regularPercentageAboveBase: 50, evictionPolicy: Delete}}
  template:
    image: {{publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}}
    adminUsername: azureuser
    sshPublicKeys:
{about_key}      - {key}
    network:
{about_subnet}      subnet: {subnet}
      # How the VMs reach the internet: natGateway (on the subnet), loadBalancer, publicIp or userDefinedRoute.
      outbound: natGateway
    # To let Azure probe the application on each VM:
    # health: {{protocol: http, port: 80, path: /healthz}}
  # To replace running VMs, a few at a time, when the template is edited:
  # update: {{type: RollingUpdate}}
"""


@dataclass(frozen=True, slots=True)
class _Answers:
    """The values of the spec, as they were typed. Those that are empty get a placeholder."""

    name: str = "web"
    replicas: str = "3"
    location: str = "westeurope"
    resource_group: str = ""
    subnet: str = ""
    ssh_key: str = ""


def write_first_spec(directory: str, options: Mapping[str, str | None], printer: Printer) -> int:
    """Run ``init``. Raises ``CommandError``."""
    answers = _Answers()
    for field, value in options.items():
        if value is not None:
            answers = replace(answers, **{field: _read_key(value) if field == "ssh_key" else value})
            if problem := _problem(answers):
                raise click.BadParameter(problem, param_hint=f"--{field.replace('_', '-')}")
    answers = _complete(
        answers, [one for one in _QUESTIONS if options[one] is None], directory, printer
    )
    spec, schema = Path(directory, f"{answers.name}.yaml"), Path(directory, _SCHEMA)
    files = {spec: _text(answers)}
    if not os.path.lexists(schema):
        files[schema] = json.dumps(spec_schema(), indent=2, ensure_ascii=False) + "\n"
    write_new_specs(directory, files, _EXISTS)
    for one in _diagnostics(answers):
        printer.message(printer.err.wrap(f"warning: {one.message}; {one.help}", "  ", first=""))
    printer.data(f"Wrote {' and '.join(map(str, files))}.")
    if not (answers.subnet and answers.ssh_key):
        printer.line("Before you use it with Azure, replace the values marked as placeholders.")
    printer.line("\nTry it in the simulated region:")
    for option in ("--dry-run", "--until-converged"):
        simulated = ("--provider", "simulated") if os.environ.get("EVENKEEL_PROVIDER") else ()
        printer.line(f"  {suggested_command('reconcile', directory, options=(*simulated, option))}")
    return Exit.DONE


def _complete(answers: _Answers, missing: list[str], directory: str, printer: Printer) -> _Answers:
    if missing and not (sys.stdin and sys.stdin.isatty()):
        used = " ".join(f"--{one} {getattr(answers, one)}" for one in missing)
        printer.message(f"evenkeel: no terminal to ask on; using {used}")
        return answers
    for field, question in _QUESTIONS.items():
        while field in missing:
            try:
                typed = click.prompt(question, getattr(answers, field), err=True)
            except click.Abort:
                raise CommandError(
                    "cancelled; nothing was written", code=Exit.INTERRUPTED
                ) from None
            tried = replace(answers, **{field: typed.strip()})
            if (problem := _problem(tried)) is None:
                answers = tried
                break
            printer.message(printer.err.wrap(problem, "  "))
        # Ask no more questions if the file cannot be written.
        check_new([Path(directory, f"{answers.name}.yaml")], _EXISTS)
    return answers


def _read_key(path: str) -> str:
    try:
        with Path(path).expanduser().open("rb") as file:
            content = file.read(_MAX_KEY_BYTES)
    except OSError as error:
        raise click.BadParameter(
            f"{path} cannot be read: {error.strerror}", param_hint="--ssh-key"
        ) from error
    # Notepad and PowerShell write a byte order mark, or UTF-16.
    key = content.decode(json.detect_encoding(content), errors="replace").strip()
    if "PRIVATE KEY" in key:
        raise click.BadParameter(
            f"{path} is a private key, which must not be in a spec; give its .pub file",
            param_hint="--ssh-key",
        )
    if not key:
        raise click.BadParameter(f"{path} is empty", param_hint="--ssh-key")
    return key


def _problem(answers: _Answers) -> str | None:
    """Return why the spec would be invalid, or None."""
    if not re.fullmatch(r"[0-9]{1,9}", answers.replicas):
        return "the number of VMs must be a whole number, 0 or more"
    if answers.name != answers.name.strip().lower():
        return "the name must have only lower-case letters, digits and hyphens"
    error = next((one for one in _diagnostics(answers) if one.is_error), None)
    return None if error is None else visible("; ".join(filter(None, (error.message, error.help))))


def _diagnostics(answers: _Answers) -> tuple[Diagnostic, ...]:
    return compile_specs([SourceFile("spec.yaml", _text(answers).encode())]).diagnostics


def _text(answers: _Answers) -> str:
    location = "".join(answers.location.split()).lower()
    found = _SUBSCRIPTION.match(answers.subnet)
    subscription = found[1] if found else _NO_SUBSCRIPTION
    group = answers.resource_group or f"{answers.name}-rg"
    network = f"/subscriptions/{subscription}/resourceGroups/network-rg/providers/Microsoft.Network"

    def placeholder(given: str, indent: int, source: str) -> str:
        return "" if given else f"{' ' * indent}# A placeholder. For Azure: {source}\n"

    return _SPEC.format(
        schema=_SCHEMA,
        name=scalar(answers.name),
        about_subscription=placeholder(answers.subnet, 4, "az account show --query id"),
        subscription=scalar(subscription),
        group=scalar(group),
        location=scalar(location),
        replicas=int(answers.replicas),
        placement=_placement(location),
        about_key=placeholder(
            answers.ssh_key, 6, "the line in a file such as ~/.ssh/id_ed25519.pub"
        ),
        key=scalar(answers.ssh_key or _NO_KEY),
        about_subnet=placeholder(
            answers.subnet,
            6,
            "az network vnet subnet list -g GROUP --vnet-name NETWORK --query '[].id'",
        ),
        subnet=scalar(answers.subnet or f"{network}/virtualNetworks/main/subnets/default"),
    )


def _placement(location: str) -> str:
    region = regions.region(location)
    if region is not None and region.zones:
        zones = ", ".join(map(scalar, region.zones))
        return f"    # VMs are spread evenly over these availability zones.\n    zones: [{zones}]"
    return "    # No zones are known in this region, so Azure spreads the VMs over fault domains.\n    faultDomains: max"
