"""The source files of the project as syntax trees, for tests about the code itself."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
OWN_PACKAGES = ("controller", "providers", "tests", "benchmarks")


@dataclass(frozen=True, slots=True)
class Import:
    """One imported name.

    ``at_run_time`` is False below ``if TYPE_CHECKING``, ``at_start`` for a lazy import and inside a function.
    """

    module: str
    line: int
    at_run_time: bool
    at_start: bool


@dataclass(frozen=True)
class Source:
    """One file. ``name`` is its dotted module name, ``where`` its path from the root of the project.

    It is read and parsed when it is first used, because parsing all files takes seconds.
    """

    name: str
    where: str

    def at(self, line: int, message: str) -> str:
        """A message about a line, as ``path:line: message``."""
        return f"{self.where}:{line}: {message}"

    @cached_property
    def text(self) -> str:
        """The text of the file."""
        return (ROOT / self.where).read_text(encoding="utf-8")

    @cached_property
    def tree(self) -> ast.Module:
        """The syntax tree. Do not change it: it is shared."""
        return ast.parse(self.text)

    @cached_property
    def nodes(self) -> tuple[ast.AST, ...]:
        """All nodes of the tree."""
        return tuple(ast.walk(self.tree))

    @cached_property
    def imports(self) -> tuple[Import, ...]:
        """All imports; ``from a import b`` is ``a.b``."""
        return tuple(_imports(self.tree, run=True, start=True))


@cache
def sources(*folders: str) -> tuple[Source, ...]:
    """Return all Python files in folders of the project, ordered by module name."""
    files = [file for folder in folders for file in (ROOT / folder).rglob("*.py")]
    return tuple(sorted((_named(file) for file in files), key=lambda one: one.name))


def package(module: str) -> str:
    """Return the first two parts of a module name: ``controller.core`` for ``controller.core.plan``."""
    return ".".join(module.split(".")[:2])


def constants(source: Source) -> Iterator[tuple[int, str]]:
    """Yield each string of a module with its line, except for docstrings."""
    docs = {
        id(node.body[0].value)
        for node in (source.tree, *statements(source.tree))
        if isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef)
        and node.body
        and isinstance(node.body[0], ast.Expr)
    }
    for node in source.nodes:
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in docs:
            yield node.lineno, node.value


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """Yield the statements in a tree, however deeply nested. That is much faster than visiting its expressions too."""
    for name in ("body", "orelse", "finalbody", "handlers", "cases"):
        for child in getattr(node, name, ()):
            yield child
            yield from statements(child)


def spelled(node: ast.AST) -> str:
    """Return the source text of an expression. Dotted names, the usual case, do not need the slow ``ast.unparse``."""
    names: list[str] = []
    rest = node
    while isinstance(rest, ast.Attribute):
        names.append(rest.attr)
        rest = rest.value
    if isinstance(rest, ast.Name):
        return ".".join([rest.id, *reversed(names)])
    return ast.unparse(node)


def _named(file: Path) -> Source:
    where = file.relative_to(ROOT)
    parts = where.with_suffix("").parts
    name = ".".join(parts[:-1] if parts[-1] == "__init__" else parts)
    return Source(name, where.as_posix())


def _imports(node: ast.AST, *, run: bool, start: bool) -> Iterator[Import]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.Import):
            yield from (
                Import(one.name, child.lineno, run, start and not child.is_lazy)
                for one in child.names
            )
        elif isinstance(child, ast.ImportFrom):
            base = "." * child.level + (child.module or "")
            for one in child.names:
                yield Import(f"{base}.{one.name}", child.lineno, run, start and not child.is_lazy)
        elif isinstance(child, ast.If) and "TYPE_CHECKING" in spelled(child.test):
            yield from _imports(child, run=False, start=start)
        elif not isinstance(
            child, ast.expr
        ):  # expressions, which are most nodes, contain no imports
            is_function = isinstance(child, ast.FunctionDef | ast.AsyncFunctionDef)
            yield from _imports(child, run=run, start=start and not is_function)
