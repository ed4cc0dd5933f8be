"""Reference hosts: the outside servers to which an agent connects to notice that its own network is down."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from garant.events import ReferenceHost, TargetConfigured
from shared.targets.address import read_target_address
from shared.user_input.errors import UnreadableValue

SUGGESTED_HOSTS = "9.9.9.9:53 1.1.1.1:53 dns.quad9.net:53"
"""The hosts that staff are offered. No agent contacts them unless a person has confirmed them."""
OWN_REFERENCES_HEADER = "garant-own-references"
"""The Kafka header that marks the records of an agent whose file names its reference hosts."""


def read_reference_host(text: str) -> ReferenceHost:
    """Reads a host with its TCP port, like "dns.example:53" or "[2001:db8::1]:53". Raises UnreadableValue."""
    with suppress(UnreadableValue):  # its advice is about a target's address, which may have a scheme
        address = read_target_address(text)
        if address.port and not (address.scheme or address.path):
            return ReferenceHost(address.host, address.port)
    shown = "…@" + text.rpartition("@")[2] if "@" in text else text  # it may have a password
    raise UnreadableValue("reference_host", shown, "is not a host with a port, like dns.example:53")


def split_hosts(text: str) -> list[str]:
    """Splits a typed list of hosts at spaces and commas."""
    return text.replace(",", " ").split()


def format_reference_host(one: ReferenceHost) -> str:
    return f"[{one.host}]:{one.port}" if ":" in one.host else f"{one.host}:{one.port}"


def normalize_host(host: str) -> str:
    """Returns the form in which two host names are compared."""
    return host.lower().removesuffix(".")


def find_own_hosts(
    references: Iterable[ReferenceHost], targets: Iterable[TargetConfigured]
) -> list[ReferenceHost]:
    """Returns the `references` that are also the host of one of the `targets`, whatever the port. They must
    not be used, because they would fail together with that target, and so hide its outage."""
    hosts = (host for target in targets for host in (target.host, *(one.host for one in target.options)))
    probed = {normalize_host(host) for host in hosts if host}
    return [one for one in references if normalize_host(one.host) in probed]
