"""Rules for all source files: names, docstrings, forbidden calls, and how tests are written."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

import pytest

from controller.cli.command_table import COMMANDS
from providers.azure_errors import AZURE_ERRORS
from tests.harness.library_use import misuses, private_names
from tests.harness.simulation.bugs.bug import Bug
from tests.harness.source_files import Source, constants, sources, spelled, statements

PRODUCT = sources("controller", "providers")
TESTS = sources("tests")
EVERYTHING = (*PRODUCT, *TESTS, *sources("benchmarks"))

PASSWORDS = "controller.engine.system.passwords"

MAY_SKIP = {
    "tests.test_code_rules",
    "tests.harness.conformance.corpus_gate",
    "tests.harness.fakes.azurite",
    "tests.harness.fakes.browser",
    "tests.harness.fakes.etcd",
    "tests.deploy.prometheus",
    "tests.deploy.kustomize",
    "tests.deploy.test_image_and_unit",
    "tests.situations.test_situations",
}
"""Modules that contain these words, or skip tests if a program is missing and report it."""

MAY_USE_PRIVATE_NAMES = {
    "tests.test_code_rules",  # in samples for the check
}

VAGUE_NAMES = frozenset(
    {"util", "utils", "helper", "helpers", "common", "misc", "shared", "stuff", "tools"}
)
MODULE_DOCSTRING = re.compile(r'(?:#.*\n)*r?"""(.*?)(?:"""|\n)')
"""Finds the first line of the docstring without parsing the module, which takes seconds for all of them."""
SENTENCE = re.compile(r"^[A-Z`'\"0-9].*\.$", re.DOTALL)


def test_random_numbers_have_a_seed() -> None:
    """Random numbers come from a generator that is an argument. Only passwords are really random."""
    wrong = [
        one.at(node.lineno, spelled(node.func))
        for one in EVERYTHING
        if one.name != PASSWORDS
        and re.search(r"\b(random|uuid|secrets)\b", one.text)
        and {found.module for found in one.imports} & {"random", "uuid", "secrets"}
        for node in one.nodes
        if isinstance(node, ast.Call)
        and re.match(r"^(random\.(?!Random$)|uuid\.uuid|secrets\.)", spelled(node.func))
    ]
    assert wrong == []


def test_azure_codes_stay_with_providers() -> None:
    """Only the providers interpret Azure's error codes."""
    codes = {
        *(row.code for row in AZURE_ERRORS if row.shortage),
        "ScopeLocked",
        "OSProvisioningTimedOut",
        "OverconstrainedAllocation",
    }
    wrong = [
        one.at(line, value)
        for one in PRODUCT
        if one.name.startswith("controller") and any(code in one.text for code in codes)
        for line, value in constants(one)
        if value in codes
    ]
    assert wrong == []


def test_commands_are_not_built_by_hand() -> None:
    """Only help texts spell out a command; messages use ``controller.core.model.suggestions``, which makes it complete."""
    by_hand = re.compile(rf"(?<![\w/.-])(?<!``)evenkeel ($|--|({'|'.join(COMMANDS)})\b)")
    name_of_actor = re.compile(r'"evenkeel (\w+|\{[\w.]+\}|\{version\(.*)"')
    wrong = [
        one.at(line, value)
        for one in PRODUCT
        if one.name.startswith("controller") and "evenkeel " in one.text
        for line, value in constants(one)
        if by_hand.search(value)
        and not name_of_actor.search(one.text.splitlines()[line - 1])
        and not _is_help(one, line)
    ]
    assert wrong == []


def test_messages_say_vm() -> None:
    """Help texts and messages say VM. The other words remain in names, and in the terms of Azure and Terraform."""
    other_word = re.compile(r"(^| )(instance|member)s?([ ,.;:]|$)(?!\w*[-_.]\w)", re.IGNORECASE)
    kept = re.compile(
        r"instance protection|Instance Metadata|instances (is missing|or a group|share their)"
    )
    wrong = [
        one.at(line, value)
        for one in PRODUCT
        if one.name.startswith("controller")
        for line, value in _sentences(one)
        if other_word.search(kept.sub("", value))
    ]
    assert wrong == []


def _sentences(source: Source) -> Iterator[tuple[int, str]]:
    """Yield the strings with a space, without those that document a constant or a field."""
    notes = {
        one.lineno
        for one in statements(source.tree)
        if isinstance(one, ast.Expr) and isinstance(one.value, ast.Constant)
    }
    return ((line, text) for line, text in constants(source) if " " in text and line not in notes)


def _is_help(source: Source, line: int) -> bool:
    has_help = source.name.startswith(("controller.cli.commands.", "controller.cli.main"))
    texts = (one for one in source.tree.body if isinstance(one, ast.Assign))
    return has_help and any(one.lineno <= line <= (one.end_lineno or 0) for one in texts)


def test_yaml_load_is_not_used() -> None:
    """YAML is converted to objects by our own code, which has limits, and not by the library."""
    banned = re.compile(r"\byaml\.(load|safe_load|full_load|unsafe_load|load_all|safe_load_all)\b")
    wrong = [
        one.at(node.lineno, spelled(node))
        for one in EVERYTHING
        if "yaml." in one.text
        for node in one.nodes
        if isinstance(node, ast.Attribute) and banned.search(spelled(node))
    ]
    assert wrong == []


@pytest.mark.slow
def test_libraries_are_used_as_documented() -> None:
    """Nothing changes the standard library or a dependency, or uses a private name of one."""
    own_names = private_names(source.text for source in EVERYTHING)
    wrong = [
        source.at(line, words)
        for source in EVERYTHING
        if source.name not in MAY_USE_PRIVATE_NAMES
        for line, words in misuses(source.nodes, own_names)
    ]
    assert wrong == []


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("import time; time.sleep = print", ["assigns to time.sleep"]),
        ("import os.path; del os.path.join", ["assigns to os.path.join"]),
        ("from pathlib import Path as P; P.open = 1", ["assigns to pathlib.Path.open"]),
        ("import re; setattr(re, name, 1)", ["assigns to re.*"]),
        ("import re; vars(re)['compile'] = 1", ["assigns to vars(re)"]),
        ("import sys; sys.modules['ssl'] = 1", ["assigns to sys.modules"]),
        ("from sys import modules; modules.update(ssl=1)", ["assigns to modules"]),
        ("import _socket", ["imports _socket"]),
        ("from yaml._yaml import CParser", ["imports yaml._yaml.CParser"]),
        ("import asyncio; asyncio._own", ["uses asyncio._own"]),
        ("import asyncio; getattr(asyncio.tasks, '_x')", ["uses asyncio.tasks._x"]),
        ("loop._ready", ["uses loop._ready"]),
        ("import abc\nclass A(abc.ABC):\n def _run(self): ...", ["overrides _run"]),
        ("run('import time; time.time = int')", ["assigns to time.time"]),
        ("import os, sys; sys.argv = []; os.environ['A'] = os.__name__; os._exit(0)", []),
        ("from controller import _own; _own.limit = self._own, row._replace()", []),
    ],
)
def test_misuse_of_libraries_is_found(code: str, expected: list[str]) -> None:
    """Each kind of misuse is found, and documented interfaces and our own private names are allowed."""
    found = misuses(tuple(ast.walk(ast.parse(code))), private_names(["def _own(): ..."]))
    assert [words for _, words in found] == expected


