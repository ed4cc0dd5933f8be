"""Says in sentences why each period, outage and ticket has earned a credit or not, for the command and the
console."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from garant.client.billing.credits import CreditResponse
from garant.client.status.verdicts import (
    EarnedCredit,
    OutagePart,
    OutageVerdict,
    PeriodVerdict,
    TicketVerdict,
    Verdicts,
)
from shared.figures import month_wording
from shared.figures.event_wording import word_credit
from shared.figures.month_wording import name_period
from shared.figures.names import Names
from shared.terms.credit_periods import read_period
from shared.terms.wording.locale import terms_locale

_SHOWN_MOST = 50
_GAPS_MOST = 5

type Booked = Mapping[str, CreditResponse]
"""Billing's credits by id."""


class Finding(NamedTuple):
    """The sentences about a period's uptime, an outage or a ticket, with the ids of its granted credits."""

    title: str
    lines: list[str]
    credits: Sequence[str] = ()
    ticket: str | None = None


class WordedVerdicts(NamedTuple):
    """The result in one sentence, and the findings under their headings."""

    summary: str
    sections: list[tuple[str, list[Finding]]]


def list_credits(found: Verdicts) -> list[EarnedCredit]:
    """The credits that were granted for the periods, outages and tickets of `found`."""
    of_outages = (credit for period in found.periods for one in period.outages for credit in one.credits)
    every = *(one.credit for one in found.periods), *of_outages, *(one.credit for one in found.tickets)
    return list({one.credit: one for one in every if one and one.total}.values())


def word_verdicts(found: Verdicts, names: Names, booked: Booked, most: int = _SHOWN_MOST) -> WordedVerdicts:
    """Words `found`, with what billing has `booked`. Each list has `most` outages or tickets at most."""
    locale, totals = names.locale, Counter[str]()
    periods = (read_period(one.period) for one in found.periods)
    months = {*found.months, *(f"{month:%Y-%m}" for one in periods if one for month in one.months)}
    credits = list_credits(found)
    elsewhere = [one for one in credits if months and one.month not in months]
    for credit in (one for one in credits if one not in elsewhere):
        totals[credit.currency] += credit.total
    sections = [
        (
            f"{name_period(one.period, locale)} · {one.figures.subscription}",
            [_word_period(one, names, booked), *_word_outages(one, names, booked, most)],
        )
        for one in found.periods
    ]
    if found.months and not found.periods:
        sections.append((locale.text("why_uptime"), [Finding("", [locale.text("why_no_subscription")])]))
    shown, more = _choose(found.tickets, lambda one: one.response.outcome in ("late", "missed"), most)
    tickets = [_word_ticket(one, names, booked) for one in shown]
    if more or not tickets:
        tickets.append(Finding("", [locale.text("why_more_tickets" if more else "why_no_tickets", n=more)]))
    sections.append((locale.text("why_responses"), tickets))
    # A ticket that was entered afterwards can be credited for a moment. Billing does not list such a credit.
    if withdrawn := [one for one in found.withdrawn_credits if one in booked or "/response/" not in one]:
        titles = {
            one: locale.text("why_withdrawn_credit", credit=word_credit(one, names)) for one in withdrawn
        }
        findings = [
            Finding(title, [*_word_booking(booked.get(one), names)], [one]) for one, title in titles.items()
        ]
        sections.append((locale.text("why_withdrawn"), findings))
    amounts = locale.listing([names.money(total, currency) for currency, total in sorted(totals.items())])
    is_open = any(one.reason == "open" for one in found.periods)
    is_open |= any(one.reason in ("waiting", "unanswered") for one in found.tickets)
    key = f"why_{'credited' if totals else 'no_credit'}{'_so_far' if is_open else ''}"
    summary = [locale.text(key, amount=amounts)]
    for one in elsewhere:
        amount, month = names.money(one.total, one.currency), name_period(one.month, locale)
        summary.append(
            locale.text("why_elsewhere", amount=amount, credit=word_credit(one.credit, names), month=month)
        )
    return WordedVerdicts(" ".join(summary), sections)


def _choose[T](items: Sequence[T], weight: Callable[[T], int], most: int) -> tuple[list[T], int]:
    """Returns the `most` heaviest items in their order, and how many others there are."""
    heaviest = sorted(range(len(items)), key=lambda index: -weight(items[index]))[:most]
    return [items[index] for index in sorted(heaviest)], len(items) - len(heaviest)


