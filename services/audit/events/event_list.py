"""Lists the history of an account, a subscription, a target or a ticket from the replica's event index.

The history of an account or a subscription includes the terms, and what happened to each target while the
customer had it. Results belong to customers, so a target's history has only inputs.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import date, timedelta
from functools import partial
from heapq import merge
from operator import itemgetter
from typing import Any, Literal, NamedTuple, get_args

from msgspec import json

from garant import events
from garant.client.status.events import ListedEvent
from garant.errors import InvalidRequest, NotFound
from garant.time import parse_instant
from services.audit.replay.replica import AccountIds, JournalReplica
from services.sla.checkpoints.event_index import INPUT, TERMS, IndexedEvent, decode_indexed
from services.sla.late_facts.service_times import extend_times
from services.sla.projections.engine.history import History
from services.sla.projections.measures.timeline import NEVER
from shared.calendar import day_start
from shared.terms.credit_periods import period_dates, split_credit_id

type Kind = Literal["account", "subscription", "target", "ticket"]
type Fields = dict[str, Any]
type _Test = Callable[[IndexedEvent, Fields], bool]
type _Place = tuple[int, ...]
"""An event's place in a list: the time of recording, the partition, the offset and the index."""

_UNLISTED = events.ProbeEvent | events.TargetsObserved | events.TargetObserved
_TYPES = [
    one.__name__
    for one in get_args(events.Event | events.EmittedEvent)
    if not issubclass(one, _UNLISTED | events.ClockAdvanced | events.RulesCorrected)
]
_TIME_FIELDS = "month", "period", "effective_on", "starts_on", "ends_on", "at", "received_at", "due_at"
_ADVICE = {
    "account": "`garant customer list` has the accounts",
    "subscription": "`garant subscription list` has their ids",
    "target": "`garant target list` has their ids",
    "ticket": "`garant ticket list` has their ids",
}


class Selection(NamedTuple):
    """Which events to list. An event is selected if it was recorded from `first` to `last`, or is about a
    time in that range. Both are an instant, a local date or a month. Each of `types` is a part of a type's
    name, in any case. `after` is from `name_cursor`."""

    kind: Kind
    name: str
    first: str | None = None
    last: str | None = None
    types: tuple[str, ...] = ()
    after: str = ""
    newest_first: bool = False


class _Stream(NamedTuple):
    """The events that are filed under one name, of which those that `concerns` accepts are wanted."""

    partition: int
    items: list[bytes]
    concerns: _Test = lambda *_: True


def list_events(replica: JournalReplica, selection: Selection) -> tuple[str, Iterator[ListedEvent]]:
    """Returns the terms' time zone, and the selected events in the journal's order or its reverse. Raises
    InvalidRequest, NotFound and Unavailable."""
    types = _match_types(selection.types)
    with replica.reading() as histories:
        streams = list(_find_streams(replica, list(histories.values()), selection.kind, selection.name))
        if not any(one.items for one in streams):
            advice = _ADVICE[selection.kind]
            raise NotFound(f"the journal knows no {selection.kind} {selection.name}; {advice}")
        zone = histories[streams[0].partition].terms.zone
    try:
        since = _read_span(selection.first, zone)[0] if selection.first else -NEVER
        until = _read_span(selection.last, zone)[1] if selection.last else NEVER
    except ValueError, OverflowError:
        raise InvalidRequest("write a time like 2027-01-31T14:00:00Z, 2027-01-31 or 2027-01") from None
    if until <= since:
        raise InvalidRequest("the range of times ends before it begins; swap its ends")

    def is_selected(one: IndexedEvent, fields: Fields) -> bool:
        is_rejected = one.rejection is not None and events.EventRejected.__name__ in types
        if types and not is_rejected and str(fields.get("type")) not in types:
            return False
        return _is_within(one, fields, [(since, until)], zone)

    read = (_read(one, selection, is_selected) for one in streams)
    return zone, map(itemgetter(1), merge(*read, key=itemgetter(0), reverse=selection.newest_first))


def _match_types(parts: tuple[str, ...]) -> set[str]:
    found = {part: [one for one in _TYPES if part.casefold() in one.casefold()] for part in parts}
    if unknown := [part for part, types in found.items() if not types]:
        raise InvalidRequest(f"no listed event has the type {unknown[0]!r}; use one of {', '.join(_TYPES)}")
    return {one for types in found.values() for one in types}


