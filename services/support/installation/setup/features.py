"""Works out from the support service's settings and data which of Garant's features the vendor uses."""

from __future__ import annotations

from sqlalchemy import Connection, exists, func, select

from garant.email_address import domain_of
from garant.terms import BUILT_IN
from services.support.settings import SupportSettings
from services.support.tables import desk_polls, quotas, skipped_steps, terms_records, tickets, work_entries
from shared.profile.features import list_features
from shared.runtime.demonstration import DEMO_MAIL_DOMAIN

_TICKET, _DESK, _WORK, _QUOTA = (
    select(func.min(table.primary_key.columns[0])).scalar_subquery().is_not(None)
    for table in (tickets, desk_polls, work_entries, quotas)
)
_KEEPS_BUILT_IN = exists().where(skipped_steps.c.step == "terms") & ~exists(terms_records.select())
_HAS_DATA = select(_TICKET | _DESK, _WORK & _QUOTA, _KEEPS_BUILT_IN)


def read_features(connection: Connection, settings: SupportSettings) -> list[str]:
    """Returns the features in use, such as "tickets". A mailbox at the demo's domain does not count."""
    has_tickets, has_hours, keeps_built_in = connection.execute(_HAS_DATA).one()
    is_trial = domain_of(settings.address) == DEMO_MAIL_DOMAIN
    takes_tickets = (settings.receives_email() or settings.portal_tickets) and not is_trial
    terms = [BUILT_IN] if keeps_built_in else []
    return list_features(terms, tickets=has_tickets or takes_tickets, quotas=has_hours)
