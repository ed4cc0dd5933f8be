"""The pages for received emails with their outcomes, and for sent emails that did not arrive."""

from __future__ import annotations

from typing import Literal

from fastapi.responses import Response

from garant.choices import Role
from garant.client.support.inbox import LIST_MESSAGES
from garant.client.support.outbox import GET_SENT_EMAIL, GIVE_UP_EMAIL, RESEND_EMAIL
from services.console.screens.tickets.attachments import PICTURES
from services.console.screens.tickets.screen import SCREEN
from services.console.staff.paging import cut_page
from services.console.staff.request import StaffRequest
from shared.pages.errors import SignInNeeded
from shared.pages.forms import name_choices

_SHOWN_MOST = 50
_STATES = (
    "opened",
    "joined",
    "released",
    "staff",
    "quarantined",
    "discarded",
    "automatic",
    "bounce",
    "sent-by-us",
    "repeat",
)


@SCREEN.get("/emails")
def list_received(request: StaffRequest, state: str = "", before: int | None = None) -> Response:
    """Lists the received emails, newest first. `state` keeps only those with that outcome."""
    state = state if state in _STATES else ""
    emails = request.support.call(LIST_MESSAGES, state=state or None, before=before, limit=_SHOWN_MOST + 1)
    emails, more = cut_page(emails, _SHOWN_MOST, lambda last: {"state": state, "before": last.message})
    states = name_choices(request.locale, "became", _STATES)
    return request.render("emails.html", emails=emails, states=states, state=state, more=more, before=before)


@SCREEN.get("/emails/sent/{email:path}")
def show_sent(request: StaffRequest, email: str) -> Response:
    """Shows an outgoing email, and the reason if it did not arrive."""
    details = request.support.call(GET_SENT_EMAIL, email)
    return request.render("sent.html", email=details, pictures=PICTURES)


@SCREEN.post("/emails/sent/{email:path}/{decision}", Role.SUPPORT, Role.BILLING)
def decide(request: StaffRequest, email: str, decision: Literal["resend", "give-up"]) -> Response:
    """Resends an undelivered email, or gives up on it so that it no longer needs attention."""
    if request.is_restricted and not email.startswith("ticket/"):  # such as an invoice
        raise SignInNeeded
    with request.form.sending():
        request.support.call(RESEND_EMAIL if decision == "resend" else GIVE_UP_EMAIL, email)
        request.announce("emails")
        return request.redirect(
            "/today", request.locale.text("sent_again" if decision == "resend" else "given_up")
        )
    return show_sent(request, email)
