"""Stores incidents as staff open, update, resolve, edit and withdraw them. Only staff see the authors,
because the page speaks for the vendor."""

from __future__ import annotations

import secrets
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from msgspec import convert, to_builtins
from sqlalchemy import Connection, Row, insert, or_, select, update

from garant.choices import LANGUAGES
from garant.client.status.incidents import Status
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.time import MINUTE
from services.status.page.content.config import PageConfig
from services.status.page.content.model import (
    Incident,
    OutageChoice,
    PostMortem,
    Scope,
    Texts,
    Update,
    in_every_language,
)
from services.status.page.content.scope import complete_incident, note_removals
from services.status.runtime.idempotency import digest_request, find_repeated
from services.status.tables import incident_updates, incidents
from shared.database import Clock, lock_name
from shared.locales.locale import read_translations
from shared.requests.status.page import ChosenOutage, NewIncident, NewPostMortem, NewUpdate

_CLOCK_SLACK_MS = 5 * MINUTE
"""How far a caller's clock may be ahead of ours."""
_ID_LETTERS = "abcdefghjkmnpqrstuvwxyz23456789"
_ID_LENGTH = 12


def open_incident(
    connection: Connection, new: NewIncident, public: Collection[str], clock: Clock, key: str | None = None
) -> tuple[Incident, bool]:
    """Opens an incident. Returns the incident and whether it is new, which is False for a repeated key.

    Raises InvalidRequest for a component that is not in `public` or a time in the future, and Conflict if the
    key was used for another request.
    """
    digest = digest_request(new)
    if (known := find_repeated(connection, incident_updates, key, digest)) is not None:
        return find_incident(connection, known.incident), False
    check_components(new.components, public)
    at, incident = _check_time(new.at, clock), new_id()
    connection.execute(
        insert(incidents).values(
            incident=incident,
            title=in_every_language(new.title),
            impact=new.impact,
            components=new.components,
            opened_at=at,
            resolved_at=at if new.status == "resolved" else None,
            targets=new.targets,
            is_private=bool(new.targets and not new.components),
            outage_choices=_to_json([_read_choice(outage, clock()) for outage in new.outages]),
        )
    )
    _insert_update(connection, incident, at, new.status, new, key, digest)
    return find_incident(connection, incident), True


def update_incident(
    connection: Connection,
    incident: str,
    new: NewUpdate,
    public: Collection[str],
    clock: Clock,
    key: str | None = None,
) -> tuple[Incident, bool]:
    """Adds an update, and returns the incident and whether the update is new. Any status but `resolved`
    reopens a resolved incident. An update without a status keeps the status that applied at its time.

    Raises the errors of `open_incident`, NotFound, and Conflict if the incident is withdrawn or resolved
    twice.
    """
    digest, found = digest_request(new, incident), _lock_incident(connection, incident)
    if find_repeated(connection, incident_updates, key, digest) is not None:
        return found, False
    if found.withdrawn_at is not None:
        raise Conflict(f"incident {incident} is withdrawn; reinstate it first, or open a new one")
    if found.is_private and (new.components or new.targets == ()):
        # Its earlier updates were written for a few customers, so it must never reach the public page.
        raise InvalidRequest("components: a private incident has targets only; open a new one for the page")
    updated = found.with_components(new.components)
    targets = found.targets if new.targets is None else new.targets
    # An incident without components would read as affecting everything.
    if targets and not updated.all_components and not found.is_private:
        raise InvalidRequest(
            "components: a public incident with targets needs a component; or open a private one"
        )
    check_components([one for one in new.components or () if one not in found.all_components], public)
    at = _check_time(new.at, clock)
    if at < found.opened_at:
        raise InvalidRequest("at: an update cannot be earlier than its incident")
    if new.status == "resolved" and found.resolved_at is not None:
        raise Conflict(f"incident {incident} is already resolved; omit the status, or open a new one")
    before = next(one for one in found.updates if one.at <= at)
    status = new.status or before.status
    statuses = sorted(
        [*((one.at, one.status) for one in reversed(found.updates)), (at, status)], key=lambda s: s[0]
    )
    values: dict[str, Any] = {"resolved_at": _resolved_at(statuses)}
    values |= {"former_components": updated.former_components, "general_audiences": updated.general_audiences}
    values |= new.model_dump(include={"impact", "components", "targets"}, exclude_none=True)
    _insert_update(connection, incident, at, status, new, key, digest)
    return _change(connection, incident, **values), True


