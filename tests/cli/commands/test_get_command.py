"""``get``: formats, labels, order and queries, as in kubectl and az."""

from __future__ import annotations

import pytest

from controller.cli.handlers.print_items import PrintOptions, print_document
from controller.cli.options.output_format import Form
from controller.cli.options.query import parse_query
from controller.cli.output.columns import print_columns
from controller.cli.output.printer import Printer
from controller.core.acceptance.selector import parse_selector
from controller.formats.views.tables import Item
from tests.cli.command_line import Shell
from tests.cli.golden_transcripts import check_transcript

pytestmark = pytest.mark.slow


@pytest.fixture(name="two")
def _two(shell: Shell) -> Shell:
    """Two fleets with different labels, of which one exists."""
    shell.converged()
    text = (shell.folder / shell.spec("api", replicas=3)).read_text()
    shell.write(
        "specs/api.yaml", text.replace("name: api\n", "name: api\n  labels: {team: core}\n", 1)
    )
    return shell


def names(printed: str) -> list[str]:
    return [line.split()[0] for line in printed.splitlines()]


def test_wide_has_more_columns(shell: Shell) -> None:
    """``-o wide`` adds columns to each table."""
    shell.converged()
    tables = [
        shell.run("get", kind, "-o", "wide").out for kind in ("fleets", "instances", "events")
    ]
    check_transcript("get-wide", "\n".join(tables))


@pytest.mark.parametrize(
    ("words", "printed"),
    [
        (("fleets", "-o", "name"), "fleet/api\nfleet/web\n"),
        (("instances", "web", "-o", "jsonpath={.items[0].name}"), "web-000001\n"),
        (("fleets", "-o", "custom-columns=N:.name,R:{.ready}"), "N     R\napi   0\nweb   6\n"),
        (("fleets", "--query", "items[?ready>`0`].name"), '[\n  "web"\n]\n'),
        (("fleets", "--query", "items[].[name,ready]", "-o", "tsv"), "api\t0\nweb\t6\n"),
        (("fleets", "--query", "length(items)", "-o", "tsv"), "2\n"),
        (("fleets", "--query", "items[0].nothing", "-o", "tsv"), "\n"),
        (("fleets", "--query", "[].name", "-o", "tsv"), "api\nweb\n"),
        (("fleets", "--query", "[*].[name,ready]", "-o", "tsv"), "api\t0\nweb\t6\n"),
        (("fleets", "--query", "[?ready>`0`].name | [0]", "-o", "tsv"), "web\n"),
        (("fleets", "--query", "[-1].name", "-o", "tsv"), "web\n"),
        (("fleets", "--query", "[:1].name", "-o", "tsv"), "api\n"),
        (("fleets", "--query", "length(@)", "-o", "tsv"), "2\n"),
        (("fleets", "--query", "sort_by([], &ready)[-1].name", "-o", "tsv"), "web\n"),
        (("fleets", "--query", "{all: length([]), first: [0].name}", "-o", "tsv"), "2\tapi\n"),
        (("fleets", "--query", "[kind, items[0].name]", "-o", "tsv"), "List\napi\n"),
        (("instances", "-l", "team=unknown", "--query", "[].name", "-o", "tsv"), "\n"),
    ],
)
def test_formats(two: Shell, words: tuple[str, ...], printed: str) -> None:
    """Names, templates, custom columns and queries print exactly the requested values."""
    ran = two.run("get", *words)
    assert (ran.code, ran.out) == (0, printed)


@pytest.mark.parametrize(
    ("path", "order"),
    [
        (".ready", ["api", "web"]),
        ("{.desired}", ["api", "web"]),
        (".oldestAt", ["web", "api"]),
        (".spread", ["api", "web"]),
    ],
)
def test_sort_order(two: Shell, path: str, order: list[str]) -> None:
    """Rows are sorted by a value; rows without it come last."""
    assert names(two.run("get", "fleets", "--no-headers", "--sort-by", path).out) == order


