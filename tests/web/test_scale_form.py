"""The form that scales a fleet with ``spare: Zone``."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from controller.web.identity import Access
from tests.web.action_setup import Site, run_site, token_file

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.slow


def test_form_shows_the_number_that_it_edits(tmp_path: Path) -> None:
    """The form names the replicas apart from the spare VMs, so that entering the present number changes nothing."""

    async def story(site: Site) -> None:
        text = site.spec.read_text().replace("replicas: 1", "replicas: 2\n  spare: Zone")
        site.spec.write_text(text)
        site.setup.service.rescan()
        await site.setup.host.sleep(10)
        assert "The spec has 2 and 1 spare" in (await site.get("/actions/web/scale")).text

    run_site(tmp_path, story, Access(token_file(tmp_path)))
