"""Lists the certificates that a service depends on: files that its settings name, and servers."""

from __future__ import annotations

import os
import re
import socket
import ssl
from collections.abc import Callable, Iterator
from functools import partial
from itertools import cycle
from pathlib import Path
from typing import NamedTuple

from shared.kafka.security import tls_context
from shared.settings import KafkaSettings

TIMEOUT_S = 5.0
_FILE_SETTING = re.compile(
    r"GARANT_\w+_CA_FILE|REQUESTS_CA_BUNDLE|SSL_CERT_FILE|OTEL_EXPORTER_\w+_CERTIFICATE"
)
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


def list_common_sources(
    service: str, kafka: KafkaSettings | None, database_url: str = ""
) -> list[CertificateSource]:
    """The certificates of Kafka and the database, and all files in the service's environment variables."""
    own = (f"GARANT_{service.upper()}_", "GARANT_KAFKA_OAUTH_")
    sources: list[CertificateSource] = [
        CertificateFile(name, Path(value), is_chain="_CLIENT_" in name)
        for name, value in os.environ.items()
        if value and _FILE_SETTING.fullmatch(name) and (name.startswith(own) or "GARANT_" not in name)
    ]
    if kafka is not None and kafka.security_protocol.endswith("SSL"):
        sources += _list_kafka(kafka)
    if database_url.strip().startswith("postgres"):
        sources += _list_database(f"GARANT_{service.upper()}_DATABASE_URL", database_url.strip())
    return sources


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


def _list_kafka(kafka: KafkaSettings) -> Iterator[CertificateSource]:
    if kafka.ca_file is not None:
        yield CertificateFile("GARANT_KAFKA_CA_FILE", kafka.ca_file)
    if kafka.cert_file is not None:
        yield CertificateFile("GARANT_KAFKA_CERT_FILE", kafka.cert_file, is_chain=True)
    for address in kafka.bootstrap.split(","):
        host, _, port = address.strip().rpartition(":")
        fetch = partial(fetch_certificate, host.strip("[]"), int(port), partial(tls_context, kafka))
        yield TlsServer("GARANT_KAFKA_BOOTSTRAP", address, "GARANT_KAFKA_CA_FILE", fetch)


def _list_database(setting: str, url: str) -> Iterator[CertificateSource]:
    from sqlalchemy import make_url  # services without a database do without the library
    from sqlalchemy.exc import ArgumentError

    try:
        parsed = make_url(url).set(drivername="postgresql+psycopg")
        _, options = parsed.get_dialect()().create_connect_args(parsed)
    except (ArgumentError, ValueError):
        return  # opening the database says what is wrong

    def read_option(key: str) -> tuple[str, str]:
        """Where a connection option is set, and its value."""
        variable = f"PG{key.upper()}"
        if key in options:
            return f"{setting} ({key})", str(options[key])
        return variable, os.environ.get(variable, "")

    (own_name, own), (ca_name, ca_file) = read_option("sslcert"), read_option("sslrootcert")
    if own:
        yield CertificateFile(own_name, Path(own), is_chain=True)
    if not ca_file:
        return  # the server's certificate is not checked, so it may expire
    yield CertificateFile(ca_name, Path(ca_file))
    context = partial(trusting_context, None if ca_file == "system" else ca_file)
    ports = [int(port) if port.isdecimal() else 5432 for port in read_option("port")[1].split(",")]
    for host, port in zip(read_option("host")[1].split(","), cycle(ports)):
        if host and not host.startswith("/"):
            fetch = partial(fetch_certificate, host, port, context, is_postgres=True)
            yield TlsServer(setting, f"{host}:{port}", ca_name, fetch)
