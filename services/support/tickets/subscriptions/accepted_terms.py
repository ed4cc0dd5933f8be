"""Support's copy of the SLA terms, and the time zone that support uses."""

from __future__ import annotations

from typing import Literal

from sqlalchemy import Connection, func, select

from garant.choices import LANGUAGES
from garant.client.support.profile import SeverityTexts
from garant.terms import BUILT_IN
from services.support.installation.profile.store import read_profile
from services.support.settings import SupportSettings
from services.support.tables import skipped_steps, subscriptions, terms_records
from shared.calendar import local_date
from shared.terms.store import read_accepted_terms
from shared.terms.versions import TermsVersions


def accepted_terms(connection: Connection) -> TermsVersions:
    """Reads the accepted versions of the terms in one small query. Callers must not change the result."""
    return read_accepted_terms(connection, terms_records)


def keeps_built_in_terms(connection: Connection) -> bool:
    """Whether somebody has chosen the built-in terms, which skips the setup step of publishing terms."""
    return connection.scalar(select(skipped_steps.c.step).filter_by(step="terms")) is not None


def read_severity_words(
    connection: Connection, now: int, part: Literal["name", "definition"] = "name"
) -> dict[str, dict[str, str]]:
    """The severities' names or definitions in the terms in force at `now` (ms), by language and severity."""
    versions, default = accepted_terms(connection), read_profile(connection).language
    severities = versions.on(local_date(now, versions.zone)).terms.severities
    return {language: severities.pick(part, language, default) for language in LANGUAGES}


def read_severity_texts(connection: Connection, now: int) -> SeverityTexts:
    """The severities' names and definitions in the terms in force, for the portal and the console."""
    return {part: read_severity_words(connection, now, part) for part in ("name", "definition")}


def fixed_zone(connection: Connection) -> str | None:
    """The terms' time zone. None until terms or a subscription exist, as the zone can change until then."""
    terms = accepted_terms(connection)
    return (
        terms.zone
        if terms.accepted or connection.scalar(select(func.min(subscriptions.c.subscription)))
        else None
    )


def local_zone(connection: Connection, settings: SupportSettings) -> str:
    """The time zone to use: GARANT_SUPPORT_ZONE, or else the terms' zone, or else the vendor profile's."""
    return settings.set_zone or fixed_zone(connection) or read_profile(connection).zone or BUILT_IN.zone
