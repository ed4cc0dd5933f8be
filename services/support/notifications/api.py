"""The API's routes about notifications: the emails that other services ask for, and what is pending."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated

from fastapi import APIRouter, Body, Path, Query, Response
from sqlalchemy import Engine, select

from garant.client.fields import ID
from garant.client.support.deliveries import Delivery
from garant.client.support.notifications import (
    AlertReceipt,
    CustomerRecipients,
    ErasedEmails,
    IncidentEmails,
    InvoiceEmailDelivery,
    InvoiceEmailState,
    NotificationState,
    OptedOutAddress,
    PausedAddress,
    PendingNotification,
    QueuedEmails,
)
from garant.client.support.staff import TicketEmails
from garant.client.support.staff_alerts import StaffAlert
from garant.errors import NotFound
from services.support.mail.sending.outbox import cancel_waiting
from services.support.notifications.customer_emails import queue_credit_emails, queue_statement_emails
from services.support.notifications.customer_names import read_customer_names, store_customer_names
from services.support.notifications.deliveries import read_deliveries
from services.support.notifications.incident_emails import (
    choose_recipients,
    opt_out,
    queue_customer_emails,
    read_incident_emails,
)
from services.support.notifications.invoice_emails import (
    erase_customer_emails,
    invoice_recipient,
    list_deliveries,
    queue_invoice_email,
)
from services.support.notifications.paused_addresses import find_paused, resume_address
from services.support.notifications.pending_notifications import list_pending
from services.support.notifications.staff_alerts import queue_alert
from services.support.notifications.status_page import queue_status_notifications
from services.support.people.contacts.opt_outs import opt_out_subscriber, read_opt_outs
from services.support.people.staff.recipients import list_ticket_emails, switch_ticket_emails
from services.support.settings import SupportSettings
from services.support.tables import ERASURES, outgoing_emails, tickets
from services.support.tickets.customer_thread import read_own_subjects
from services.support.tickets.erasure.erase_contact import erase_emails
from shared.database import Clock, read_transaction, write_transaction
from shared.database.text_search import is_storable
from shared.requests.support.customer_emails import (
    CreditEmail,
    CustomerNames,
    StatementCorrection,
    StatementEmail,
)
from shared.requests.support.deliveries import SearchDeliveries
from shared.requests.support.invoice_email import DeliveryQuery, InvoiceEmail
from shared.requests.support.staff import TicketEmailSwitch
from shared.requests.support.status_notifications import (
    CustomerAccounts,
    CustomerNotifications,
    OptOut,
    ResumeAddress,
    StatusNotifications,
)
from shared.runtime.demonstration import DEMO_MAIL_DOMAIN
from shared.runtime.failpoints import failpoint
from shared.web.api import AnyId
from shared.web.paging import PAGED, CutPage


def notification_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["notifications"])

    @routes.post("/notifications")
    def queue(body: StatusNotifications) -> list[NotificationState]:
        """Email subscribers of the status page. Either all emails are queued or, on an error, none. An email
        with a given id is sent only once."""
        with write_transaction(engine) as connection:
            states = queue_status_notifications(connection, settings, body.notifications, clock)
        failpoint("status-notifications.queued")
        return states

    @routes.post("/notifications/customers")
    def queue_for_customers(body: CustomerNotifications) -> QueuedEmails:
        """Email an incident or maintenance post to the given accounts' contacts. Nobody gets it twice."""
        with write_transaction(engine) as connection:
            return queue_customer_emails(connection, settings, body, clock())

    @routes.post("/notifications/customers/preview")
    def preview_recipients(body: CustomerAccounts) -> CustomerRecipients:
        """List the contacts who would be emailed about an incident of these accounts. Nothing is sent."""
        with read_transaction(engine) as connection:
            contacts, reasons = choose_recipients(connection, body.accounts, clock())
            paused = list(find_paused(connection, clock()))
        sends = bool(settings.smtp_host) and not settings.smtp_user.endswith(f"@{DEMO_MAIL_DOMAIN}")
        addresses = [[*contact.addresses] for contact in contacts]
        return CustomerRecipients(
            contacts=addresses, unreachable=reasons, has_mail_server=sends, paused=paused
        )

    @routes.post("/notifications/opt-outs", status_code=204, response_class=Response)
    def stop_incident_emails(body: OptOut) -> None:
        """Stop the emails about incidents and maintenance to the contact whose link has this token."""
        with write_transaction(engine) as connection:
            opt_out(connection, body.token, clock)

    @routes.get("/notifications/opt-outs")
    def list_opt_outs() -> list[OptedOutAddress]:
        """The addresses of the contacts who want no emails about incidents and maintenance."""
        with read_transaction(engine) as connection:
            found = read_opt_outs(connection)
        return [OptedOutAddress(address=address, at=at) for address, at in found.items()]

    @routes.get("/paused-addresses")
    def list_paused() -> list[PausedAddress]:
        """List the addresses that get no emails about incidents for now, because emails to them bounce."""
        with read_transaction(engine) as connection:
            return list(find_paused(connection, clock()).values())

    @routes.post("/paused-addresses/resume", status_code=204, response_class=Response)
    def resume(body: ResumeAddress) -> None:
        """Resume emails to an address that was paused after bounces. Missed posts are not sent."""
        with write_transaction(engine) as connection:
            if not resume_address(connection, body.address, clock()):
                raise NotFound("this address is not paused; `garant subscriber paused` lists those that are")

    @routes.get("/incident-emails/{incident}")
    def incident_emails(incident: AnyId) -> IncidentEmails:
        """Who was emailed about an incident, and what became of the emails."""
        with read_transaction(engine) as connection:
            return read_incident_emails(connection, incident)

    @routes.delete("/incident-emails/{incident}", status_code=204, response_class=Response)
    def cancel_incident_emails(incident: AnyId) -> None:
        """Cancel the waiting emails about an incident that was withdrawn."""
        with write_transaction(engine) as connection:
            cancel_waiting(
                connection, outgoing_emails.c.incident == incident, reason="the incident was withdrawn"
            )

    @routes.post("/staff-alerts")
    def queue_staff_alert(body: Annotated[StaffAlert, Body()]) -> AlertReceipt:
        """Email an alert of the status service to staff. Repeating the request sends no second email."""
        with write_transaction(engine) as connection:
            return queue_alert(connection, settings, body, clock)

    @routes.get("/ticket-emails")
    def ticket_emails() -> list[TicketEmails]:
        """The addresses of staff, and whether each gets emails about new tickets and customers' replies."""
        with read_transaction(engine) as connection:
            return list_ticket_emails(connection, settings)

    @routes.put("/ticket-emails", status_code=204, response_class=Response)
    def switch_emails(body: TicketEmailSwitch) -> None:
        """Switch emails about new tickets and replies on or off for an address. Deadline warnings, handovers
        and alerts stay on."""
        with write_transaction(engine) as connection:
            switch_ticket_emails(connection, body.address, is_on=body.is_on)

    @routes.get("/customer-names")
    def find_customer_names(account: Annotated[list[str], Query()]) -> dict[str, str]:
        """The names that billing has sent for these accounts. Accounts without a name are left out."""
        with read_transaction(engine) as connection:
            return read_customer_names(connection, filter(is_storable, account))

    @routes.put("/customer-names", status_code=204, response_class=Response)
    def put_customer_names(body: CustomerNames) -> None:
        """Store billing's names of the customers, for emails and alerts to staff."""
        with write_transaction(engine) as connection:
            store_customer_names(connection, body)

    @routes.post("/invoice-emails")
    def queue_invoice(body: InvoiceEmail) -> InvoiceEmailState:
        """Email an invoice or credit note to a customer. Repeating the request sends no second email."""
        with write_transaction(engine) as connection:
            return queue_invoice_email(connection, settings, body, clock)

    @routes.get("/invoice-emails", responses=PAGED)
    def deliveries(page: Annotated[DeliveryQuery, Query()], cut: CutPage) -> Sequence[InvoiceEmailDelivery]:
        """List the invoice and credit note emails that were refused, bounced or cancelled, in order of id. If
        `number` is given, list all emails of that document instead."""
        with read_transaction(engine) as connection:
            found = list_deliveries(connection, page.number, page.after, page.limit + 1, page.waiting)
        return cut(found, page, lambda one: one.id)

    @routes.post("/deliveries/search")
    def search_deliveries(body: SearchDeliveries) -> dict[str, Delivery]:
        """What became of the emails with the given documents, statements or alerts, by their keys."""
        with read_transaction(engine) as connection:
            return read_deliveries(connection, body)

    @routes.delete("/accounts/{account}/invoice-emails")
    def erase_invoices(account: Annotated[str, Path(pattern=ID)]) -> ErasedEmails:
        """Erase the address and text of an account's invoice emails, and the text of its statement emails.
        Waiting emails are cancelled. The time at which each email was sent is kept."""
        with write_transaction(engine) as connection:
            count = erase_customer_emails(connection, account, clock())
        return ErasedEmails(contact=invoice_recipient(account), emails=count)

    @routes.get("/notifications/pending")
    def pending(limit: Annotated[int, Query(ge=1, le=1_000)] = 100) -> list[PendingNotification]:
        """List the notifications whose emails are not written yet, oldest first, with the reason for each."""
        with read_transaction(engine) as connection:
            return list_pending(connection, limit)

    @routes.delete("/contacts/status-{subscriber}")
    def erase(
        subscriber: Annotated[str, Path(pattern=r"^[0-9a-z]{1,100}$")], opted_out: bool = False
    ) -> ErasedEmails:
        """Erase a status page subscriber's emails: remove their address and text, and cancel unsent emails.
        With `opted_out`, also stop incident emails to any customer contact who has the same address."""
        contact = f"status-{subscriber}"
        with write_transaction(engine) as connection:
            if opted_out:
                opt_out_subscriber(connection, contact, clock())
            if subscriber.startswith("s"):  # the others only asked to subscribe, which anybody can do
                ERASURES.add(connection, [contact], clock())
            return ErasedEmails(contact=contact, emails=erase_emails(connection, contact))

    return routes


