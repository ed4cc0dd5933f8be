"""The terms of service as support knows them, and its time zone."""

from __future__ import annotations

from sqlalchemy import Connection

from services.support.settings import SupportSettings
from services.support.tables import terms_records
from shared.terms.store import read_accepted_terms
from shared.terms.versions import TermsVersions


def accepted_terms(connection: Connection) -> TermsVersions:
    """The accepted terms, which the caller must not change. It takes one small query."""
    return read_accepted_terms(connection, terms_records)


def local_zone(connection: Connection, settings: SupportSettings) -> str:
    """The time zone of dates and times: GARANT_SUPPORT_ZONE where it is set, else that of the terms."""
    return settings.set_zone or accepted_terms(connection).zone
