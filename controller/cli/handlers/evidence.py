"""Collects the content of a support bundle with one read-only observation."""

from __future__ import annotations

import platform
import sys
from dataclasses import dataclass
from importlib.metadata import PackageNotFoundError, version
from typing import TYPE_CHECKING

from controller.cli.handlers.load_specs import load_specs, read_specs
from controller.cli.handlers.observe_fleets import ObservedFleets, broken_fleets, observe_fleets
from controller.cli.output.audit_text import examination_document
from controller.cli.output.config_text import config_document
from controller.cli.output.diagnostics import as_document
from controller.cli.output.exit_codes import CommandError, Exit
from controller.cli.output.list_items import items_of
from controller.engine.audit.trail_reader import verify_trail
from controller.engine.system.clock import WallClock
from controller.formats.bundle import bundle_files, write_directory, write_zip
from controller.formats.documents.fleet_document import condition_entry
from controller.formats.documents.observation import observation_document
from controller.formats.documents.plan_document import plan_document
from controller.formats.redact import ByName
from controller.formats.text import time_text
from controller.formats.views.tables import listing
from controller.sources.spec_files import read_sources
from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.secrets import MASK
from controller.spec.yaml.syntax import compose

if TYPE_CHECKING:
    from pathlib import Path

    import click

    from controller.cli.handlers.load_specs import Loaded
    from controller.cli.options.definitions import ProviderOptions
    from controller.cli.output.printer import Printer
    from providers.base import Document, Json

FORMAT_VERSION = "1.0"
_PACKAGES = (
    "evenkeel",
    "aiohttp",
    "azure-core",
    "azure-identity",
    "azure-mgmt-compute",
    "click",
    "cryptography",
    "msgspec",
    "pydantic",
    "pyyaml",
    "rich",
    "structlog",
    "tenacity",
    "watchfiles",
)


@dataclass(frozen=True, slots=True)
class EvidenceRequest:
    """The options of ``evidence``. ``trail`` None: there is no audit trail to verify."""

    paths: tuple[str, ...]
    out: Path
    trail: Path | None
    source: ProviderOptions
    printer: Printer


def write_evidence(request: EvidenceRequest, context: click.Context) -> int:
    """Write the bundle and return the exit code of the observation."""
    zipped = request.out.suffix == ".zip"
    if not zipped and request.out.is_dir() and any(request.out.iterdir()):
        raise CommandError(
            f"{request.out} is not empty; nothing was written", hint="choose another directory"
        )
    specs = read_specs(request.paths)
    gathered = _observe(request, specs)
    about: Document = {
        "formatVersion": FORMAT_VERSION,
        "observedAt": time_text(gathered.now),
        "source": request.source.sentence,
        "paths": list(request.paths),
        "complete": not gathered.unseen and not specs.has_errors,
    }
    files = bundle_files(_documents(request, context, gathered, specs), about)
    try:
        (write_zip if zipped else write_directory)(request.out, files)
    except OSError as error:
        reason = error.strerror or "unknown reason"
        raise CommandError(f"the bundle cannot be written to {request.out}: {reason}") from error
    request.printer.message(f"evenkeel: {len(files)} files written to {request.out}")
    return gathered.code


def _observe(request: EvidenceRequest, specs: Loaded) -> ObservedFleets:
    """Observe the fleets. Without any valid spec, the bundle contains only the errors."""
    if specs.fleets:
        return observe_fleets(request.paths, request.source, request.printer, trail=request.trail)
    load_specs(request.paths, request.printer)
    now = WallClock().now
    return ObservedFleets((), tuple(broken_fleets(specs.broken, now)), now, Exit.ERROR)


def _documents(
    request: EvidenceRequest, context: click.Context, gathered: ObservedFleets, specs: Loaded
) -> dict[str, Document]:
    fleet_views = gathered.fleet_views
    observed = {one.plan.fleet: one.observed_fleet.observed for one in fleet_views}
    return {
        "specs": _specs(request.paths),
        "diagnostics": {"diagnostics": [as_document(one) for one in specs.diagnostics]},
        "observation": observation_document(
            gathered.now, observed, specs=[one.observed_fleet.fleet for one in fleet_views]
        ),
        "locks": ByName({name: _locks(name, gathered) for name in observed}),
        "plan": plan_document([one.plan for one in fleet_views], {}),
        "conditions": _conditions(gathered),
        "fleets": listing(items_of("fleets", fleet_views, gathered.unseen)),
        "instances": listing(items_of("instances", fleet_views)),
        "events": listing(items_of("events", fleet_views)),
        "versions": _versions(),
        "config": config_document(context),
        "audit": _audit(request.trail),
    }


def _specs(paths: tuple[str, ...]) -> Document:
    """Return the parsed specs by file. Files that are not YAML are only in the diagnostics."""
    found = ByName()
    for source in read_sources(paths).files:
        composed = compose(source.content.decode("utf-8", errors="replace"))
        found[source.path] = [
            _without_settings(to_python(one.root))
            for one in composed.documents
            if one.root is not None and one.complete
        ]
    return found


def _without_settings(value: Json, key: str = "") -> Json:
    """Mask the settings of extensions: they can contain scripts with secrets."""
    if isinstance(value, dict):
        return {
            name: MASK
            if key == "extensions" and name == "settings"
            else _without_settings(part, name)
            for name, part in value.items()
        }
    if isinstance(value, list):
        return [_without_settings(part, key) for part in value]
    return value


def _locks(name: str, gathered: ObservedFleets) -> Json:
    """Return all locks on a fleet, None if they could not be read."""
    observed = next(o.observed_fleet.observed for o in gathered.fleet_views if o.plan.fleet == name)
    if observed.locks is None:
        return None
    return [{"level": str(one.level), "scope": one.scope} for one in observed.locks]


def _conditions(gathered: ObservedFleets) -> Document:
    """Return the conditions of each fleet at this observation."""
    observed: dict[str, Json] = {
        one.plan.fleet: {
            "specDigest": one.observed_fleet.fleet.spec_digest,
            "conditions": [condition_entry(each) for each in one.conditions],
        }
        for one in gathered.fleet_views
    }
    unseen: dict[str, Json] = {
        one.name: {"conditions": [condition_entry(each) for each in one.conditions]}
        for one in gathered.unseen
    }
    return ByName({**observed, **unseen})


def _versions() -> Document:
    packages: dict[str, Json] = {}
    for name in _PACKAGES:
        try:
            packages[name] = version(name)
        except PackageNotFoundError:
            packages[name] = None
    return {
        "python": platform.python_version(),
        "implementation": sys.implementation.name,
        "platform": platform.platform(),
        "packages": packages,
    }


def _audit(trail: Path | None) -> Document:
    """Return the result of verifying the audit trail, with its anchor. Keep the anchor apart from the trail."""
    if trail is None:
        return {"trail": None}
    try:
        found = verify_trail(trail, archived=True)
    except OSError as error:
        return {"trail": str(trail), "error": error.strerror or "it cannot be read"}
    return {"trail": str(trail), **examination_document(found)}
