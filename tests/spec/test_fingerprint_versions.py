"""VMs are recognized by the fingerprints of all versions."""

from __future__ import annotations

import pytest

from controller.spec.digest import FINGERPRINT_VERSIONS
from tests.spec.spec_texts import WEB, compiled, edited


def test_l12_earlier_fingerprints_are_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    """After a version is added, a template still has its fingerprints of v1, and an edited one has others."""
    before = compiled(WEB).fleets[0].pools[0].template
    monkeypatch.setitem(FINGERPRINT_VERSIONS, "v2", bytes.upper)
    after = compiled(WEB).fleets[0].pools[0].template
    other = compiled(edited(("sizeGiB: 64", "sizeGiB: 128"))).fleets[0].pools[0].template
    assert before.earlier_fingerprints == ()
    assert after.fingerprint.startswith("v2:")
    assert after.earlier_fingerprints == (before.fingerprint,)
    assert after.exact_fingerprint == before.exact_fingerprint
    assert before.fingerprint not in other.earlier_fingerprints
