"""The architecture: which package may import what, and which modules may read the clock."""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter

from controller.engine.setup.preloading import OF_DAEMON, modules_of
from tests.harness.source_files import ROOT, Import, Source, package, sources, spelled

PRODUCT = tuple(
    one for one in sources("controller", "providers") if one.name != "controller.__main__"
)
"""``__main__`` is above all layers: it only calls the command line, and nothing imports it."""
EVERYTHING = (*PRODUCT, *sources("tests"), *sources("benchmarks"))

FEATURES = {
    "providers.companions",
    "providers.early_warnings",
    "providers.images",
    "providers.migration",
    "providers.monitoring",
    "providers.observation",
    "providers.protection",
    "providers.slots",
    "providers.summary",
    "providers.traffic",
}
"""The optional protocols of providers, with their values."""
CONTRACT = {
    *FEATURES,
    "providers.catalog",
    "providers.base",
    "providers.errors",
    "providers.leases",
    "providers.azure_errors",
    "providers.middleware",
    "providers.clock_skew",
    "providers.correlation",
    "providers.shielding",
}
FACTS = {"providers.sizes", "providers.regions", "providers.limits"}
ENCODINGS = "providers.encodings"
PRIVATE = "providers.private_files"
DOCUMENTS, LIMITS = "providers.documents", "providers.limits"
LEAVES = (
    "catalog",
    "correlation",
    "documents",
    "encodings",
    "errors",
    "leases",
    "moved",
    "operations",
    "regions",
    "shielding",
)
BELOW: dict[str, set[str]] = {
    "controller.spec": {
        "providers.companions",
        "providers.base",
        DOCUMENTS,
        ENCODINGS,
        *FACTS,
    },
    "controller.sources": {"controller.spec", ENCODINGS, PRIVATE, "providers.limits"},
    "controller.core": {
        "providers.catalog",
        "providers.early_warnings",
        "providers.images",
        "providers.companions",
        "controller.spec",
        "providers.base",
        "providers.azure_errors",
        "providers.migration",
        "providers.slots",
        "providers.summary",
        DOCUMENTS,
        LIMITS,
    },
    "controller.formats": {
        PRIVATE,
        "providers.companions",
        "controller.core",
        "controller.spec",
        "providers.base",
        "providers.azure_errors",
        "providers.migration",
        "providers.slots",
    },
    "controller.engine": {
        "controller.core",
        "controller.spec",
        "controller.sources",
        "controller.formats",
        PRIVATE,
        *CONTRACT,
    },
    "controller.web": {"controller.engine", "controller.core", "controller.formats", *CONTRACT},
    "controller.cli": {
        "controller.engine",
        "controller.web",
        "controller.formats",
        "controller.sources",
        "controller.spec",
        "controller.core",
        ENCODINGS,
        PRIVATE,
        *CONTRACT,
        *FACTS,
    },
    **{f"providers.{name}": set() for name in LEAVES},
    PRIVATE: set(),
    "providers.base": {"providers.catalog", "providers.operations", "providers.traffic"},
    "providers.azure_errors": {"providers.errors"},
    "providers.middleware": {"providers.base", "providers.errors", *FEATURES},
    **{name: {"providers.base", "providers.errors"} for name in FEATURES},
    "providers.released_names": {"providers.base"},
    "providers.clock_skew": {"providers.errors"},
    "providers.sizes": {"providers.base"},
    "providers.limits": {"providers.base", "providers.sizes"},
    "providers.simulated": {
        "providers.documents",
        ENCODINGS,
        PRIVATE,
        *CONTRACT,
        *FACTS,
    },
    "providers.azure": {LIMITS, DOCUMENTS, *CONTRACT, *FACTS},
    "providers.emulator": {
        LIMITS,
        "providers.simulated",
        "providers.documents",
        PRIVATE,
        *CONTRACT,
        *FACTS,
    },
}
"""What each package may import from the project, besides itself."""

COMPOSE = {
    "controller.importing.arm_template": "providers.emulator",
    "controller.engine.setup.compose": "providers.simulated providers.azure",
    "controller.engine.setup.leases": "providers.azure",
    "controller.cli.simulate.run_demo": "providers.simulated controller",
    "controller.cli.simulate.run_rollout": "providers.simulated",
    "controller.cli.simulate.run_zone_loss": "providers.simulated",
    "controller.cli.pytest_plugin": "providers.emulator",
    "controller.cli.commands.emulator": "providers.emulator providers.simulated",
}
"""Modules that create providers or use a part of one, and what they may import beyond their layer."""

