"""The terms of service as support knows them, and its time zone."""

from __future__ import annotations

from typing import Literal

from sqlalchemy import Connection, func, select

from garant.choices import LANGUAGES
from garant.client.support.profile import SeverityTexts
from garant.terms import BUILT_IN
from services.support.installation.profile.store import read_profile
from services.support.settings import SupportSettings
from services.support.tables import subscriptions, terms_records
from shared.calendar import local_date
from shared.terms.store import read_accepted_terms
from shared.terms.versions import TermsVersions


def accepted_terms(connection: Connection) -> TermsVersions:
    """The accepted terms, which the caller must not change. It takes one small query."""
    return read_accepted_terms(connection, terms_records)


def read_severity_words(
    connection: Connection, now: int, part: Literal["name", "definition"] = "name"
) -> dict[str, dict[str, str]]:
    """The names or definitions that the terms in force at `now` (ms) give, by language and severity."""
    versions, default = accepted_terms(connection), read_profile(connection).language
    severities = versions.on(local_date(now, versions.zone)).terms.severities
    return {language: severities.pick(part, language, default) for language in LANGUAGES}


def read_severity_texts(connection: Connection, now: int) -> SeverityTexts:
    """Both the names and the definitions of `read_severity_words`, as the portal and the console get them."""
    return {part: read_severity_words(connection, now, part) for part in ("name", "definition")}


def fixed_zone(connection: Connection) -> str | None:
    """The time zone, once terms or a subscription under the built-in ones have fixed it."""
    terms = accepted_terms(connection)
    return (
        terms.zone
        if terms.accepted or connection.scalar(select(func.min(subscriptions.c.subscription)))
        else None
    )


def local_zone(connection: Connection, settings: SupportSettings) -> str:
    """The time zone of dates and times: that of GARANT_SUPPORT_ZONE, of the terms, or of the profile."""
    return settings.set_zone or fixed_zone(connection) or read_profile(connection).zone or BUILT_IN.zone