def keep_scope(
    connection: Connection, incident: str, config: PageConfig, removed: Mapping[str, int]
) -> Incident:
    """Adds the incident's new components to its scope, as `config` has them, and its targets that were
    `removed` (ms). Raises NotFound."""
    found = _lock_incident(connection, incident)
    return _change(connection, incident, scope=_to_json(find_scope(found, config, removed)))


def find_scope(incident: Incident, config: PageConfig, removed: Mapping[str, int]) -> Scope:
    """The scope that `keep_scope` would store."""
    chosen = [choice for choice in incident.outage_choices if choice.included]
    since = min([incident.opened_at, *(choice.starts_at for choice in chosen)])
    targets = [*incident.targets, *(choice.target for choice in chosen)]
    return note_removals(complete_incident(config, incident), targets, removed, since)


def edit_title(connection: Connection, incident: str, title: Texts, now: int) -> Incident:
    """Replaces the title in all languages. Raises NotFound."""
    found, title = _lock_incident(connection, incident), in_every_language(title)
    return found if title == found.title else _change(connection, incident, title=title, edited_at=now)


def edit_update(connection: Connection, incident: str, id: str, text: Texts, now: int) -> Incident:
    """Replaces the text of an update in all languages. Raises NotFound."""
    texts = {one.id: one.text for one in _lock_incident(connection, incident).updates}
    if id not in texts:
        raise NotFound(f"incident {incident} has no update {id}; `garant incident show` lists them")
    if (text := in_every_language(text)) != texts[id]:
        edit = update(incident_updates).where(incident_updates.c.id == id)
        connection.execute(edit.values(text=text, edited_at=now))
    return find_incident(connection, incident)


def set_withdrawal(connection: Connection, incident: str, at: int | None) -> Incident:
    """Hides the incident from everybody but staff, or shows it again if `at` is None. Raises NotFound."""
    found = _lock_incident(connection, incident)
    return _change(connection, incident, withdrawn_at=at and (found.withdrawn_at or at))


def write_post_mortem(connection: Connection, incident: str, new: NewPostMortem, clock: Clock) -> Incident:
    """Stores or edits the incident's post-mortem. A new post-mortem also adds an ordinary update, so that
    feeds, webhooks and emails announce it. Raises what `update_incident` raises."""
    earlier, text = _lock_incident(connection, incident).post_mortem, in_every_language(new.text)
    if earlier is None:
        page_texts = partial(read_translations, "services.status.page.rendering", "translations")
        sentence = {language: page_texts(language)["post_mortem_news"] for language in LANGUAGES}
        written = PostMortem(text, now := clock())
        news = NewUpdate.model_validate(new.model_dump() | {"text": sentence})
        update_incident(connection, incident, news, (), lambda: now)
    else:
        written = earlier if text == earlier.text else PostMortem(text, earlier.at, clock())
    return _change(connection, incident, post_mortem=_to_json(written))


def choose_outage(connection: Connection, incident: str, outage: ChosenOutage, now: int) -> Incident:
    """Links a target's outages to the incident, or unlinks them. Raises NotFound and InvalidRequest."""
    found = _lock_incident(connection, incident)
    if found.is_private and outage.target not in found.targets:
        raise InvalidRequest(f"target: the incident is private; first add {outage.target} with an update")
    choices = (*found.outage_choices, _read_choice(outage, now))
    return _change(connection, incident, outage_choices=_to_json(choices))


def _read_choice(outage: ChosenOutage, now: int) -> OutageChoice:
    if not outage.starts_at < (ends_at := min(outage.ends_at or now, now)):
        raise InvalidRequest("starts_at: an outage starts in the past, and before its end")
    return OutageChoice(outage.target, outage.starts_at, ends_at, outage.included)


def _to_json(value: object) -> Any:
    return to_builtins(value, enc_hook=int)  # msgspec refuses an `Instant`, although it is an int


def _lock_incident(connection: Connection, incident: str) -> Incident:
    lock_name(connection, f"incident/{incident}")
    return find_incident(connection, incident)