OUTSIDE = {
    "aiohttp": (
        "providers.emulator",
        "providers.azure",
        "controller.web",
        "controller.engine.hooks.hook_request",
        "controller.engine.metric_sources.prometheus_source",
    ),
    "azure": ("providers.azure",),
    "click": ("controller.cli",),
    "cryptography": (
        "providers.emulator",
        "controller.engine.observe.certificate_files",
        "controller.engine.spot_notices.attestation",
    ),
    "jinja2": ("controller.web.pages",),
    "jmespath": ("controller.cli.options.query",),
    "msgspec": ("providers.azure", "providers.simulated.vm_reader", "controller.formats.text"),
    "prometheus_client": (
        "controller.web.metrics",
        "controller.web.gauges",
        "controller.web.scaling_gauges",
    ),
    "pydantic": (
        "controller.cli.config",
        "controller.spec",
        "controller.formats",
        "providers.simulated",
    ),
    "pydantic_core": ("controller.spec", "controller.formats", "providers.simulated"),
    "pytest": ("controller.cli.pytest_plugin",),
    "rich": ("controller.cli.output.live_view", "controller.cli.output.columns"),
    "structlog": ("controller.engine.daemon.pass_log",),
    "tenacity": ("controller.engine.observe.fleet",),
    "tzdata": (),
    "watchfiles": ("controller.sources",),
    "yaml": ("controller.spec", "controller.formats", "providers.simulated"),
}
"""Where each third-party package may be imported; docs/decisions/0003-dependencies.md gives the reasons."""

IMPORTED_AS = {
    "azure-identity": "azure",
    "azure-mgmt-compute": "azure",
    "azure-storage-blob": "azure",
    "prometheus-client": "prometheus_client",
    "pydantic-core": "pydantic_core",
    "pyyaml": "yaml",
}

IMPURE = frozenset(
    {
        "asyncio",
        "builtins",
        "concurrent",
        "ctypes",
        "glob",
        "http",
        "importlib",
        "io",
        "locale",
        "logging",
        "multiprocessing",
        "os",
        "pathlib",
        "queue",
        "random",
        "secrets",
        "select",
        "shutil",
        "signal",
        "socket",
        "ssl",
        "subprocess",
        "sys",
        "tempfile",
        "threading",
        "time",
        "urllib",
        "uuid",
        "warnings",
    }
)
"""Modules that the core must not import, not even for annotations."""

RELATIVE_IMPORT = re.compile(r"^\s*from \.", re.MULTILINE)
CLOCK = "controller.engine.system.clock"
CLOCK_READS = re.compile(
    r"^(datetime\.(datetime\.)?(now|utcnow|today)|date\.today|"
    r"time\.(time|time_ns|monotonic|monotonic_ns|perf_counter|clock_gettime|clock_gettime_ns|sleep|gmtime|localtime))$"
)


def imports_of(one: Source) -> Iterator[Import]:
    """Imports from the project itself."""
    return (
        found for found in one.imports if found.module.split(".")[0] in {"controller", "providers"}
    )


def allowed(one: Source, target: str) -> bool:
    here = package(one.name)
    return target in {here, "providers.moved", *BELOW[here], *COMPOSE.get(one.name, "").split()}


def test_imports_follow_the_layers() -> None:
    """Each package imports only what the table of layers allows, for annotations too."""
    wrong = [
        one.at(found.line, f"imports {found.module}")
        for one in PRODUCT
        if package(one.name) in BELOW
        for found in imports_of(one)
        if not allowed(one, package(found.module))
    ]
    assert wrong == []


def test_every_package_has_a_layer() -> None:
    """The table of layers has all packages, and no import is relative."""
    unknown = {package(one.name) for one in PRODUCT if "." in one.name} - set(BELOW)
    relative = [one.where for one in EVERYTHING if RELATIVE_IMPORT.search(one.text)]
    assert (unknown, relative) == (set(), [])


def test_core_uses_only_spec_values() -> None:
    """The core imports only ``values`` from the spec package."""
    wrong = [
        one.at(found.line, found.module)
        for one in PRODUCT
        if package(one.name) == "controller.core"
        for found in imports_of(one)
        if package(found.module) == "controller.spec"
        and not f"{found.module}.".startswith("controller.spec.values.")
    ]
    assert wrong == []


def test_core_is_pure() -> None:
    """The core imports no third-party package, and nothing for time, random numbers, files, network or logging."""
    wrong = [
        one.at(found.line, found.module)
        for one in PRODUCT
        if package(one.name) == "controller.core"
        for found in one.imports
        if (top := found.module.split(".")[0]) in IMPURE
        or top not in {*sys.stdlib_module_names, "controller", "providers"}
    ]
    assert wrong == []


