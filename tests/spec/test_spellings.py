"""Values and texts as people type, paste and save them mean the same as in the documented format."""

from __future__ import annotations

import dataclasses
from datetime import UTC, datetime
from random import Random

import pytest

from controller.spec.values import Fleet
from tests.spec.spec_texts import GUID, WEB, compiled, edited

REPLICAS, TEAM = "  replicas: 6", "team: payments"
IMAGE = "{publisher: Canonical, offer: ubuntu-24_04-lts, sku: server}"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIGV2ZW5rZWVsLWV4YW1wbGUta2V5LW5vdC1yZWFs"


def fleet_of(text: str | bytes) -> Fleet:
    """Return the fleet of a valid spec, without the place in which it was found."""
    specs = compiled(text)
    assert [error.message for error in specs.errors] == []
    return dataclasses.replace(specs.fleets[0], source="")


@pytest.mark.parametrize(
    ("place", "documented", "typed"),
    [
        ('["1", "2", "3"]', '["1", "2", "3"]', "[1, 2, 3]"),
        ("    maxSkew: 1", '    weights: {"1": 2}', "    weights: {1: 2}"),
        ("westeurope", "westeurope", "West Europe"),
        ("westeurope", "westeurope", "(Europe) West Europe"),
        (GUID, GUID, f"/subscriptions/{GUID}"),
        ("replicas: 6", "replicas: 6", 'replicas: "6"'),
        ("replicas: 6", "replicas: 6", "replicas: 6.0"),
        ("os: Linux", "os: Linux", "os: linux"),
        ("evictionPolicy: Delete", "evictionPolicy: Delete", "evictionPolicy: DELETE"),
        ("AboveBase: 50", "AboveBase: 50", "AboveBase: 50%"),
        ("sizeGiB: 64", "sizeGiB: 64", "sizeGiB: 64GiB"),
        (IMAGE, f"{IMAGE[:-1]}, version: '1.2'}}", "Canonical:ubuntu-24_04-lts:server:1.2"),
        (IMAGE, IMAGE, "Canonical:ubuntu-24_04-lts:server"),
        ("Premium_LRS", "Premium_LRS", "Premium LRS"),
        ("natGateway", "natGateway", "NAT Gateway"),
        (REPLICAS, f"{REPLICAS}\n  suspend: true", f"{REPLICAS}\n  suspend: yes"),
        (
            REPLICAS,
            f"{REPLICAS}\n  deletionHoldMinutes: 20",
            f"{REPLICAS}\n  deletionHoldMinutes: 20m",
        ),
        (
            REPLICAS,
            f"{REPLICAS}\n  deletionHoldMinutes: 90",
            f"{REPLICAS}\n  deletionHoldMinutes: 1h 30 minutes",
        ),
        (
            REPLICAS,
            f"{REPLICAS}\n  deletionHoldMinutes: 10",
            f"{REPLICAS}\n  deletionHoldMinutes: PT10M",
        ),
        (TEAM, 'team: "1.10"', "team: 1.10"),
        (TEAM, 'team: "true"', "team: true"),
    ],
)
def test_other_spelling_has_the_same_meaning(place: str, documented: str, typed: str) -> None:
    """A value whose meaning is clear gives the same fleet and digest as in the documented spelling."""
    assert fleet_of(edited((place, typed))) == fleet_of(edited((place, documented)))


@pytest.mark.parametrize("place", range(13))
def test_approval_token_of_digits_is_text(place: int) -> None:
    """An approval token is valid without quotes, even if YAML takes it for a number, with an ``e`` at any place."""
    random = Random(place)
    for first in ("0", "00", "1", "9"):
        digits = first + "".join(random.choices("0123456789", k=12 - len(first)))
        token = digits if place == 12 else f"{digits[:place]}e{digits[place + 1 :]}"
        text = edited(("  labels:", f"  annotations:\n    evenkeel/approve: {token}\n  labels:"))
        assert fleet_of(text).approval == token


