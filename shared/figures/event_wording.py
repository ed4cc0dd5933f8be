"""Describes each input and result of the journal in a short sentence, for the command and the console.

An event's sentence is the text `event_TYPE`, whose placeholders are the event's fields.
"""

from collections.abc import Iterator
from datetime import date
from typing import Any, NamedTuple

from msgspec import UNSET
from msgspec.structs import asdict

from garant import events
from garant.client.status.events import ListedEvent
from garant.events.codec import Undecodable, decode_emitted_event, decode_event, encode
from garant.money import Amount
from garant.time import Instant, parse_instant
from shared.figures.month_wording import name_period
from shared.figures.names import Names
from shared.locales.durations import format_minutes
from shared.terms.credit_periods import split_credit_id

_NAMED_MOST = 5


class WordedEvent(NamedTuple):
    """An event as text: the ticket, target or subscription that it is about, and what happened."""

    subject: str
    text: str


def word_event(listed: ListedEvent, names: Names) -> WordedEvent:
    """Describes an event. If it was rejected, the text says so, and why."""
    locale, fields = names.locale, listed.event
    try:
        event = (decode_event if listed.kind == "input" else decode_emitted_event)(encode(fields))
        text = " ".join(_word(event, names))
    except Undecodable:
        text = locale.text("event_invalid", type=listed.type)
    if listed.rejection is not None:
        text = locale.text("event_rejected", text=text, reason=listed.rejection)
    if ticket := fields.get("ticket"):
        return WordedEvent(locale.text("event_ticket", ticket=ticket), text)
    if target := fields.get("target"):
        return WordedEvent(names.target(str(target)), text)
    return WordedEvent(str(fields.get("subscription") or ""), text)


def word_credit(credit: str, names: Names) -> str:
    """Says what the credit with this id is for, such as "the uptime in November 2026"."""
    _, cause, name = split_credit_id(credit)
    name = names.time(parse_instant(name)) if cause == "outage" else name
    name = name_period(name, names.locale) if cause == "uptime" else name
    return names.locale.text(f"credit_of_{cause}", name=name)


def _word(event: events.Event | events.EmittedEvent, names: Names) -> Iterator[str]:
    locale = names.locale
    values = {name: _format(name, value, event, names) for name, value in asdict(event).items()}
    key = f"event_{type(event).__name__.removesuffix('V2').removesuffix('V3')}"
    match event:
        case events.TargetStateChanged():
            key += f"_{event.state}"
        case events.DowntimeCorrected(imported=True):
            key += "_imported"
        case events.SubscriptionCancelled(ends_on=None):
            key += "_withdrawn"
        case events.TicketWithdrawn() if event.merged_into or event.void:
            key += "_merged" if event.merged_into else "_void"
        case events.DeadlineLifted():
            key = f"{event.deadline}_lifted"
        case events.MonthClosed(revision=revision) if revision > 1:
            key += "_again"
    yield locale.text(key, **values) if key in locale.translations else f"{type(event).__name__}."
    match event:
        case events.SubscriptionStarted() | events.SubscriptionChanged():
            for name in "price", "targets", "plan", "deployment":
                if (value := getattr(event, name)) is None and isinstance(event, events.SubscriptionChanged):
                    yield from [locale.text("event_no_plan")] * (name == "plan")
                elif value not in (None, UNSET):
                    yield locale.text(f"event_with_{name}", value=values[name])
        case events.DowntimeExcluded() if event.subscriptions:
            yield locale.text("event_only_for", value=values["subscriptions"])
        case events.MonthClosed() if (judged := event.longer or event).met is not None:
            percent = locale.percent(judged.uptime_percent)
            if event.longer:
                yield locale.text(f"event_uptime_of_{event.length}", percent=percent)
            yield locale.text("event_kept" if judged.met else "event_missed")


def _format(name: str, value: Any, event: object, names: Names) -> str:
    locale = names.locale
    match name, value:
        case _, Instant():
            return names.time(value)
        case _, date():
            return locale.short_day(value)
        case _, Amount():
            return names.money(value, getattr(event, "currency", ""))
        case "targets" | "subscriptions", tuple():
            named = [*map(names.target if name == "targets" else str, value[:_NAMED_MOST])]
            return ", ".join(named + ["…"] * (len(value) > _NAMED_MOST)) or "–"
        case "severity", _:
            return names.severity(value)
        case "state" | "kind" | "deployment", str():
            return locale.text(f"{name}_is_{value}")
        case "month", _:
            return name_period(value, locale)
        case "credit", _:
            return word_credit(value, names)
        case "uptime_percent", _:
            return locale.percent(value)
        case _, int() if name.endswith(("minutes", "_ms")):
            return locale.duration(value) if name.endswith("_ms") and value else format_minutes(value)
        case "total" | "failed", int():
            return locale.number(value)
    return str(value)
