"""Tables and numbers on the pages about concepts agree with the code."""

from __future__ import annotations

import re
from datetime import timedelta

import pytest

from controller.cli.handlers import daemon_client
from controller.core.model import availability, tags, unavailable_offerings
from controller.core.model.availability import (
    FAILED_OR_EVICTED,
    NOT_SERVING,
    UNHEALTHY_PHASES,
    Phase,
)
from controller.core.placement.spread import _CRITERIA
from controller.core.protection import limits
from controller.core.scaling import batches
from controller.engine.audit import trail_files
from controller.engine.daemon import last_good_specs
from controller.spec.values import Limits
from controller.spec.yaml import text as text_limits
from providers import encodings
from providers.azure.http import transport
from providers.simulated import scenario_file
from tests.docs.pages import DOCS, rows


def text(page: str) -> str:
    """The text of a page under docs/ in one line."""
    return " ".join((DOCS / page).read_text().split())


def table(page: str, heading: str) -> dict[str, list[str]]:
    """The last table under a heading, by its first column."""
    section = (DOCS / page).read_text().partition(f"# {heading}\n")[2].partition("\n## ")[0]
    return {cells[0].strip("`"): cells[1:] for cells in rows(section)}


def test_every_phase_is_listed() -> None:
    """The table has the phases of the code, in their order."""
    assert list(table("concepts/overview.md", "States of a VM")) == [one.value for one in Phase]


def test_treatment_of_phases() -> None:
    """Failed and evicted VMs are replaced; others that do not serve are deleted first on scale-in."""
    treatment = {
        Phase(name): cells[1]
        for name, cells in table("concepts/overview.md", "States of a VM").items()
    }
    replaced = {one for one in treatment if "deleted and replaced" in treatment[one]}
    assert replaced == FAILED_OR_EVICTED
    first = {one for one in treatment if "deleted first on scale-in" in treatment[one]}
    assert first == NOT_SERVING - FAILED_OR_EVICTED


def test_unhealthy_phases_are_named() -> None:
    """The page of concepts names the phases that count as unhealthy for the meltdown guard."""
    condition = table("concepts/protection.md", "Guards")["meltdown"][0]
    assert {Phase(word) for word in re.findall(r"`(\w+)`", condition)} == UNHEALTHY_PHASES


def test_every_tag_is_listed() -> None:
    """The tables of tags have all tags of the code, and no other."""
    known = {
        value for value in vars(tags).values() if re.fullmatch(r"evenkeel-\w[\w-]*", str(value))
    }
    listed = [cells[0].strip("`") for cells in rows((DOCS / "reference/tags.md").read_text())]
    assert sorted(listed) == sorted(known)


def test_delays_after_failures() -> None:
    """The table has the delays after failed creations."""
    found = table("concepts/placement.md", "Refused sizes")
    delays = [unavailable_offerings.delay(failures) for failures in (1, 2, 3, 4, 99)]
    assert [one.seconds // 60 for one in delays] == [0, 1, 2, 4, 60]
    assert found["2, 3, 4 …"][0] == "after 1, 2, 4 … minutes, at most 1 hour"


@pytest.mark.parametrize(
    ("page", "sentence"),
    [
        ("overview", f"one request deletes up to {batches.MAX_DELETE_BATCH}."),
        ("overview", f"up to {batches.MAX_CREATE_WAVE} at a time"),
        ("overview", f"for more than {availability.CREATION_TIMEOUT.seconds // 60} minutes"),
        (
            "protection",
            f"more than {limits.APPROVAL_SHARE_PERCENT} % and more than {limits.APPROVAL_COUNT} of",
        ),
        (
            "protection",
            f"limit of {limits.SET_LIMIT:,} VMs, or {limits.MANAGED_IMAGE_LIMIT} from a managed",
        ),
        ("placement", f"half-open* for {unavailable_offerings.HALF_OPEN_TIME.seconds // 60} min"),
    ],
)
def test_numbers_are_true(page: str, sentence: str) -> None:
    """A number on a page is the number in the code."""
    assert sentence in text(f"concepts/{page}.md")


def test_size_limits_are_true() -> None:
    """The table has the limits of the code."""
    documents, mebibyte = encodings.MAX_DOCUMENT_BYTES, 1024 * 1024
    assert text_limits.MAX_BYTES == scenario_file.MAX_BYTES == 256 * 1024
    assert {
        name: cells[0] for name, cells in table("reference/formats.md", "Size limits").items()
    } == {
        "configuration file, scenario": "256 KiB",
        "observation, saved plan, file of the simulated region": f"{documents // mebibyte} MiB",
        "accepted specs that the daemon has saved": f"{last_good_specs.MAX_BYTES // mebibyte // 1024} GiB",
        "newest file of an audit trail": f"{trail_files.MAX_FILE_BYTES // mebibyte} MiB",
        "line of an audit trail": f"{trail_files.MAX_RECORD_BYTES // mebibyte} MiB",
        "answer of Azure, also when decompressed": f"{transport.MAX_ANSWER_BYTES // mebibyte} MiB",
        "answer of a daemon": f"{daemon_client.MAX_RESPONSE_BYTES // mebibyte} MiB",
    }


def test_age_of_failed_creations() -> None:
    """The page says an hour, as the code does."""
    assert timedelta(hours=1) == availability.MAX_FAILED_CREATION_AGE
    assert "at most an hour ago" in text("concepts/disruptions.md")


def test_creations_continue_below_the_limit() -> None:
    """Creations continue when the surplus is one VM below ``overshoot``."""
    assert Limits().overshoot_thaw == 1
    assert "one below" in text("concepts/protection.md")


def test_criteria_are_complete() -> None:
    """The spread has as many criteria as the page explains, and a new one has to be documented."""
    assert _CRITERIA == (
        "tier", "pool", "fleet", "fault_domain", "mix", "priority", "quality", "last", "age", "rank",
        "succession",
    )  # fmt: skip
