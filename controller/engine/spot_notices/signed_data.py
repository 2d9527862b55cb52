"""Reads PKCS #7 SignedData (RFC 2315) in DER. The library ``cryptography`` can write this format, but not verify it."""

from __future__ import annotations

from dataclasses import dataclass

_SEQUENCE, _SET, _OCTETS, _OID, _FIRST_OPTIONAL = 0x30, 0x31, 0x04, 0x06, 0xA0
_SIGNED_DATA = bytes.fromhex("2a864886f70d010702")
_MESSAGE_DIGEST = bytes.fromhex("2a864886f70d010904")
_LONG_LENGTH = 0x80


@dataclass(frozen=True, slots=True)
class SignedData:
    """A message with one signer. ``signed`` is what ``signature`` covers: the content, or attributes with its ``digest``."""

    content: bytes
    certificates: tuple[bytes, ...]
    signed: bytes
    signature: bytes
    digest: bytes | None


@dataclass(frozen=True, slots=True)
class _Element:
    tag: int
    value: bytes
    encoded: bytes

    def of(self, tag: int) -> bytes:
        if self.tag != tag:
            raise ValueError(f"expected tag {tag}, found {self.tag}")
        return self.value

    def parts(self, tag: int = _SEQUENCE) -> list[_Element]:
        return _elements(self.of(tag))


def read_signed_data(data: bytes) -> SignedData:
    """Parse a message without checking its signature. Raises ``ValueError``."""
    (message,) = _elements(data)
    kind, wrapped = message.parts()
    if kind.of(_OID) != _SIGNED_DATA:
        raise ValueError("it is not SignedData")
    (body,) = wrapped.parts(_FIRST_OPTIONAL)
    _version, _algorithms, inner, certificates, *_lists, signers = body.parts()
    _kind, wrapped = inner.parts()
    (octets,) = wrapped.parts(_FIRST_OPTIONAL)
    content = octets.of(_OCTETS)
    (signer,) = signers.parts(_SET)
    _version, _issuer, _algorithm, *attributes, _encryption, signature = signer.parts()
    signed, digest = _attributes(attributes) if attributes else (content, None)
    encoded = tuple(one.encoded for one in certificates.parts(_FIRST_OPTIONAL))
    return SignedData(content, encoded, signed, signature.of(_OCTETS), digest)


def _attributes(optional: list[_Element]) -> tuple[bytes, bytes]:
    """Return the attributes as they are signed, and the digest of the content among them."""
    (attributes,) = optional
    pairs = (one.parts() for one in attributes.parts(_FIRST_OPTIONAL))
    (digests,) = (values for name, values in pairs if name.of(_OID) == _MESSAGE_DIGEST)
    (digest,) = digests.parts(_SET)
    return bytes([_SET]) + attributes.encoded[1:], digest.of(_OCTETS)


def _elements(data: bytes) -> list[_Element]:
    found, at = [], 0
    while at < len(data):
        tag, length = data[at : at + 2]
        start = at + 2
        if length >= _LONG_LENGTH:
            start += length - _LONG_LENGTH
            length = int.from_bytes(data[at + 2 : start])
        end = start + length
        if end > len(data):
            raise ValueError("it is cut off")
        found.append(_Element(tag, data[start:end], data[at:end]))
        at = end
    return found
