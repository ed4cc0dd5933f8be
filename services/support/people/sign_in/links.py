"""The links by which contacts and staff sign in: each is emailed on request, lasts an hour and works once.

Anybody can request a link for any address, so rate limits protect mailboxes from floods. Nobody must be
locked out, so the limits apply only while a fresh link exists, and a new request never revokes older links.
"""

from __future__ import annotations

import secrets
from hashlib import sha256
from typing import Any

from sqlalchemy import ColumnElement, Connection, Row, Table, delete, func, insert, select, union, update

from garant.client.support.contacts import Recipient
from garant.time import DAY, HOUR, MINUTE
from services.support.installation.backups.review import are_links_paused
from services.support.installation.profile.store import apply_profile
from services.support.mail.sending.outbox import cancel_waiting, queue_email
from services.support.mail.spool import Raw
from services.support.mail.writing.render_email import render_email
from services.support.mail.writing.write_email import write_email
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails, sign_in_links, staff_links
from shared.security.link_secrets import LINK_SECRET, PURPOSE, new_link_secret

LINK_MS = HOUR
_GOOD_MS = LINK_MS - 10 * MINUTE
"""A link counts as fresh up to this age. An older link may expire before its recipient can use it."""
_PAUSE_MS = MINUTE
_UNUSED_A_DAY = 3
"""The limit on an address's unused links in a day. It applies only while the address has a fresh link."""
_UNUSED_IN_ALL = 200
"""The limit on fresh, unused links of all addresses together. An address with no fresh link is exempt."""
_SEARCHED_BYTES = 2_000_000

_TABLES = (sign_in_links, staff_links)


def digest_of(text: str) -> str:
    """The SHA-256 of a secret or an address."""
    return sha256(text.encode()).hexdigest()


def is_link_due(connection: Connection, table: Table, its_links: ColumnElement[bool], now: int) -> bool:
    """Whether a new link may be sent now. `its_links` selects this requester's earlier links in `table`."""
    if are_links_paused(connection, for_staff=table is staff_links):
        return False
    c = table.c
    unused, newest = connection.execute(
        select(func.count(), func.max(c.created_at)).where(its_links, c.created_at > now - DAY)
    ).one()
    if not unused or now - newest >= _GOOD_MS:
        return True
    if now - newest < _PAUSE_MS or unused >= _UNUSED_A_DAY:
        return False
    in_all = connection.execute(select(func.count()).where(c.created_at > now - _GOOD_MS)).scalar_one()
    return in_all < _UNUSED_IN_ALL


def email_link(
    connection: Connection,
    settings: SupportSettings,
    table: Table,
    row: dict[str, str],
    to: Recipient,
    now: int,
) -> None:
    """Makes a link and queues its email. Every emailed link, to a contact or to staff, is sent here."""
    is_staff, key = table is staff_links, secrets.token_hex(12)
    link = make_link(connection, table, row, settings.console_url if is_staff else settings.portal_url, now)
    values = {"name": to.name, "vendor": apply_profile(connection, settings).vendor, "link": link}
    rendered = render_email("staff-link" if is_staff else PURPOSE, to.language, values, longest_value=1_000)
    # The email has no account, which keeps its bounce off the work list. Otherwise strangers could fill it.
    email = write_email(settings, PURPOSE, key, to, rendered, now)
    queue_email(connection, f"{PURPOSE}/{key}", PURPOSE, email, contact=to.contact)


def make_link(connection: Connection, table: Table, row: dict[str, str], site_url: str, now: int) -> str:
    """Stores a new link with the values of `row`, and returns its URL."""
    _forget_old_links(connection, table, now)
    secret = new_link_secret()
    connection.execute(insert(table).values(**row, digest=digest_of(secret), created_at=now, revoked=False))
    # Browsers send what follows # to no server, so the secret is in no access log and no Referer.
    return f"{site_url}/sign-in/link#{secret}"


def _forget_old_links(connection: Connection, table: Table, now: int) -> None:
    """Deletes links older than a day, and cancels the waiting emails whose links have expired."""
    connection.execute(delete(table).where(table.c.created_at <= now - DAY))
    expired = outgoing_emails.c.purpose == PURPOSE, outgoing_emails.c.created_at <= now - LINK_MS
    cancel_waiting(connection, *expired, data=None, reason="its link has expired")


def use_link(connection: Connection, secret: str, now: int, table: Table = sign_in_links) -> Row[Any] | None:
    """Deletes the link and returns its row; None where it is unknown, used, revoked or expired."""
    usable = (table.c.digest == digest_of(secret)) & _works_at(table, now)
    return connection.execute(delete(table).where(usable).returning(table)).one_or_none()


def _works_at(table: Table, now: int) -> ColumnElement[bool]:
    return ~table.c.revoked & (table.c.created_at > now - LINK_MS)


def find_quoted_links(connection: Connection, raw: Raw, text: str, now: int) -> list[str]:
    """The digests of the valid sign-in links that a received email contains in its `raw` bytes or `text`."""
    unfolded = raw[:_SEARCHED_BYTES].decode("latin-1").replace("=\r\n", "").replace("=\n", "")
    digests = [digest_of(one) for one in dict.fromkeys(LINK_SECRET.findall(f"{text} {unfolded}"))][:500]
    working = (select(one.c.digest).where(one.c.digest.in_(digests), _works_at(one, now)) for one in _TABLES)
    return list(connection.scalars(union(*working))) if digests else []


def revoke_unemailed_links(connection: Connection, digests: list[str]) -> None:
    """Revokes those of the links that would start a full session in any browser."""
    chosen = update(staff_links).where(staff_links.c.digest.in_(digests))
    connection.execute(chosen.filter_by(browser_digest=None).values(revoked=True))


def revoke_links(connection: Connection, digests: list[str]) -> None:
    """Revokes sign-in links. They still count towards the limit on unused links. Otherwise each bounce, which
    revokes the link that it quotes, would allow another email."""
    for table in _TABLES:
        connection.execute(update(table).where(table.c.digest.in_(digests)).values(revoked=True))
