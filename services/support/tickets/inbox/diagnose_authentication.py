"""Checks that the settings find our mail server's authentication results in the mailbox's emails."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence

from services.support.mail.reading.mime_parts import Headers
from services.support.mail.reading.provider_headers import (
    RESULTS,
    google_results,
    is_from_own_microsoft_tenant,
    microsoft_results,
)
from services.support.mail.reading.sender_authentication import provider_to_read, trusted_results
from services.support.settings import SupportSettings
from shared.runtime.diagnosis import Diagnosis

_SERVER = re.compile(r"\s*([A-Za-z0-9][A-Za-z0-9._-]{0,252})(?:\s+\d+)?\s*;")


def diagnose_headers(emails: Sequence[Headers], settings: SupportSettings) -> list[Diagnosis]:
    """Checks whether senders can be verified, given the headers of the newest `emails` in the mailbox."""
    is_microsoft = provider_to_read(settings) == "microsoft"
    found = sum(
        bool(trusted_results(headers, settings)) or (is_microsoft and is_from_own_microsoft_tenant(headers))
        for headers in emails
    )
    if found:
        return [Diagnosis("ok", f"{found} of the {len(emails)} newest emails say what was verified")]
    if not emails and settings.verifies_senders():
        return [Diagnosis("warning", "the mailbox is empty: send it an email from outside, and check again.")]
    advice = Counter(line for headers in emails for line in _advice(headers)).most_common(1)
    what_to_do = (
        advice[0][0]
        if advice
        else "have your mail server add Authentication-Results, and set GARANT_SUPPORT_AUTHSERV_ID to the "
        "name in them, or set GARANT_SUPPORT_MAIL_PROVIDER"
    )
    return [Diagnosis("warning", f"no sender can be verified, so emails wait in quarantine: {what_to_do}.")]


def _advice(headers: Headers) -> Iterator[str]:
    for provider, read in (("google", google_results), ("microsoft", microsoft_results)):
        if read(headers):
            yield f"set GARANT_SUPPORT_MAIL_PROVIDER={provider}, and leave GARANT_SUPPORT_AUTHSERV_ID empty"
            return
    hops = 0
    for name, value in headers.fields:
        hops += name == "received"
        if name == RESULTS and (server := _SERVER.match(value.decode("ascii", "replace"))):
            # A sender may have written this header, so only the operator can tell whether to believe it.
            yield (
                f"if {server[1]} is your own mail server, set GARANT_SUPPORT_AUTHSERV_ID={server[1]}, and "
                f"GARANT_SUPPORT_RECEIVED_HOPS to the number of Received headers that your servers add (its "
                f"results have {hops} above them; if that is all of yours, also set "
                "GARANT_SUPPORT_AUTH_RESULTS_BELOW_RECEIVED=true)"
            )
            return
