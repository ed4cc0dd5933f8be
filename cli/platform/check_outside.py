"""Tests the configured outside systems, other than Kafka and PostgreSQL. The code that tests a system is
imported only when needed, because the check may run in a service's pod and share its memory limit."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from ipaddress import ip_address
from typing import NamedTuple
from urllib.parse import urlsplit

from cli.platform.check_settings import Secrets, ServiceInputs
from garant.errors import OperatorError
from services.billing.settings import BillingSettings
from services.billing.transfers.connectors.registry import CONNECTORS
from services.console.settings import ConsoleSettings
from services.probe.configuration.agents_file import Configuration
from services.support.settings import SupportSettings
from shared.runtime.diagnosis import Diagnosis
from shared.settings import KafkaSettings
from shared.tracing.spans import ENDPOINT


class OutsideSystem(NamedTuple):
    user: str
    name: str
    diagnose: Callable[[], list[Diagnosis]]


def configured_systems(
    services: Sequence[ServiceInputs], secrets: Secrets, archive: str | None, location: str | None
) -> Iterator[OutsideSystem]:
    for inputs in services:
        for name, diagnose in _systems_of(inputs, secrets, location):
            yield OutsideSystem(inputs.service, name, diagnose)
        if isinstance(console := inputs.settings, ConsoleSettings) and console.email_sign_in:
            yield OutsideSystem(
                inputs.service, "sign-in by email", partial(_diagnose_links, console, services)
            )
    if os.environ.get(ENDPOINT):
        from shared.tracing.diagnose_collector import diagnose as diagnose_collector

        yield OutsideSystem("traces", "collector", diagnose_collector)
    if archive is not None:
        yield OutsideSystem("archive", "storage", partial(_diagnose_archive, archive))


def try_systems(systems: Sequence[OutsideSystem]) -> list[tuple[OutsideSystem, Diagnosis]]:
    """Diagnoses all systems in parallel, because each one that does not answer takes seconds."""
    with ThreadPoolExecutor(max(1, len(systems))) as threads:
        results = threads.map(_try_system, systems)
        return [(system, one) for system, found in zip(systems, results, strict=True) for one in found]


def _try_system(system: OutsideSystem) -> list[Diagnosis]:
    try:
        return system.diagnose()
    except OperatorError as error:
        return [Diagnosis("error", line) for line in str(error).splitlines()]


def _systems_of(
    inputs: ServiceInputs, secrets: Secrets, location: str | None
) -> Iterator[tuple[str, Callable[[], list[Diagnosis]]]]:
    match settings := inputs.settings:
        case BillingSettings(invoiced_by=kind) if kind in CONNECTORS:
            yield CONNECTORS[kind].title, partial(_diagnose_connector, kind, secrets, inputs.kafka)
        case SupportSettings():
            from services.support.tickets.help_desks.registry import HELP_DESKS

            if inputs.has_mail_login:
                from services.support.tickets.inbox import diagnose_mail

                yield "mail", partial(diagnose_mail.diagnose, settings)
            url = "" if inputs.mistakes else inputs.database_url or ""
            for desk in HELP_DESKS:
                yield desk.title, partial(desk.load("diagnosis").diagnose, settings, url)
        case Configuration():
            from services.probe.diagnose import diagnose

            yield "network", partial(diagnose, settings, location)
        case ConsoleSettings() if settings.oidc_issuer:
            from services.console.access import diagnose_sign_in

            yield "identity provider", partial(diagnose_sign_in.diagnose, settings)


def _diagnose_links(console: ConsoleSettings, services: Sequence[ServiceInputs]) -> list[Diagnosis]:
    support = next((one.settings for one in services if isinstance(one.settings, SupportSettings)), None)
    if support and console.public_url and support.console_url != console.public_url:
        return [Diagnosis("error", f"links need GARANT_SUPPORT_CONSOLE_URL={console.public_url}.")]
    if not console.secure:
        advice = "sessions are not encrypted, and passkeys need https: set GARANT_CONSOLE_PUBLIC_URL to it."
        return [Diagnosis("warning", advice)]
    with suppress(ValueError):
        ip_address(urlsplit(console.url).hostname or "")
        return [Diagnosis("warning", "passkeys need a host name: put one into GARANT_CONSOLE_PUBLIC_URL.")]
    if support and not support.smtp_host:
        return [Diagnosis("warning", "no link can be emailed: set GARANT_SUPPORT_SMTP_HOST.")]
    return [Diagnosis("ok", "it is on; `garant staff invite` adds the first person")]


def _diagnose_connector(kind: str, secrets: Secrets, kafka: KafkaSettings | None) -> list[Diagnosis]:
    parts = CONNECTORS[kind].load()
    if isinstance(kafka, parts.settings):  # these have billing's own login
        return parts.diagnose(kafka)
    return parts.diagnose(secrets.settings("billing", parts.settings))


def _diagnose_archive(location: str) -> list[Diagnosis]:
    from cli.archive.manifest import find_manifest
    from cli.archive.storage import Storage

    if find_manifest(Storage(location)) is None:
        return [Diagnosis("warning", f"no archive at {location}: correct the location, or write the first.")]
    return [Diagnosis("ok", f"the archive at {location} can be read")]