def _change(connection: Connection, incident: str, **values: Any) -> Incident:
    connection.execute(update(incidents).where(incidents.c.incident == incident).values(**values))
    return find_incident(connection, incident)


def find_incident(connection: Connection, incident: str) -> Incident:
    """One incident with all its updates. Raises NotFound."""
    rows = connection.execute(select(incidents).where(incidents.c.incident == incident)).all()
    if not rows:
        raise NotFound(f"no incident {incident}; `garant incident list --all` lists them")
    return _with_updates(connection, rows)[0]


def all_incidents_since(connection: Connection, since_ms: int) -> tuple[Incident, ...]:
    """The incidents that are open, or were opened or resolved at `since_ms` or later, including private and
    withdrawn ones; the newest first."""
    c = incidents.c
    recent = or_(c.resolved_at.is_(None), c.resolved_at >= since_ms, c.opened_at >= since_ms)
    rows = connection.execute(select(incidents).where(recent).order_by(c.opened_at.desc(), c.incident)).all()
    return _with_updates(connection, rows)


def read_authors(connection: Connection, incidents: Iterable[Incident]) -> dict[str, str | None]:
    """Who wrote each update of `incidents`, by the update's id."""
    c = incident_updates.c
    written = select(c.id, c.author).where(c.incident.in_([one.id for one in incidents]))
    return {row.id: row.author for row in connection.execute(written)}


def _with_updates(connection: Connection, rows: Sequence[Row[Any]]) -> tuple[Incident, ...]:
    updates: dict[str, list[Update]] = {row.incident: [] for row in rows}
    c = incident_updates.c
    found = select(incident_updates).where(c.incident.in_(updates)).order_by(c.at.desc(), c.number.desc())
    for row in connection.execute(found):
        notifies = row.notify_subscribers, row.notify_customers
        updates[row.incident].append(Update(row.id, row.at, row.status, row.text, row.edited_at, *notifies))
    return tuple(
        Incident(
            row.incident,
            row.title,
            row.impact,
            tuple(row.components),
            row.opened_at,
            row.resolved_at,
            tuple(updates[row.incident]),
            row.edited_at,
            convert(row.post_mortem, PostMortem | None),
            tuple(row.targets or ()),
            convert(row.outage_choices or (), tuple[OutageChoice, ...]),
            row.is_private,
            row.withdrawn_at,
            tuple(row.former_components or ()),
            _read_general_audiences(row),
            convert(row.scope or {}, Scope),
        )
        for row in rows
    )


def _read_general_audiences(row: Row[Any]) -> tuple[str, ...]:
    if row.general_audiences is None and row.former_components and not row.components:
        return "subscribers", "customers"  # 0.5.0 told everybody once the last component was taken off
    return tuple(row.general_audiences or ())


def _insert_update(
    connection: Connection,
    incident: str,
    at: int,
    status: Status,
    request: NewIncident | NewUpdate,
    key: str | None,
    digest: str,
) -> None:
    connection.execute(
        insert(incident_updates).values(
            id=new_id(),
            incident=incident,
            at=at,
            status=status,
            text=in_every_language(request.text),
            idempotency_key=key,
            request_digest=digest,
            notify_subscribers=request.notify_subscribers,
            notify_customers=request.notify_customers,
        )
    )


def _resolved_at(statuses: Sequence[tuple[int, Status]]) -> int | None:
    """When the incident was resolved (ms), or None if it is open. `statuses` are in order of time."""
    since = None
    for at, status in statuses:
        since = (since or at) if status == "resolved" else None
    return since


def check_components(components: Collection[str], public: Collection[str]) -> None:
    if unknown := [one for one in components if one not in public]:
        names = ", ".join(public) or "none"
        raise InvalidRequest(f"components: not on the page: {', '.join(unknown)}; choose from: {names}")


def _check_time(at: int | None, clock: Clock) -> int:
    now = clock()
    if at is not None and at > now + _CLOCK_SLACK_MS:
        raise InvalidRequest("at: this time is in the future")
    return now if at is None else at


def new_id() -> str:
    """An id that nobody can guess."""
    return "".join(secrets.choice(_ID_LETTERS) for _ in range(_ID_LENGTH))
