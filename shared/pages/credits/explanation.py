"""Builds the explanation on a credit's pages: the calculation, and which targets were down when."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import date
from decimal import Decimal
from fractions import Fraction
from typing import Any, Protocol
from urllib.parse import quote

import msgspec
from msgspec import Struct

from garant.client import STATUS, RequestRefused, ServiceAway
from garant.client.billing.credits import CreditRecordResponse, LedgerEntryResponse
from garant.client.billing.portal import OwnCreditRecord, OwnEntry
from garant.client.status.account_month import AccountMonth
from garant.client.status.explanations import (
    GET_EXPLANATION,
    GET_OWN_EXPLANATION,
    OVER_LIMIT,
    Explanation,
    ExplanationProgress,
    FeeLine,
    TicketLateness,
)
from garant.client.tokens import TokenMissing
from garant.events import Credit, TargetStateChanged
from garant.events.billing import GoodwillRevision
from garant.events.codec import decode_ledger_record
from garant.money import format_amount
from garant.terms import BUILT_IN, BUILT_IN_OUTAGE, BUILT_IN_UPTIME, Terms
from shared.calendar import local_date
from shared.figures.credit_calculation import calculation_steps, earned_amount, format_fraction, word_rate
from shared.figures.settlements import word_settlements
from shared.locales.locale import Locale, read_translations
from shared.locations.monitors import REPORTED_BY
from shared.pages.context import PageContext
from shared.pages.credits.timeline import draw_timeline
from shared.security.tokens import PORTAL_TOKEN
from shared.terms.credit_periods import period_length
from shared.terms.wording.describe import word_promise
from shared.terms.wording.locale import terms_locale

_TIMEOUT_S = 10.0


class SumLine(Struct, frozen=True):
    """A line of a credit's calculation: its label, its formula, and its unrounded amount."""

    what: str
    how: str
    amount: str


class Sum(Struct, frozen=True):
    """The calculation of a credit; `exact` is its total before it is rounded."""

    lines: list[SumLine]
    exact: str
    limits: list[SumLine] = []
    """The lines that apply the minimum or a cap, and so lead from `exact` to the credited amount."""
    is_capped: bool = False


def _read_sum(request: PageContext, credit: Credit, found: Explanation | None) -> Sum:
    calculation = credit.calculation
    days = calculation.get("days")
    lines = []
    for number, step in enumerate(calculation_steps(credit)):
        if calculation.keys() & {"ticket", "dates", "every_ms"}:
            what, how = _describe_occasion(request, credit, number)
        else:
            what, how = _describe_day(request, credit, number) if days else _describe_rule(request, credit)
        lines.append(SumLine(what, how, request.locale.decimal(format_fraction(Fraction(step.exact)))))
    exact = request.locale.decimal(format_fraction(Fraction(calculation.get("exact", "0"))))
    return Sum(lines, exact, list(_read_limits(request, credit, found)), "cap" in calculation)


def _read_limits(request: PageContext, credit: Credit, found: Explanation | None) -> Iterator[SumLine]:
    """Yields the calculation's lines for the minimum and the cap. Signed-in readers get a list of the other
    credits that counted toward the cap. A shared link can be forwarded, so its page shows only their sum."""
    locale, currency = request.locale, credit.currency

    def line(what: str, how: str, amount: str) -> SumLine:
        return SumLine(what, how, locale.money(amount, "").strip())

    if minimum := credit.calculation.get("minimum"):
        what = locale.text("sum_minimum", amount=_format_fee(request, Fraction(minimum), currency))
        yield line(what, "", f"-{earned_amount(credit)}")
    if (cap := credit.calculation.get("cap")) is None:
        return
    what = locale.text(f"sum_cap_{cap['per']}", day=locale.short_day(date.fromisoformat(cap["from"])))
    how = _describe_share(request, cap, currency, cap.get("times"))
    is_mean = "times" in cap and cap["per"] == "12-months"
    yield line(what, locale.text("sum_mean", rate=how) if is_mean else how, cap["limit"])
    if found and found.cap and request.is_signed_in:
        for one in found.cap.used_by:
            name = request.name_credit(one.cause, one.period, one.credit)
            yield line(locale.text("sum_used"), name, format_amount(-one.total))
    elif Fraction(cap["used"]):
        yield line(locale.text("sum_used"), "", f"-{cap['used']}")


