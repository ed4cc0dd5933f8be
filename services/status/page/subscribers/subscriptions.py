"""Subscriptions by email: requested with a form, confirmed within 48 hours, ended with one click.

An email address is personal data. It is stored in only two tables and never logged. It is deleted as soon as
its owner unsubscribes or fails to confirm, and the support service, which has the emails, is asked to erase
it too. Only a keyed hash of a former subscriber's address is kept, so that no import or restore brings the
person back. Addresses that differ only in case are one subscriber.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Collection, Mapping, Sequence
from hashlib import sha256
from typing import Any

from msgspec import Struct
from sqlalchemy import Connection, Row, String, cast, delete, func, insert, select, update

from garant.choices import Language
from garant.client.status.subscribers import ImportedSubscribers, SkippedSubscriber, SkipReason, Subscriber
from garant.email_address import domain_of, mailbox_key
from garant.time import DAY, HOUR, Instant, format_instant
from services.status.page.subscribers.notifications import CONFIRM_WITHIN_MS
from services.status.page.subscribers.subscriber_file import SubscriberTable
from services.status.tables import (
    FORMER_SUBSCRIBERS,
    former_links,
    hash_keys,
    notifications,
    subscribers,
    subscription_requests,
)
from shared.database import Clock, insert_missing, lock_name
from shared.database.address_hashes import load_hasher
from shared.database.long_lists import select_in

_ERASE_AGAIN_MS = HOUR
"""The delay before support is asked a second time to erase an address. An email may be on its way to support
while its recipient unsubscribes."""
_LOCK = "subscriber imports"
"""The lock for adding or deleting subscribers. The unique index alone would admit two spellings."""


class Limits(Struct, frozen=True):
    """Rate limits for subscription requests. `per_mailbox` is per day, however the address is spelled.
    `per_domain` is per day, and counts only unconfirmed requests. `in_all` and `per_source` are per hour."""

    per_mailbox: int = 3
    per_domain: int = 100
    in_all: int = 1_000
    per_source: int = 20


LIMITS = Limits()


class TooManyRequests(Exception):
    """A rate limit on subscription requests was reached, so no confirmation email is sent."""


def request_subscription(
    connection: Connection,
    address: str,
    language: Language,
    components: Sequence[str] | None,
    make_body: Callable[[str], dict[str, Any]],
    limits: Limits,
    clock: Clock,
) -> None:
    """Queues a confirmation email to the normalised `address`. `make_body` builds the email from the token.

    The caller learns neither whether the address is subscribed nor whether its mailbox has reached its limit.
    Raises TooManyRequests if the overall limit or the limit of the address's domain is reached.
    """
    now, c = clock(), subscription_requests.c
    in_last_hour = select(func.count()).select_from(subscription_requests).where(c.requested_at > now - HOUR)
    if connection.execute(in_last_hour).scalar_one() >= limits.in_all:
        raise TooManyRequests
    domain = domain_of(address)
    lock_name(connection, f"domain {_digest(domain)}")
    at_domain = c.address.endswith(f"@{domain}", autoescape=True)
    today = connection.execute(
        select(c.address, c.subscriber).where(at_domain, c.requested_at > now - DAY)
    ).all()
    if sum(one.subscriber is None for one in today) >= limits.per_domain:
        raise TooManyRequests
    if sum(mailbox_key(one.address) == mailbox_key(address) for one in today) >= limits.per_mailbox:
        return
    request, token = f"a{secrets.token_hex(16)}", secrets.token_urlsafe(32)
    connection.execute(
        insert(subscription_requests).values(
            request=request,
            token_digest=_digest(token),
            address=address,
            language=language,
            components=components,
            requested_at=now,
        )
    )
    confirmation: dict[str, Any] = {"id": f"confirm/{request}", "purpose": "confirm", "recipient": request}
    confirmation |= {"body": make_body(token), "due_at": now}
    connection.execute(insert(notifications).values(confirmation))


def confirm_subscription(connection: Connection, token: str, clock: Clock) -> bool:
    """Turns the token's request into a subscription, once. An existing subscriber gets the new language and
    components. Returns False if the token is unknown or has expired."""
    now, c = clock(), subscribers.c
    request = find_request(connection, token, now)
    if request is None:
        return False
    lock_name(connection, _LOCK)
    request = find_request(connection, token, now)  # read it again under the lock
    if request is None:
        return False
    if request.subscriber is None:
        choice = {"language": request.language, "components": request.components, "signed_up_at": now}
        spellings = select(c.subscriber).where(func.lower(c.address) == request.address.lower())
        if subscriber := connection.scalar(spellings.order_by(c.address != request.address).limit(1)):
            chosen = update(subscribers).filter_by(subscriber=subscriber)
            connection.execute(chosen.values(address=request.address, **choice))
        else:
            new = _new_subscriber(request.address, now) | choice
            connection.execute(insert(subscribers).values(new))
            subscriber = new["subscriber"]
        address_digest = load_hasher(connection, hash_keys)(request.address)
        earlier = update(former_links).filter_by(address_digest=address_digest)
        connection.execute(earlier.values(successor=subscriber))
        confirmed = update(subscription_requests).where(subscription_requests.c.request == request.request)
        connection.execute(confirmed.values(subscriber=subscriber))
        FORMER_SUBSCRIBERS.cancel(connection, [request.address], now)
    return True


def _new_subscriber(address: str, now: Instant) -> dict[str, Any]:
    ids = {"subscriber": f"s{secrets.token_hex(16)}", "unsubscribe_token": secrets.token_urlsafe(32)}
    return {"address": address, "confirmed_at": now, **ids}


def find_request(connection: Connection, token: str, now: Instant) -> Row[Any] | None:
    """Returns the subscription request for a confirmation token, or None if it is unknown or expired."""
    c = subscription_requests.c
    valid = (c.token_digest == _digest(token)) & (c.requested_at > now - CONFIRM_WITHIN_MS)
    return connection.execute(select(subscription_requests).where(valid)).one_or_none()


def find_link_owner(connection: Connection, token: str) -> str | None:
    """Returns the id of the latest subscriber whom an unsubscribe link stands for, who may have left. Returns
    None if the token is unknown."""
    c = former_links.c
    current = select(subscribers.c.subscriber).filter_by(unsubscribe_token=token)
    former = select(func.coalesce(c.successor, c.subscriber)).where(c.token_digest == _digest(token))
    subscriber: str | None = connection.scalar(current.union_all(former))
    return subscriber


def unsubscribe(
    connection: Connection, now: Instant, subscriber: str, *, has_opted_out: bool = False
) -> bool:
    """Deletes a subscriber, and returns whether there was one. If the person `has_opted_out` with their link,
    support also stops the incident emails that the same address gets as a customer's contact."""
    address = connection.scalar(select(subscribers.c.address).filter_by(subscriber=subscriber))
    if address is None:
        return False
    _forget_address(connection, address, now)
    if has_opted_out:
        theirs = notifications.c.recipient.in_(_add_predecessors(connection, [subscriber]))
        first_order = update(notifications).where(theirs).filter_by(due_at=now)
        connection.execute(first_order.values(body={"opted_out": True}, due_at=0))  # before any waiting email
    return True


