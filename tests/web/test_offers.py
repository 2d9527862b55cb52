"""The commands that the status page offers to copy."""

from __future__ import annotations

import html
import re
from functools import partial

import click
import pytest

from controller.cli.main import cli
from controller.cli.output.suggested_command import accepted_options
from controller.core.model.suggestions import Invocation, suggest
from controller.web.action_offers import Offers
from controller.web.pages import Pages
from tests.docs.commands import mistakes
from tests.harness.builders import NOW
from tests.web.state_setup import StateSetup, mixed_fleets

_ACCEPTED = partial(accepted_options, click.Context(cli))


@pytest.fixture(scope="module")
def setup() -> StateSetup:
    return mixed_fleets()


@pytest.mark.slow
@pytest.mark.parametrize(
    "offers",
    [
        Offers(),
        Offers(False, ("--provider", "azure"), ("--state-dir", "state"), "localhost:8080"),  # noqa: FBT003 -- as in 0.2.0
        Offers(invocation=Invocation(_ACCEPTED, options={"--provider": ["azure"]})),
        Offers(invocation=Invocation(_ACCEPTED, server={"--server": ["localhost:8080"]})),
    ],
)
def test_each_to_do_has_a_command(setup: StateSetup, offers: Offers) -> None:
    """Each card with a To do has a command for its fleet, and all commands of all fleets are valid."""
    view, pages = setup.store.view(), Pages(offers=offers)
    cards = re.findall(r'id="fleet-(\w+)"(.*?)</article>', pages.index(view, NOW), re.DOTALL)
    with_to_do = {name: card for name, card in cards if "To do:" in card}
    assert sorted(with_to_do) == ["queue", "web"]
    for name, card in with_to_do.items():
        assert re.search(rf"<code[^>]*>evenkeel \w+ {name}\b", card)
    text = "".join(pages.fleet(view, NOW, name) for name, _ in cards)
    commands = set(map(html.unescape, re.findall(r'class="command"><code[^>]*>(.*?)</code>', text)))
    assert {one.split()[1] for one in commands} >= {"approve", "scale", "pause", "validate"}
    assert mistakes("\n".join(commands)) == []


def test_config_file_stays_on_the_host() -> None:
    """Only a command that cannot go through the daemon names the config file and the options of its host."""
    invocation = Invocation(
        _ACCEPTED,
        "host.yaml",
        {"--provider": ["azure"]},
        {"--server": ["https://a.invalid"]},
        is_elsewhere=True,
    )
    assert invocation.complete(f"{suggest('resume', 'web')} {suggest('plan')}") == (
        "`evenkeel resume web --server https://a.invalid` `evenkeel --config host.yaml plan --provider azure`"
    )
