"""Downloads the intermediate certificates that a server has left out, as browsers do.

The URL comes from the server's certificate (Authority Information Access, RFC 5280), which is not verified
yet. So the rules on which addresses may be probed apply to the URL, and a download is never trusted as a
root.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from datetime import UTC, datetime

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import Encoding, pkcs7
from cryptography.x509.oid import AuthorityInformationAccessOID

from services.probe.checks.addresses import Address, AddressRefused
from services.probe.checks.check_result import LookupFailed
from services.probe.checks.connect import connect_first
from services.probe.checks.web import http1
from services.probe.checks.web.body import read_body
from services.probe.checks.web.connection import Connection
from services.probe.checks.web.redirects import is_redirect, redirect_target
from services.probe.checks.web.response import CheckFailed
from services.probe.checks.web.url import Url, join_url

Resolve = Callable[[str, int], Awaitable[Iterable[Address]]]
"""A function from a host and port to its allowed addresses. Raises AddressRefused and LookupFailed."""

_MAX_BYTES = 65_536
_MAX_URLS, _MAX_REQUESTS = 2, 3
_MAX_CACHED = 256
_KEEP_S, _KEEP_NOTHING_S = 3_600, 60
_UNREADABLE = (ValueError, UnsupportedAlgorithm, x509.InvalidVersion, x509.DuplicateExtension)

_downloads: dict[Url, tuple[float, list[x509.Certificate]]] = {}
"""The download cache: for each URL, when the entry expires (monotonic seconds) and its certificates."""


class IssuerUnreachable(Exception):
    """The agent could not download the issuer's certificate, though a customer's browser may be able to."""


async def find_issuer(
    certificate: bytes, sent: Sequence[bytes], resolve: Resolve | None, deadline: float
) -> bytes | None:
    """Returns a valid intermediate certificate that has signed `certificate`; None if there is none.

    All certificates are DER. Downloads are tried first, and then the certificates that the server `sent`.
    Those are searched from the end, because OpenSSL has already tried the first match. Raises
    IssuerUnreachable if a download failed and no certificate fits.
    """
    try:
        child = x509.load_der_x509_certificate(certificate)
        urls = _issuer_urls(child) if _is_current(child) and child.issuer != child.subject else []
    except (*_UNREADABLE, x509.UnsupportedGeneralNameType):
        return None
    was_unreachable = False
    for url in urls[:_MAX_URLS]:
        try:
            if issuer := _pick_issuer(child, await _download_cached(url, resolve, deadline)):
                return issuer
        except IssuerUnreachable:
            was_unreachable = True
    issuer = _pick_issuer(child, [one for data in reversed(sent) for one in _parse(data)])
    if issuer is None and was_unreachable:
        raise IssuerUnreachable
    return issuer


def _issuer_urls(certificate: x509.Certificate) -> list[Url]:
    try:
        access = certificate.extensions.get_extension_for_class(x509.AuthorityInformationAccess).value
    except x509.ExtensionNotFound:
        return []
    places = [
        str(one.access_location.value)
        for one in access
        if one.access_method == AuthorityInformationAccessOID.CA_ISSUERS
    ]
    urls = (join_url(Url("http", "", 80, "/"), one) for one in places if one.lower().startswith("http://"))
    return [url for url in urls if url is not None]


def _is_current(certificate: x509.Certificate) -> bool:
    return certificate.not_valid_before_utc <= datetime.now(UTC) <= certificate.not_valid_after_utc


def _pick_issuer(child: x509.Certificate, candidates: Iterable[x509.Certificate]) -> bytes | None:
    for candidate in candidates:
        with contextlib.suppress(*_UNREADABLE, TypeError, InvalidSignature):
            child.verify_directly_issued_by(candidate)
            if candidate.issuer != candidate.subject and _is_current(candidate):
                return candidate.public_bytes(Encoding.DER)
    return None


def _parse(data: bytes) -> list[x509.Certificate]:
    """Parses certificates in the formats that authorities publish: DER, PEM or PKCS #7. Empty if invalid."""
    with contextlib.suppress(*_UNREADABLE):
        return [x509.load_der_x509_certificate(data)]
    for load in (x509.load_pem_x509_certificates, pkcs7.load_der_pkcs7_certificates):
        with contextlib.suppress(*_UNREADABLE):
            return load(data)
    return []


async def _download_cached(url: Url, resolve: Resolve | None, deadline: float) -> list[x509.Certificate]:
    until, certificates = _downloads.get(url, (0.0, []))
    if time.monotonic() < until:
        return certificates
    try:
        certificates = _parse(await _download(url, resolve, deadline)) or certificates
        keep_s = _KEEP_S if certificates else _KEEP_NOTHING_S
    except IssuerUnreachable:
        if not certificates:
            raise
        keep_s = _KEEP_NOTHING_S  # keep the old copy: the authority's outage is not the vendor's
    _downloads.pop(url, None)
    _downloads[url] = time.monotonic() + keep_s, certificates
    if len(_downloads) > _MAX_CACHED:
        del _downloads[next(iter(_downloads))]
    return certificates


async def _download(url: Url, resolve: Resolve | None, deadline: float) -> bytes:
    """Downloads `url`. Returns b"" for a 404, a 410 or an unusable body. Raises IssuerUnreachable."""
    if resolve is None:
        raise IssuerUnreachable
    with contextlib.suppress(OSError, CheckFailed, AddressRefused, LookupFailed):
        async with asyncio.timeout_at(deadline):
            for _ in range(_MAX_REQUESTS):
                connected, _ = await connect_first(await resolve(url.host, url.port))
                with contextlib.closing(Connection(connected)) as connection:
                    response = await http1.get(connection, url, [("User-Agent", "garant-probe")])
                    if response.status in (404, 410):
                        return b""
                    if response.status == 200:
                        body = await read_body(response, deadline, _MAX_BYTES)
                        if body.ending in ("arriving", "stalled"):
                            break
                        return (body.data or b"") if body.ending == "complete" else b""
                target = redirect_target(url, response) if is_redirect(response) else None
                if target is None or target.scheme != "http":
                    break
                url = target
    raise IssuerUnreachable
