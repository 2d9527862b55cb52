"""The architecture: which package may import what, and which modules may read the clock."""

from __future__ import annotations

import ast
import re
import sys
import tomllib
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter

from controller.engine.setup.preloading import OF_DAEMON
from tests.harness.source_files import OWN_PACKAGES, ROOT, Import, Source, package, sources, spelled

PRODUCT = tuple(
    one for one in sources("controller", "providers") if one.name != "controller.__main__"
)
"""``__main__`` is above all layers: it only calls the command line, and nothing imports it."""
EVERYTHING = (*PRODUCT, *sources("tests"), *sources("benchmarks"))

LAYERS = ("cli", "web", "importing", "engine", "sources", "formats", "core", "spec")
"""The packages of ``controller``. Each imports only from those after it, and from the interface in ``providers``."""

IMPLEMENTATIONS = {
    "providers.azure": ("controller.engine.setup",),
    "providers.simulated": (
        "controller.engine.setup",
        "controller.cli.simulate",
        "controller.cli.handlers.emulator",
        "providers.emulator",
    ),
    "providers.emulator": ("controller.cli.handlers.emulator", "controller.cli.pytest_plugin"),
    "providers.arm_templates": ("controller.importing", "providers.emulator"),
}
"""The packages in ``providers``, and who may import each. The modules beside them are the interface."""

WITH_EFFECTS = {
    "providers.clock_skew",
    "providers.correlation",
    "providers.errors",
    "providers.leases",
    "providers.middleware",
    "providers.shielding",
}
"""Modules of the interface that are about requests. No layer below ``engine`` needs them."""

RECORDS_OF_GUARD = (
    "controller.core.autoscale.counts",
    "controller.core.cost.record",
    "controller.core.disruption.closed_vms",
    "controller.core.rollout.versions",
)
"""Record modules: they read a tag or compute a value, and decide nothing."""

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
    "msgspec": (
        "providers.azure",
        "providers.simulated.vm_reader",
        "controller.web.gathering",
    ),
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
    "tenacity": ("controller.engine.observe.retries",),
    "tzdata": (),
    "watchfiles": ("controller.sources",),
    "yaml": ("controller.spec", "controller.formats", "providers.simulated"),
}
"""Where each third-party package may be imported; docs/development/decisions/0003-dependencies.md gives the reasons."""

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


def imports_of(source: Source) -> Iterator[Import]:
    """Imports from the project itself."""
    return (found for found in source.imports if is_in(found.module, "controller", "providers"))


def is_in(module: str, *places: str) -> bool:
    """Whether a dotted name is one of these modules or packages, or is below one."""
    return any(f"{module}.".startswith(f"{place}.") for place in places)


def imports_from(*places: str) -> Iterator[tuple[Source, Import]]:
    """Yield the imports from the project in these packages."""
    for source in PRODUCT:
        if is_in(source.name, *places):
            yield from ((source, found) for found in imports_of(source))


def test_imports_follow_the_layers() -> None:
    """No layer imports from one above it, not even for annotations."""
    layers = [f"controller.{name}" for name in LAYERS]
    wrong = [
        source.at(found.line, found.module)
        for depth, layer in enumerate(layers)
        for source, found in imports_from(layer)
        if is_in(found.module, *layers[:depth])
    ]
    assert wrong == []


def test_every_package_has_a_layer() -> None:
    """The tables here have all packages, and no import is relative."""
    packages = {package(source.name) for source in PRODUCT if source.where.count("/") > 1}
    assert packages == {*(f"controller.{name}" for name in LAYERS), *IMPLEMENTATIONS}
    assert [source.where for source in EVERYTHING if RELATIVE_IMPORT.search(source.text)] == []


def test_providers_are_used_through_the_interface() -> None:
    """Each provider is imported only where it is chosen; the emulator only by its command and the pytest plugin."""
    wrong = [
        source.at(found.line, found.module)
        for source, found in imports_from("controller", "providers")
        for name, users in IMPLEMENTATIONS.items()
        if is_in(found.module, name) and not is_in(source.name, name, *users)
    ]
    assert wrong == []


def test_lower_layers_send_no_requests() -> None:
    """The layers below the engine import only values and facts from ``providers``."""
    lower = [f"controller.{name}" for name in LAYERS[LAYERS.index("engine") + 1 :]]
    wrong = [
        source.at(found.line, found.module)
        for source, found in imports_from(*lower)
        if is_in(found.module, *WITH_EFFECTS)
    ]
    assert wrong == []


def test_model_is_the_base_of_core() -> None:
    """``core.model`` imports nothing else from the core."""
    wrong = [
        source.at(found.line, found.module)
        for source, found in imports_from("controller.core.model")
        if is_in(found.module, "controller.core")
        and not is_in(found.module, "controller.core.model")
    ]
    assert wrong == []


def test_guard_shares_no_decisions() -> None:
    """The guard imports from the core only the model and record modules."""
    independent = ("controller.core.guard", *RECORDS_OF_GUARD)
    wrong = [
        source.at(found.line, found.module)
        for source, found in imports_from("controller.core.guard")
        if is_in(found.module, "controller.core")
        and not is_in(found.module, "controller.core.model", *independent)
    ]
    assert wrong == []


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
        or is_in(found.module, "providers.private_files")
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
        and not is_in(one.name, *OUTSIDE.get(top, ()))
    ]
    assert wrong == []


def test_decision_lists_the_same_packages() -> None:
    """The table in the decision record about dependencies agrees with the one here."""
    text = (ROOT / "docs" / "development/decisions" / "0003-dependencies.md").read_text(
        encoding="utf-8"
    )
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


def test_lock_files_are_installed_as_they_are() -> None:
    """No installation of a lock file resolves dependencies, so pip chooses no version."""
    for name in ("Makefile", "Dockerfile", "deploy/github/install.sh", "docs/guides/deploy.md"):
        text = (ROOT / name).read_text(encoding="utf-8")
        assert set(re.findall(r"(\S+) +--require-hashes", text)) == {"--no-deps"}, name


def test_sdist_has_what_tests_read() -> None:
    """The source distribution includes each package, and each file or folder in the root that a test names."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
    included = project["tool"]["hatch"]["build"]["targets"]["sdist"]["include"]
    ignored = (ROOT / ".gitignore").read_text(encoding="utf-8").replace("/", "").split()
    texts = "".join(one.text for one in sources("tests"))
    named = {*OWN_PACKAGES, *re.findall(r"""\bROOT / ["']([\w.-]+)""", texts)}
    assert named - {*included, *ignored} == set()


_WHILE_A_DAEMON_STARTS = {
    "controller.engine.setup.azure_provider",
    "controller.engine.setup.leases",
    "providers.azure.http.pipeline",
}
"""Modules whose lazy imports are what the options of a daemon need."""


def test_daemon_imports_nothing_late() -> None:
    """What a running daemon imports lazily is preloaded, or belongs to the standard library."""
    own = {one.name: one for one in PRODUCT}
    pending = [
        "controller.cli.handlers.run",
        "controller.engine.setup.azure_provider",
        "controller.engine.setup.simulated_provider",
        *OF_DAEMON,
    ]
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
