"""Normalises a host for use in a DNS lookup, a Host header and a TLS handshake."""

from __future__ import annotations

import re
from functools import lru_cache

import idna

from shared.security.ip_addresses import format_ipv6

_NAME = re.compile(r"(?=.{1,253}\.?$)[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*\.?")


@lru_cache(maxsize=65_536)
def ascii_host(host: str) -> str:
    """Returns `host` as a browser sends it: in lower case, an internationalised name in Punycode (UTS 46,
    which keeps ß), an IPv6 address without brackets. Raises ValueError.

    A dot at the end stays, because it keeps the resolver from trying its search domains. It belongs in the
    Host header, but not in SNI or in the comparison with a certificate.
    """
    if ":" in host:
        return format_ipv6(host[1:-1] if host[0] + host[-1] == "[]" else host)
    # Label by label, since IDNA 2008 forbids what browsers allow: underscores, "r3---sn", symbols.
    labels = idna.uts46_remap(host, std3_rules=False).split(".")
    name = ".".join(one if one.isascii() else f"xn--{one.encode('punycode').decode()}" for one in labels)
    if not _NAME.fullmatch(name):
        raise ValueError(f"{host[:60]!r} is no host name")
    return name.removesuffix(".") if re.fullmatch(r"(\d+\.){4}", name) else name
