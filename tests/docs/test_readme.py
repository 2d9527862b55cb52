"""The README is true: spec, commands, figures, tests. Links and lines of all pages are correct."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from controller.engine.setup.compose import CompositionError, Settings, compose
from controller.spec.compile import compile_specs
from controller.spec.yaml.source import SourceFile
from tests.docs.pages import DOCS, PAGES, ROOT, anchors, blocks, links, name_of, prose
from tests.docs.proofs import names_in
from tests.docs.transcripts import run

README = ROOT / "README.md"
TEXT = README.read_text()


def test_readme_is_short() -> None:
    """The README has at most 100 lines, and the commands that run and test it on its first screen."""
    lines = TEXT.splitlines()
    assert len(lines) <= 100
    assert [line[:9] for line in lines[:24] if line.startswith("make ")] == [
        "make demo",
        "make test",
    ]


def test_readme_spec_is_valid() -> None:
    """The spec in the README compiles, without even a warning."""
    (spec,) = [block.text for block in blocks(README) if block.language == "yaml"]
    compiled = compile_specs([SourceFile("README.yaml", spec.encode())], lambda *_: b"")
    assert compiled.diagnostics == ()
    assert [fleet.replicas for fleet in compiled.fleets] == [5]


@pytest.mark.slow
def test_first_steps_work(tmp_path: Path) -> None:
    """The commands after the demo work with the spec of the README, in a directory with nothing else."""
    (spec,) = [block.text for block in blocks(README) if block.language == "yaml"]
    (tmp_path / "specs").mkdir()
    (tmp_path / "specs" / "ledger.yaml").write_text(spec)
    steps = [block.text for block in blocks(README) if "evenkeel reconcile" in block.text]
    *commands, daemon = steps[0].splitlines()
    assert daemon.startswith("evenkeel run specs/ ")
    planned, made, explained = (run(command, tmp_path) for command in commands)
    assert "Plan: 5 to add, 0 to change, 0 to destroy." in planned
    assert "Converged: all fleets match their specs" in made
    assert re.search(r"planned change: +none", explained)


def test_figures_are_current() -> None:
    """Each number among the headline figures is on the page of benchmarks or of reliability."""
    table = TEXT.partition("## Figures")[2].partition("\n\n[")[0]
    numbers = set(re.findall(r"\d[\d,.]*\d|\d", table))
    pages = "".join(
        (DOCS / name).read_text() for name in ("reference/benchmarks.md", "concepts/reliability.md")
    )
    assert len(numbers) >= 5
    assert {number for number in numbers if not re.search(rf"\b{number}\b", pages)} == set()


def test_make_targets_exist() -> None:
    """Every ``make`` target that a page names is in the Makefile."""
    targets = set(re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE))
    named = {
        target for page in PAGES for target in re.findall(r"\bmake ([a-z-]+)\b", page_text(page))
    }
    assert {"demo", "test", "check"} <= named
    assert named <= targets


def page_text(page: Path) -> str:
    """Return the code on a page: inline code and shell blocks."""
    shell = [block.text for block in blocks(page) if block.language in {"sh", "console"}]
    return "\n".join([*re.findall(r"`([^`\n]+)`", prose(page)), *shell])


def test_guarantees_have_tests() -> None:
    """Each guarantee on the page of reliability names a test that exists."""
    page = (DOCS / "concepts/reliability.md").read_text()
    named = re.findall(r"\| `(tests/[^`]+\.py)::(\w+)` \|", page)
    rows = page.partition("| guarantee | test |")[2].partition("\n\n")[0].count("\n|") - 1
    assert len(named) == rows >= 5
    assert [(path, name) for path, name in named if name not in names_in(path)] == []


def test_azure_is_untested() -> None:
    """The README says that nothing was run against Azure, and without a credential no provider for it is built."""
    with pytest.raises(CompositionError), compose(Settings(provider="azure")):
        pass
    assert "never been run against Azure" in TEXT


def test_deletion_of_fleets_is_explained() -> None:
    """The README says that removing a spec deletes nothing, and which fields delete a fleet."""
    limits = TEXT.partition("## Limits\n")[2].partition("\n## ")[0]
    assert "Removing a spec deletes nothing" in limits
    assert all(f"`{field}`" in limits for field in ("state: Absent", "deletionPolicy: Delete"))


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_links_resolve(page: Path) -> None:
    """The file and heading of each relative link exist."""
    for target in links(page):
        path, _, anchor = target.partition("#")
        there = (page.parent / path).resolve() if path else page
        assert there.exists(), target
        assert not anchor or anchor in anchors(there), target


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_lines_are_short(page: Path) -> None:
    """Lines of prose have at most 140 characters; rows of tables and the program's own lines may be longer."""
    assert [line for line in prose(page).splitlines() if len(line) > 140 and line[0] != "|"] == []


def test_every_page_is_reachable() -> None:
    """Every page can be reached from the README over links; a link to a directory shows its README.md."""
    seen: set[Path] = set()
    waiting = [README]
    while waiting:
        page = waiting.pop()
        page = page / "README.md" if page.is_dir() else page
        if page not in seen and page.suffix == ".md" and page.exists():
            seen.add(page)
            waiting += [
                (page.parent / target.partition("#")[0]).resolve() for target in links(page)
            ]
    assert set(PAGES) <= seen