def _word_period(period: PeriodVerdict, names: Names, booked: Booked) -> Finding:
    locale, language, figures, lines = names.locale, names.language, period.figures, []
    uptime = figures.year or figures.quarter or figures.uptime
    if uptime and uptime.uptime_percent:
        values = {
            "percent": locale.percent(uptime.uptime_percent),
            "promised": locale.percent(uptime.target_percent),
            "down": locale.duration(uptime.down_ms) if uptime.down_ms else "0 min",
            "allowed": locale.duration(period.allowed_ms) if period.allowed_ms > 0 else "0 min",
        }
        verdict = {True: "kept", False: "missed", None: "so_far"}[uptime.met]
        lines.append(locale.text(f"why_uptime_{verdict}", **values))
        if uptime.failed_requests_ms:
            lines.append(locale.text("failed_requests", time=locale.duration(uptime.failed_requests_ms)))
    if figures.by_target:
        targets = {one: names.target(one) for one in figures.by_target}
        lines.append(month_wording.word_deciding_target(figures, targets, language))
    if period.credit:
        lines += _word_credit(period.credit, names, booked)
    else:
        lines.append(locale.text(f"why_period_{period.reason}", time=names.time(period.closes_at)))
    if (cost := figures.exclusion_cost) and cost.credit != cost.credit_without:
        lines.append(month_wording.word_exclusion_cost(figures, language))
    lines.append(month_wording.word_awaited_usage(figures, language))
    title = locale.text("why_uptime_under", terms=figures.terms)
    return Finding(title, [*filter(None, lines)], _granted([period.credit]))


def _word_outages(period: PeriodVerdict, names: Names, booked: Booked, most: int) -> Iterator[Finding]:
    locale = names.locale
    outages, more = _choose(period.outages, lambda one: one.ends_at - one.starts_at, most)
    for one in outages:
        targets = locale.listing([*map(names.target, one.targets)])
        key = "why_outage_ongoing" if one.is_ongoing else "why_outage"
        title = locale.text(key, targets=targets, **_word_span(one.starts_at, one.ends_at, names))
        yield Finding(title, [*_word_outage(one, names, booked)], _granted(one.credits))
    gaps, more_gaps = _choose(period.unmeasured, lambda one: one.ends_at - one.starts_at, _GAPS_MOST)
    lines = [locale.text("why_more_outages", n=more)] if more else []
    lines += (locale.text("why_gap", **_word_span(one.starts_at, one.ends_at, names)) for one in gaps)
    lines += [locale.text("why_more_gaps", n=more_gaps)] if more_gaps else []
    if period.reason != "no_target":
        yield Finding("", [*lines, locale.text("why_no_other_outage" if outages else "why_no_outage")])


def _word_span(start: int, end: int, names: Names) -> dict[str, str]:
    return {"start": names.time(start), "end": names.time(end), "time": names.locale.duration(end - start)}


def _word_outage(outage: OutageVerdict, names: Names, booked: Booked) -> Iterator[str]:
    locale = names.locale
    key = "why_counts_partly" if outage.discounts else "why_counts"
    yield locale.text(key if outage.counted_ms else "why_counts_not", time=locale.duration(outage.counted_ms))
    yield from (_word_part(f"why_part_{one.reason}", one, outage, names) for one in outage.discounts)
    yield from (_word_part("why_added", one, outage, names) for one in outage.additions)
    if outage.over_limit_ms:
        yield locale.text("why_over_limit", time=locale.duration(outage.over_limit_ms))
    if outage.without_notice_ms:
        key = "why_maintenance_counts" if outage.notice_hours is None else "why_short_notice"
        yield locale.text(key, time=locale.duration(outage.without_notice_ms), hours=outage.notice_hours)
    for credit in outage.credits:
        yield from _word_credit(credit, names, booked)
    if outage.longer_than_ms is not None and outage.counted_ms and not outage.credits:
        yield locale.text(f"why_own_{outage.reason}", time=locale.duration(outage.longer_than_ms))


def _word_part(key: str, part: OutagePart, outage: OutageVerdict, names: Names) -> str:
    time = names.locale.duration(part.ms)
    if part.ms == part.ends_at - part.starts_at < outage.ends_at - outage.starts_at:
        time += f" ({names.time(part.starts_at)} – {names.time(part.ends_at)})"
    said = " · ".join(filter(None, (part.text, part.author and names.person(part.author))))
    return names.locale.text(key, time=time, rule=names.locale.duration(part.rule_ms)) + (
        said and f" ({said})"
    )


