"""Secrets in any field of a spec and in any error message of Azure, in any encoding, are not shown or stored."""

from __future__ import annotations

import json
import signal
import urllib.request
from dataclasses import replace
from random import Random
from typing import TYPE_CHECKING, Any, cast

import pytest
import yaml

from controller.spec.yaml.nodes import to_python
from controller.spec.yaml.syntax import compose
from providers.simulated.world.scenario import CapacityLimit, ExtensionFault
from tests.docs.spec_reference import field_paths
from tests.harness.canaries import ENVIRONMENT, in_files, leaks, write_spec_with_secrets
from tests.harness.fakes.arm_relay import serve_arm
from tests.harness.fakes.daemon_process import daemon
from tests.harness.random_secrets import add_secrets, secret_text
from tests.harness.thorough import one_in
from tests.spec.spec_texts import WEB

if TYPE_CHECKING:
    from tests.cli.command_line import Shell

COMMANDS = (
    ("reconcile", "specs", "-v", "--log-format", "json", "--audit", "state/audit.jsonl"),
    ("reconcile", "specs", "--dry-run", "-o", "markdown", "--out", "plan.json"),
    ("observe", "specs", "-o", "json"),
    ("get", "instances", "-o", "json"),
    ("get", "events"),
    ("describe", "web"),
    ("explain", "web/web-000001"),
    ("audit", "show", "state/audit.jsonl"),
    ("evidence", "specs", "--out", "bundle", "--audit", "state/audit.jsonl"),
)
PAGES = ("/fleets/web", "/fleets/web/web-000001", "/api/v1/fleets", "/api/v1/events", "/metrics")


def with_value(path: str, value: str) -> dict[str, Any]:
    """Return a valid spec in which the field at a path has this value."""
    document = cast("dict[str, Any]", to_python(compose(WEB).documents[0].root))
    *parents, name = path.split(".")
    place = document
    for parent in parents:
        inner = place.get(parent.removesuffix("[]"))
        inner = inner[0] if isinstance(inner, list) and inner else inner
        inner = inner if isinstance(inner, dict) else {}
        place[parent.removesuffix("[]")] = [inner] if parent.endswith("[]") else inner
        place = inner
    place[name] = value
    return document


@pytest.mark.slow
@pytest.mark.parametrize("form", ["text", "json", "github", "sarif"])
def test_secret_in_any_field_is_masked(shell: Shell, form: str) -> None:
    """Whichever field contains a secret, and in whichever encoding, errors do not show it."""
    random = Random(form)
    for number, path in enumerate(one_in(11, sorted(field_paths()), first=len(form))):
        write = random.choice((yaml.safe_dump, json.dumps))
        shell.write(f"broken/{number}.yaml", write(with_value(path, secret_text(random))))
    ran = shell.run("validate", "broken", "--format", form)
    assert ran.code == 1
    assert leaks(f"{ran.out}\n{ran.err}", form) == []
    assert "Canary" not in ran.out + ran.err, "a shortened value shows the start of a secret"


@pytest.mark.slow
def test_secrets_in_any_error_are_masked(shell: Shell) -> None:
    """No command, page or file shows a secret that is in an error message of Azure."""
    random, found = Random(1), list[str]()
    write_spec_with_secrets(shell)
    with serve_arm() as arm:
        arm.on_reply = lambda body: add_secrets(body, random)
        region = arm.emulator.region
        region.use(replace(region.scenario, extensions=(ExtensionFault("setup"),)))
        azure = {**ENVIRONMENT, "EVENKEEL_PROVIDER": "azure", "EVENKEEL_ARM_URL": arm.url}
        shell.run("reconcile", "specs", "--until-converged", "--timeout", "10", env=azure)
        region.use(replace(region.scenario, capacity=(CapacityLimit(instances=0),)))
        write_spec_with_secrets(shell, replicas=3)
        for words in COMMANDS:
            ran = shell.run(*words, env=azure)
            found += leaks(f"{ran.out}\n{ran.err}", " ".join(words[:2]))
        assert (
            "VMExtensionProvisioningError"
            in ran.out + (shell.folder / "bundle/events.json").read_text()
        )
        with daemon(shell.folder, "specs", **azure) as process:
            url = process.url()
            process.event("pass", fleet="web")
            for page in PAGES:
                with urllib.request.urlopen(url + page, timeout=20) as answer:  # noqa: S310 -- loopback
                    found += leaks(answer.read().decode(), page)
            assert process.end(signal.SIGTERM) == 0
        found += leaks(process.output, "log")
    assert found + in_files(shell.folder) == []


def test_secret_at_the_end_of_an_excerpt(shell: Shell) -> None:
    """A secret is masked also if the excerpt of its line ends before its closing quote."""
    value = "&quot;storageAccountKey&quot;: &quot;kQ053CanarySong7vZ&quot;"
    shell.write("web.yaml", yaml.safe_dump(with_value("spec.limits.overrides[].owner", value)))
    ran = shell.run("validate", "web.yaml")
    assert "&q…" in ran.out + ran.err
    assert "Canary" not in ran.out + ran.err
