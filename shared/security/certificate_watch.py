"""Looks at a service's certificates every hour, and keeps the result for metrics, /ready and emails."""

from __future__ import annotations

import ssl
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import structlog
from prometheus_client import Gauge
from starlette.types import Scope

from garant.errors import OperatorError
from garant.time import SECOND, format_instant
from shared.clock import wall_clock
from shared.security.certificate_sources import CertificateFile, CertificateSource, TlsServer
from shared.security.proxies import may_be_public

log = structlog.get_logger()

ALERT = "GarantDependencyCertificateExpires"
RUNBOOK = f"docs/operations/runbooks/{ALERT}.md"
_LOOK_EVERY_S = 3_600.0
ENDS_AT = Gauge(
    "garant_certificate_ends_timestamp_seconds",
    "When a certificate that this service depends on expires.",
    ["certificate"],
    registry=None,
)
EXPIRING = Gauge(
    "garant_certificate_expiring",
    "1 if that certificate should have been renewed by now.",
    ["certificate"],
    registry=None,
)


class Expiry(NamedTuple):
    """When the certificate of the setting `name` expires (`at`, in ms), and whether a warning is due."""

    name: str
    at: int
    is_near: bool


_latest: list[Expiry] = []


def read_expiries(sources: Sequence[CertificateSource], now: int, shown: dict[str, bytes]) -> list[Expiry]:
    """Returns when each source's certificates expire. Skips a source that cannot be read, because the client
    that uses it reports the error. `shown` caches each server's last certificate (PEM) by address. Once a
    certificate has expired, the handshake fails, and only this cache keeps the warning alive."""
    if not sources:
        return []
    from shared.security import certificate_expiry as rules  # imported late, as `cryptography` takes memory

    servers = [one for one in sources if isinstance(one, TlsServer)]
    for server in servers:
        with suppress(OSError, ValueError, OverflowError, OperatorError):
            if certificate := server.fetch():
                shown[server.address] = ssl.DER_cert_to_PEM_cert(certificate).encode()

    def join_shown(name: str) -> bytes:
        return b"".join(shown.get(one.address, b"") for one in servers if name in (one.name, one.ca_name))

    found = {server.name: rules.parse_certificates(join_shown(server.name)) for server in servers}
    for file in (one for one in sources if isinstance(one, CertificateFile)):
        with suppress(OSError):
            pem = file.pem.read_bytes() if isinstance(file.pem, Path) else file.pem.encode()
            held, issued = rules.parse_certificates(pem), rules.parse_certificates(join_shown(file.name))
            found[file.name] = held if file.is_chain else rules.select_authorities(held, issued, now)
    return sorted(Expiry(name, *rules.find_first_expiry(held, now)) for name, held in found.items() if held)


@contextmanager
def watch_certificates(list_sources: Callable[[], Sequence[CertificateSource]]) -> Iterator[None]:
    """Checks the certificates' expiry immediately and then every hour, in a thread, until the block ends."""
    stop, shown = threading.Event(), dict[str, bytes]()

    def watch() -> None:
        while not stop.is_set():
            try:
                _publish(read_expiries(list_sources(), wall_clock(), shown))
            except Exception as error:  # the next look may succeed
                log.error("certificates.unread", kind=type(error).__name__, exc_info=error)
            stop.wait(_LOOK_EVERY_S)
        _publish([])

    threading.Thread(target=watch, name="certificates", daemon=True).start()
    try:
        yield
    finally:
        stop.set()


def list_expiring() -> list[Expiry]:
    """The certificates of this process that have expired or soon will, as of the last hourly check."""
    return [one for one in _latest if one.is_near]


def report_expiring(scope: Scope) -> dict[str, dict[str, str]]:
    """Returns the /ready field with the expiring certificates, if any. Public callers always get {}."""
    expiring = {one.name: format_instant(one.at) for one in list_expiring()}
    return {"expiring_certificates": expiring} if expiring and not may_be_public(scope) else {}


def _publish(expiries: list[Expiry]) -> None:
    global _latest
    for name in {one.name for one in _latest} - {one.name for one in expiries}:
        ENDS_AT.remove(name)
        EXPIRING.remove(name)
    for one in expiries:
        ENDS_AT.labels(one.name).set(one.at / SECOND)
        EXPIRING.labels(one.name).set(one.is_near)
        if one.is_near:
            log.warning(
                "certificate.expiring", certificate=one.name, ends=format_instant(one.at), see=RUNBOOK
            )
    _latest = expiries