def _find_streams(
    replica: JournalReplica, histories: list[History], kind: Kind, name: str
) -> Iterator[_Stream]:
    if kind == "target":  # every partition has all events of all targets
        for history in histories[:1]:
            (items,) = replica.read_events(history.partition, [f"target/{name}"]).values()
            yield _Stream(history.partition, items)
        return
    account = name if kind == "account" else replica.find_account(kind, name)
    if account is None:
        return
    owned = replica.ids_of(account)  # empty if all of the account's events were rejected
    for history in (one for one in histories if one.partition in owned or not owned):
        (items,) = replica.read_events(history.partition, [f"account/{account}"]).values()
        yield _Stream(history.partition, items, _concerning(history, owned, kind, name))
    subscriptions = [
        history.subscriptions[one]
        for history in histories
        if history.partition in owned
        for one in owned[history.partition].subscriptions
        if kind == "account" or (kind, one) == ("subscription", name)
    ]
    if subscriptions:
        history = next(one for one in histories if one.partition in owned)
        times, zone = extend_times({}, 0, subscriptions, history.terms), history.terms.zone
        filed = replica.read_events(history.partition, [TERMS, *(f"target/{one}" for one in times)])
        yield _Stream(history.partition, filed[TERMS])
        for target, spans in times.items():
            yield _Stream(
                history.partition, filed[f"target/{target}"], partial(_is_within, spans=spans, zone=zone)
            )


def _concerning(history: History, owned: Mapping[int, AccountIds], kind: Kind, name: str) -> _Test:
    """Returns a test of whether an event of an account concerns its subscription or ticket `name`."""
    if kind == "account":
        return lambda *_: True
    if kind == "ticket":
        return lambda _, fields: name in (fields.get("ticket"), fields.get("merged_into"), _ticket_of(fields))
    own = owned[history.partition].tickets
    tickets = {one for one in own if history.tickets[one].subscription == name}
    return lambda _, fields: fields.get("subscription") == name or str(fields.get("ticket")) in tickets


def _ticket_of(credit: Fields) -> str | None:
    return split_credit_id(str(credit.get("credit")))[2] if credit.get("cause") == "response" else None


def _is_within(one: IndexedEvent, fields: Fields, spans: list[tuple[int, int]], zone: str) -> bool:
    """Whether the event was recorded in one of `spans`, or is about a time in one of them."""
    if any(start <= one.recorded_at < end for start, end in spans):
        return True
    with suppress(ValueError, TypeError, OverflowError):  # a rejected event may have any values
        begins, ends = _read_times(fields, zone)
        return any(begins < end and start < ends for start, end in spans)
    return False


def _read_times(fields: Fields, zone: str) -> tuple[int, int]:
    """Returns the start and the end (ms) of the time that an event is about. Raises ValueError without
    one."""
    for start, end in ("starts_at", "ends_at"), ("from", "until"):
        if start in fields:
            return parse_instant(fields[start]), parse_instant(fields.get(end, ""))
    return _read_span(next(filter(None, map(fields.get, _TIME_FIELDS)), ""), zone)


def _read_span(text: str, zone: str) -> tuple[int, int]:
    """Returns the start and the end (ms) of an instant, a local date or a period. Raises ValueError."""
    if "T" in text:
        return (at := parse_instant(text)), at + 1
    first, end = period_dates(text) or ((day := date.fromisoformat(text)), day + timedelta(days=1))
    return day_start(first, zone), day_start(end, zone)


def _read(stream: _Stream, selection: Selection, is_selected: _Test) -> Iterator[tuple[_Place, ListedEvent]]:
    def place(one: IndexedEvent) -> _Place:
        return one.recorded_at, stream.partition, one.offset, one.index

    items = stream.items
    if selection.after:
        after = (*map(int, selection.after.split("/")), INPUT)[:4]
        find = bisect_left if selection.newest_first else bisect_right
        cut = find(items, after, key=lambda item: place(decode_indexed(item)))
        items = items[:cut] if selection.newest_first else items[cut:]
    for one in map(decode_indexed, reversed(items) if selection.newest_first else items):
        if stream.concerns(one, fields := json.decode(one.data)) and is_selected(one, fields):
            yield place(one), _describe(stream.partition, one, fields)


def _describe(partition: int, one: IndexedEvent, fields: Fields) -> ListedEvent:
    is_input, source = one.index == INPUT, one.source
    texts = {name: value for name, value in fields.items() if is_input and value and isinstance(value, str)}
    is_state = fields.get("type") == events.TargetStateChanged.__name__ and one.rejection is None
    votes = fields["because"] if is_state else ()
    errors = ", ".join(dict.fromkeys(vote["error"] for vote in votes if vote.get("error")))
    return ListedEvent(
        recorded_at=one.recorded_at,
        position=f"{partition}/{one.offset}" + ("" if is_input else f"/{one.index}"),
        kind="input" if is_input else "result",
        type=str(fields.get("type", "")),
        author=texts.get("author") or one.author,
        producer=one.producer,
        reason=texts.get("reason") or texts.get("cause") or errors or None,
        rejection=one.rejection,
        source=f"{source.topic}/{source.partition}/{source.offset}" if source else None,
        event=fields,
    )
