"""Authorities and certificates that expire when a test wants them to."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import trustme
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

_START = datetime.now(UTC).replace(microsecond=0)
NOW = int(_START.timestamp()) * 1_000


def authority_pem(authority: trustme.CA, days_left: float) -> bytes:
    """A certificate of 365 days with the name and key of a root authority, as Strimzi renews one."""
    old, end = x509.load_pem_x509_certificate(authority.cert_pem.bytes()), _START + timedelta(days_left)
    key = serialization.load_pem_private_key(authority.private_key_pem.bytes(), None)
    builder = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), x509.random_serial_number())
    builder = builder.not_valid_before(end - timedelta(365)).not_valid_after(end)
    for extension in old.extensions:
        builder = builder.add_extension(extension.value, extension.critical)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)  # type: ignore[arg-type]


def issue(authority: trustme.CA, days_left: float, lifetime_days: int = 365) -> trustme.LeafCert:
    """A certificate for 127.0.0.1."""
    end = _START + timedelta(days_left)
    return authority.issue_cert("127.0.0.1", not_before=end - timedelta(lifetime_days), not_after=end)
