"""Classifies IP addresses. Probes and webhooks connect to addresses that others choose, and must not be
tricked into reaching the network that they run in."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv6Address, IPv6Network, ip_address, ip_network

IpAddress = IPv4Address | IPv6Address

_METADATA = tuple(
    ip_network(text)
    for text in (
        *("169.254.169.254/32", "169.254.170.0/24", "100.100.100.200/32", "168.63.129.16/32"),
        *("192.0.0.192/32", "fd00:ec2::/32", "fd20:ce::254/128"),
    )
)
_LOCAL_NAT64 = IPv6Network("64:ff9b:1::/48")
_CARRYING_IPV4 = (
    *((IPv6Network(text), 0) for text in ("::ffff:0:0/96", "::ffff:0:0:0/96", "64:ff9b::/96", "::/96")),
    (IPv6Network("2002::/16"), 80),
)
"""IPv6 networks whose addresses embed an IPv4 address (mapped, translated, NAT64, compatible, 6to4), each
with the number of bits by which the embedded address is shifted."""


def address_kind(ip: IpAddress) -> str:
    """Classifies an IP address as "public", "private" or "loopback", or as a kind that nobody needs to
    connect to: "cloud metadata", "local NAT64", "link-local", "multicast", "unspecified" or "reserved". An
    IPv6 address that embeds an IPv4 address is classified by the embedded address."""
    if isinstance(ip, IPv6Address) and int(ip) > 1:  # "::" and "::1" embed no IPv4 address
        if ip.teredo is not None:
            kinds = [address_kind(one) for one in ip.teredo]
            return next((kind for kind in kinds if kind != "public"), "public")
        for network, shift in _CARRYING_IPV4:
            if ip in network:
                return address_kind(IPv4Address((int(ip) >> shift) & 0xFFFFFFFF))
    if any(ip in network for network in _METADATA):
        return "cloud metadata"
    if ip in _LOCAL_NAT64:
        return "local NAT64"
    if ip.is_link_local:
        return "link-local"
    if ip.is_multicast:
        return "multicast"
    if ip.is_unspecified or (ip.version == 4 and int(ip) >> 24 == 0):
        return "unspecified"
    if ip.version == 4 and int(ip) >> 28 == 15:
        return "reserved"
    if ip.is_loopback:
        return "loopback"
    is_site_local = isinstance(ip, IPv6Address) and ip.is_site_local
    return "private" if is_site_local or not ip.is_global else "public"


def is_loopback_host(host: str) -> bool:
    """Whether a host is `localhost` or a loopback address. No name is looked up."""
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def format_ipv6(text: str) -> str:
    """Formats an IPv6 address as browsers do. Python 3.13 and later would write a mapped IPv4 address with
    dots. Raises ValueError."""
    ip = IPv6Address(text)
    if ip.ipv4_mapped is None:
        return str(ip)
    high, low = divmod(int(ip.ipv4_mapped), 1 << 16)
    return f"::ffff:{high:x}:{low:x}" + (f"%{ip.scope_id}" if ip.scope_id else "")
