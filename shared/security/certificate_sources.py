"""Where a certificate comes from: a file that a setting names, or a server."""

from __future__ import annotations

import socket
import ssl
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

TIMEOUT_S = 5.0
_POSTGRES_TLS_REQUEST = (8).to_bytes(4) + (80_877_103).to_bytes(4)


class CertificateFile(NamedTuple):
    """PEM certificates, given as a path or as text by the setting `name`. `is_chain` is true for a client's
    own certificate chain, and false for a bundle of authorities."""

    name: str
    pem: Path | str
    is_chain: bool = False


class TlsServer(NamedTuple):
    """A TLS server. `fetch` gets its certificate (DER) by a handshake, which fails if it is not trusted.
    `name` is the setting for the server's address, and `ca_name` the setting for its CA bundle."""

    name: str
    address: str
    ca_name: str
    fetch: Callable[[], bytes | None]


CertificateSource = CertificateFile | TlsServer


def tls_context(ca_file: Path | str | None, protocol: str = "http") -> ssl.SSLContext:
    """Returns Python's strict default TLS context for the current `ca_file`, or for the system's authorities.
    Loading is slow, so the context is cached for each `protocol`. Protocols cannot share a context: httpcore
    makes it offer HTTP (ALPN), which a mail server may refuse. Raises OSError."""
    source = ca_file or ssl.get_default_verify_paths().cafile
    return _load_certificates(ca_file, protocol, source and (source, Path(source).stat().st_mtime_ns))


@lru_cache(maxsize=256)
def _load_certificates(ca_file: Path | str | None, _protocol: str, _version: object) -> ssl.SSLContext:
    return ssl.create_default_context(cafile=ca_file)


def trusting_context(ca_file: Path | str | None) -> ssl.SSLContext:
    """A context that trusts `ca_file`, or the system's authorities, for any host name. Raises OSError."""
    context = ssl.create_default_context(cafile=ca_file)
    context.check_hostname = False  # nothing is sent, and `sslmode=verify-ca` checks no name either
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


def fetch_certificate(
    host: str, port: int, context: Callable[[], ssl.SSLContext], *, is_postgres: bool = False
) -> bytes | None:
    """The certificate (DER) that a server shows; None if PostgreSQL offers no TLS. Raises OSError."""
    with socket.create_connection((host, port), TIMEOUT_S) as plain:
        if is_postgres:
            plain.sendall(_POSTGRES_TLS_REQUEST)
            if plain.recv(1) != b"S":
                return None
        with context().wrap_socket(plain, server_hostname=host) as encrypted:
            return encrypted.getpeercert(binary_form=True)
