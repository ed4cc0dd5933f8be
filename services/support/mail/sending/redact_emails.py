"""Remove an erased person's address or words from stored replies that other people still need."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from email import message_from_bytes, policy
from email.message import EmailMessage
from html import escape
from typing import Any

from sqlalchemy import ColumnElement, Connection, func, select, update

from garant.client.support.inbox import Attachment
from services.support.mail.reading.attachments import iterate_attachments
from services.support.mail.reading.rewrite_email import Rewrite, may_change, rewrite_files
from services.support.mail.sending.outbox import REPLIES, get_email
from services.support.mail.sending.packed_emails import unpack_emails
from services.support.mail.sending.shared_files import delete_unused_files, digest_files, store_files
from services.support.mail.spool import iterate_pieces, spool
from services.support.mail.writing.compose_email import AttachedFile, insert_files, split_files
from services.support.mail.writing.render_email import FOOTER_MARK
from services.support.tables import outgoing_emails, staff_email_tickets
from shared.database.blobs import write_blob
from shared.database.long_lists import in_parts

_POLICY = policy.SMTP.clone(refold_source="none")
_c = outgoing_emails.c


def remove_quotes(connection: Connection, numbers: Collection[int]) -> set[str]:
    """Remove the quotes of these received emails from our replies, and return the replies' tickets."""
    tickets: set[str] = set()
    for some in in_parts(numbers):
        tickets.update(connection.scalars(select(_c.ticket).where(_c.quotes.in_(some))))
        for id in _list_stored(connection, _c.quotes.in_(some)):
            email, files = _read_email(connection, id)
            _change_text(email, _cut_after_footer)
            _store_email(connection, id, email, files, quotes=None)
    return tickets


def remove_addresses(connection: Connection, tickets: Collection[str], addresses: Collection[str]) -> None:
    """Remove the addresses (in lower case), with their names, from To and Cc of the tickets' replies."""
    for some in in_parts(tickets):
        for id in _list_stored(connection, _c.ticket.in_(some), _c.purpose.in_(REPLIES)):
            email, files = _read_email(connection, id)
            named = [one for name in ("To", "Cc") if name in email for one in email[name].addresses]
            kept = [one for one in named if one.addr_spec.lower() not in addresses]
            if kept and len(kept) < len(named):
                del email["Cc"]
                if kept[0] is not named[0]:  # writing a header again can damage a long name
                    email.replace_header("To", kept[0])
                if kept[1:]:
                    email["Cc"] = kept[1:]
                _store_email(connection, id, email, files)


def rewrite_sent_emails(connection: Connection, ticket: str, rewrite: Rewrite) -> int:
    """Change the subjects, texts and files of our emails about a ticket. Returns how many emails changed."""
    to_staff = _c.id.in_(select(staff_email_tickets.c.email).filter_by(ticket=ticket))
    count = 0
    for id in {*_list_stored(connection, _c.ticket == ticket), *_list_stored(connection, to_staff)}:
        email, files = _read_email(connection, id)
        is_changed = _change_text(email, rewrite.change)
        if (subject := rewrite.change(old := str(email["Subject"] or ""))) != old:
            email.replace_header("Subject", subject)
        if is_changed := is_changed or subject != old:
            _store_email(connection, id, email, files)
        count += _rewrite_files(connection, ticket, id, rewrite) or is_changed
    return count


def _rewrite_files(connection: Connection, ticket: str, id: str, rewrite: Rewrite) -> bool:
    row = get_email(connection, id, with_files=False)
    if not any(may_change(Attachment.model_validate(one), rewrite) for one in row.listed or ()):
        return False
    raw = get_email(connection, id).data
    if not (changed := rewrite_files(raw, rewrite)):
        return False
    files = []
    for one, read in iterate_attachments(raw):
        name, _, data = changed.get(one.number) or (one.name, one.kind, read())
        files.append(AttachedFile(name, data[:]))
    digest = digest_files(ticket, files)
    store_files(connection, digest, files, row.data[:])
    connection.execute(update(outgoing_emails).where(_c.id == id).values(files=digest))
    delete_unused_files(connection, [row.files])
    return True


def _change_text(email: EmailMessage, change: Callable[[str], str]) -> bool:
    """Change an email's plain text, and let its HTML say the same. Returns whether it changed."""
    plain, page = email.get_body(("plain",)), email.get_body(("html",))
    old = plain.get_content().replace("\r\n", "\n") if plain else ""
    if plain is None or (text := change(old)) == old:
        return False
    plain.set_content(text, cte="quoted-printable")
    if page is not None:
        html = f'<div style="white-space: pre-wrap">{escape(text)}</div>'
        page.set_content(html, "html", cte="quoted-printable")
    return True


def _cut_after_footer(text: str) -> str:
    reply, mark, rest = text.rpartition(FOOTER_MARK)
    return reply + mark + rest.partition("\n\n")[0]


def _list_stored(connection: Connection, *which: ColumnElement[bool]) -> list[str]:
    return list(connection.scalars(select(_c.id).where(_c.data.is_not(None), *which).order_by(_c.id)))


def _read_email(connection: Connection, id: str) -> tuple[EmailMessage, Iterator[bytes] | None]:
    """The email without its files, and apart from it any files that its own row holds."""
    data, files = split_files(get_email(connection, id, with_files=False).data)
    return message_from_bytes(data, policy=_POLICY), files


def _store_email(
    connection: Connection, id: str, email: EmailMessage, files: Iterator[bytes] | None, **values: Any
) -> None:
    unpack_emails(connection, _c.id == id)
    raw = spool(insert_files(email.as_bytes(), files)) if files else email.as_bytes()
    # Not if somebody else has erased all of it meanwhile.
    this = (_c.id == id) & func.length(_c.data).is_not(None)
    connection.execute(update(outgoing_emails).where(this).values(data=b"", **values))
    write_blob(connection, _c.data, this, len(raw), iterate_pieces(raw))
