"""Lists the certificates that any service depends on: Kafka's, the database's and those in its settings."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from functools import partial
from itertools import cycle
from pathlib import Path

from shared.security.certificate_sources import (
    CertificateFile,
    CertificateSource,
    TlsServer,
    fetch_certificate,
    trusting_context,
)
from shared.settings import KafkaSettings

_FILE_SETTING = re.compile(
    r"GARANT_\w+_CA_FILE|REQUESTS_CA_BUNDLE|SSL_CERT_FILE|OTEL_EXPORTER_\w+_CERTIFICATE"
)


def list_common_sources(
    service: str, kafka: KafkaSettings | None, database_url: str = ""
) -> list[CertificateSource]:
    """Lists the certificates of Kafka and the database, and those that environment variables name."""
    own = (f"GARANT_{service.upper()}_", *(["GARANT_KAFKA_OAUTH_"] if kafka else []))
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


def _list_kafka(kafka: KafkaSettings) -> Iterator[CertificateSource]:
    from shared.kafka.security import tls_context  # an agent that uses HTTPS runs without Kafka's library

    if kafka.ca_file is not None:
        yield CertificateFile("GARANT_KAFKA_CA_FILE", kafka.ca_file)
    if kafka.cert_file is not None:
        yield CertificateFile("GARANT_KAFKA_CERT_FILE", kafka.cert_file, is_chain=True)
    for address in kafka.bootstrap.split(","):
        host, _, port = address.strip().rpartition(":")
        fetch = partial(fetch_certificate, host.strip("[]"), int(port), partial(tls_context, kafka))
        yield TlsServer("GARANT_KAFKA_BOOTSTRAP", address, "GARANT_KAFKA_CA_FILE", fetch)


def _list_database(setting: str, url: str) -> Iterator[CertificateSource]:
    from sqlalchemy import make_url  # services without a database run without SQLAlchemy
    from sqlalchemy.exc import ArgumentError

    try:
        parsed = make_url(url).set(drivername="postgresql+psycopg")
        _, options = parsed.get_dialect()().create_connect_args(parsed)
    except ArgumentError, ValueError:
        return  # opening the database says what is wrong

    def read_option(key: str) -> tuple[str, str]:
        """Returns the name of the setting or variable that holds a connection option, and its value."""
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
