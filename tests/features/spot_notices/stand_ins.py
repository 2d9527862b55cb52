"""An authority of the tests' own, and a stand-in for Azure's metadata service that signs with its certificate."""

from __future__ import annotations

import base64
import json
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cache
from typing import TYPE_CHECKING, Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, pkcs7

from tests.harness.builders import SUBSCRIPTION

if TYPE_CHECKING:
    from pathlib import Path

    from tests.harness.fakes.json_server import Asked

SIGNER = "westeurope.metadata.azure.com"
LAST_YEAR = 2060
_SIGNS_CERTIFICATES = x509.KeyUsage(*(at == 5 for at in range(9)))


@cache
def _key(owner: str) -> Any:
    if owner == "signer":
        return rsa.generate_private_key(65537, 2048)
    return ec.generate_private_key(ec.SECP256R1())


def _certificate(owner: str, issuer: str, *extensions: x509.ExtensionType) -> x509.Certificate:
    builder = x509.CertificateBuilder(
        x509.Name.from_rfc4514_string(f"CN={issuer}"),
        x509.Name.from_rfc4514_string(f"CN={owner}"),
        _key(owner).public_key(),
        1,
        datetime(2020, 1, 1, tzinfo=UTC),
        datetime(LAST_YEAR, 1, 1, tzinfo=UTC),
    )
    of_issuer = x509.AuthorityKeyIdentifier.from_issuer_public_key(_key(issuer).public_key())
    for one in (of_issuer, *extensions):
        builder = builder.add_extension(one, critical=isinstance(one, x509.BasicConstraints))
    return builder.sign(_key(issuer), hashes.SHA256())


@cache
def authority(name: str = "issuing") -> x509.Certificate:
    """An intermediate certificate, or the root."""
    is_authority = x509.BasicConstraints(ca=True, path_length=None)
    return _certificate(name, "root", is_authority, _SIGNS_CERTIFICATES)


def authority_file(folder: Path) -> Path:
    """Write the file for ``--notice-ca``."""
    file = folder / "azure-ca.pem"
    file.write_bytes(
        b"".join(authority(one).public_bytes(Encoding.PEM) for one in ("root", "issuing"))
    )
    return file


def attested(vm_id: str, nonce: str, /, **other: Any) -> str:
    """A document in Azure's form: it has only the signer's certificate, and no signed attributes."""
    name, issuer = other.pop("name", SIGNER), other.pop("issuer", "issuing")
    options = [pkcs7.PKCS7Options.Binary, *other.pop("options", [pkcs7.PKCS7Options.NoAttributes])]
    content = {
        "nonce": nonce,
        "subscriptionId": SUBSCRIPTION,
        "timeStamp": {"expiresOn": other.pop("expires", "01/01/65 00:00:00 -0000")},
        "vmId": vm_id,
    }
    signer = _certificate("signer", issuer, x509.SubjectAlternativeName([x509.DNSName(name)]))
    builder = pkcs7.PKCS7SignatureBuilder().set_data(json.dumps(content | other).encode())
    signed = builder.add_signer(signer, _key("signer"), hashes.SHA256()).sign(Encoding.DER, options)
    return base64.b64encode(signed).decode()


@dataclass
class MetadataService:
    """What one VM reads. ``events`` has pairs of a type and a VM."""

    name: str
    vm_id: str
    events: list[tuple[str, str]] = field(default_factory=list)
    preview_status: int = 200

    def __call__(self, asked: Asked) -> tuple[int, Any]:
        is_valid = asked.headers["Metadata"] == "true" and "api-version" in asked.query
        if asked.method != "GET" or not is_valid:
            return 400, None
        if asked.path == "/metadata/attested/document":
            return 200, {
                "encoding": "pkcs7",
                "signature": attested(self.vm_id, asked.query["nonce"]),
            }
        is_preview = asked.query["api-version"] >= "2024-07-09"
        if is_preview and self.preview_status != 200:
            return self.preview_status, None
        events = [
            {"EventType": kind, "Resources": [name]}
            for kind, name in self.events
            if is_preview or kind != "SpotRebalanceRecommendation"
        ]
        return 200, {
            "/metadata/instance/compute": {"name": self.name},
            "/metadata/scheduledevents": {"DocumentIncarnation": 1, "Events": events},
        }[asked.path]
