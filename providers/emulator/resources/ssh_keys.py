"""Microsoft.Compute/sshPublicKeys: stored public keys, and new key pairs."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519, rsa

from providers.emulator.http.messages import Reply
from providers.emulator.http.resource_rules import invalid
from providers.emulator.http.routes import Route
from providers.emulator.http.stored_handlers import existing, routes_of
from providers.emulator.http.stored_kinds import Kind
from providers.emulator.http.stored_lookup import GROUP
from providers.emulator.http.stored_values import choice
from providers.simulated.world import locks

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.http.stored_kinds import Change

_PUBLIC_KEY = re.compile(r"ssh-(rsa|ed25519) AAAA[A-Za-z0-9+/]+=*(\s.*)?", re.DOTALL)
_RSA_BITS = 3072


def _key(_emulator: Emulator, change: Change) -> Mapping[str, object]:
    key = change.properties.get("publicKey")
    if key is not None and not _PUBLIC_KEY.fullmatch(str(key)):
        raise invalid("publicKey", "The value of parameter publicKey is invalid.")
    return change.properties


def generate(emulator: Emulator, request: Request) -> Reply:
    """Create a key pair. Only the public key is stored."""
    document = existing(KEYS, emulator, request)
    key_id = str(document["id"])
    locks.check_write(emulator.world.locks(), key_id)
    is_rsa = choice(request.document(), "encryptionType", "RSA", "Ed25519", default="RSA") == "RSA"
    key = (
        rsa.generate_private_key(65537, _RSA_BITS)
        if is_rsa
        else ed25519.Ed25519PrivateKey.generate()
    )
    forms, encodings = serialization.PrivateFormat, serialization.Encoding
    form = forms.TraditionalOpenSSL if is_rsa else forms.OpenSSH
    private = key.private_bytes(encodings.PEM, form, serialization.NoEncryption())
    public = key.public_key().public_bytes(encodings.OpenSSH, serialization.PublicFormat.OpenSSH)
    line = f"{public.decode()} generated-by-azure"
    emulator.documents.put(key_id, {**document, "properties": {"publicKey": line}})
    return Reply(200, {"privateKey": private.decode(), "publicKey": line, "id": key_id})


KEYS = Kind("Microsoft.Compute/sshPublicKeys", _key)

ROUTES = (*routes_of(KEYS), Route("POST", f"{GROUP}/{KEYS.path}/generateKeyPair", generate))
