"""Each protection in ``docs/concepts/threat-model.md`` has a test. ``threat_model_proofs.tsv`` names the tests."""

from __future__ import annotations

from controller.cli.commands.run import DEFAULT_LISTEN
from tests.docs.pages import DOCS
from tests.docs.proofs import missing_tests, proofs
from tests.docs.spec_reference import field_paths

PROOFS = proofs("threat_model_proofs.tsv")


def protections() -> list[str]:
    """The items of the page's bulleted lists, each as one line."""
    text = (DOCS / "concepts/threat-model.md").read_text().replace("\n  ", " ")
    return [line.removeprefix("- ") for line in text.splitlines() if line.startswith("- ")]


def test_each_protection_has_tests() -> None:
    """The page and the list of tests have the same protections, and all tests exist."""
    assert protections() == list(PROOFS)
    assert missing_tests(PROOFS) == []


def test_specs_have_no_endpoints() -> None:
    """No field of a spec is an endpoint or a credential of the controller."""
    words = ("endpoint", "armurl", "authority", "tenant", "credential", "clientid", "proxy")
    assert [path for path in field_paths() if any(one in path.lower() for one in words)] == []


def test_status_page_is_local_by_default() -> None:
    """The status page listens on the loopback interface unless the operator chooses another address."""
    assert DEFAULT_LISTEN.startswith("127.0.0.1:")