def _read_fee(
    request: PageContext, fee: Sequence[FeeLine], currency: str, months: Fraction = Fraction(1)
) -> Sum:
    """Shows how a fee adds up, with a line per range of days. If `months` > 1, adds the average per month."""
    locale, lines = request.locale, []
    for one in fee:
        price = locale.money(format_amount(one.price), currency) + (f" / {one.months}" * (one.months > 1))
        rate = f"{price} × {one.days} / {one.of_days}"
        if one.billed_from is None:
            how = locale.text("fee_of_usage" if one.is_usage else "fee_of_month", rate=rate)
        else:
            how = locale.text("fee_of_billing_period", rate=rate, day=locale.short_day(one.billed_from))
        what = f"{locale.short_day(one.first)} – {locale.short_day(one.last)}"
        lines.append(SumLine(what, how, locale.decimal(format_fraction(Fraction(one.exact)))))
    total = sum((Fraction(one.exact) for one in fee), Fraction(0))
    exact, count, mean = (locale.decimal(format_fraction(one)) for one in (total, months, total / months))
    return Sum(lines, exact, [SumLine(locale.text("fee_mean"), f"{exact} / {count}", mean)] * (months > 1))


def _describe_occasion(request: PageContext, credit: Credit, index: int) -> tuple[str, str]:
    """Returns the label and formula of a credit for a late response, downtime blocks or a day's outage."""
    locale, calculation = request.locale, credit.calculation
    what, times = locale.text("sum_late"), None
    if dates := calculation.get("dates"):
        what = locale.text("credit_for_outage", day=locale.short_day(date.fromisoformat(dates[index])))
    elif every_ms := calculation.get("every_ms"):
        what, times = locale.text("sum_late_every", time=locale.duration(every_ms)), calculation["times"]
        if calculation["rule"] == "blocks":
            lengths = {
                "block": every_ms,
                "time": calculation["in_blocks_ms"],
                "allowed": calculation.get("allowed_ms", 0),
            }
            key = "sum_blocks_beyond" if "allowed_ms" in calculation else "sum_blocks"
            what = locale.text(key, **{name: locale.duration(ms) for name, ms in lengths.items()})
    return what, _describe_share(request, calculation, credit.currency, times)


def _describe_share(request: PageContext, share: dict[str, Any], currency: str, times: str | None) -> str:
    locale = request.locale
    if "fee" in share:
        fee = _format_fee(request, Fraction(share["fee"]), currency)
        how = f"{fee} × {locale.percent(share['percent_of_fee'])}"
    else:
        (day,) = share["days"]
        how = f"{_describe_rate(locale, day, currency)} × {_number(request, share['hours_of_fee'])} / 24"
    return f"{how} × {times}" if times else how


def _describe_rate(locale: Locale, day: dict[str, Any], currency: str) -> str:
    def word(amount: str, days: int, is_usage: bool) -> str:
        key = "sum_usage_rate" if is_usage else "sum_rate"
        return locale.text(key, price=locale.money(amount, currency), days=days)

    return word_rate(day, word)


def _describe_day(request: PageContext, credit: Credit, index: int) -> tuple[str, str]:
    """Returns the label and formula for the part of a credit that is calculated from one day's rate."""
    locale, calculation = request.locale, credit.calculation
    day = calculation["days"][index]
    name = locale.short_day(date.fromisoformat(day["date"]))
    how = _describe_rate(locale, day, credit.currency)
    if "of_ms" in day:
        down, length = locale.duration(day["down_ms"]), locale.duration(day["of_ms"])
        times = f" × {_number(request, calculation['times'])}" if "times" in calculation else ""
        return locale.text("sum_part_of_day", time=down, day=name), f"{how} × {down} / {length}{times}"
    if "hours_of_fee" in calculation:
        hours = _number(request, calculation["hours_of_fee"])
        if calculation["rule"] == "per-day":
            return locale.text("sum_per_day", hours=hours, day=name), f"{how} × {hours} / 24"
        uptime = locale.percent(calculation["uptime_without_longer_cuts_percent"])
        return locale.text("sum_tier_hours", hours=hours, uptime=uptime), f"{how} × {hours} / 24"
    return locale.text(f"sum_started_day_{credit.cause}", n=index + 1, day=name), how