def test_core_has_no_side_effects() -> None:
    """The core does not call ``print``, ``open`` or ``input``, and changes no global variable."""
    wrong = [
        one.at(node.lineno, ast.unparse(node)[:60])
        for one in PRODUCT
        if package(one.name) == "controller.core"
        and re.search(r"\b(global|print|open|input|exec|eval|__import__)\b", one.text)
        for node in one.nodes
        if isinstance(node, ast.Global)
        or (
            isinstance(node, ast.Call)
            and isinstance(node.func, ast.Name)
            and node.func.id in {"print", "open", "input", "exec", "eval", "__import__"}
        )
    ]
    assert wrong == []


def test_providers_do_not_import_controller() -> None:
    """No provider imports the controller, because providers make no decisions."""
    wrong = [
        one.at(found.line, found.module)
        for one in PRODUCT
        if one.name.startswith("providers")
        for found in one.imports
        if found.module.split(".")[0] == "controller"
    ]
    assert wrong == []


def test_no_import_cycles() -> None:
    """No module imports itself indirectly while it is being loaded."""
    known = {one.name for one in PRODUCT}
    needs = {
        one.name: {
            target
            for found in imports_of(one)
            if found.at_run_time and found.at_start
            for target in (found.module, found.module.rpartition(".")[0])
            if target in known and target != one.name and not one.name.startswith(f"{target}.")
        }
        for one in PRODUCT
    }
    cycle: list[str] = []
    try:
        TopologicalSorter(needs).prepare()
    except CycleError as error:
        cycle = list(error.args[1])
    assert cycle == []


def test_third_party_imports_are_listed() -> None:
    """Third-party packages are imported only where the table allows it."""
    ours = {*sys.stdlib_module_names, "controller", "providers"}
    wrong = [
        one.at(found.line, found.module)
        for one in PRODUCT
        for found in one.imports
        if (top := found.module.split(".")[0]) not in ours
        and not any(f"{one.name}.".startswith(f"{place}.") for place in OUTSIDE.get(top, ()))
    ]
    assert wrong == []


def test_decision_lists_the_same_packages() -> None:
    """The table in the decision record about dependencies agrees with the one here."""
    text = (ROOT / "docs" / "decisions" / "0003-dependencies.md").read_text(encoding="utf-8")
    rows = [line.split("|") for line in text.splitlines() if line.startswith("| ") and ">=" in line]
    names = IMPORTED_AS
    for row in rows:
        package_name = row[1].strip()
        places = {
            one.removesuffix(".py").replace("/", ".") for one in re.findall(r"`([^`]+)`", row[4])
        }
        wanted = OUTSIDE[names.get(package_name, package_name)]
        if package_name == "rich":
            wanted = ("controller.cli",)
        assert places == set(wanted), row
    assert {names.get(row[1].strip(), row[1].strip()) for row in rows} == set(OUTSIDE)


def test_declared_packages_are_known() -> None:
    """The runtime dependencies of pyproject.toml are the packages of the table, except for that of an extra."""
    text = (ROOT / "pyproject.toml").read_text(encoding="utf-8")
    block = text.split("dependencies = [", 1)[1].split("\n]", 1)[0]
    declared = set(re.findall(r'^\s*"([a-z0-9-]+)', block, re.MULTILINE))
    names = IMPORTED_AS
    assert {names.get(name, name) for name in declared} == set(OUTSIDE) - {"pytest"}


_WHILE_A_DAEMON_STARTS = {
    "controller.engine.setup.compose",
    "controller.engine.setup.leases",
    "providers.azure.http.pipeline",
}
"""Modules whose functions import what the options of a daemon need."""


def test_daemon_imports_nothing_late() -> None:
    """What a function of a running daemon imports is preloaded, or belongs to the standard library."""
    own = {one.name: one for one in PRODUCT}
    pending = [
        "controller.cli.handlers.run",
        "controller.cli.handlers.spot_notice_server",
        "controller.cli.handlers.receivers",
    ]
    for name in (*OF_DAEMON, "providers.azure", "providers.simulated"):
        pending += modules_of(name)
    loaded: set[str] = set()
    late: set[tuple[str, str]] = set()
    while pending:
        name = pending.pop()
        imports = own[name].imports if name in own and name not in loaded else ()
        loaded.add(name)
        for one in imports:
            module = one.module if one.module in own else one.module.rpartition(".")[0]
            if one.at_run_time and one.at_start:
                pending += (one.module, module)
            elif one.at_run_time and one.module.partition(".")[0] not in sys.stdlib_module_names:
                late.add((name, module or one.module))
    assert {name for name, module in late if module not in loaded} == _WHILE_A_DAEMON_STARTS


def test_one_clock() -> None:
    """Only one module reads the clock and sleeps."""
    wrong = [
        one.at(node.lineno, spelled(node.func))
        for one in PRODUCT
        if one.name != CLOCK and re.search(r"\b(time|date|datetime)\b\W*\.", one.text)
        for node in one.nodes
        if isinstance(node, ast.Call) and CLOCK_READS.match(spelled(node.func))
    ]
    assert wrong == []