def statement_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    """The routes that billing uses to build statements, and to email statements and credits."""
    routes = APIRouter(tags=["notifications"])

    @routes.get("/accounts/{account}/ticket-subjects")
    def subjects(account: AnyId, ticket: Annotated[list[AnyId], Query(max_length=100)]) -> dict[str, str]:
        """Return the subjects of the account's given tickets, by id. `ticket` may be repeated. Tickets
        without a subject are left out, as are withdrawn ones, which may have moved to another customer."""
        c = tickets.c
        query = select(tickets).where(c.account == account, c.ticket.in_(ticket), c.status != "withdrawn")
        with read_transaction(engine) as connection:
            return read_own_subjects(connection, account, connection.execute(query).all())

    @routes.post("/statement-emails")
    def queue_statement(body: StatementEmail) -> QueuedEmails:
        """Email a month's statement to the contacts who read its language. Nobody gets it twice."""
        with write_transaction(engine) as connection:
            return queue_statement_emails(connection, settings, body, clock())

    @routes.post("/statement-corrections")
    def queue_correction(body: StatementCorrection) -> QueuedEmails:
        """Email a statement again, and say that it replaces the earlier one."""
        return queue_statement(body)

    @routes.post("/credit-emails")
    def queue_credits(body: CreditEmail) -> QueuedEmails:
        """Email an account's contacts about its new or changed credits."""
        with write_transaction(engine) as connection:
            return queue_credit_emails(connection, settings, body, clock())

    return routes
