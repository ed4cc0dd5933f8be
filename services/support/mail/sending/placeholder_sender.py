"""Put the real support address into unsent emails that were written before that address was configured."""

from __future__ import annotations

import binascii
import re

from sqlalchemy import Connection, LargeBinary, func, select, update

from services.support.mail.sending.outbox import UNDELIVERED
from services.support.mail.sending.packed_emails import unpack_emails
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails

_PLACEHOLDER: str = SupportSettings.model_fields["address"].default
_SENDER = re.compile(
    rb"(Date: .*\r\nFrom:(?:.|\r\n )*?[ <])%b(?=>?\r\nTo:)" % re.escape(_PLACEHOLDER.encode())
)
_SENDER_WITHIN_BYTES = 2_000
_SOFT_BREAK = b"=\r\n"
_IN_TEXT = re.compile(rb"(?:=\r\n)?".join(re.escape(one.encode()) for one in _PLACEHOLDER))
"""Matches the placeholder address in quoted-printable text, which may break a line anywhere. It cannot match
in an attachment, because base64 has no @."""


def replace_placeholder_sender(connection: Connection, address: str) -> None:
    """Replace the default support address with `address`, in the From header and the text of emails that may
    still be sent. Their Message-IDs stay, because replies are matched by them."""
    if address == _PLACEHOLDER:
        return
    c = outgoing_emails.c
    unsent = c.state.in_(("waiting", *UNDELIVERED)) & c.data.is_not(None)
    unpack_emails(connection, unsent)  # those that bounced after they were packed
    beginning = func.substr(c.data, 1, _SENDER_WITHIN_BYTES, type_=LargeBinary)
    for id, head in connection.execute(select(c.id, beginning).where(unsent)).all():
        if _SENDER.match(head):
            this = unsent & (c.id == id)  # another instance may send or erase it meanwhile
            if data := connection.scalar(select(c.data).where(this)):
                connection.execute(update(outgoing_emails).where(this).values(data=_readdress(data, address)))


def _readdress(data: bytes, address: str) -> bytes:
    head, blank, body = data.partition(b"\r\n\r\n")
    quoted = _SOFT_BREAK + binascii.b2a_qp(address.encode()).replace(b"=\n", _SOFT_BREAK) + _SOFT_BREAK
    head = _SENDER.sub(lambda found: found[1] + address.encode(), head, count=1)
    return head + blank + _IN_TEXT.sub(lambda _: quoted, body)
