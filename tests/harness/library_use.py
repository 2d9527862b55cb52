"""Finds code that changes the standard library or a dependency, or uses its private names.

The type of an object is unknown here. A private attribute therefore counts as a library's if it is reached through an
import of one, or if the project defines no such name.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from tests.harness.source_files import OWN_PACKAGES, spelled

DOCUMENTED = frozenset({"os._exit", "sys.argv", "sys.stdin", "sys.stdout", "sys.stderr"})
_OF_NAMED_TUPLES = frozenset({"_asdict", "_fields", "_make", "_replace"})
_PRIVATE = re.compile(r"(?:^|\.)_(?!_\w+__\b)\w")
_DEFINITION = re.compile(r"^ *(?:async def |def |class |type )?(_\w+)(?:[(\[:,]| =)", re.MULTILINE)
_ASSIGNMENT = re.compile(r"self\.(_\w+)(?=(?:, [\w.]+)* = |: )")
_TABLE_OF_NAMES = re.compile(r"sys\.modules|.*\.__dict__")


def private_names(texts: Iterable[str]) -> frozenset[str]:
    """Return the private names that these modules define."""
    text = "\n".join(texts)
    return _OF_NAMED_TUPLES.union(_DEFINITION.findall(text), _ASSIGNMENT.findall(text))


def misuses(nodes: Sequence[ast.AST], own_names: frozenset[str]) -> Iterator[tuple[int, str]]:
    """Yield the line and description of each misuse in the nodes of a module, also in programs inside strings."""
    module = _Module({}, own_names)
    for node in nodes:
        if isinstance(node, ast.Import | ast.ImportFrom):
            yield from ((node.lineno, words) for words in module.add_import(node))
    for node in nodes:
        if isinstance(node, ast.Attribute | ast.Subscript | ast.Call | ast.ClassDef | ast.Constant):
            yield from ((node.lineno, words) for words in module.check(node, nodes))


@dataclass(frozen=True)
class _Module:
    """``imported`` has the full name of everything that the module has imported from a library."""

    imported: dict[str, str]
    own_names: frozenset[str]

    def add_import(self, node: ast.Import | ast.ImportFrom) -> Iterator[str]:
        prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
        for alias in node.names:
            name, first = prefix + alias.name, alias.name.partition(".")[0]
            if name.partition(".")[0] in OWN_PACKAGES:
                continue
            self.imported[alias.asname or first] = name if alias.asname else prefix + first
            if _PRIVATE.search(name) and name not in DOCUMENTED:
                yield f"imports {name}"

    def check(self, node: ast.AST, nodes: Sequence[ast.AST]) -> Iterator[str]:
        match node:
            case ast.Attribute(owner, name, context):
                yield from self._access(owner, name, assigns=not isinstance(context, ast.Load))
            case ast.Call(ast.Name("getattr" | "hasattr" | "setattr" | "delattr" as call)):
                owner, key, *_ = node.args
                name = str(key.value) if isinstance(key, ast.Constant) else "*"
                yield from self._access(owner, name, assigns=call in {"setattr", "delattr"})
            case ast.Subscript(table, _, ast.Store()) | ast.Call(
                ast.Attribute(table, "update" | "setdefault")
            ):
                if _TABLE_OF_NAMES.fullmatch(self._full_name(table)):
                    yield f"assigns to {spelled(table)}"
            case ast.ClassDef() if any(map(self._full_name, node.bases)):
                yield from _overrides(node, nodes)
            case ast.Constant(str(text)) if "import " in text:
                with suppress(SyntaxError):
                    program = tuple(ast.walk(ast.parse(text)))
                    own_names = self.own_names | private_names([text])
                    yield from (words for _, words in misuses(program, own_names))

    def _access(self, owner: ast.expr, name: str, *, assigns: bool) -> Iterator[str]:
        is_private = name.startswith("_") and _PRIVATE.match(name)
        if not is_private and not assigns:
            return
        library = self._full_name(owner)
        if f"{library}.{name}" in DOCUMENTED:
            return
        if library and assigns:
            yield f"assigns to {library}.{name}"
        elif is_private and (library or name not in self.own_names):
            yield f"uses {spelled(owner)}.{name}"

    def _full_name(self, node: ast.expr) -> str:
        """Return the dotted name of something in a library, and an empty string for anything else."""
        match node:
            case ast.Name(name):
                return self.imported.get(name, "")
            case ast.Attribute(owner, name) if library := self._full_name(owner):
                return f"{library}.{name}"
            case ast.Call(ast.Name("vars"), [owner]) if library := self._full_name(owner):
                return f"{library}.__dict__"
        return ""


def _overrides(subclass: ast.ClassDef, nodes: Sequence[ast.AST]) -> Iterator[str]:
    """Yield the private methods that the module never uses, so that only the library can call them."""
    for method in subclass.body:
        is_method = isinstance(method, ast.FunctionDef | ast.AsyncFunctionDef)
        if is_method and _PRIVATE.match(method.name) and not method.decorator_list:
            used = (getattr(node, "attr", None) or getattr(node, "id", None) for node in nodes)
            if method.name not in used:
                yield f"overrides {method.name}"
