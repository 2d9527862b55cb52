"""VMs are recognized by the fingerprints of all versions."""

from __future__ import annotations

import pytest

from controller.core.model.tags import created_from
from controller.spec.digest import FINGERPRINT_VERSIONS, canonical, fingerprints
from controller.spec.values import Template
from tests.spec.spec_texts import SCOPE, SUBNET, WEB, compiled, edited


def test_l12_earlier_fingerprints_are_kept() -> None:
    """After a version is added, a template still has its fingerprints of v1, and an edited one has others."""
    before = compiled(WEB).fleets[0].pools[0].template
    other = compiled(edited(("sizeGiB: 64", "sizeGiB: 128"))).fleets[0].pools[0].template
    versions = (*FINGERPRINT_VERSIONS, ("v2", lambda document: canonical(document).upper()))
    after = fingerprints(before.document, versions)
    assert before.earlier_fingerprints == ()
    assert after.current.startswith("v2:")
    assert (after.exact, after.earlier) == (before.exact_fingerprint, (before.fingerprint,))
    assert before.fingerprint not in fingerprints(other.document, versions).earlier


def template_with(*edits: tuple[str, str]) -> Template:
    return compiled(edited(*edits)).fleets[0].pools[0].template


def added(line: str) -> tuple[str, str]:
    return "    os: Linux\n", f"    os: Linux\n    {line}\n"


def extension(kind: str = "CustomScript", settings: str = "{}") -> tuple[str, str]:
    fields = f'name: a, publisher: p, type: {kind}, typeHandlerVersion: "1.0"'
    return added(f"extensions: [{{{fields}, settings: {settings}}}]")


def references(field: str, kind: str, *names: str) -> tuple[str, str]:
    ids = ", ".join(f"{SCOPE}/Microsoft.Network/{kind}/{name}" for name in names)
    return "outbound: natGateway", f"outbound: natGateway\n      {field}: [{ids}]"


def image(text: str) -> tuple[str, str]:
    return "{publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}", text


KEY = '"ssh-ed25519 AAAA ops"'
OTHER_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs a"
POOLS = ("loadBalancerBackendPools", "loadBalancers/lb/backendAddressPools")
GROUPS = ("applicationSecurityGroups", "applicationSecurityGroups")
DISKS = "dataDisks: [{{lun: {}, sizeGiB: 8}}, {{lun: {}, sizeGiB: 8}}]"
HEALTH = "health: {{protocol: http, path: /h{}}}"
UNCHANGED = ("", "")
SPELLINGS = {
    "keys": ((KEY, f"{KEY}, {OTHER_KEY}"), (KEY, f"{OTHER_KEY}, {KEY}")),
    "disks": (added(DISKS.format(2, 10)), added(DISKS.format(10, 2))),
    "pools": (references(*POOLS, "a", "b"), references(*POOLS, "B", "a")),
    "groups": (references(*GROUPS, "a", "b"), references(*GROUPS, "b", "a")),
    "latest": (UNCHANGED, ("sku: server", "sku: server, version: Latest")),
    "known type": (extension(), extension("customscript")),
    "other type": (extension("ours"), extension("Ours")),
    "license": (added("licenseType: RHEL_BYOS"), added("licenseType: rhel_byos")),
    "gallery": (
        image("/CommunityGalleries/g/Images/i/Versions/latest"),
        image("/communityGalleries/G/images/I/versions/Latest"),
    ),
    "port": (added(HEALTH.format("")), added(HEALTH.format(", port: 80"))),
    "patching": (UNCHANGED, added("patching: {mode: ImageDefault, assessment: ImageDefault}")),
    "encryption": (UNCHANGED, added("security: {encryptionAtHost: false}")),
    "id as a setting": (
        extension(settings=f"{{id: {SUBNET}}}"),
        extension(settings=f"{{id: {SUBNET.upper()}}}"),
    ),
}
EDITS = {
    "sku": (extension(settings="{sku: a}"), extension(settings="{sku: A}")),
    "nested": (extension(settings="{x: [{offer: A}]}"), extension(settings="{x: [{offer: a}]}")),
    "command with an id": (
        extension(settings=f"{{run: join {SUBNET} -v}}"),
        extension(settings=f"{{run: join {SUBNET} -V}}"),
    ),
    "list in settings": (
        extension(settings="{dataDisks: [a, b]}"),
        extension(settings="{dataDisks: [b, a]}"),
    ),
    "port": (added(HEALTH.format("")), added(HEALTH.format(", port: 443"))),
    "encryption": (UNCHANGED, added("security: {encryptionAtHost: true}")),
    "line ends": (added('customData: {inline: "a\\n"}'), added('customData: {inline: "a\\r\\n"}')),
}


@pytest.mark.parametrize("name", SPELLINGS)
def test_spelling_is_no_difference(name: str) -> None:
    """Another spelling has the fingerprint that the usual one has always had, and its earlier ones stay recognized."""
    usual, other = map(template_with, SPELLINGS[name])
    assert other.fingerprint == usual.fingerprint
    assert usual.earlier_fingerprints == ()
    before = fingerprints(other.document, FINGERPRINT_VERSIONS[:1])
    assert created_from(other, before.current)
    assert created_from(other, before.exact)


@pytest.mark.parametrize("name", EDITS)
def test_other_value_is_a_difference(name: str) -> None:
    """VMs are outdated after an edit that the guest or an extension can notice."""
    before, after = map(template_with, EDITS[name])
    assert not created_from(after, before.fingerprint)
