"""One ticket: its emails, the answer, and everything that staff do to it."""

from __future__ import annotations

from contextlib import suppress
from datetime import timedelta
from typing import Any

from fastapi.responses import Response
from markupsafe import Markup

from garant.choices import Role
from garant.client import RequestRefused, quote_path
from garant.client.billing.credits import GET_CREDIT, CreditRecordResponse
from garant.client.billing.subscriptions import GET_SUBSCRIPTION, SubscriptionResponse
from garant.client.status.account_month import GET_TICKET_CHANGES, TicketChanges
from garant.client.support.contacts import NO_CUSTOMER
from garant.client.support.tickets import (
    ADD_NOTE,
    ASSIGN_TICKET,
    CHANGE_REQUESTER,
    CHANGE_SEVERITY,
    CHANGE_STATUS,
    CHOOSE_PARTICIPANT,
    CLASSIFY_TICKET,
    CORRECT_WORK,
    GET_LIMITS,
    GET_SIGNATURE,
    GET_TICKET,
    GET_TICKET_SENDER,
    LIST_TICKETS,
    LOG_WORK,
    REPORT_VIEWER,
    RESPOND,
    SET_REMINDER,
    Ticket,
    TicketSender,
)
from garant.client.support.worklist import GET_NEXT_TICKET
from garant.client.tokens import TokenMissing
from garant.time import HOUR, MINUTE, Instant, format_instant
from services.console.people import LOCAL_PEOPLE
from services.console.screens.tickets import reply_form
from services.console.screens.tickets.attachments import PICTURES
from services.console.screens.tickets.screen import KINDS, SCREEN, SEVERITIES, read_past_moment
from services.console.screens.tickets.timeline import read_timeline
from services.console.staff.request import RequestContext, StaffRequest
from shared.calendar import day_start, local_date
from shared.pages.forms import is_id, name_choices
from shared.web.refusals import ignore_refusal

_MINUTES_MOST = 1_440
_MAX_OTHER_TICKETS = 10
_EVENTS = {
    "response": "FirstResponseSent",
    "close": "TicketClosed",
    "reopen": "TicketReopened",
    "withdraw": "TicketWithdrawn",
    "severity": "SeverityChanged",
    "kind": "TicketClassified",
}
"""The type of event that each action records. An action is the last segment of a path in support's API."""


@SCREEN.get("/{ticket}")
def show(request: StaffRequest, ticket: str, answered: str = "", note: str = "") -> Response:
    """Shows a ticket with its emails and actions. If the page opens automatically after a reply, `answered`
    is the ticket that the person has just replied to. `note` is the number of an emailed note that the person
    wants to send as a reply."""
    details = request.support.call(GET_TICKET, ticket)
    if (moved_to := details.moved_to) is not None:
        if request.form.errors or note:
            return show(request, moved_to, note=note)  # keeps the typed text
        return request.redirect(ticket_address(moved_to), request.locale.text("continued", ticket=ticket))
    changes = request.start(lambda: _read_changes(request, details))
    subscription = request.start(lambda: _find_subscription(request, details))
    others = request.start(lambda: _list_other_tickets(request, details))
    response = request.render(
        "ticket.html",
        ticket=details,
        address=ticket_address(ticket),
        timeline=read_timeline(details, letterhead=request.profile.company),
        pictures=PICTURES,
        templates=reply_form.fill_templates(request, details),
        signature=request.support.call(GET_SIGNATURE, request.person.id),
        limits=request.support.call(GET_LIMITS),
        replies=len(reply_form.list_replies(details)),
        received=len(reply_form.list_customer_emails(details)),
        copies_chosen=reply_form.list_ticked_copies(request, details),
        viewers=details.viewers,
        severities=request.severity_choices(),
        kinds=name_choices(request.locale, "kind", KINDS),
        people=_list_people(request),
        requesters=[
            (one.address, f"{one.name} <{one.address}>" if one.name else one.address)
            for one in details.possible_requesters
        ],
        today=request.today,
        tomorrow=request.today + timedelta(days=1),
        remind_on=details.remind_at and local_date(details.remind_at, request.zone),
        sender=_read_sender(request, details),
        worked=sum(entry.minutes for entry in details.work),
        credit=_find_late_credit(request, details),
        changes=changes(),
        subscription=subscription(),
        other_tickets=others() or [],
        draft=reply_form.draft_from_note(request, details, note),
        **_link_back(request, answered),
    )
    if answered:
        # Replace the whole page, so that no form keeps the answered ticket's text or files. Drop the query
        # from the URL, since drafts are stored by URL.
        response.headers.update(
            {"HX-Reswap": "outerHTML show:window:top", "HX-Push-Url": ticket_address(ticket)}
        )
    return response


