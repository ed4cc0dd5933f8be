"""Sends one reply to many tickets of the customers whom an incident affects."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import LANGUAGES, Role
from garant.client.support.outages import ANSWER_INCIDENT_TICKETS
from services.console.screens.status_page.incidents import show
from services.console.screens.status_page.screen import SCREEN, TEXT_MOST, address_of
from services.console.staff.request import StaffRequest


@SCREEN.post("/incidents/{incident}/replies", Role.SUPPORT, is_routine=True)
def reply_to_tickets(request: StaffRequest, incident: str) -> Response:
    """Sends the reply or its translation to each selected ticket, and closes the tickets if the form asks."""
    form, locale = request.form, request.locale
    ticked = [name.removeprefix("ticket-") for name in form.values if name.startswith("ticket-")]
    if not ticked:
        form.refuse("", "tick_tickets")
    language = form.choice("reply_language", LANGUAGES)
    texts = {language: form.text(f"reply-{language}", TEXT_MOST)}  # the first text is also the fallback
    texts |= {
        one: text for one in LANGUAGES if (text := form.text(f"reply-{one}", TEXT_MOST, required=False))
    }
    if not form.errors:
        with form.sending():
            body = {
                "tickets": ticked,
                "texts": texts,
                "personal": True,
                "close": form.values.get("then") == "close",
            }
            sent = request.support.call(
                ANSWER_INCIDENT_TICKETS, body=body | {"seen_at": form.values.get("seen_at")}, key=form.key
            )
            request.announce("tickets")
            if not sent.skipped:
                return request.redirect(
                    address_of(incident), locale.count("replies_sent", len(sent.answered))
                )
            # The text stays in the form, for the tickets that still need it.
            form.values = {
                name: value for name, value in form.values.items() if not name.startswith("ticket-")
            }
            form.refuse("", "replies_skipped", n=len(sent.answered), tickets=locale.listing(sent.skipped))
    return show(request, incident)
