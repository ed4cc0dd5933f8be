"""The terms of service as billing knows them."""

from __future__ import annotations

from sqlalchemy import Connection

from services.billing.tables import terms_records
from shared.terms.store import read_accepted_terms
from shared.terms.versions import TermsVersions


def accepted_terms(connection: Connection) -> TermsVersions:
    """Returns the accepted versions of the terms, with one small query. The caller must not modify them."""
    return read_accepted_terms(connection, terms_records)
