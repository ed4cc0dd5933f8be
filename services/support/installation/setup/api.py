"""The routes that show and test the mail setup, list the features in use, and let staff skip setup steps."""

from __future__ import annotations

from typing import Literal

from fastapi import APIRouter, Response
from sqlalchemy import Engine, select

from garant.client.support.setup import MailDiagnosis, SetupResponse, SkippableStep
from garant.email_address import domain_of
from garant.errors import Conflict
from garant.terms import BUILT_IN_VERSION
from services.support.installation.setup.features import read_features
from services.support.mail.sending.sending_limits import TO_CUSTOMERS, TO_SUBSCRIBERS, count_over_budget
from services.support.people.staff.recipients import list_alert_recipients, receives_alerts
from services.support.settings import SupportSettings
from services.support.tables import skipped_steps
from services.support.tickets.help_desks.registry import desks_in_use
from services.support.tickets.inbox.diagnose_mail import diagnose
from services.support.tickets.subscriptions.accepted_terms import accepted_terms
from shared.alerts.kinds import parse_kinds
from shared.database import Clock, insert_missing, read_transaction, write_transaction
from shared.runtime.demonstration import DEMO_MAIL_DOMAIN


def setup_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["work list"])

    @routes.get("/setup")
    def show() -> SetupResponse:
        """How sending and receiving email are set up, and which steps of the setup were skipped."""
        with read_transaction(engine) as connection:
            skipped = sorted(connection.execute(select(skipped_steps.c.step)).scalars())
            terms = accepted_terms(connection)
            daily_limit = settings.sending_limits().per_day
            over_budget = count_over_budget(connection, daily_limit, clock(), TO_CUSTOMERS + TO_SUBSCRIBERS)
            sends_alerts = settings.smtp_host and parse_kinds(settings.alert_kinds)
            chosen = list_alert_recipients(connection, settings) if sends_alerts else []
            recipients = [one for one in chosen if receives_alerts(connection, one, clock())]
        return SetupResponse(
            address=None if domain_of(settings.address) == DEMO_MAIL_DOMAIN else settings.address,
            sends=bool(settings.smtp_host),
            receives=settings.receives_email(),
            authenticates=settings.verifies_senders(),
            has_help_desk=bool(desks_in_use(settings)),
            skipped=skipped,
            provider=settings.mail_provider or None,
            imap_login=settings.imap_login(),
            smtp_login=settings.smtp_login(),
            terms_zone=terms.zone if terms.accepted else None,
            daily_limit=daily_limit,
            over_budget=over_budget,
            alert_recipients=recipients,
            console_url=settings.console_url,
            portal_url=settings.portal_url,
        )

    @routes.post("/setup/check")
    def check_mail(protocol: Literal["imap", "smtp"]) -> list[MailDiagnosis]:
        """Log in to the configured mailbox or relay, if there is one. No email is sent or marked as read."""
        alone = settings.model_copy(update={"smtp_host" if protocol == "imap" else "imap_host": ""})
        return [MailDiagnosis(level=level, text=text) for level, text in diagnose(alone)]

    @routes.put("/setup/skipped/terms", status_code=204, response_class=Response)
    def keep_terms() -> None:
        """Choose the built-in terms. Until then, no credit or quota warning leaves under them. Your first
        terms can still begin in the past, and still say that the built-in terms never applied."""
        with write_transaction(engine) as connection:
            if not accepted_terms(connection).is_promised(BUILT_IN_VERSION):
                raise Conflict(
                    "your first terms say that the built-in terms never applied, and that is final; to pay "
                    "one of their credits anyway, release it"
                )
            insert_missing(connection, skipped_steps, [{"step": "terms", "skipped_at": clock()}])

    @routes.put("/setup/skipped/{step}", status_code=204, response_class=Response)
    def skip(step: SkippableStep) -> None:
        """Hide a setup step from the console's Today page for everybody. Nothing else changes."""
        with write_transaction(engine) as connection:
            insert_missing(connection, skipped_steps, [{"step": step, "skipped_at": clock()}])

    @routes.get("/features")
    def show_features() -> list[str]:
        """Lists the features in use, such as "tickets", judging by this service's settings and data."""
        with read_transaction(engine) as connection:
            return read_features(connection, settings)

    return routes
