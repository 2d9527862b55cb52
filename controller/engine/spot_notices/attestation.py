"""Checks the attested document with which Azure's Instance Metadata Service vouches for the identity of a VM."""

from __future__ import annotations

import base64
import hashlib
import json
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from cryptography.x509.verification import PolicyBuilder, Store, VerificationError

from controller.engine.spot_notices.signed_data import read_signed_data

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from controller.engine.spot_notices.signed_data import SignedData

_LATE = timedelta(minutes=10)
"""Azure has issued documents that expire in the second in which they are signed. The nonce is what proves freshness."""
_MALFORMED = (
    ValueError,
    TypeError,
    KeyError,
    UnsupportedAlgorithm,
    x509.InvalidVersion,
    x509.DuplicateExtension,
    x509.UnsupportedGeneralNameType,
)


class ProofError(Exception):
    """A document proves nothing. The text says why."""


@dataclass(frozen=True, slots=True)
class Attested:
    """What Azure has signed. The ids are in lower case."""

    vm_id: str
    subscription: str
    nonce: str


def read_authorities(file: Path) -> list[x509.Certificate]:
    """Return the certificates of a PEM file. Raises ``OSError`` and ``ValueError``."""
    try:
        return x509.load_pem_x509_certificates(file.read_bytes())
    except ValueError:
        raise ValueError("it must contain certificates in PEM format") from None


def verify(
    signature: str, authorities: Sequence[x509.Certificate], domain: str, now: datetime
) -> Attested:
    """Return the content of a document that a holder of a certificate for ``domain`` has signed. Raises ``ProofError``."""
    try:
        message = read_signed_data(base64.b64decode(signature))
        certificates = [x509.load_der_x509_certificate(one) for one in message.certificates]
        signer = next((one for one in certificates if _has_signed(one, message)), None)
        if signer is None:
            raise ProofError("the signature does not match the document")
        _check_chain(signer, certificates, authorities, domain, now)
    except _MALFORMED as error:
        raise ProofError("the document is not signed PKCS #7 data in Base64") from error
    return _content(message.content, now)


def _check_chain(
    signer: x509.Certificate,
    others: list[x509.Certificate],
    authorities: Sequence[x509.Certificate],
    domain: str,
    now: datetime,
) -> None:
    name = x509.DNSName(_name_in(signer, domain))
    policy = PolicyBuilder().store(Store(list(authorities))).time(now)
    try:
        policy.build_server_verifier(name).verify(signer, others)
    except VerificationError as error:
        issuer = signer.issuer.rfc4514_string()[:200]
        raise ProofError(
            f"the signer's certificate is not valid now, or its issuer is not in --notice-ca: {issuer!a}"
        ) from error


def _has_signed(certificate: x509.Certificate, message: SignedData) -> bool:
    """Only RSA with SHA-256 counts, whichever algorithm the message names."""
    key = certificate.public_key()
    is_of_content = message.digest in {None, hashlib.sha256(message.content).digest()}
    if not (is_of_content and isinstance(key, rsa.RSAPublicKey)):
        return False
    try:
        key.verify(message.signature, message.signed, padding.PKCS1v15(), hashes.SHA256())
    except InvalidSignature:
        return False
    return True


def _name_in(signer: x509.Certificate, domain: str) -> str:
    """Return a host name of the signer in the domain. The same authorities certify everybody's websites."""
    extensions = (one.value for one in signer.extensions)
    lists = (one for one in extensions if isinstance(one, x509.SubjectAlternativeName))
    for name in (name.lower() for one in lists for name in one.get_values_for_type(x509.DNSName)):
        if name == domain or name.endswith(f".{domain}"):
            return name.replace("*", "any")
    raise ProofError(f"the signer's certificate is not for {domain}")


def _content(content: bytes, now: datetime) -> Attested:
    try:
        found = json.loads(content)
        expires = datetime.strptime(found["timeStamp"]["expiresOn"], "%m/%d/%y %H:%M:%S %z")
        attested = Attested(
            found["vmId"].lower(), found["subscriptionId"].lower(), str(found["nonce"])
        )
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise ProofError("the document lacks vmId, subscriptionId, nonce or timeStamp") from error
    if now > expires + _LATE:
        raise ProofError("the document has expired")
    return attested
