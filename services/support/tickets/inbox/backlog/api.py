"""The API's routes about the emails that were skipped when the mailbox was connected."""

from __future__ import annotations

from functools import partial

from fastapi import APIRouter
from sqlalchemy import Engine, func, select, update

from garant.client.support.inbox import ImportedEmails, SkippedEmails
from services.support.settings import SupportSettings
from services.support.tables import WAITING, mailbox_backlog
from services.support.tickets.inbox.backlog.choose_emails import mailbox_name
from services.support.tickets.subscriptions.accepted_terms import local_zone
from shared.calendar import day_start, local_date
from shared.database import read_transaction, write_transaction
from shared.requests.support.inbox import ImportEmails


def backlog_routes(engine: Engine, settings: SupportSettings) -> APIRouter:
    routes, c = APIRouter(prefix="/skipped-emails", tags=["emails"]), mailbox_backlog.c
    skipped = (c.mailbox == mailbox_name(settings)) & (c.state != WAITING)

    @routes.get("")
    def count() -> list[SkippedEmails]:
        """Counts, by reason, the existing emails that were skipped when the mailbox was first connected."""
        oldest, newest = func.min(c.received_at), func.max(c.received_at)
        query = select(c.state, func.count(), oldest, newest).where(skipped)
        with read_transaction(engine) as connection:
            day = partial(local_date, zone_name=local_zone(connection, settings))
            rows = connection.execute(query.group_by(c.state).order_by(c.state))
            return [
                SkippedEmails(reason=reason, emails=emails, oldest=day(first), newest=day(last))
                for reason, emails, first, last in rows
            ]

    @routes.post("/import")
    def import_emails(body: ImportEmails) -> ImportedEmails:
        """Import emails that were skipped when the mailbox was connected. Like new emails, they open tickets
        and are acknowledged. Their deadlines run from when they were received."""
        reasons = ["old", *["read"] * body.read, *["answered"] * body.answered]
        with write_transaction(engine) as connection:
            since = day_start(body.since, local_zone(connection, settings))
            chosen = skipped & c.state.in_(reasons) & (c.received_at >= since)
            if body.dry_run:
                return ImportedEmails(
                    emails=connection.execute(select(func.count()).where(chosen)).scalar_one()
                )
            asked = connection.execute(update(mailbox_backlog).where(chosen).values(state=WAITING))
            return ImportedEmails(emails=asked.rowcount)

    return routes
