"""Says in sentences why each period, outage and ticket has earned a credit or not, for the command and the
console."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from garant.client.billing.credits import CreditResponse
from garant.client.status.verdicts import EarnedCredit, OutageVerdict, PeriodVerdict, TicketVerdict, Verdicts
from shared.figures import month_wording
from shared.figures.event_wording import word_credit
from shared.figures.month_wording import name_period
from shared.figures.names import Names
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


def word_verdicts(found: Verdicts, names: Names, booked: Booked) -> WordedVerdicts:
    locale, totals = names.locale, Counter[str]()
    for credit in list_credits(found):
        totals[credit.currency] += credit.total
    sections = [
        (
            f"{name_period(one.period, locale)} · {one.figures.subscription}",
            [_word_period(one, names, booked), *_word_outages(one, names, booked)],
        )
        for one in found.periods
    ]
    if found.months and not found.periods:
        sections.append((locale.text("why_uptime"), [Finding("", [locale.text("why_no_subscription")])]))
    shown, more = _choose(found.tickets, lambda one: one.response.outcome in ("late", "missed"))
    tickets = [_word_ticket(one, names, booked) for one in shown]
    if more or not tickets:
        tickets.append(Finding("", [locale.text("why_more_tickets" if more else "why_no_tickets", n=more)]))
    sections.append((locale.text("why_responses"), tickets))
    amounts = locale.listing([names.money(total, currency) for currency, total in sorted(totals.items())])
    is_open = any(one.reason == "open" for one in found.periods)
    is_open |= any(one.reason in ("waiting", "unanswered") for one in found.tickets)
    key = f"why_{'credited' if totals else 'no_credit'}{'_so_far' if is_open else ''}"
    return WordedVerdicts(locale.text(key, amount=amounts), sections)


def _choose[T](
    items: Sequence[T], weight: Callable[[T], int], most: int = _SHOWN_MOST
) -> tuple[list[T], int]:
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


def _word_outages(period: PeriodVerdict, names: Names, booked: Booked) -> Iterator[Finding]:
    locale = names.locale
    outages, more = _choose(period.outages, lambda one: one.ends_at - one.starts_at)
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
    for one in outage.discounts:
        said = " · ".join(filter(None, (one.text, one.author and names.person(one.author))))
        values = {"time": locale.duration(one.ms), "rule": locale.duration(one.rule_ms)}
        yield locale.text(f"why_part_{one.reason}", **values) + (f" ({said})" if said else "")
    if outage.in_maintenance_ms:
        yield locale.text("why_despite_maintenance", time=locale.duration(outage.in_maintenance_ms))
    for credit in outage.credits:
        yield from _word_credit(credit, names, booked)
    if outage.longer_than_ms is not None and outage.counted_ms and not outage.credits:
        whole_ms = outage.counted_ms + sum(one.ms for one in outage.discounts if one.reason == "other_period")
        is_short = whole_ms <= outage.longer_than_ms and not outage.is_ongoing
        key = "why_no_own_credit" if is_short else "why_own_credit_later"
        yield locale.text(key, time=locale.duration(outage.longer_than_ms))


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
    if response.responded_at is not None:
        is_late = response.outcome == "late" and ticket.late_by_ms
        key = f"why_late_{'always' if ticket.around_the_clock else 'hours'}" if is_late else "why_answered"
        late = locale.duration(ticket.late_by_ms)
        lines.append(locale.text(key, time=names.time(response.responded_at), late=late))
    elif response.outcome == "missed":
        lines.append(locale.text("why_not_answered"))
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
        "why_credit" if credit.total else "why_no_credit", amount=names.money(credit.total, currency)
    )
    if credit.limit:
        earned, limit = (names.money(one, currency) for one in (credit.earned, credit.limit_amount))
        yield locale.text(f"why_{credit.limit}", earned=earned, limit=limit)
    for other, total in credit.used_by.items():
        yield locale.text(
            "why_cap_used", amount=names.money(total, currency), credit=word_credit(other, names)
        )
    if credit.total and (entry := booked.get(credit.credit)):
        if entry.invoices:
            yield locale.text("why_deducted_on", invoices=locale.listing(entry.invoices))
        if entry.decline_reason:
            yield locale.text(
                "why_declined", amount=locale.money(entry.declined, currency), reason=entry.decline_reason
            )
        elif entry.status != "deducted" or not entry.invoices:
            status = "held" if entry.awaits_approval else entry.status
            yield locale.text(f"why_billing_{status}")
        if entry.claim_until and entry.status in ("claimable", "expired"):
            yield locale.text("why_claim_until", day=locale.short_day(entry.claim_until))
