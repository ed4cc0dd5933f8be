"""Collects the services' conditions (operational problems) for the console's Today and System pages, `garant
platform check` and the alerts."""

from __future__ import annotations

import re
import socket
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import chain
from urllib.parse import urlsplit

from garant.client import BILLING, SLA, STATUS, SUPPORT, send_request
from garant.client.conditions import ActiveCondition, ConditionCase
from shared.conditions.declarations import group_findings, read_declarations

SERVICES = (SLA, BILLING, SUPPORT, STATUS)
"""The services that together report all conditions. The status service also reports those of the agents."""
DATABASE_EMPTY = "database_empty"
"""The condition of a service that waits because its database is empty beside a history."""
UNWELL = ("unreachable", "instances_unreachable", "not_ready", DATABASE_EMPTY)
"""If a service has one of these conditions, it may have further conditions that it could not report."""
_DECLARING = ("probe", *(one.name for one in SERVICES))
"""The processes that are asked for conditions. All others are only asked whether they are ready, so that no
public process can put text into an alert."""
NOT_CALLING = ("location_not_calling", "last_location_not_calling")
"""The conditions that mean that a location added by staff has stopped calling the receiver."""
_TIMEOUT_S = 5.0
_AT_ONCE = 16


def collect_conditions(
    services: Iterable[tuple[str, str]] | None = None, known: Iterable[ActiveCondition] = ()
) -> list[ActiveCondition]:
    """Returns the conditions of `services`, merged with the `known` ones. Each service is given as its name
    and URL, and the default is SERVICES. A service that does not respond is reported as a condition."""
    asked = [(one.name, one.url) for one in SERVICES] if services is None else services
    with ThreadPoolExecutor(_AT_ONCE) as threads:
        found = [*chain.from_iterable(threads.map(lambda one: _ask_service(*one), asked)), *known]
    findings = [(one.name, case) for one in found for case in one.cases]
    # The SLA service also reports a silent added location. Drop that, as the status service knows more.
    repeated = {("location_silent", case.subject) for name, case in findings if name in NOT_CALLING}
    findings = [(name, case) for name, case in findings if (name, case.subject) not in repeated]
    return group_findings({one.name: one for one in found}, findings)


def list_empty_databases() -> list[str]:
    """Asks the services, and returns the explanation of each that waits because its database is empty."""
    found = collect_conditions((one.name, one.url) for one in (BILLING, STATUS, SUPPORT))
    texts = [
        (f"{one.sentence['en']}. {one.advice['en']}", one.cases)
        for one in found
        if one.name == DATABASE_EMPTY
    ]
    return [re.sub("{subject}|SERVICE", case.subject, text) for text, cases in texts for case in cases]


def drop_pending(conditions: Iterable[ActiveCondition]) -> list[ActiveCondition]:
    """Drops the occurrences (`cases`) that need no alert yet, and the conditions that then have none left."""
    cut = ((one, [case for case in one.cases if not case.is_pending]) for one in conditions)
    return [one.model_copy(update={"cases": cases}) for one, cases in cut if cases]


def _ask_service(name: str, url: str) -> list[ActiveCondition]:
    """Asks a service for its conditions. Each instance knows only its own. So if the host of an http:// URL
    has several IP addresses, each address is asked."""
    with ThreadPoolExecutor(_AT_ONCE) as threads:
        asked = {address: threads.submit(_ask_instance, name, address) for address in _list_addresses(url)}
    answers, problem = [], ""
    for address, answer in asked.items():
        try:
            answers.append(answer.result())
        except (OSError, ValueError, LookupError, TypeError) as error:
            problem = f"{address}: {error if isinstance(error, OSError) else 'the answer is not from Garant'}"
    if problem:
        answers.append(_describe("instances_unreachable" if answers else "unreachable", name, problem))
    return [*chain.from_iterable(answers)]


def _list_addresses(url: str) -> list[str]:
    with suppress(OSError, ValueError):  # the request will then report the error
        parts = urlsplit(url)
        hosts = {one[4][0] for one in socket.getaddrinfo(parts.hostname, None, socket.AF_INET)}
        if parts.scheme == "http" and len(hosts) > 1:
            return [f"http://{host}:{parts.port or 80}{parts.path}" for host in sorted(hosts)]
    return [url]


def _ask_instance(name: str, url: str) -> list[ActiveCondition]:
    if name in _DECLARING:
        response = send_request("GET", f"{url}/conditions", timeout_s=_TIMEOUT_S)
        if response.status == 200:
            return [ActiveCondition.model_validate(one) for one in response.json()]
        # A 403 means that a proxy is in between.
        why = response.text[:300].strip() if response.status == 403 else ""
        raise ConnectionError(f"it answered {response.status}. {why}".strip())
    response = send_request("GET", f"{url}/ready", timeout_s=_TIMEOUT_S)
    return [] if response.status == 200 else _describe("not_ready", name, "")


def _describe(condition: str, service: str, detail: str) -> list[ActiveCondition]:
    case = ConditionCase(subject=service, detail=detail, services=[service])
    return group_findings(read_declarations(), [(condition, case)])
