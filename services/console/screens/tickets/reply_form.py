"""The form for a reply on a ticket's page: who gets a copy, its templates, and what stops it from being
sent."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from garant.client import RequestRefused
from garant.client.support.inbox import MessageWithFiles
from garant.client.support.outbox import EmailWithText
from garant.client.support.staff import LIST_REPLY_TEMPLATES
from garant.client.support.tickets import CHOOSE_PARTICIPANT, GET_TICKET, TicketDetails
from services.console.staff.request import RequestContext
from shared.user_input.quoted_history import read_own_words

_MAX_COPIES = 50


class Draft(NamedTuple):
    """The `text` that the reply form begins with, a `hint` below it, and the `note` that it is from."""

    text: str = ""
    hint: str = ""
    note: MessageWithFiles | None = None


def list_replies(details: TicketDetails) -> list[EmailWithText]:
    """Returns the replies that staff sent on the ticket, without the copies to other recipients."""
    return [email for email in details.emails if email.purpose == "reply"]


def list_customer_emails(details: TicketDetails) -> list[MessageWithFiles]:
    """The emails from the customer's side, without automatic replies."""
    return [
        one for one in details.messages if one.state in ("opened", "joined", "released") and not one.is_note
    ]


def read_seen(request: RequestContext) -> dict[str, Any]:
    """What the form's page showed of the ticket, as the field `seen` of a request to support."""
    values = request.form.values
    counts = {name: int(values[name]) for name in ("replies", "received") if values.get(name, "").isdecimal()}
    return {**counts, "recipient": values.get("to")}


@contextmanager
def explaining_conflict(request: RequestContext, ticket: str, field: str) -> Iterator[None]:
    """Wraps a request with `seen`. If support refuses it because the ticket has changed, the error of `field`
    says what has happened, in the person's language."""
    try:
        yield
    except RequestRefused as refusal:
        if refusal.status != 409 or request.form.key in str(refusal):
            raise
        details, seen = request.support.call(GET_TICKET, ticket), read_seen(request)
        received = list_customer_emails(details)[seen.get("received", 0) :]
        replies = list_replies(details)[seen.get("replies", 0) :]
        if details.moved_to is not None:
            request.form.refuse(field, "continued", ticket=ticket)
        elif field == "remind_on":
            request.form.refuse(field, "remind_written_meanwhile")
        elif replies:
            who = request.who_and_when(replies[-1].author, replies[-1].created_at)
            request.form.refuse(field, "answered_meanwhile", **who)
        elif received:
            name = received[-1].sender_name or received[-1].sender or "?"
            request.form.refuse(field, "written_meanwhile", name=name)
        else:
            request.form.refuse(field, "recipient_changed", to=getattr(details.recipient, "address", "?"))


def find_note(details: TicketDetails, number: str) -> MessageWithFiles | None:
    """The email with this number, if it is an internal note of the ticket."""
    return next((one for one in details.messages if one.is_note and str(one.message) == number), None)


def draft_from_note(request: RequestContext, details: TicketDetails, number: str) -> Draft:
    """A reply that begins as a copy of the note in email `number`, without its quotes. A link that is opened
    again must not send the note twice. Any other reply since the note only causes a warning."""
    if (note := find_note(details, request.form.values.get("note_email") or number)) is None:
        return Draft()
    text, hint = read_own_words(note.text or ""), request.locale.text("note_as_reply")
    for reply in list_replies(details):
        if reply.created_at > note.received_at and reply.state in ("waiting", "accepted"):
            who = request.who_and_when(reply.author, reply.created_at)
            answered = request.locale.text("note_answered", **who)
            if text and text in (reply.text or "") and not request.form.errors:
                return Draft(hint=answered)
            hint = f"{answered} {request.locale.text('note_as_reply')}"
    return Draft(text, hint, note)


def read_note_files(request: RequestContext, details: TicketDetails) -> list[dict[str, str]]:
    """The ticked attachments of the note that the reply was drafted from, as `read_files` returns them."""
    note, files = find_note(details, request.form.values.get("note_email", "")), []
    for file in note.attachments if note else ():
        if note and f"note-file-{file.number}" in request.form.values:
            content = request.support.request(
                "GET", f"/messages/{note.message}/attachments/{file.number}"
            ).body
            files.append({"name": file.name or f"file-{file.number}", "content": b64encode(content).decode()})
    return files


def read_copies(request: RequestContext, details: TicketDetails) -> list[str]:
    """The addresses that were ticked or typed to get a copy, in lower case. A tick does not count if the
    person was erased, or a colleague took them out, while the page was open."""
    valid = list_ticked_copies(request, details).intersection(details.others)
    ticked = [one for one in _read_boxes(request, "copy-") if one in valid]
    typed = [one.address.lower() for one in request.form.addresses("more_copies", required=False) or ()]
    copies = list(dict.fromkeys([*ticked, *typed]))
    if len(copies) > _MAX_COPIES:
        request.form.refuse("more_copies", "too_many_copies", most=_MAX_COPIES)
    return copies


def list_ticked_copies(request: RequestContext, details: TicketDetails) -> set[str]:
    """Returns the addresses whose Cc checkbox is shown as checked. After a form error the boxes that the
    person changed are kept. The others follow the newest email, which may have added or left out somebody."""
    offered, chosen = set(_read_boxes(request, "ticked-")), set(_read_boxes(request, "copy-"))
    return (set(details.copies_to) - (offered - chosen)) | (chosen - offered)


def remember_copies(request: RequestContext, ticket: str, copies_to: list[str]) -> None:
    """Saves who was added to or removed from Cc, for later replies. Participants who joined while the page
    was open had no checkbox, so they do not count as removed."""
    changed = set(_read_boxes(request, "ticked-")).symmetric_difference(copies_to)
    if changed:
        for address in changed.intersection(request.support.call(GET_TICKET, ticket).others):
            choice = {"address": address, "gets_replies": address in copies_to}
            request.support.call(CHOOSE_PARTICIPANT, ticket, body=choice)


def _read_boxes(request: RequestContext, prefix: str) -> list[str]:
    return [value for name, value in request.form.values.items() if name.startswith(prefix)]


def fill_templates(request: RequestContext, details: TicketDetails) -> list[tuple[str, str, str]]:
    """Returns the reply templates as (language, title, filled-in text). Only the vendor's languages are
    included, and the customer's language comes first."""
    name = details.recipient.name if details.recipient else ""
    filled = [
        (language, text.title, _fill(text.text, name, details.ticket))
        for template in request.support.call(LIST_REPLY_TEMPLATES)
        for language, text in template.texts.items()
        if language in request.languages
    ]
    return sorted(filled, key=lambda one: (one[0] != details.language, one[0], one[1]))


def _fill(text: str, name: str, ticket: str) -> str:
    """Fills in {name} and {ticket}. Without a name, "Hello {name}" becomes "Hello"."""
    text = text if name else text.replace(" {name}", "")
    return text.replace("{name}", name).replace("{ticket}", ticket)