def _link_back(request: RequestContext, answered: str) -> dict[str, Any]:
    """Returns the notice that ticket `answered` got its reply, with a link, for the next ticket's page."""
    if not is_id(answered):
        return {}
    link = Markup('<a href="{}">{}</a>').format(ticket_address(answered), answered)
    text = request.locale.markup("reply_sent_next", ticket=link)
    # With the focus here and not in the reply's field, the shortcuts work at once.
    return {"notice": Markup('<span tabindex="-1" autofocus>{}</span>').format(text)}


def _read_changes(request: RequestContext, ticket: Ticket) -> TicketChanges | None:
    with ignore_refusal(404):  # the route matches no account that has a slash in its id
        found = request.status.call(GET_TICKET_CHANGES, ticket.account, ticket=ticket.ticket)
        return found.get(ticket.ticket)
    return None


def _find_subscription(request: RequestContext, ticket: Ticket) -> SubscriptionResponse | None:
    """Returns the ticket's subscription, or None if billing is down: staff must be able to answer anyway."""
    if ticket.subscription is not None:
        with suppress(RequestRefused, TokenMissing):
            return request.billing.call(GET_SUBSCRIPTION, ticket.subscription)
    return None


def _list_other_tickets(request: RequestContext, ticket: Ticket) -> list[Ticket]:
    """The customer's newest other tickets, or an empty list if the ticket has no customer."""
    if ticket.account == NO_CUSTOMER:
        return []
    newest = request.support.call(LIST_TICKETS, account=ticket.account, limit=_MAX_OTHER_TICKETS + 1)
    others = [one for one in newest if one.ticket != ticket.ticket and one.status != "withdrawn"]
    return others[:_MAX_OTHER_TICKETS]


def _read_sender(request: RequestContext, ticket: Ticket) -> TicketSender | None:
    """Returns the sender of a ticket that has no contact, so that staff can assign it to a customer. Returns
    None if the ticket has a contact or is withdrawn, or if the signed-in person lacks the support role."""
    if ticket.contact is not None or ticket.status == "withdrawn" or not request.person.has(Role.SUPPORT):
        return None
    with ignore_refusal(404):  # the ticket was not opened by a stranger's email
        sender = request.support.call(GET_TICKET_SENDER, ticket.ticket)
        request.customers.read_names(customer.account for customer in sender.likely_customers)
        return sender
    return None


def _find_late_credit(request: StaffRequest, ticket: Ticket) -> CreditRecordResponse | None:
    """Returns the credit for a late first response, or None if there is none or billing is unavailable. Staff
    must be able to answer without billing."""
    if ticket.response in ("missed", "late"):
        with suppress(RequestRefused):
            return request.billing.call(GET_CREDIT, f"{ticket.subscription}/response/{ticket.ticket}")
    return None


@SCREEN.post("/{ticket}/presence", *Role)
def report_presence(request: StaffRequest, ticket: str) -> Response:
    """Records that the person still has the ticket open, and renders who else is viewing it."""
    body = {"is_typing": "typing" in request.form.values}
    response = request.support.request("POST", REPORT_VIEWER.path_to(ticket), body)
    if response.status == 201:  # the list of viewers has changed
        request.announce("presence")
    return request.render("presence.html", viewers=REPORT_VIEWER.read(response.json()))


@SCREEN.post("/{ticket}/reply", Role.SUPPORT)
def reply(request: StaffRequest, ticket: str) -> Response:
    """Emails a reply with attachments. The field `then` can close the ticket or keep it open. A new severity
    is recorded after the reply, so that the reply is judged by the deadline that the customer had.
    Afterwards, redirects to the next ticket that needs a reply. The person stays on this ticket if it is kept
    open, or if the form has an unsaved time entry or note."""
    details = request.support.call(GET_TICKET, ticket)
    text, copies_to = request.form.text("text", 100_000), reply_form.read_copies(request, details)
    severity = request.form.values.get("next_severity") and request.form.choice("next_severity", SEVERITIES)
    if not request.form.errors:
        with request.form.sending(), reply_form.explaining_conflict(request, ticket, "text"):
            answer: dict[str, Any] = {
                "text": text,
                "attachments": [*reply_form.read_note_files(request, details), *request.read_files("files")],
                "copies_to": copies_to,
                "personal": True,
                "seen": reply_form.read_seen(request),
            }
            if request.form.values.get("then") == "keep":
                answer["keep_open"] = True
            request.support.call(RESPOND, ticket, body=answer, key=request.form.key)
            reply_form.remember_copies(request, ticket, copies_to)
            if severity:
                request.support.call(CHANGE_SEVERITY, ticket, body={"severity": severity})
            if request.form.values.get("then") == "close":
                request.support.call(CHANGE_STATUS, ticket, "close", body={})
            request.announce("tickets")
            if any(request.form.values.get(one, "").strip() for one in ("minutes", "description", "note")):
                return request.redirect(ticket_address(ticket), request.locale.text("reply_sent_rest_not"))
            if "keep_open" not in answer:
                with ignore_refusal(404):  # no other ticket needs a reply
                    following = request.support.call(GET_NEXT_TICKET, after=ticket)
                    return request.redirect(
                        f"{ticket_address(following.ticket)}?answered={quote_path(ticket)}"
                    )
            return request.redirect(ticket_address(ticket), request.locale.text("reply_sent"))
    return show(request, ticket)