def apply_opt_outs(connection: Connection, opt_outs: Mapping[str, int], now: Instant) -> None:
    """Unsubscribes the contacts who have opted out and not signed up since, and keeps imports from adding
    them. `opt_outs` has the time (ms) for each address, which is in lower case."""
    lock_name(connection, _LOCK)
    c, staying = subscribers.c, set[str]()
    for row in select_in(connection, select(c.address, c.signed_up_at), func.lower(c.address), opt_outs):
        if (row.signed_up_at or 0) <= opt_outs[row.address.lower()]:
            _forget_address(connection, row.address, now)
        else:
            staying.add(row.address.lower())
    known = FORMER_SUBSCRIBERS.find(connection, opt_outs)
    FORMER_SUBSCRIBERS.add(connection, opt_outs.keys() - staying - known.keys(), now)


def forget_former_subscribers(connection: Connection, left: Mapping[str, int], now: Instant) -> None:
    """Deletes the subscribers and requests that a database restore brought back after the person had left.
    `left` maps the hashes of addresses to the times of leaving (see `Leavers.find`)."""
    lock_name(connection, _LOCK)
    s, r = subscribers.c, subscription_requests.c
    latest = dict(connection.execute(select(r.address, r.requested_at).order_by(r.requested_at)).all())
    latest.update(connection.execute(select(s.address, func.coalesce(s.signed_up_at, 0))).all())
    for address, left_at in FORMER_SUBSCRIBERS.find(connection, latest, among=left).items():
        if latest[address] < left_at:
            _forget_address(connection, address, now)


def erase_addresses(connection: Connection, addresses: Sequence[str], now: Instant) -> int:
    """Deletes the subscribers and requests with these addresses, ignoring case, and returns how many."""
    return sum(_forget_address(connection, address, now) for address in addresses)


def _forget_address(connection: Connection, address: str, now: Instant) -> int:
    """Deletes an address's subscribers and requests, in any case, and returns how many. Only hashes stay."""
    lock_name(connection, _LOCK)
    FORMER_SUBSCRIBERS.add(connection, [address], now)
    ended, requests = (
        connection.execute(
            delete(one).where(func.lower(one.c.address) == address.lower()).returning(one)
        ).all()
        for one in (subscribers, subscription_requests)
    )
    same = {"address_digest": load_hasher(connection, hash_keys)(address)}
    links = [
        same | {"subscriber": row.subscriber, "token_digest": _digest(row.unsubscribe_token)} for row in ended
    ]
    insert_missing(connection, former_links, links)
    removed = [row.subscriber for row in ended] + [row.request for row in requests]
    _queue_erasure(connection, _add_predecessors(connection, removed), now)
    return len(removed)


