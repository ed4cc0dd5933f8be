"""Sends the requests of one run of a check, and retries after failures that a browser would recover from."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
import time
from collections.abc import Iterable, Sequence

from services.probe.checks.addresses import Address
from services.probe.checks.connect import connect_first
from services.probe.checks.web import http1, http2
from services.probe.checks.web.connection import Connection
from services.probe.checks.web.intermediates import IssuerUnreachable, Resolve, find_issuer
from services.probe.checks.web.response import CheckFailed, Response
from services.probe.checks.web.tls import (
    ISSUER_UNKNOWN,
    TlsOptions,
    certificate_chain,
    certificate_reason,
    client_context,
    inspect_session,
)
from services.probe.checks.web.url import Url

_MAX_INTERMEDIATES = 3
_CHAIN_FAULTS = (2, 10, 19, 20, 21)
"""OpenSSL's verify errors that another intermediate certificate may fix: no issuer, expired, unknown root."""


class Client:
    """An HTTP client for one host. It connects only to `addresses`, until `deadline` (event loop time).

    It collects values for the check's result: `certificate_ends` (ms), a TLS `warning`, and `local`, which is
    true if the server is on this machine. `elapsed_ns` sums each request's time from connecting to the
    response headers. Failed attempts do not count.
    """

    def __init__(
        self, addresses: Iterable[Address], options: TlsOptions, resolve: Resolve | None, deadline: float
    ) -> None:
        self._addresses = list(addresses)
        self._options = options
        self._resolve = resolve
        self._deadline = deadline
        self._connection: Connection | None = None
        self.local = bool(self._addresses) and all(address.local for address in self._addresses)
        self.certificate_ends: int | None = None
        self.warning: str | None = None
        self.elapsed_ns = 0

    async def get(self, url: Url, headers: Sequence[tuple[str, str]]) -> Response:
        """Sends a GET. The body can be read until the next request. Raises CheckFailed and OSError."""
        first_refusal = None
        while True:
            try:
                return await self._attempt(url, headers)
            except ssl.SSLCertVerificationError as error:
                first_refusal = first_refusal or certificate_reason(error)
                if error.verify_code not in _CHAIN_FAULTS:
                    raise CheckFailed(certificate_reason(error)) from None
                await self._add_intermediate(first_refusal)
            except ssl.SSLError as error:
                is_legacy = getattr(error, "reason", None) == "UNSAFE_LEGACY_RENEGOTIATION_DISABLED"
                if self._options.is_legacy or not is_legacy:
                    raise CheckFailed("tls: handshake failed") from None
                self._options = self._options._replace(is_legacy=True)
            except http2.TryHttp1:
                if not self._options.offers_http2:
                    raise CheckFailed("http2 error") from None
                self._options = self._options._replace(offers_http2=False)

    async def _attempt(self, url: Url, headers: Sequence[tuple[str, str]]) -> Response:
        self.close()
        name = url.host.removesuffix(".")
        context = client_context(self._options, name) if url.scheme == "https" else None
        started_ns = time.monotonic_ns()
        connection = await self._connect(url.port)
        get = http1.get
        if context is not None:
            try:
                session = await connection.start_tls(context, name)
            except UnicodeError:  # an empty or overlong label
                raise CheckFailed("tls: certificate for another name") from None
            self.certificate_ends, warning = inspect_session(session, self._options, name)
            self.warning = self.warning or warning
            if session.selected_alpn_protocol() == "h2":
                get = http2.get
        response = await get(connection, url, headers)
        self.elapsed_ns += time.monotonic_ns() - started_ns
        return response

    async def _connect(self, port: int) -> Connection:
        addresses = [_with_port(address, port) for address in self._addresses]
        connected, address = await connect_first(addresses, self._left_s())
        self._connection = Connection(connected)
        self.local = address.local
        # The next request begins with the address that has answered.
        self._addresses = [address, *(other for other in addresses if other != address)]
        return self._connection

    async def _add_intermediate(self, refusal: str) -> None:
        """Finds a missing intermediate certificate for the next attempt. Raises CheckFailed if it cannot."""
        sent = certificate_chain(self._connection.tls if self._connection else None, verified=False)
        self.close()
        known = self._options.intermediates
        issuer = None
        if sent and len(known) < _MAX_INTERMEDIATES:
            try:
                # Keep half of the time for the page, so that a silent authority does not cause a timeout.
                deadline = self._deadline - self._left_s() / 2
                issuer = await find_issuer(known[-1] if known else sent[0], sent[1:], self._resolve, deadline)
            except IssuerUnreachable:
                if refusal == ISSUER_UNKNOWN:
                    raise CheckFailed("agent: intermediate certificate not fetched", "unknown") from None
        if issuer is None:
            raise CheckFailed(refusal)
        self._options = self._options._replace(intermediates=(*known, issuer))

    def _left_s(self) -> float:
        return self._deadline - asyncio.get_running_loop().time()

    def close(self) -> None:
        if self._connection is not None:
            with contextlib.suppress(OSError):
                self._connection.close()
            self._connection = None


def _with_port(address: Address, port: int) -> Address:
    if address.sockaddr[1] == port:
        return address
    if len(address.sockaddr) == 2:
        return address._replace(sockaddr=(address.sockaddr[0], port))
    return address._replace(sockaddr=(address.sockaddr[0], port, address.sockaddr[2], address.sockaddr[3]))
