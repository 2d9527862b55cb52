"""The proof of a VM's identity."""

from __future__ import annotations

import base64
from contextlib import suppress
from datetime import timedelta
from typing import Any

import pytest

from controller.engine.spot_notices.attestation import Attested, ProofError, verify
from controller.engine.spot_notices.nonces import Nonces
from tests.features.spot_notices.stand_ins import LAST_YEAR, attested, authority
from tests.harness.builders import NOW, SUBSCRIPTION
from tests.harness.thorough import THOROUGH

pytestmark = pytest.mark.slow
NONCE, DOMAIN = "0123456789", "metadata.azure.com"
SIGNED = Attested("abc", SUBSCRIPTION, NONCE)
_STAMP = "%m/%d/%y %H:%M:%S -0000"


def check(document: str, **more: Any) -> Attested:
    return verify(document, [authority("root"), authority()], DOMAIN, more.get("now", NOW))


@pytest.mark.parametrize(
    "fields",
    [
        {},
        {"name": DOMAIN},
        {"name": f"*.{DOMAIN}"},
        {"options": []},
        {"expires": f"{NOW:{_STAMP}}"},
    ],
)
def test_accepted(fields: dict[str, Any]) -> None:
    """Each name in Azure's domain may sign, with or without signed attributes."""
    assert check(attested("ABC", NONCE, **fields), now=NOW + timedelta(seconds=30)) == SIGNED


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"name": "shop.example.com"}, "not for metadata.azure.com"),
        ({"name": "mymetadata.azure.com"}, "not for"),
        ({"name": "metadata.azure.com.example.com"}, "not for"),
        ({"name": "metadata.azure.us"}, "not for"),
        ({"issuer": "another"}, "not in --notice-ca: 'CN=another'"),
        ({"issuer": "signer"}, "not in --notice-ca"),
        ({"expires": f"{NOW - timedelta(minutes=11):{_STAMP}}"}, "has expired"),
        ({"vmId": None}, "lacks vmId"),
    ],
)
def test_refused(fields: dict[str, Any], words: str) -> None:
    """A correct signature does not count with another name or issuer, or under an old or incomplete document."""
    with pytest.raises(ProofError, match=words):
        check(attested("abc", NONCE, **fields))


def test_expired_certificate() -> None:
    """The certificate must be valid now."""
    with pytest.raises(ProofError, match="not valid now"):
        check(attested("abc", NONCE), now=NOW.replace(year=LAST_YEAR + 1))


@pytest.mark.parametrize("fields", [{}, {"options": []}])
def test_edited_content(fields: dict[str, Any]) -> None:
    """A document is refused after its vmId was replaced."""
    edited = base64.b64decode(attested("abc", NONCE, **fields)).replace(b'"abc"', b'"abd"')
    with pytest.raises(ProofError, match="does not match"):
        check(base64.b64encode(edited).decode())


@pytest.mark.filterwarnings("ignore::UserWarning")
def test_damaged_documents() -> None:
    """A cut document is refused, and one with a wrong byte is refused or has the signed content."""
    whole = base64.b64decode(attested("abc", NONCE))
    for at in range(0, len(whole), 1 if THOROUGH else 7):
        with pytest.raises(ProofError):
            check(base64.b64encode(whole[:at]).decode())
        damaged = whole[:at] + bytes([whole[at] ^ 0x81]) + whole[at + 1 :]
        with suppress(ProofError):
            assert check(base64.b64encode(damaged).decode()) == SIGNED


def test_nonces() -> None:
    """A nonce has ten digits, and counts for one type, in one process, for at most a minute."""
    seconds = 0
    nonces = Nonces(lambda: seconds)
    given = nonces.give("Preempt")
    assert (len(given), given.isdecimal()) == (10, True)
    assert not nonces.is_valid(given, "SpotRebalanceRecommendation")
    assert not Nonces(lambda: seconds).is_valid(given, "Preempt")
    seconds = 59
    assert nonces.is_valid(given, "Preempt")
    seconds = 60
    assert not nonces.is_valid(given, "Preempt")