def test_date_lasts_until_its_end() -> None:
    """A protection until a date ends with that day, in UTC."""
    entry = "{name: web-000001, owner: me, reason: audit, until: 2027-01-31}"
    fleet = fleet_of(edited((REPLICAS, f"{REPLICAS}\n  protection: {{instances: [{entry}]}}")))
    assert fleet.holds["web-000001"].until == datetime(2027, 2, 1, tzinfo=UTC)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_unicode_encodings_are_detected(encoding: str) -> None:
    """A spec can be saved in any Unicode encoding, with and without a byte order mark."""
    text = WEB.replace("payments", "Zahlungsverkehr für 🛒")
    assert fleet_of(text.encode(encoding)) == fleet_of(text)


def test_joined_files_have_several_marks() -> None:
    """Files that were joined can have a byte order mark before each document."""
    other = edited(("name: web", "name: api"), ("web-rg", "api-rg"))
    joined = "\n---\n".join(f"\ufeff{text}" for text in (WEB, other))
    assert [fleet.name for fleet in compiled(joined).fleets] == ["web", "api"]


@pytest.mark.parametrize(
    ("old", "new", "line", "message"),
    [
        ("replicas: 6", "replicas: {{ .Values.replicas }}", 11, "template expression"),
        ("replicas: 6", 'replicas: "{{ .Values.replicas }}"', 11, "template expression"),
        ("team: payments", "team: ${TEAM}", 5, "template expression"),
        ("  replicas: 6", "  {{- if .Values.on }}\n  replicas: 6", 11, "template expression"),
        (
            "  replicas: 6",
            "<<<<<<< HEAD\n  replicas: 6\n=======\n  replicas: 4\n>>>>>>> b",
            11,
            "merge",
        ),
        ("apiVersion:", "```yaml\napiVersion:", 1, "Markdown"),
        ("      outbound: natGateway\n", "      outbound: natGateway\n```\n", 29, "Markdown"),
        ("team: payments", "team: 'ENC[AES256_GCM,data:x]'", 5, "sops"),
        ("web-rg", "$GROUP", 9, "`$GROUP`"),
        ("team: payments", "team: __TEAM__", 5, "`__TEAM__`"),
        ("team: payments", "team: '%TEAM%'", 5, "`%TEAM%`"),
        ("web-rg", "web\u200b-rg", 9, "U+200B"),
    ],
)
def test_unfinished_text_is_named(old: str, new: str, line: int, message: str) -> None:
    """Text that is not the final spec gives one error, which names the cause and its line."""
    specs = compiled(edited((old, new)))
    assert specs.fleets == ()
    assert [error.line for error in specs.errors] == [line]
    assert message in specs.errors[0].message


@pytest.mark.parametrize(
    "old_and_new",
    [
        ("team: payments", "team: 👩\u200d💻 क्\u200dष"),
        ("team: payments", "team: 100 $USD from @PAY"),
        (
            "    os: Linux",
            "    os: Linux\n    customData: {inline: 'echo ${HOME} {{ v1.region }}'}",
        ),
    ],
)
def test_text_that_only_looks_unfinished(old_and_new: tuple[str, str]) -> None:
    """Joiners in emoji and words, and templates for the VM, are valid."""
    assert fleet_of(edited(old_and_new))


def test_legacy_code_page_is_named() -> None:
    """A letter of a legacy code page is an error that shows the letter."""
    (error,) = compiled(WEB.replace("payments", "für").encode("cp1252")).errors
    assert (error.code, error.line) == ("EK0101", 5)
    assert "`ü`" in error.message


