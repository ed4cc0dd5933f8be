"""Emails in quarantine: why each waits, and what staff decide about it."""

from __future__ import annotations

from functools import partial

from fastapi.responses import Response

from garant.choices import Role
from garant.client import quote_path
from garant.client.endpoint import Endpoint
from garant.client.support.contacts import LIST_CONTACTS
from garant.client.support.inbox import (
    DISCARD_EMAIL,
    DISCARD_SENDER,
    GET_MESSAGE,
    LIST_QUARANTINE,
    RELEASE_EMAIL,
    MessageWithText,
)
from garant.client.support.tickets import LIST_TICKETS
from services.console.screens.tickets.attachments import PICTURES
from services.console.screens.tickets.screen import SCREEN, SEVERITIES, read_customer
from services.console.staff.request import RequestContext, StaffRequest

_ADDRESS = "/tickets/quarantine"
_REASONS = {
    "did not verify the sender": "why_unverified",
    "no sender can be verified": "why_unconfigured",
    "from an unknown sender": "why_machine",
    "tickets within an hour": "why_many",
    "belongs to no ticket": "why_staff",
    "after a restore": "why_restored",
    "with attachments": "why_attachments",
    "exactly one From address": "why_no_sender",
    "unreadable": "why_unreadable",
}
"""Maps a phrase in support's quarantine reason to the translation key of its explanation."""


@SCREEN.get("/quarantine")
def list_quarantine(request: StaffRequest) -> Response:
    """Lists the emails in quarantine, with those written by people first."""
    emails = request.support.call(LIST_QUARANTINE)
    return request.render("quarantine.html", emails=emails, explain=partial(_explain, request))


@SCREEN.get("/quarantine/{message}")
def show_email(request: StaffRequest, message: int) -> Response:
    """Shows a quarantined email, with forms to open a ticket for it, add it to a ticket, or discard it."""
    email = request.support.call(GET_MESSAGE, message)
    sender = email.forwarded_sender or email.sender
    senders = request.support.call(LIST_CONTACTS, address=sender) if sender else []
    return request.render(
        "email.html",
        email=email,
        claimed=next(iter(senders), None),
        why=_explain(request, email.reason),
        pictures=PICTURES,
        open_tickets=request.support.call(LIST_TICKETS, status="open"),
        severities=request.severity_choices(),
    )


@SCREEN.post("/quarantine/{message}/accept", Role.SUPPORT)
def accept_email(request: StaffRequest, message: int) -> Response:
    """Opens a ticket for the email, dated at its arrival, for the chosen customer or without a customer."""
    account = read_customer(request, required=False)
    # Without a customer or a severity, support could treat the email as an answer and forward it.
    severity = request.form.choice("severity", ("", *SEVERITIES)) or (None if account else "moderate")
    if not request.form.errors:
        return _decide(request, message, RELEASE_EMAIL, {"account": account, "severity": severity})
    return show_email(request, message)


@SCREEN.post("/quarantine/{message}/join", Role.SUPPORT)
def join_ticket(request: StaffRequest, message: int) -> Response:
    """Adds the email to a ticket that exists."""
    if ticket := request.form.line("ticket", 100):
        return _decide(request, message, RELEASE_EMAIL, {"ticket": ticket})
    return show_email(request, message)


@SCREEN.post("/quarantine/{message}/discard", Role.SUPPORT)
def discard_email(request: StaffRequest, message: int) -> Response:
    """Discards the email, or all of its sender's quarantined emails, with a reason. They are not deleted."""
    reason = request.form.line("reason")
    if reason and "everything" in request.form.values:
        sender = request.support.call(GET_MESSAGE, message).sender
        request.support.call(DISCARD_SENDER, body={"sender": sender, "reason": reason})
        request.announce("emails")
        return request.redirect(_ADDRESS, request.locale.text("email_discarded"))
    if reason:
        return _decide(request, message, DISCARD_EMAIL, {"reason": reason})
    return show_email(request, message)


def _decide(
    request: RequestContext, message: int, decision: Endpoint[MessageWithText], body: dict[str, str | None]
) -> Response:
    """Accepts or discards a quarantined email. If a colleague has already decided, shows who and when."""
    email = request.support.call(GET_MESSAGE, message)
    if email.state != request.form.values.get("state"):
        who = request.who_and_when(email.decided_by, email.decided_at or email.received_at)
        return request.redirect(f"{_ADDRESS}/{message}", request.locale.text("done_already", **who))
    with request.form.sending():
        decided = request.support.call(decision, message, body=body)
        request.announce("emails")
        if ticket := decided.ticket:
            return request.redirect(f"/tickets/{quote_path(ticket)}", request.locale.text("email_accepted"))
        return request.redirect(_ADDRESS, request.locale.text("email_discarded"))
    return show_email(request, message)


def _explain(request: RequestContext, reason: str) -> str:
    key = next((key for words, key in _REASONS.items() if words in reason), None)
    return request.locale.text(key) if key else reason
