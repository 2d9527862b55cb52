"""Plays the az commands of ``commands/`` against the emulator and reports what differs from Azure.

Run it with ``az.sh``, which provides a Python that has azure-cli.
"""

from __future__ import annotations

import argparse
import json
import re
import shlex
import shutil
import sys
import tempfile
from dataclasses import dataclass
from functools import partial
from importlib import import_module, metadata
from pathlib import Path

from tests.clients import forked_az
from tests.clients.command_lists import (
    FOLDER,
    Answer,
    Command,
    CommandList,
    all_lists,
    differences,
    filled,
    read_list,
)

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs" / "emulator/az.md"
INTRODUCTION = """# az and the emulator

`make clients` plays ordinary az commands against the [emulator](README.md) and writes this page. The commands are in
[tests/clients](../../tests/clients/README.md). Their expected answers are model-written from Azure's documentation, recorded traffic and
az's source; they were not run against Azure.
"""


@dataclass(frozen=True)
class Result:
    """A command that was played, and how its answer differed from Azure's."""

    topic: str
    command: Command
    differences: tuple[str, ...]

    @property
    def as_listed(self) -> bool:
        """Whether it differs exactly if its list says so."""
        return bool(self.differences) == (self.command.differs is not None)


def _search(answer: Answer, query: str) -> object:
    jmespath = import_module("jmespath")
    try:
        return jmespath.search(query, answer.document)
    except jmespath.exceptions.JMESPathError as error:
        return f"no value: {error}"


def play(listed: CommandList, lines: list[range], *, verbose: bool) -> list[Result]:
    """Play a list. With ``lines``, only the commands in these lines and the setup before them are played."""
    results, variables = [], dict(listed.variables)
    for command in listed.commands:
        later = any(command.line < one.stop for one in lines) and not command.counted
        if lines and not later and not any(command.line in one for one in lines):
            continue
        answer = forked_az.az(shlex.split(filled(command.text, variables)))
        search = partial(_search, answer)
        for name, query in command.kept:
            value = search(query)
            variables[name] = value if isinstance(value, str) else json.dumps(value)
        result = Result(listed.name, command, (*differences(command, answer, variables, search),))
        results.append(result)
        _report(result, answer, verbose=verbose)
    return results


def _report(result: Result, answer: Answer, *, verbose: bool) -> None:
    word = "ok" if not result.differences else "known" if result.as_listed else "DIFFERS"
    if result.command.differs and not result.differences:
        word = "NO LONGER DIFFERS"
    if verbose or word != "ok":
        print(f"{word} {result.topic}:{result.command.line} az {result.command.text[:160]}")
    for difference in result.differences:
        print(f"    {difference}")
    if verbose:
        print(answer.err + answer.out)


def page(results: list[Result], version: str) -> str:
    """The page of the docs with the counts and the differences."""
    counted = [one for one in results if one.command.counted]
    lines = [INTRODUCTION, f"With az {version}, {summary(results)}.", ""]
    lines += ["| list | commands | as on Azure |", "|---|---|---|"]
    for topic in dict.fromkeys(one.topic for one in counted):
        own = [one for one in counted if one.topic == topic]
        link = f"[{topic}](../../tests/clients/commands/{topic}.txt)"
        lines.append(f"| {link} | {len(own)} | {sum(not one.differences for one in own)} |")
    lines += ["", "## Differences", "", "| command | difference |", "|---|---|"]
    for one in counted:
        if one.differences:
            name = re.split(r" [-$]", one.command.text)[0]
            why = (one.command.differs or "The cause is not known.").replace("|", "\\|")
            lines.append(f"| `az {name}` ({one.topic}, line {one.command.line}) | {why} |")
    return "\n".join(lines) + "\n"


def summary(results: list[Result]) -> str:
    """How many commands answer as on Azure."""
    counted = [one for one in results if one.command.counted]
    right = sum(not one.differences for one in counted)
    share = 100 * right / max(1, len(counted))
    return f"{right} of {len(counted)} commands ({share:.1f} %) answer as on Azure"


def _ranges(text: str) -> list[range]:
    parts = (part.split("-") for part in text.split(","))
    return [range(int(part[0]), int(part[-1]) + 1) for part in parts]


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/clients/az.sh", description=__doc__.split("\n")[0])
    parser.add_argument("lists", nargs="*", help="names or paths of lists; default: all")
    parser.add_argument("--list", action="store_true", help="print the commands without playing")
    parser.add_argument("--lines", type=_ranges, default=[], help="only these lines: 10-20,35")
    parser.add_argument("--verbose", action="store_true", help="print every answer")
    parser.add_argument("--page", action="store_true", help=f"write docs/emulator/{PAGE.name}")
    parser.add_argument("--evenkeel", type=Path, default=ROOT / ".venv" / "bin" / "evenkeel")
    options = parser.parse_args()
    if options.page and (options.lists or options.lines):
        parser.error("--page needs all commands")
    options.lists = [
        Path(name) if name.endswith(".txt") else FOLDER / f"{name}.txt" for name in options.lists
    ] or all_lists()
    for path in options.lists:
        if not path.is_file():
            parser.error(f"there is no list {path}")
    return options


def main() -> int:
    """Exit with 1 if a command differs without a note in its list, or has such a note and does not differ."""
    options = _options()
    lists = [read_list(path) for path in options.lists]
    if options.list:
        for one in lists:
            for command in (command for command in one.commands if command.counted):
                print(f"{one.name}:{command.line} az {filled(command.text, one.variables)}")
        return 0
    evenkeel, results = options.evenkeel.resolve(), []
    with tempfile.TemporaryDirectory() as home, forked_az.confined(Path(home)):
        if (FOLDER / "files").is_dir():
            shutil.copytree(FOLDER / "files", home, dirs_exist_ok=True)
        for one in lists:
            with forked_az.logged_in(evenkeel):
                results += play(one, options.lines, verbose=options.verbose)
        log = Path("emulator.log").read_text()
    if "Traceback" in log:
        print(log)
    print(summary(results))
    if options.page:
        PAGE.write_text(page(results, metadata.version("azure-cli")))
    return 0 if all(one.as_listed for one in results) and "Traceback" not in log else 1


if __name__ == "__main__":
    sys.exit(main())
