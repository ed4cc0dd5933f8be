"""Records a story in the SLA projection, event by event, and returns the events that it emits.

Instants are local times in Zurich ("2026-11-20 10:00"), or ms. In the usual story, subscription S-1 of
account A-1 costs CHF 1,200.00 a year from 1 November 2026 (a term of 365 days, CHF 3.2877 a day) and depends
on the target "app".
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date, datetime
from decimal import Decimal
from typing import Any
from zoneinfo import ZoneInfo

from msgspec.structs import replace

from garant import events
from garant.events import EmittedEvent, Source
from garant.events.codec import encode, encode_entry
from garant.money import format_amount, parse_amount
from garant.terms import BUILT_IN, Maintenance, Terms
from garant.time import Instant, format_instant
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection

HOUR = 3_600_000
ZURICH = ZoneInfo("Europe/Zurich")
When = str | int


def instant(when: When) -> Instant:
    """The instant of a local time such as "2026-11-20 10:00" or "2026-11-20 10:00:00.001"."""
    if isinstance(when, int):
        return Instant(when)
    moment = datetime.fromisoformat(when).replace(tzinfo=ZURICH)
    return Instant(int(moment.replace(microsecond=0).timestamp()) * 1000 + moment.microsecond // 1000)


class Story:
    """A journal that is written. Each method returns the events that its entries cause."""

    def __init__(self, history: History | None = None) -> None:
        self.projection = SlaProjection(history or History())
        self.now = 0
        self.entries: list[bytes] = []
        self.emitted: list[EmittedEvent] = []
        self.emitted_bytes: list[bytes] = []

    def at(self, when: When) -> Story:
        """From here on events are recorded at `when`, or at the time of the last one if that is later."""
        self.now = max(self.now, instant(when))
        return self

    def record(self, *recorded: events.Event | bytes, source: Source | None = None) -> list[EmittedEvent]:
        """Records events now."""
        emitted: list[tuple[EmittedEvent, bytes]] = []
        for event in recorded:
            data = event if isinstance(event, bytes) else encode(event)
            self.entries.append(encode_entry(self.now, data, source))
            emitted += self.projection.apply(len(self.entries) - 1, self.entries[-1])
        self.emitted += [event for event, _ in emitted]
        self.emitted_bytes += [data for _, data in emitted]
        return [event for event, _ in emitted]

    def pass_time(self, until: When) -> list[EmittedEvent]:
        """Nothing happens until `until`."""
        return self.at(until).record(events.ClockAdvanced())

    def observe(
        self, since: When, until: When, *outages: tuple[When, When], target: str = "app"
    ) -> list[EmittedEvent]:
        """A target is observed from `since` to `until`, and up except for `outages`.

        Each change is confirmed after two minutes.
        """
        emitted = self.at(since).record(state(since, "up", target))
        for start, end in outages:
            emitted += self.at(instant(start) + 120_000).record(state(start, "down", target))
            if instant(end) < instant(until):
                emitted += self.at(instant(end) + 120_000).record(state(end, "up", target))
        return emitted + self.at(until).record(observed(until, target))


def november(*outages: tuple[When, When], terms: Terms | None = None, price: str = "1200.00") -> Story:
    """The usual story, observed in all of November 2026: 720 hours, of which 3 h 36 min may be down."""
    story = Story().at("2026-11-01 00:00")
    if terms is not None:
        story.record(published(terms, "t", "2026-01-01"))
    story.record(started(price=price))
    story.observe("2026-11-01 00:00", "2026-12-01 00:00", *outages)
    return story


def close_month(story: Story, when: When = "2026-12-01 06:00") -> list[EmittedEvent]:
    """The events at the close of November."""
    return story.pass_time(when)


def lasting(start: When, ms: int) -> tuple[Instant, Instant]:
    """An outage from `start` that lasts `ms`."""
    return instant(start), Instant(instant(start) + ms)


def started(
    subscription: str = "S-1",
    account: str = "A-1",
    targets: Iterable[str] = ("app",),
    price: str = "1200.00",
    term: Any = "year",
    starts_on: str = "2026-11-01",
) -> events.SubscriptionStarted:
    return events.start_event_type(term)(
        account,
        subscription,
        "cloud",
        tuple(targets),
        parse_amount(price),
        "CHF",
        term,
        date.fromisoformat(starts_on),
        "fr",
    )


def changed(effective_on: str, subscription: str = "S-1", account: str = "A-1", **of: Any) -> events.Event:
    """`price` is a text, `targets` a tuple."""
    if "price" in of:
        of["price"] = parse_amount(of["price"])
    return events.SubscriptionChanged(account, subscription, date.fromisoformat(effective_on), **of)


def cancelled(ends_on: str | None, subscription: str = "S-1", account: str = "A-1") -> events.Event:
    """None withdraws the cancellation."""
    return events.SubscriptionCancelled(
        account, subscription, None if ends_on is None else date.fromisoformat(ends_on)
    )


def state(at: When, now: Any, target: str = "app") -> events.TargetStateChanged:
    return events.TargetStateChanged(target, instant(at), now, instant(at), ())


def observed(through: When, target: str = "app") -> events.TargetObserved:
    return events.TargetObserved(target, instant(through))


def corrected(
    starts_at: When, ends_at: When, now: Any, at: When = "2026-12-10 09:00", target: str = "app"
) -> events.DowntimeCorrected:
    return events.DowntimeCorrected(
        target, instant(starts_at), instant(ends_at), now, "checked by hand", "staff-7", instant(at)
    )


def in_batch(*corrections: events.DowntimeCorrected, name: str = "B-1") -> list[events.DowntimeCorrected]:
    """The corrections as an import publishes them."""
    batch = events.ImportBatch(name, len(corrections))
    return [replace(one, imported=True, batch=batch) for one in corrections]


def announced(
    starts_at: When,
    ends_at: When,
    announced_at: When = "2026-11-01 00:00",
    name: str = "M-1",
    target: str = "app",
) -> events.MaintenanceAnnounced:
    return events.MaintenanceAnnounced(
        target, name, instant(starts_at), instant(ends_at), instant(announced_at)
    )


def maintenance_cancelled(at: When, name: str = "M-1", target: str = "app") -> events.MaintenanceCancelled:
    return events.MaintenanceCancelled(target, name, instant(at))


def published(
    terms: Terms, version: str = "t", effective_on: str = "2026-01-01", major: bool = False
) -> events.TermsPublished:
    return events.TermsPublished(version, date.fromisoformat(effective_on), major, terms)


def terms_with(
    *,
    excluded: bool = False,
    notice_hours: int = 48,
    zone: str = "Europe/Zurich",
    target_percent: str = "99.5",
    uptime_credit: Any = None,
    outage_credit: Any = None,
    longer_than_hours: int = 24,
    **uptime: int,
) -> Terms:
    """The built-in terms with these changes; `uptime`: close_after_hours, bridge_hours."""
    return replace(
        BUILT_IN,
        zone=zone,
        uptime=replace(
            BUILT_IN.uptime,
            maintenance=Maintenance(excluded, notice_hours),
            target_percent=Decimal(target_percent),
            credit=uptime_credit or BUILT_IN.uptime.credit,
            **uptime,
        ),
        outage=replace(
            BUILT_IN.outage,
            longer_than_hours=longer_than_hours,
            credit=outage_credit or BUILT_IN.outage.credit,
        ),
    )


def months(emitted: Iterable[EmittedEvent]) -> list[events.MonthClosed]:
    return [event for event in emitted if isinstance(event, events.MonthClosed)]


def without_quota(emitted: Iterable[EmittedEvent]) -> list[EmittedEvent]:
    """Without the events about the quota of a subscription year."""
    return [event for event in emitted if not isinstance(event, events.QuotaOpened | events.QuotaChanged)]


def granted(emitted: Iterable[EmittedEvent]) -> list[events.CreditGranted]:
    return [event for event in emitted if isinstance(event, events.CreditGranted)]


def credits(emitted: Iterable[EmittedEvent]) -> list[tuple[str, str, str]]:
    """(the credit, the difference, the total) of each revision."""
    return [
        (short_name(event), format_amount(event.amount), format_amount(event.total))
        for event in granted(emitted)
    ]


def short_name(credit: events.CreditGranted) -> str:
    """ "uptime/2026-11", or "outage/" and the local time at which the outage began."""
    assert credit.credit == f"{credit.subscription}/{credit.cause}/{credit.period}"
    if credit.cause == "uptime":
        return f"uptime/{credit.period}"
    moment = datetime.fromisoformat(credit.period).astimezone(ZURICH)
    assert format_instant(instant(moment.replace(tzinfo=None).isoformat())) == credit.period
    return f"outage/{moment:%Y-%m-%d %H:%M}"


def reasons(emitted: Iterable[EmittedEvent]) -> list[str]:
    """Why events were rejected."""
    return [event.reason for event in emitted if isinstance(event, events.EventRejected)]


def totals(emitted: Iterable[EmittedEvent]) -> dict[str, str]:
    """The last total of each credit that is not zero."""
    last = {event.credit: event.total for event in granted(emitted)}
    return {credit: format_amount(total) for credit, total in last.items() if total}
