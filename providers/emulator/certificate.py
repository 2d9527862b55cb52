"""The emulator's CA and server certificate, created at each start.

Only the CA's certificate stays on disk, so that clients can trust it. The CA's key is never written; the server's
key is only written while it is loaded. The file keeps the certificates of earlier starts, because these emulators may still run.
"""

from __future__ import annotations

import fcntl
import ipaddress
import os
import re
import ssl
import tempfile
from datetime import timedelta
from pathlib import Path
from typing import TYPE_CHECKING

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

if TYPE_CHECKING:
    from datetime import datetime

CA_FILE = "ca.pem"

# Clients refuse server certificates that are valid for more than 398 days (CA/Browser Forum, Apple).
_DAYS = 397
_MOST_KEPT = 100
_PEM = re.compile(rb"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n")


def make_certificates(directory: Path, host: str, now: datetime) -> tuple[Path, ssl.SSLContext]:
    """Create both certificates. Returns the file of the CA's certificate and the context of a TLS server.

    The server's certificate is valid for ``localhost``, ``127.0.0.1``, ``::1`` and ``host``. Raises ``OSError`` if
    the directory is not writable.
    """
    ca_key = ec.generate_private_key(ec.SECP256R1())
    ca_name = _name(f"Evenkeel emulator CA {x509.random_serial_number() % 2**32:08x}")
    ca = (
        _builder(ca_name, ca_name, ca_key.public_key(), now)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(signs=True), critical=True)
        .add_extension(
            x509.SubjectKeyIdentifier.from_public_key(ca_key.public_key()), critical=False
        )
        .sign(ca_key, hashes.SHA256())
    )
    key = ec.generate_private_key(ec.SECP256R1())
    own = (
        _builder(_name("localhost"), ca_name, key.public_key(), now)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(signs=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        .add_extension(x509.SubjectAlternativeName(_names(host)), critical=False)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(ca_key.public_key()), critical=False
        )
        .sign(ca_key, hashes.SHA256())
    )
    directory.mkdir(parents=True, exist_ok=True)
    ca_file = directory / CA_FILE
    _add_certificate(ca_file, ca.public_bytes(serialization.Encoding.PEM))
    return ca_file.resolve(), _context(own, key)


def _add_certificate(ca_file: Path, pem: bytes) -> None:
    """Put a certificate first. Other emulators may start, and clients may read the file, at the same time."""
    directory = os.open(ca_file.parent, os.O_RDONLY)
    try:
        fcntl.flock(directory, fcntl.LOCK_EX)
        earlier = _PEM.findall(ca_file.read_bytes()) if ca_file.exists() else []
        new = ca_file.with_suffix(".new")
        new.write_bytes(b"".join([pem, *earlier][:_MOST_KEPT]))
        new.replace(ca_file)
    finally:
        os.close(directory)


def _context(certificate: x509.Certificate, key: ec.EllipticCurvePrivateKey) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    secret = key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )
    # The ssl module loads certificates only from files. A temporary directory is accessible only to its owner.
    with tempfile.TemporaryDirectory(prefix="evenkeel-") as place:
        chain = Path(place) / "server.pem"
        chain.write_bytes(certificate.public_bytes(serialization.Encoding.PEM) + secret)
        context.load_cert_chain(chain)
    return context


def _builder(
    subject: x509.Name, issuer: x509.Name, public: ec.EllipticCurvePublicKey, now: datetime
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(public)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(hours=1))
        .not_valid_after(now + timedelta(days=_DAYS))
    )


def _name(common: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common)])


def _names(host: str) -> list[x509.GeneralName]:
    wanted = dict.fromkeys(["localhost", "127.0.0.1", "::1", host])
    return [_general_name(name) for name in wanted]


def _general_name(name: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(name))
    except ValueError:
        return x509.DNSName(name)


def _usage(*, signs: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=True,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs,
        crl_sign=signs,
        encipher_only=False,
        decipher_only=False,
    )