@pytest.mark.parametrize(
    ("key", "message"),
    [
        (f"{KEY[:50]} {KEY[50:]} ops", "incomplete"),
        (KEY[:50], "incomplete"),
        (f"{KEY} ops {KEY} ops", "2 SSH keys"),
        ("ecdsa-sha2-nistp256 AAAAE2VjZHNh ops", "does not support"),
        (f"ssh-rsa {KEY.split()[1][:-4]} ops", "incomplete"),
        ("ssh-rsa AAAAB3NzaC1yc2EAAAADAQABAAAAAwEAAQ== ops", "17 bits"),
        (f"no-pty {KEY} ops", "text before"),
    ],
)
def test_unusable_ssh_key_is_named(key: str, message: str) -> None:
    """A key that Azure would reject at the first VM is an error, which says what is wrong."""
    (error,) = compiled(edited(("ssh-ed25519 AAAA ops", key))).errors
    assert (error.code, error.line) == ("EK0612", 24)
    assert message in error.message


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("../subnets/web", "`..`"),
        ("my vnet/subnets/web", "blank"),
        ("web/subnets/web?api-version=1", "query"),
        ("web/subnets/web/", "ends with"),
        ("web/subnets/%2e%2e", "%2e%2e"),
    ],
)
def test_arm_id_that_leads_elsewhere_is_refused(name: str, message: str) -> None:
    """An ARM id has only names, so that the request goes to the resource that a reader sees."""
    (error,) = compiled(
        edited(("virtualNetworks/web/subnets/web", f"virtualNetworks/{name}"))
    ).errors
    assert (error.code, error.line) == ("EK0305", 27)
    assert message in error.message


def test_pasted_private_key_is_hidden() -> None:
    """No line between BEGIN and END of a private key appears in a diagnostic."""
    lines = [
        "-----BEGIN OPENSSH PRIVATE KEY-----",
        *(f"b3BlbnNz{n}: x" for n in range(5)),
        "-----END OPENSSH PRIVATE KEY-----",
    ]
    for indent in ("", "      ", "    - "):
        pasted = "\n".join(f"{indent}{line}" for line in lines)
        specs = compiled(edited(("    os: Linux", f"    os: Linux\n{pasted}")))
        assert specs.errors
        assert "b3BlbnNz" not in str(specs.errors)


@pytest.mark.parametrize(
    ("old", "new", "remedy"),
    [
        (
            "resourceGroup: web-rg",
            f"resourceGroup: /subscriptions/{GUID}/resourceGroups/web-rg",
            "`web-rg`",
        ),
        ("name: web", "name: Büro", "`buro`"),
        ("name: web", "name: 35 ℃, № 42 µm", ""),
        ("    os: Linux", "    os: Linux\n    adminUsername: 'administrator '", ""),
        ("Premium_LRS", "Premium SSD", "write one of"),
        ("replicas: 6", "replicas: 6,000", "digits"),
        (IMAGE, "Canonical:ubuntu", "publisher:offer:sku:version"),
        ("    maxSkew: 1", "    weights: {4: 2}", "1, 2, 3"),
    ],
)
def test_hint_leads_to_a_valid_value(old: str, new: str, remedy: str) -> None:
    """The help of an error is not followed by the next error; without a good suggestion there is none."""
    (error,) = compiled(edited((old, new))).errors
    assert remedy in error.help
    assert bool(remedy) == bool(error.help)


@pytest.mark.parametrize("space", ["\u00a0", "\u2007", "\u202f"])
def test_no_break_space_is_a_space(space: str) -> None:
    """A spec whose spaces are all no-break spaces, as copied from a web page, describes the same fleet."""
    text = edited(("westeurope", "West Europe  # the nearest"))
    (plain,), (copied,) = compiled(text).fleets, compiled(text.replace(" ", space)).fleets
    assert copied.spec_digest == plain.spec_digest


@pytest.mark.parametrize(
    "field",
    [
        'tags: {note: "a,\u00a0b\u00a0# c"}',
        "tags:\n    note: Room\u00a0#1,\u00a0left",
        "tags:\n    note: |-\n      [a,\u00a0b]\u00a0# c",
    ],
)
def test_no_break_spaces_in_values_stay(field: str) -> None:
    """A value that its field accepts keeps its no-break spaces, so that no VM is changed for them."""
    (fleet,) = compiled(edited(("  replicas: 6", f"  replicas: 6\n  {field}"))).fleets
    assert fleet.tags["note"].count("\u00a0") == field.count("\u00a0")
