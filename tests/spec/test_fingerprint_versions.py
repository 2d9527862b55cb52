"""VMs are recognized by the fingerprints of all versions."""

from __future__ import annotations

from controller.spec.digest import FINGERPRINT_VERSIONS, fingerprints
from tests.spec.spec_texts import WEB, compiled, edited


def test_l12_earlier_fingerprints_are_kept() -> None:
    """After a version is added, a template still has its fingerprints of v1, and an edited one has others."""
    before = compiled(WEB).fleets[0].pools[0].template
    other = compiled(edited(("sizeGiB: 64", "sizeGiB: 128"))).fleets[0].pools[0].template
    versions = {**FINGERPRINT_VERSIONS, "v2": bytes.upper}
    after = fingerprints(before.document, versions)
    assert before.earlier_fingerprints == ()
    assert after.current.startswith("v2:")
    assert (after.exact, after.earlier) == (before.exact_fingerprint, (before.fingerprint,))
    assert before.fingerprint not in fingerprints(other.document, versions).earlier
