"""The page about the architecture agrees with the source tree."""

from __future__ import annotations

import re
from collections.abc import Iterator

from tests.docs.pages import DOCS, ROOT, blocks
from tests.test_architecture import LAYERS

PAGE = DOCS / "development/architecture.md"
TEXT = PAGE.read_text()


def test_tree_is_complete() -> None:
    """The tree has all packages of the controller and the providers, but not those inside a provider."""
    [tree] = [block.text for block in blocks(PAGE)]
    files = [*ROOT.glob("controller/**/__init__.py"), *ROOT.glob("providers/*/__init__.py")]
    packages = {file.parent.relative_to(ROOT).as_posix() for file in files}
    assert sorted(packages_in(tree)) == sorted({*packages, "providers"})


def packages_in(tree: str) -> Iterator[str]:
    """Yield the paths of the folders in an indented tree. A line may have several folders without a description."""
    parents: list[str] = []
    for line in tree.splitlines():
        depth = (len(line) - len(line.lstrip())) // 2
        names = re.findall(r"(?:^|(?<=\s))([a-z_]+)/(?=\s|$)", line)
        assert names, line
        parents = parents[:depth]
        yield from ("/".join((*parents, name)) for name in names)
        parents.append(names[0])


def test_layers_have_this_order() -> None:
    """The page has the layers in the order that the test of the architecture enforces."""
    line = next(line for line in TEXT.splitlines() if line.startswith("`cli` → "))
    assert re.findall(r"`(\w+)`", line) == [*LAYERS, "providers"]


def test_named_files_exist() -> None:
    """Each file or folder that the page names exists."""
    paths = re.findall(r"`((?:controller|providers|tests)/[\w./]*)`", TEXT)
    assert len(paths) >= 20
    assert [path for path in paths if not (ROOT / path).exists()] == []
