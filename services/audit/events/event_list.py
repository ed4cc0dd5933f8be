"""Lists the history of an account, a subscription, a target or a ticket from the replica's event index.

The history of an account or a subscription includes the terms, and what happened to each target while the
customer had it. Results belong to customers, so a target's history has only inputs.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from heapq import merge
from operator import itemgetter
from typing import Any, NamedTuple, get_args

from msgspec import json

from garant import events
from garant.client.status.events import ListedEvent, SubjectKind
from garant.errors import InvalidRequest, NotFound
from services.audit.events.event_times import EventTimes, Fields, Spans, read_span
from services.audit.replay.replica import AccountIds, JournalReplica
from services.sla.checkpoints.event_index import INPUT, TERMS, IndexedEvent, decode_indexed
from services.sla.late_facts.service_times import extend_times
from services.sla.projections.engine.history import History
from services.sla.projections.measures.timeline import NEVER, Timeline
from shared.terms.credit_periods import split_credit_id

type _Test = Callable[[IndexedEvent, Fields], bool]
type _Place = tuple[int, ...]
"""An event's place in a list: the time of recording, the partition, the offset and the index."""

_UNLISTED = events.ProbeEvent | events.TargetsObserved | events.TargetObserved
_TYPES = [
    one.__name__
    for one in get_args(events.Event | events.EmittedEvent)
    if not issubclass(one, _UNLISTED | events.ClockAdvanced | events.RulesCorrected)
]
_DEEPEST = 20
"""From this depth on, a record's values are given as JSON text. Other programs may nest them without end."""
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

    kind: SubjectKind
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
    times: EventTimes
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
        since = read_span(selection.first, zone)[0] if selection.first else -NEVER
        until = read_span(selection.last, zone)[1] if selection.last else NEVER
    except ValueError:
        raise InvalidRequest("write a time like 2027-01-31T14:00:00Z, 2027-01-31 or 2027-01") from None
    if until <= since:
        raise InvalidRequest("the range of times ends before it begins; swap its ends")

    def is_selected(stream: _Stream, one: IndexedEvent, fields: Fields) -> bool:
        is_rejected = one.rejection is not None and events.EventRejected.__name__ in types
        if types and not is_rejected and str(fields.get("type")) not in types:
            return False
        return stream.concerns(one, fields) and stream.times.is_within([(since, until)], one, fields)

    read = (_read(one, selection, partial(is_selected, one)) for one in streams)
    return zone, map(itemgetter(1), merge(*read, key=itemgetter(0), reverse=selection.newest_first))


def _match_types(parts: tuple[str, ...]) -> set[str]:
    found = {part: [one for one in _TYPES if part.casefold() in one.casefold()] for part in parts}
    if unknown := [part for part, types in found.items() if not types]:
        raise InvalidRequest(f"no listed event has the type {unknown[0]!r}; use one of {', '.join(_TYPES)}")
    return {one for types in found.values() for one in types}


def _find_streams(
    replica: JournalReplica, histories: list[History], kind: SubjectKind, name: str
) -> Iterator[_Stream]:
    def read(history: History, filed: str, concerns: _Test = lambda *_: True) -> _Stream:
        items = replica.read_events(history.partition, [filed])[filed]
        return _Stream(history.partition, items, EventTimes(history.terms.zone), concerns)

    if kind == "target":  # every partition has all events of all targets
        for history in histories[:1]:
            yield from _read_targets(replica, history, {name: [(-NEVER, NEVER)]})
        return
    if kind == "ticket":
        yield from (read(history, f"ticket/{name}") for history in histories)
    if (account := name if kind == "account" else replica.find_account(kind, name)) is None:
        return
    owned = replica.ids_of(account)  # empty if all of the account's events were rejected
    histories = [one for one in histories if one.partition in owned or not owned]
    yield from (read(one, f"account/{account}", _concerning(one, owned, kind, name)) for one in histories)
    subscriptions = {
        one: history.subscriptions[one]
        for history in (histories if owned else ())
        for one in owned[history.partition].subscriptions
        if kind == "account" or (kind, one) == ("subscription", name)
    }
    if subscriptions:
        yield read(first := histories[0], TERMS)
        wanted = extend_times({}, 0, subscriptions.values(), first.terms)
        yield from _read_targets(replica, first, wanted, set(subscriptions))


def _read_targets(
    replica: JournalReplica, history: History, wanted: dict[str, Spans], subscriptions: set[str] | None = None
) -> Iterator[_Stream]:
    """Yields the events of each target that concern the times at which it is `wanted`, and `subscriptions`
    if they are given."""
    filed = replica.read_events(history.partition, [f"target/{one}" for one in wanted])
    for (target, spans), its in zip(wanted.items(), filed.values(), strict=True):
        items = its if subscriptions is None else _omit_other_exclusions(its, subscriptions)
        times = EventTimes(history.terms.zone, items, (history.targets.get(target) or Timeline()).changed_at)
        yield _Stream(history.partition, items, times, partial(times.is_within, spans))


def _omit_other_exclusions(items: list[bytes], subscriptions: set[str]) -> list[bytes]:
    """Leaves out the events of each exclusion that has never applied to any of `subscriptions`."""
    exclusion_of, applied = {}, set()
    for item in items:
        if b'"exclusion"' in item and "exclusion" in (fields := json.decode(decode_indexed(item).data)):
            exclusion_of[item], only = str(fields["exclusion"]), fields.get("subscriptions")
            if "starts_at" in fields and (not isinstance(only, list) or subscriptions & set(map(str, only))):
                applied.add(exclusion_of[item])
    return [item for item in items if item not in exclusion_of or exclusion_of[item] in applied]


def _concerning(history: History, owned: Mapping[int, AccountIds], kind: SubjectKind, name: str) -> _Test:
    """Returns a test of whether an event of an account concerns its subscription or ticket `name`. A ticket's
    rejected events are filed apart."""
    if kind == "account":
        return lambda *_: True
    if kind == "ticket":
        return lambda one, fields: (
            one.rejection is None
            and name in (fields.get("ticket"), fields.get("merged_into"), _ticket_of(fields))
        )
    own = owned[history.partition].tickets
    tickets = {one for one in own if history.tickets[one].subscription == name}
    return lambda _, fields: fields.get("subscription") == name or str(fields.get("ticket")) in tickets


def _ticket_of(credit: Fields) -> str | None:
    return split_credit_id(str(credit.get("credit")))[2] if credit.get("cause") == "response" else None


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
        if is_selected(one, fields := json.decode(one.data)):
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
        event=_flatten(fields, _DEEPEST)
        if one.data.count(b"[") + one.data.count(b"{") > _DEEPEST
        else fields,
    )


def _flatten(value: Any, depth: int) -> Any:
    if not depth:
        return json.encode(value).decode()
    if isinstance(value, dict):
        return {name: _flatten(one, depth - 1) for name, one in value.items()}
    return [_flatten(one, depth - 1) for one in value] if isinstance(value, list) else value