@SCREEN.post("/{ticket}/leave-out", Role.SUPPORT)
def leave_out(request: StaffRequest, ticket: str) -> Response:
    """Stops replies to the first recipient, who has no checkbox. The page then shows who gets them."""
    choice = {"address": request.form.text("address", 254), "gets_replies": False}
    return _act(request, ticket, CHOOSE_PARTICIPANT.path_to(ticket), choice)


@SCREEN.post("/{ticket}/requester", Role.SUPPORT)
def change_requester(request: StaffRequest, ticket: str) -> Response:
    """Gives the ticket another requester, who gets the next reply."""
    return _act(
        request, ticket, CHANGE_REQUESTER.path_to(ticket), {"address": request.form.text("requester", 254)}
    )


@SCREEN.post("/{ticket}/reminder", Role.SUPPORT)
def set_reminder(request: StaffRequest, ticket: str) -> Response:
    """Snoozes the ticket until the start of the chosen day, or cancels the snooze."""
    day = None if "cancel" in request.form.values else request.form.day("remind_on")
    if day is not None and day <= request.today:
        request.form.refuse("remind_on", "remind_in_the_past")
    if not request.form.errors:
        body = {
            "at": day and format_instant(day_start(day, request.zone)),
            "seen": reply_form.read_seen(request),
        }
        with request.form.sending(), reply_form.explaining_conflict(request, ticket, "remind_on"):
            request.support.call(SET_REMINDER, ticket, body=body)
            request.announce("tickets")
            return request.redirect(ticket_address(ticket))
    return show(request, ticket)


@SCREEN.post("/{ticket}/severity", Role.SUPPORT)
def set_severity(request: StaffRequest, ticket: str) -> Response:
    """Changes the severity, and with it the deadline."""
    return _act(
        request,
        ticket,
        CHANGE_SEVERITY.path_to(ticket),
        {"severity": request.form.choice("severity", SEVERITIES)},
    )


@SCREEN.post("/{ticket}/kind", Role.SUPPORT)
def set_kind(request: StaffRequest, ticket: str) -> Response:
    """Changes the kind: only work on tickets of the kind `account` uses up the quota."""
    return _act(
        request, ticket, CLASSIFY_TICKET.path_to(ticket), {"kind": request.form.choice("kind", KINDS)}
    )


@SCREEN.post("/{ticket}/response", Role.SUPPORT)
def record_response(request: StaffRequest, ticket: str) -> Response:
    """Notes that somebody answered in another way, such as by phone."""
    at = read_past_moment(request, "answered_at")
    if at is not None and at < request.support.call(GET_TICKET, ticket).received_at:
        request.form.refuse("answered_at", "answered_before_request")
    return _act(
        request, ticket, RESPOND.path_to(ticket), {"at": None if at is None else format_instant(Instant(at))}
    )


@SCREEN.post("/{ticket}/assignee", Role.SUPPORT)
def assign(request: StaffRequest, ticket: str) -> Response:
    """Assigns the ticket to a colleague, or to nobody if the field is empty."""
    return _act(
        request,
        ticket,
        ASSIGN_TICKET.path_to(ticket),
        {"assignee": request.form.values.get("assignee") or None},
    )


@SCREEN.post("/{ticket}/notes", Role.SUPPORT)
def add_note(request: StaffRequest, ticket: str) -> Response:
    """Adds an internal note, which can have attachments and which the customer does not see."""
    files = request.read_files("files")
    text = request.form.text("note", 100_000, required=not files)
    return _act(request, ticket, ADD_NOTE.path_to(ticket), {"text": text or None, "attachments": files})


@SCREEN.post("/{ticket}/work", Role.SUPPORT)
def log_work(request: StaffRequest, ticket: str) -> Response:
    """Logs minutes of work, done today or on another day. An unclassified ticket needs its kind too, if that
    decides whether the work uses up a quota."""
    work, details = _read_work(request, least=1), request.support.call(GET_TICKET, ticket)
    if details.kind == "unclassified" and details.has_quota:
        work["kind"] = request.form.choice("work_kind", KINDS[:-1])
    return _act(request, ticket, LOG_WORK.path_to(ticket), work, "work_logged")