def _add_predecessors(connection: Connection, ids: Collection[str]) -> list[str]:
    """Returns `ids` and these subscribers' former ids, under which support may have filed emails too."""
    c = former_links.c
    return [*ids, *connection.scalars(select(c.subscriber).where(c.successor.in_(ids)))]


def import_subscribers(
    connection: Connection, table: SubscriberTable, language: Language, dry_run: bool, now: Instant
) -> ImportedSubscribers:
    """Subscribes the rows that are neither current nor former subscribers. They get news from `now` on."""
    lock_name(connection, _LOCK)
    known = set(connection.scalars(select(func.lower(subscribers.c.address))))
    former = FORMER_SUBSCRIBERS.find(connection, (row.address.lower() for row in table.rows))
    new: dict[str, dict[str, Any]] = {}
    skipped = list(table.skipped)
    for row in table.rows:
        if (address := row.address.lower()) in known:
            continue
        if address in new or address in former:
            reason: SkipReason = "repeated" if address in new else "left"
            skipped.append(SkippedSubscriber(line=row.line, address=row.address, reason=reason, detail=""))
            if first := new.get(address):  # some files have a row for each component
                chosen = first["components"]
                first["components"] = chosen and row.components and sorted({*chosen, *row.components})
            continue
        choice = {"language": row.language or language, "components": row.components}
        new[address] = _new_subscriber(row.address, now) | choice | {"subscribed_at": row.subscribed_at}
    if not dry_run:
        insert_missing(connection, subscribers, list(new.values()), unique=["address"])
    return ImportedSubscribers(
        added=len(new),
        known=sum(row.address.lower() in known for row in table.rows),
        skipped=sorted(skipped, key=lambda row: row.line),
        language=language,
        unknown_components=sorted(table.unknown_components),
        ignored_columns=list(table.ignored_columns),
        still_subscribed=sorted(known & {row.address.lower() for row in skipped if row.reason == "inactive"}),
    )


def find_subscribers(
    connection: Connection, search: str = "", after: str = "", limit: int | None = None
) -> list[Subscriber]:
    """Lists subscribers whose address contains `search`, the newest first. `after` is a paging cursor."""
    c = subscribers.c
    position = (cast(c.confirmed_at, String) + c.subscriber).label("position")
    query = select(subscribers, position).where(c.address.icontains(search, autoescape=True))
    rows = connection.execute(
        (query.where(position < after) if after else query).order_by(position.desc()).limit(limit)
    )
    return [
        Subscriber(**{**row._mapping, "subscribed_at": format_instant(row.subscribed_at or row.confirmed_at)})
        for row in rows
    ]


def delete_unconfirmed(connection: Connection, now: Instant) -> int:
    """Deletes subscription requests that are 48 hours old, and returns how many. Subscribers are not
    affected."""
    c = subscription_requests.c
    old = delete(subscription_requests).where(c.requested_at <= now - CONFIRM_WITHIN_MS)
    removed = list(connection.execute(old.returning(c.request)).scalars())
    _queue_erasure(connection, removed, now)
    return len(removed)


def _queue_erasure(connection: Connection, recipients: Sequence[str], now: Instant) -> None:
    """Queues orders for support to erase these recipients' data, and drops their other queued
    notifications."""
    connection.execute(delete(notifications).where(notifications.c.recipient.in_(recipients)))
    rows = [
        {"id": f"erase/{one}/{number}", "purpose": "erase", "recipient": one, "due_at": due_at}
        for one in recipients
        for number, due_at in enumerate((now, now + _ERASE_AGAIN_MS))
    ]
    insert_missing(connection, notifications, rows)


def list_subscribers(connection: Connection) -> list[Any]:
    """Returns all confirmed subscribers, without their addresses."""
    c = subscribers.c
    return list(
        connection.execute(select(c.subscriber, c.language, c.components, c.confirmed_at, c.signed_up_at))
    )


def read_languages(connection: Connection, addresses: Collection[str]) -> dict[str, Language]:
    """Maps those of the lower-case `addresses` that are subscribed to the subscription's language."""
    address = func.lower(subscribers.c.address)
    rows = select_in(connection, select(address, subscribers.c.language), address, addresses)
    return {row[0]: row.language for row in rows}


def _digest(text: str) -> str:
    return sha256(text.encode("utf-8", "replace")).hexdigest()