def _number(request: PageContext, value: str) -> str:
    return terms_locale(request.locale.language).number(Decimal(value))


def _describe_rule(request: PageContext, credit: Credit) -> tuple[str, str]:
    """Returns the label and formula of a `tiers` credit. Other rules get the label "Credit no longer due"."""
    locale, calculation = request.locale, credit.calculation
    if calculation["rule"] != "tiers":
        return locale.text("sum_none"), ""
    percent = locale.percent(calculation["percent_of_fee"])
    uptime = locale.percent(calculation["uptime_without_longer_cuts_percent"])
    fee = _format_fee(request, Fraction(calculation["fee"]), credit.currency)
    what = f"sum_tier_{'month' if 'mean_of_months' in calculation else period_length(credit.period)}"
    return locale.text(what, percent=percent, uptime=uptime), f"{fee} × {percent}"


def _format_fee(request: PageContext, fee: Fraction, currency: str) -> str:
    """Formats a fee as money, with four decimals unless it is a whole number of cents."""
    if (hundredths := fee * 100).denominator == 1:
        return request.locale.money(format_amount(int(hundredths)), currency)
    return f"{currency} {request.locale.decimal(format_fraction(fee))}"


def _quote_promise(request: PageContext, found: Explanation) -> str:
    """The promise behind the credit, as the SLA page words it. Empty if the terms no longer make it."""
    locale, cause = request.locale, found.credit.cause
    if found.terms == BUILT_IN:  # the built-in terms have a published page with its own wording
        percent = locale.percent(str(BUILT_IN_UPTIME.target_percent))
        return locale.text(f"promise_{cause}", percent=percent, hours=BUILT_IN_OUTAGE.longer_than_hours)
    return " ".join(word_promise(cause, found.terms, locale.language)).strip()


def _word_ticket(request: PageContext, ticket: TicketLateness, terms: Terms) -> tuple[str, str]:
    """Returns the ticket's severity and its promised time, as the SLA page words them."""
    locale = terms_locale(request.locale.language).with_severities(terms.severities, "en")
    return locale.severity_names[ticket.severity], locale.allowance(ticket.promised_time)


def read_last_revision(record: CreditRecordResponse | OwnCreditRecord) -> Credit:
    """The event that granted the credit, or last changed it."""
    return decode_ledger_record(msgspec.json.encode(record.event))


def _list_reporters(found: Explanation) -> list[tuple[str, str]]:
    """The location and the product of each monitor that voted for the downtime. A confirmed period stores no
    votes, so the votes are also read from the state changes."""
    changes = [one.event for one in found.changes if isinstance(one.event, TargetStateChanged)]
    reasons = [one.because for one in changes] + [period.because for period in found.target_periods]
    votes = ((vote.location, vote.error or "") for because in reasons for vote in because)
    return sorted(
        {(at, error.removeprefix(REPORTED_BY)) for at, error in votes if error.startswith(REPORTED_BY)}
    )


class _MonthReader(Protocol):
    def __call__(self, month: str, /) -> AccountMonth | None: ...


def _is_right_under_review(found: Explanation | None, read_month: _MonthReader) -> bool:
    if not (found and found.figures and found.figures.may_terminate):
        return False
    month = read_month(f"{local_date(found.ends_at - 1, found.zone):%Y-%m}")
    rights = {figures.subscription: figures.termination for figures in month.subscriptions} if month else {}
    return (right := rights.get(found.credit.subscription)) is not None and right.is_under_review


