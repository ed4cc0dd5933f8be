"""The routes with which staff enter the invoices and voids that a restored database has lost."""

from __future__ import annotations

from fastapi import APIRouter, Response
from sqlalchemy import Engine

from garant.client.billing.invoices import InvoiceHold, InvoiceResponse
from garant.errors import InvalidRequest
from garant.money import parse_amount
from garant.time import Instant
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.store import Invoice, read_invoice
from services.billing.restore.hold import check_plausible, resume_invoicing
from services.billing.restore.invoices import DUMPED_AT, is_restore_unconfirmed, read_last_number
from services.billing.restore.lost_invoices import LostInvoice, record_lost_invoice, record_lost_void
from services.billing.tables import counters
from shared.database import Clock, read_transaction, write_transaction
from shared.database.outbox_restore import read_counter
from shared.requests.billing.invoices import EnterLostInvoice, EnterLostVoid, ResumeInvoicing


def restore_routes(engine: Engine, rules: InvoicingRules, clock: Clock) -> APIRouter:
    routes = APIRouter(tags=["restore"])

    def read(number: str) -> Invoice:
        with read_transaction(engine) as connection:
            return read_invoice(connection, number)

    @routes.post("/lost-invoices", status_code=201, response_model=InvoiceResponse)
    def enter_invoice(body: EnterLostInvoice, response: Response) -> Invoice:
        """Enters an invoice that was issued after the database dump, so that its billing period, price
        settlements and credits are not invoiced twice. Nothing is sent to the customer. A total that billing
        cannot explain is refused. Repeating the request changes nothing, and returns 200."""
        with read_transaction(engine) as connection:
            if read_counter(connection, counters, DUMPED_AT):
                check_plausible(connection, body.number, rules, clock())
        lost = LostInvoice(
            body.number,
            body.subscription,
            body.issued_on,
            body.term_start,
            None if body.fee is None else parse_amount(body.fee),
            {start: parse_amount(amount) for start, amount in body.price_settlements.items()},
            parse_amount(body.total),
            body.accept_total,
        )
        response.status_code = 201 if record_lost_invoice(engine, lost, rules.zone, rules, clock) else 200
        return read(body.number)

    @routes.post("/lost-voids", response_model=InvoiceResponse)
    def enter_void(body: EnterLostVoid) -> Invoice:
        """Records that an invoice was voided after the database dump. No second credit note is issued."""
        at = Instant(round(body.voided_at.timestamp() * 1_000))
        if not read(body.number).issued_at <= at <= clock():
            raise InvalidRequest(f"give a time between the issue of {body.number} and now")
        record_lost_void(engine, body.number, at, clock() if body.reopen_credits else None)
        return read(body.number)

    @routes.get("/invoice-hold")
    def show_hold() -> InvoiceHold | None:
        """Shows the last known document number while invoicing is paused after a restore, or else null."""
        with read_transaction(engine) as connection:
            is_held = is_restore_unconfirmed(connection)
            return InvoiceHold(last_number=read_last_number(connection)) if is_held else None

    @routes.post("/invoice-hold/release", status_code=204, response_class=Response)
    def resume(body: ResumeInvoicing) -> None:
        """Resumes invoicing after a restore, or confirms the clock after it has jumped. After a restore,
        first check `GET /drafts`. If a customer already has such an invoice, use `POST /lost-invoices`."""
        with write_transaction(engine) as connection:
            resume_invoicing(connection, body.last_number, rules, clock())

    return routes