def _word_ticket(ticket: TicketVerdict, names: Names, booked: Booked) -> Finding:
    locale, response, lines = names.locale, ticket.response, []
    if response.due_at is not None and ticket.promised is None:
        lines.append(locale.text("response_moved", time=names.time(response.due_at)))
    elif response.due_at is not None:
        promised = terms_locale(names.language).allowance(ticket.promised)
        clock = "always" if ticket.around_the_clock else "hours"
        times = {"since": names.time(ticket.counted_from), "due": names.time(response.due_at)}
        lines.append(locale.text(f"why_promised_{clock}", promised=promised, **times))
    lines += month_wording.word_ticket_changes(response.changes, names.language, names.zone, names.severities)
    if response.changes and any(
        one.severity != response.severity for one in response.changes.severities[-1:]
    ):
        lines.append(locale.text("why_deadline_stays", severity=names.severity(response.severity)))
    if response.responded_at is not None:
        is_late = response.outcome == "late" and ticket.late_by_ms
        key = f"why_late_{'always' if ticket.around_the_clock else 'hours'}" if is_late else "why_answered"
        late = locale.duration(ticket.late_by_ms)
        lines.append(locale.text(key, time=names.time(response.responded_at), late=late))
    elif response.outcome == "missed":
        lines.append(
            locale.text("why_withdrawn_late" if ticket.reason == "withdrawn" else "why_not_answered")
        )
    if ticket.withdrawn_at is not None:
        lines.append(locale.text("event_TicketWithdrawn", at=names.time(ticket.withdrawn_at)))
    if response.resolution and response.resolution.outcome != "withdrawn":
        due = names.time(response.resolution.due_at)
        lines.append(locale.text(f"resolved_{response.resolution.outcome}", time=due) + ".")
    if ticket.credit:
        lines += _word_credit(ticket.credit, names, booked)
    else:
        missed, days = ticket.repeated or (0, 0)
        every = locale.duration(ticket.every_ms)
        lines.append(locale.text(f"why_ticket_{ticket.reason}", every=every, missed=missed, days=days))
    values = {"severity": names.severity(response.severity), "time": names.time(response.received_at)}
    title = locale.text("why_ticket", ticket=response.ticket, **values)
    return Finding(title, lines, _granted([ticket.credit]), response.ticket)


def _granted(credits: Sequence[EarnedCredit | None]) -> list[str]:
    return [one.credit for one in credits if one and one.total]


def _word_credit(credit: EarnedCredit, names: Names, booked: Booked) -> Iterator[str]:
    locale, currency = names.locale, credit.currency
    yield locale.text(
        "why_credit" if credit.total else "why_nothing_left", amount=names.money(credit.total, currency)
    )
    if credit.limit:
        earned, limit = (names.money(one, currency) for one in (credit.earned, credit.limit_amount))
        yield locale.text(f"why_{credit.limit}", earned=earned, limit=limit)
    for other, total in credit.used_by.items():
        yield locale.text(
            "why_cap_used", amount=names.money(total, currency), credit=word_credit(other, names)
        )
    if credit.total:
        yield from _word_booking(booked.get(credit.credit), names)


def _word_booking(entry: CreditResponse | None, names: Names) -> Iterator[str]:
    """Says what billing has done with a credit, if that is known."""
    if entry is None:
        return
    locale = names.locale
    if entry.invoices:
        yield locale.text("why_deducted_on", invoices=locale.listing(entry.invoices))
    if entry.decline_reason:
        amount = locale.money(entry.declined, entry.currency)
        yield locale.text("why_declined", amount=amount, reason=entry.decline_reason)
    elif entry.status != "deducted" or (not entry.invoices and entry.granted != "0.00"):
        status = "excess" if entry.open.startswith("-") else "held" if entry.awaits_approval else entry.status
        yield locale.text(
            f"why_billing_{status}", amount=locale.money(entry.open.lstrip("-"), entry.currency)
        )
    if entry.claim_until and entry.status in ("claimable", "expired"):
        yield locale.text("why_claim_until", day=locale.short_day(entry.claim_until))