@pytest.mark.parametrize(
    ("selector", "found"),
    [
        ("team=core", ["api"]),
        ("team==core", ["api"]),
        ("team!=core", ["web"]),
        ("team", ["api"]),
        ("!team", ["web"]),
        ("team in (core, pay)", ["api"]),
        ("team notin (core)", ["web"]),
        ("team=core,!old", ["api"]),
    ],
)
def test_label_selectors(two: Shell, selector: str, found: list[str]) -> None:
    """A selector selects fleets by the labels of their specs."""
    assert names(two.run("get", "fleets", "--no-headers", "-l", selector).out) == found


def test_labels_select_instances(two: Shell) -> None:
    """A selector also selects the instances of fleets."""
    assert two.run("get", "instances", "-l", "team=core").err.endswith("no VMs found\n")
    assert len(two.run("get", "instances", "-l", "!team", "-o", "name").out.splitlines()) == 6


@pytest.mark.parametrize(
    ("text", "terms"), [("team=", 1), ("team = core , tier != web", 2), ("a/b.c=1,!d", 2), ("", 0)]
)
def test_selector_syntax(text: str, terms: int) -> None:
    """Spaces, empty values and keys with a prefix are allowed."""
    assert len(parse_selector(text).terms) == terms


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("-l", "team=(core"), "is not a label selector"),
        (("-o", "jsonpath={.items"), "unbalanced brace"),
        (("-o", "custom-columns=NAME"), "is not a column such as NAME:.name"),
        (("-o", "yaml=1"), "is not one of text, wide, name"),
        (("--sort-by", ".items[?"), "invalid path"),
        (("--query", "items[?"), "is not valid JMESPath"),
        (("--query", "abs(items)"), "--query"),
        (("--watch", "-o", "yaml"), "--watch supports tables"),
        (("--server", "ftp://x"), "is not a URL such as"),
        (
            ("--server", "localhost:1", "--provider", "azure"),
            "--server cannot be combined with --provider",
        ),
        (("--server", "localhost:1", "--specs", "x"), "--server cannot be combined with --specs"),
    ],
)
def test_invalid_options_are_usage_errors(two: Shell, words: tuple[str, ...], message: str) -> None:
    """An invalid option exits with code 64 and a message with the invalid part."""
    ran = two.run("get", "fleets", *words)
    assert (ran.code, ran.out) == (64, "")
    assert message in " ".join(ran.err.split())


def test_describe_with_a_template(shell: Shell) -> None:
    """Templates and queries print single values of a fleet."""
    shell.converged()
    ran = shell.run("describe", "web", "-o", "jsonpath={.status.summary} {.instances[0].name}")
    assert ran.out == "Ready web-000001\n"
    assert shell.run("describe", "web", "--query", "status.ready").out == "6\n"
    # A single fleet is an object, so an array query finds nothing, as in az.
    assert shell.run("describe", "web", "--query", "[].name").out == "null\n"


def test_queries_see_no_secrets() -> None:
    """Secrets are masked before a query is applied."""
    document: Item = {"password": "hunter2 is long"}
    shown: list[str] = []

    class RecordingPrinter(Printer):
        def value(self, value: object, form: str) -> None:
            shown.append(f"{value} {form}")

    print_document(
        document, PrintOptions(Form("json"), query=parse_query("password")), RecordingPrinter()
    )
    assert shown == ["*** json"]


def test_wide_tables_are_wrapped() -> None:
    """If a table is too wide, its columns move together and the last one is wrapped."""
    rows = [("NAME", "MESSAGE"), ("web-000001", "a long sentence that has to be broken somewhere")]
    assert print_columns(rows, width=40, fold=True) == [
        "NAME        MESSAGE",
        "web-000001  a long sentence that has to",
        "            be broken somewhere",
    ]
    assert print_columns(rows, width=20, fold=True)[1].endswith("broken somewhere")
