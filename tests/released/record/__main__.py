"""Records a release: ``python -m tests.released.record v0.2.0``, with the commit that is to be released."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.released.all_probes import PROBES
from tests.released.record import daemons, emulated, region_files, unfinished
from tests.released.record.surface import surface
from tests.released.record.write_json import write_json
from tests.released.releases import FOLDERS, copied
from tests.sources.source_setup import run


def record_files(folder: Path) -> None:
    """Let the program store everything again, from the specs and other inputs in ``folder``."""
    region_files.fleets(folder / "fleets")
    region_files.approved(folder / "approved")
    region_files.interrupted(folder / "interrupted")
    region_files.completion(folder / "completion")
    daemons.state_directory(folder / "daemon")
    daemons.repository(folder / "repository")
    daemons.leases(folder)
    emulated.emulator(folder / "emulator")
    unfinished.record_all(folder / "unfinished")
    # The program hides its state from git, but here it is to be committed.
    for ignore_file in folder.rglob(".gitignore"):
        ignore_file.unlink()
    # A daemon notes the absolute paths of its specs, which would name the checkout.
    for lock in folder.rglob("daemon.lock"):
        lock.write_text(lock.read_text().replace(str(folder.resolve()), "/srv/evenkeel"))


def record_facts(folder: Path) -> None:
    """Write what every probe finds with the stored files."""
    facts = {}
    for probe in PROBES:
        with TemporaryDirectory() as place:
            facts[probe.__name__] = probe(copied(folder, Path(place)).copy)
    write_json(folder / "expected.json", facts)


def main() -> None:
    """Record a release whose folder is not committed yet; inputs come from the one before it."""
    folder = FOLDERS[-1].with_name(sys.argv[1])
    if run("git", "ls-files", str(folder)):
        sys.exit(f"{folder.name} is committed: correct single facts by hand")
    if not folder.exists():
        shutil.copytree(FOLDERS[-1], folder)
    record_files(folder / "stored")
    write_json(folder / "surface.json", surface())
    record_facts(folder)


if __name__ == "__main__":
    main()