@SCREEN.get("/{ticket}/work/{entry}")
def show_work(request: StaffRequest, ticket: str, entry: str) -> Response:
    """Shows the form that corrects a time entry."""
    details = request.support.call(GET_TICKET, ticket)
    work = next((one for one in details.work if one.entry == entry), None)
    if work is None:
        return request.redirect(ticket_address(ticket))
    day = local_date(work.at, request.zone)
    return request.render("work.html", ticket=details, address=ticket_address(ticket), work=work, day=day)


@SCREEN.post("/{ticket}/work/{entry}", Role.SUPPORT)
def correct_work(request: StaffRequest, ticket: str, entry: str) -> Response:
    """Replaces a time entry's minutes, day and description. Zero minutes cancel the entry."""
    work = {"entry": entry, **_read_work(request, least=0)}
    if request.form.is_unchanged("at"):
        del work["at"]  # the entry keeps its time of day
    response = _act(request, ticket, CORRECT_WORK.path_to(ticket), work, "work_corrected")
    return show_work(request, ticket, entry) if request.form.errors else response


@SCREEN.post("/{ticket}/close", Role.SUPPORT)
def close(request: StaffRequest, ticket: str) -> Response:
    """Closes the ticket, which does not count as a response."""
    return _act(request, ticket, CHANGE_STATUS.path_to(ticket, "close"), {})


@SCREEN.post("/{ticket}/reopen", Role.SUPPORT)
def reopen(request: StaffRequest, ticket: str) -> Response:
    """Reopens a closed ticket."""
    return _act(request, ticket, CHANGE_STATUS.path_to(ticket, "reopen"), {})


def ticket_address(ticket: str) -> str:
    return f"/tickets/{quote_path(ticket)}"


def _act(request: RequestContext, ticket: str, path: str, body: dict[str, Any], done: str = "") -> Response:
    """Posts a change of the ticket to `path` of support's API. `done` is the translation key of the success
    notice. If a colleague has made the change already, the page says who and when."""
    if not request.form.errors:
        with request.form.sending():
            response = request.support.request("POST", path, body, key=request.form.key)
            request.announce("tickets")
            notice = request.locale.text(done) if done else ""
            if response.status == 200:
                notice = explain_no_change(request, ticket, path.rpartition("/")[2])
            return request.redirect(ticket_address(ticket), notice)
    return show(request, ticket)


def explain_no_change(request: RequestContext, ticket: str, action: str) -> str:
    """Returns a notice of who already did `action` and when, or "" if the action records no event."""
    recorded = request.support.call(GET_TICKET, ticket).events
    done = [one for one in recorded if one.event["type"] == _EVENTS.get(action)]
    if not done:
        return ""
    who = request.who_and_when(done[-1].author, done[-1].recorded_at)
    return request.locale.text("done_already", **who)


def _list_people(request: RequestContext) -> list[tuple[str, str]]:
    """Returns the assignee options: the signed-in person, then nobody, then colleagues who can answer."""
    me = request.person.id
    roles = {one.id: list[str](one.roles) for one in LOCAL_PEOPLE if request.person in LOCAL_PEOPLE}
    roles |= {one.person: one.roles for one in request.staff if one.roles is not None}
    left_out = {me, *(id for id in roles if Role.SUPPORT not in roles[id])}
    others = sorted((name, id) for id, name in request.colleagues.items() if id not in left_out)
    return [
        (me, request.locale.text("me", name=request.person.name)),
        ("", request.locale.text("nobody")),
        *((id, name) for name, id in others),
    ]


def _read_work(request: RequestContext, least: int) -> dict[str, Any]:
    """Reads a time entry of at least `least` minutes from the form. Its time is now if the day is today, and
    otherwise noon of that day."""
    minutes, day = _read_minutes(request, least), request.form.day("at")
    if day is not None and day > request.today:
        request.form.refuse("at", "in_the_future")
    is_earlier = day is not None and day != request.today
    at = day_start(day, request.zone) + 12 * HOUR if day and is_earlier else request.now
    description = request.form.line("description", 300, required=False)
    return {"minutes": minutes, "at": format_instant(Instant(at)), "description": description}


def _read_minutes(request: RequestContext, least: int) -> int | None:
    """Reads a duration like "90", "1,5 h" or "1:30" as minutes. Refuses "1.5", which probably means hours."""
    worked_ms = request.form.duration("minutes", MINUTE)
    if worked_ms is None:
        return None
    minutes, rest = divmod(worked_ms, MINUTE)
    if rest or not least <= minutes <= _MINUTES_MOST:
        request.form.refuse("minutes", "minutes_wrong", least=least, most=_MINUTES_MOST)
    return minutes