def _fetch_explanation(event: Credit, for_portal: bool, after: int, wait: bool) -> ExplanationProgress:
    """A refusal becomes the answer's `problem`. While the service is away, the page goes on polling."""
    status = STATUS._replace(timeout_s=_TIMEOUT_S, token=PORTAL_TOKEN if for_portal else None)
    query: dict[str, Any] = {"revision": event.revision, "after": after, "wait": wait}
    try:
        if for_portal:
            return status.call(GET_OWN_EXPLANATION, event.account, event.credit, **query)
        return status.call(GET_EXPLANATION, event.credit, account=event.account, **query)
    except (RequestRefused, TokenMissing) as error:
        is_done = not isinstance(error, ServiceAway)
        return GET_EXPLANATION.read({"step": 0, "is_done": is_done, "problem": str(error)})


def add_explanation(
    request: PageContext,
    record: CreditRecordResponse | OwnCreditRecord,
    after: int = 0,
    *,
    may_wait: bool = False,
    read_month: _MonthReader = lambda _: None,
) -> dict[str, Any]:
    """Returns the values for `explanation.html`. The status service computes the explanation in steps.
    `may_wait` waits briefly for a step beyond `after`. `read_month` fetches the customer's month figures."""
    event = read_last_revision(record)
    of_any_credit = {"record": record, "event": event, "settled": word_settlements(request.locale, record)}
    if isinstance(event, GoodwillRevision):  # it has a reason, and nothing to replay
        texts = read_translations("shared.pages", "templates/goodwill", request.locale.language)
        request.locale = Locale(request.locale.language, request.locale.translations | texts)
        return of_any_credit | event.calculation
    task = _fetch_explanation(event, isinstance(record, OwnCreditRecord), after, may_wait)
    found = task.explanation
    path = request.request.url.path
    if request.request.method == "POST":  # a form with errors is shown again, at a URL below the page's
        path = path.rpartition("/")[0]
    months = Fraction((found.credit if found else event).calculation.get("mean_of_months", 1))
    return of_any_credit | {
        "reason": None,
        "sum": _read_sum(request, found.credit if found else event, found),
        "fee": _read_fee(request, found.fee if found else (), event.currency, months),
        "cap_fee": _read_fee(request, found.cap.fee if found and found.cap else (), event.currency),
        "rounded": format_amount(event.total),
        "task": task,
        "found": found,
        "promise": found and _quote_promise(request, found),
        "ticket_promise": found and found.ticket and _word_ticket(request, found.ticket, found.terms),
        "is_deadline_moved": event.calculation.get("claim") != {"until": str(record.claim_until)},
        "elsewhere_ms": found and found.credit.calculation.get("in_longer_cuts_ms"),
        "granted_uptime": found and found.as_granted.get("uptime_percent"),
        "granted_down_ms": found and found.as_granted.get("down_ms"),
        "reporters": _list_reporters(found) if found else [],
        "is_right_under_review": request.unless_away(lambda: _is_right_under_review(found, read_month)),
        "over_limit": OVER_LIMIT,
        "evidence": found.evidence if found else [],
        "timeline": found and draw_timeline(request, found),
        "more": f"{path.removesuffix('/explanation')}/explanation?after={task.step}",
    }


def address_of(credit: str) -> str:
    """The URL path of a credit's page. Slashes and colons in the id are left unescaped, for readability."""
    return f"/credits/{quote(credit, safe='/:')}"


def name_entry(entry: LedgerEntryResponse | OwnEntry) -> str:
    """Returns the kind of step, such as "lowered", under which a credit's history shows a ledger entry."""
    is_less = entry.amount.startswith("-")
    if entry.kind == "credit" and (entry.revision or 0) > 1:
        return "lowered" if is_less else "conditions" if entry.amount == "0.00" else "raised"
    if entry.is_offset:
        return "offset" if is_less else "excess_offset"
    if entry.kind == "settlement" and entry.document:
        return (
            "deducted_elsewhere"
            if is_less
            else "redated"
            if entry.amount == "0.00"
            else "taken_back_elsewhere"
        )
    if entry.kind == "deduction":
        return "deduction" if is_less else "taken_back"
    if entry.decline_reason is not None:
        return "declined" if is_less else "decline_lowered" if entry.decline_reason else "reinstated"
    if entry.kind == "write-off":
        written_off = "declined" if isinstance(entry, LedgerEntryResponse) and entry.author else "written_off"
        return written_off if is_less else "write_off_reversed"
    return "undone" if entry.undo_reason else entry.kind
