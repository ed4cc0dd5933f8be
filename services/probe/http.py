"""HTTP and HTTPS checks: a GET, the status of the answer, and when the certificate ends.

Redirects are not followed, so that no answer can lead the agent to an address that it may not probe. Of an
answer only the status line is read, and the headers after a 1xx.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
import time
from collections.abc import Iterable
from functools import lru_cache
from pathlib import Path

from services.probe.addresses import Address
from services.probe.check_result import TIMEOUT, CheckResult, failure
from services.probe.config import Http

_MAX_LINE = 4096
_MAX_LINES = 200

_CERTIFICATE_REASONS = {
    9: "tls: certificate not yet valid",
    10: "tls: certificate expired",
    18: "tls: certificate self-signed",
    19: "tls: certificate self-signed",
    20: "tls: certificate issuer unknown",
    21: "tls: certificate issuer unknown",
    62: "tls: certificate for another name",
    64: "tls: certificate for another name",
}


class _InvalidAnswer(Exception):
    """No HTTP answer came. The message is the stable reason."""


async def check(
    config: Http, host: str, port: int, addresses: Iterable[Address], timeout_s: float
) -> CheckResult:
    """Sends a request to the first of the host's `addresses` that accepts a connection, all within
    `timeout_s`."""
    try:
        context = tls_context(config.ca_file) if config.kind == "https" else None
    except OSError:  # also what ssl raises where there is no certificate in it
        return CheckResult("unknown", error="agent: ca_file not readable")
    request = _encode(config, host, port)
    result = TIMEOUT
    local = False
    try:
        async with asyncio.timeout(timeout_s):
            for address in addresses:
                local = address.local
                result = await _send(config, host, request, address, context)
                if result.error not in ("refused", "network unreachable", "host unreachable"):
                    break
    except TimeoutError:
        return TIMEOUT._replace(local=local)
    return result


async def _send(
    config: Http, host: str, request: bytes, address: Address, context: ssl.SSLContext | None
) -> CheckResult:
    started = time.monotonic_ns()
    writer: asyncio.StreamWriter | None = None
    connected: socket.socket | None = None
    try:
        connected = socket.socket(address.family, socket.SOCK_STREAM)
        connected.setblocking(False)
        await asyncio.get_running_loop().sock_connect(connected, address.sockaddr)
        reader, writer = await asyncio.open_connection(
            sock=connected,
            limit=_MAX_LINE,
            ssl=context,
            server_hostname=host if context else None,
        )
        ends = _certificate_ends(writer)
        writer.write(request)
        status = await _read_status(reader)
        rtt_us = max(1, (time.monotonic_ns() - started) // 1_000)
        if not any(low <= status <= high for low, high in config.statuses):
            return CheckResult("down", None, f"status {status}", address.local, ends)
        return CheckResult("up", rtt_us, None, address.local, ends)
    except ssl.SSLCertVerificationError as error:
        reason = _CERTIFICATE_REASONS.get(error.verify_code, "tls: certificate not trusted")
        return CheckResult("down", None, reason, address.local)
    except ssl.SSLError:
        return CheckResult("down", None, "tls: handshake failed", address.local)
    except _InvalidAnswer as error:
        return CheckResult("down", None, str(error), address.local)
    except OSError as error:
        return failure(error.errno, address.local)
    finally:
        if writer is not None:
            writer.transport.abort()
        elif connected is not None:
            connected.close()


def _encode(config: Http, host: str, port: int) -> bytes:
    host = f"[{host}]" if ":" in host else host
    if port != config.usual_port:
        host = f"{host}:{port}"
    lines = (
        f"GET {config.path} HTTP/1.1",
        f"Host: {host}",
        "User-Agent: garant-probe",
        "Accept: */*",
        "Cache-Control: no-cache",
        "Connection: close",
    )
    return ("\r\n".join(lines) + "\r\n\r\n").encode("ascii")


async def _read_status(reader: asyncio.StreamReader) -> int:
    """Returns the final status. Interim answers (1xx) and their headers are skipped."""
    lines = 0
    while lines < _MAX_LINES:
        line = await _read_line(reader)
        version, _, rest = line.partition(b" ")
        if not version.startswith(b"HTTP/1.") or not rest[:3].isdigit() or len(rest[:3]) < 3:
            raise _InvalidAnswer("not http")
        status = int(rest[:3])
        if status >= 200:
            return status
        while lines < _MAX_LINES and await _read_line(reader):
            lines += 1
        lines += 1
    raise _InvalidAnswer("not http")


async def _read_line(reader: asyncio.StreamReader) -> bytes:
    try:
        return (await reader.readuntil(b"\n")).rstrip(b"\r\n")
    except asyncio.IncompleteReadError as error:
        raise _InvalidAnswer("not http" if error.partial else "closed without an answer") from None
    except asyncio.LimitOverrunError:
        raise _InvalidAnswer("not http") from None


def tls_context(ca_file: str | None) -> ssl.SSLContext:
    """Trusts the certificates in `ca_file` as it is now; None: the system's. Raises OSError."""
    return _load_certificates(ca_file, Path(ca_file).stat().st_mtime_ns if ca_file else 0)


@lru_cache(maxsize=256)
def _load_certificates(ca_file: str | None, _written_at_ns: int) -> ssl.SSLContext:
    return ssl.create_default_context(cafile=ca_file)


def _certificate_ends(writer: asyncio.StreamWriter) -> int | None:
    certificate = writer.get_extra_info("peercert")
    if not certificate or "notAfter" not in certificate:
        return None
    return int(ssl.cert_time_to_seconds(certificate["notAfter"])) * 1_000