@pytest.mark.parametrize("owner", [re, ast.NodeVisitor, pytest, SENTENCE])
def test_planted_bugs_leave_libraries_alone(owner: object) -> None:
    """A planted bug cannot replace an attribute of a library's module, class or object."""
    with pytest.raises(ValueError, match="not of a library"):
        Bug("a patch", ((owner, "name", None),))


def test_modules_have_a_docstring() -> None:
    """Every module has a docstring and a specific name."""
    wrong = [one.at(1, words) for one in EVERYTHING for words in faults_of(one)]
    assert wrong == []


def faults_of(one: Source) -> Iterator[str]:
    """Yield what is wrong with a module as a whole."""
    docstring = MODULE_DOCSTRING.match(one.text)
    if docstring is None or not SENTENCE.match(docstring[1]):
        yield "the docstring does not begin with a sentence"
    if one.name.rpartition(".")[2] in VAGUE_NAMES:
        yield "the name says nothing about its content"


def cases_of(one: Source) -> Iterator[ast.FunctionDef]:
    return (
        node
        for node in statements(one.tree)
        if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")
    )


def test_tests_have_a_docstring() -> None:
    """Every test has a docstring that begins with a full sentence."""
    wrong = [
        one.at(node.lineno, node.name)
        for one in TESTS
        for node in cases_of(one)
        if not SENTENCE.match((ast.get_docstring(node) or "").partition("\n\n")[0])
    ]
    assert wrong == []


def test_tests_have_short_names() -> None:
    """Test names have at most eight words and are unique within a file."""
    wrong: list[str] = []
    for one in TESTS:
        names = [node.name for node in cases_of(one)]
        wrong += [one.at(1, name) for name in names if name.count("_") > 7]
        wrong += [one.at(1, name) for name in set(names) if names.count(name) > 1]
    assert wrong == []


def test_names_of_test_files_are_unique() -> None:
    """Test files have different names, so that a name identifies one file."""
    names = [one.where.rpartition("/")[2] for one in TESTS if "/test_" in one.where]
    assert sorted({name for name in names if names.count(name) > 1}) == []


def test_no_mocks_and_no_sleeping() -> None:
    """No test uses mocks or sleeps."""
    mocks = r"\b(mock|Mock|MagicMock|monkeypatch|patch)\b"
    banned = re.compile(rf"{mocks}|\b(time|asyncio)[. ]sleep$")
    suspicious = re.compile(rf"{mocks}|sleep")
    wrong = [
        f"{one.where}: {words}"
        for one in TESTS
        if suspicious.search(one.text)
        for node in one.nodes
        for words in banned_words(node)
        if banned.search(words)
    ]
    assert wrong == []


def banned_words(node: ast.AST) -> Iterator[str]:
    """Yield the names of calls, imports and parameters. ``sleep(0)`` is allowed: it only lets other tasks run."""
    if isinstance(node, ast.Call) and [spelled(one) for one in node.args] != ["0"]:
        yield spelled(node.func)
    elif isinstance(node, ast.ImportFrom):
        yield from (f"{node.module} {one.name}" for one in node.names)
    elif isinstance(node, ast.Import):
        yield from (one.name for one in node.names)
    elif isinstance(node, ast.arg):
        yield node.arg


def test_nothing_is_unfinished() -> None:
    """The source has no TODO, and no test is skipped or expected to fail, except if a program that it needs is missing."""
    unfinished = re.compile(r"\b(TODO|FIXME|XXX|HACK)\b")
    marks = re.compile(r"pytest\.(mark\.)?(skip|xfail)")
    wrong = [
        one.at(number, line.strip())
        for one in EVERYTHING
        if one.name not in MAY_SKIP
        for number, line in enumerate(one.text.splitlines(), start=1)
        if unfinished.search(line) or marks.search(line)
    ]
    assert wrong == []
