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
    """PEM in a file, or as text. `name` is its setting. `is_chain`: it is a client's own certificate."""

    name: str
    pem: Path | str
    is_chain: bool = False


class TlsServer(NamedTuple):
    """A server whose certificate (DER) `fetch` gets by a handshake, which fails unless the certificate is
    trusted. `name` is the server's setting, and `ca_name` that of the authorities it is checked against."""

    name: str
    address: str
    ca_name: str
    fetch: Callable[[], bytes | None]


CertificateSource = CertificateFile | TlsServer


def tls_context(ca_file: Path | str | None, protocol: str = "http") -> ssl.SSLContext:
    """Python's strict default context, which trusts `ca_file` as it is now, or the system's authorities.
    Loading them is slow, so the callers of one `protocol` share the context. Protocols cannot: httpcore makes
    its context offer HTTP (ALPN), which a mail server may refuse. Raises OSError."""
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
