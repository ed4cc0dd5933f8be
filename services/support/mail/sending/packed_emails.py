"""Packs (compresses) the emails that were sent or cancelled, and reads them back byte for byte (ADR 35).

Emails with the same purpose and language form a series. One email, the base, is compressed by itself. The
following emails, its dependants, store only their difference from the base. Dependants are unpacked before
their base is erased or changed, and are packed again later. Packing and unpacking share one lock, so that no
email gets a base that is being erased.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator, Sequence
from typing import Any

import structlog
from sqlalchemy import ColumnElement, Connection, Engine, Row, and_, func, select, text, update
from sqlalchemy.engine import result_tuple
from sqlalchemy.exc import DBAPIError
from zstandard import ZstdError

from services.support.mail.sending.compress_email import compress_email, decompress_email
from services.support.mail.sending.shared_files import add_files
from services.support.mail.spool import spool_once
from services.support.tables import TO_BE_PACKED, outgoing_emails, shared_files
from shared.database import lock_name, read_transaction, write_transaction
from shared.database.blobs import read_blob, unless_large
from shared.database.queues import is_not_set_aside, setting_aside

log = structlog.get_logger()

MOST_DEPENDANTS = 99
"""The most emails compressed against one base. More would save space, but slow down erasing a base."""
NO_DATA = dict.fromkeys(("data", "packed", "base", "series"))
"""The column values for an UPDATE that erases an email's text, whether compressed or not."""
_MOST_GROWTH = 15
"""A base gets no more dependants once they total this many times its size. That happens soon after a change
of logo or layout, which makes every difference large."""
_CHECK_EVERY_S = 10.0
_QUEUE = "support.packing"
_LOCK = "packed emails"
_LANGUAGE = re.compile(rb'<html lang=3D"([a-z]{2})')

_c, _bases = outgoing_emails.c, outgoing_emails.alias("bases")
_OTHERS = [one for one in _c if one is not _c.data]
_WITH_BASE = select(
    *_OTHERS,
    unless_large(_c.data).label("small"),
    func.length(_c.data).label("size"),
    select(_bases.c.packed).where(_bases.c.id == _c.base).scalar_subquery().label("packed_base"),
    select(shared_files.c.listed).where(shared_files.c.digest == _c.files).scalar_subquery().label("listed"),
)
"""Selects an email with its base. A single statement sees both rows at the same instant."""
_make_row = result_tuple([*(one.name for one in _OTHERS), "data", "listed"])
_NEXT = (
    select(_c.id, _c.purpose, _c.data).where(text(TO_BE_PACKED)).order_by(_c.state, _c.purpose, _c.created_at)
)


def read_emails(
    connection: Connection, *which: ColumnElement[bool], with_files: bool = True
) -> Iterator[Row[Any]]:
    """Rows of `outgoing_emails`, the oldest first, with the whole email in `data` (see `Raw`) even if it is
    packed. If `with_files` is false, `data` lacks the email's shared files, which `listed` still lists."""
    query = _WITH_BASE.where(*which).order_by(_c.created_at, _c.id)
    with connection.execute(query.execution_options(yield_per=2)) as rows:
        for row in rows:
            data: Any = row.small if row.packed is None else decompress_email(row.packed, row.packed_base)
            if data is None and row.size is not None:
                with read_blob(connection, _c.data, _c.id == row.id) as pieces:
                    data = spool_once((row.message_id, row.size), pieces)
            if with_files and row.files:
                data = add_files(connection, row.files, data[:])
            yield _make_row([*row[: len(_OTHERS)], data, row.listed])


async def pack_emails(engine: Engine) -> None:
    """A background task that compresses sent and cancelled emails. It works at most half of the time."""
    loop = asyncio.get_running_loop()
    while True:
        began = loop.time()
        try:
            is_busy = await asyncio.to_thread(pack_next_email, engine)
        except DBAPIError as error:  # emails are safe as they are
            log.warning("support.packing.waiting", kind=type(error).__name__)
            is_busy = False
        await asyncio.sleep(loop.time() - began if is_busy else _CHECK_EVERY_S)


def pack_next_email(engine: Engine) -> bool:
    """Packs one email. Returns False if no email needs packing, or if the email or its base changed
    meanwhile. That can happen because compression runs outside any transaction, so that it blocks nobody."""
    with read_transaction(engine) as connection:
        email = connection.execute(_NEXT.where(is_not_set_aside(_QUEUE, _c.id)).limit(1)).first()
    if email is None:
        return False
    with setting_aside(_QUEUE, email.id):
        return _pack(engine, email)
    return True


def _pack(engine: Engine, email: Row[Any, Any, Any]) -> bool:
    with read_transaction(engine) as connection:
        language = _LANGUAGE.search(email.data)
        series = f"{email.purpose}/{language[1].decode() if language else ''}"
        last = connection.execute(select(_c.id, _c.packed).where(_c.series == series).limit(1)).first()
        base_id, base = last if last and _has_room(connection, *last) else (None, None)
    try:
        packed = compress_email(email.data, base)
    except ZstdError:  # a damaged base must not hold up all later emails
        log.error("support.packing.damaged", email=base_id)
        packed, base_id, base = compress_email(email.data), None, None
    if decompress_email(packed, base) != email.data:
        raise ZstdError("the email does not come back as it was")
    as_read = [and_(_c.id == email.id, _c.data == email.data, text(TO_BE_PACKED))]
    if last:
        as_read.append(and_(_c.id == last.id, _c.packed == last.packed, _c.series == series))
    with write_transaction(engine) as connection:
        lock_name(connection, _LOCK)
        # Skip locked rows: the transaction that locked a row may be waiting for our lock.
        for row in as_read:
            if not connection.scalar(select(_c.id).where(row).with_for_update(skip_locked=True)):
                return False
        if last and not base:
            connection.execute(update(outgoing_emails).where(_c.id == last.id).values(series=None))
        values = {"data": b"", "packed": packed, "base": base_id, "series": None if base else series}
        connection.execute(update(outgoing_emails).where(_c.id == email.id).values(values))
    return True


def _has_room(connection: Connection, base: str, packed: bytes) -> bool:
    sizes = connection.scalars(select(func.length(_c.packed)).where(_c.base == base)).all()
    return len(sizes) < MOST_DEPENDANTS and sum(sizes) < _MOST_GROWTH * len(packed)


def unpack_emails(connection: Connection, *which: ColumnElement[bool]) -> None:
    """Decompresses the selected emails back into the `data` column, so that they can be changed and sent."""
    lock_name(connection, _LOCK)
    # List them only once: a bounce may make more emails match meanwhile.
    for id in _list_packed(connection, *which):
        unpack_dependants(connection, _c.id == id)
        _unpack(connection, id)


def unpack_dependants(connection: Connection, *which: ColumnElement[bool]) -> None:
    """Unpacks the emails that are compressed against the selected emails, so that the selected emails can be
    erased in the same transaction. Call this before changing any of the selected rows."""
    lock_name(connection, _LOCK)
    for id in _list_packed(connection, _c.base.in_(select(_c.id).where(*which).correlate(None))):
        _unpack(connection, id)


def _list_packed(connection: Connection, *which: ColumnElement[bool]) -> Sequence[str]:
    return connection.scalars(select(_c.id).where(_c.packed.is_not(None), *which)).all()


def _unpack(connection: Connection, id: str) -> None:
    (email,) = read_emails(connection, _c.id == id, with_files=False)
    connection.execute(update(outgoing_emails).where(_c.id == id).values(NO_DATA | {"data": email.data}))
