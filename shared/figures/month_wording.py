"""Texts for staff and customers about rights to terminate, claims, credits of zero and changed tickets."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from datetime import date
from typing import NamedTuple

from garant.choices import Language
from garant.client.billing.portal import EarlyClaim
from garant.client.status.account_month import (
    SeverityChange,
    SubscriptionMonth,
    TerminationRight,
    TicketChanges,
    ZeroCredit,
)
from garant.money import format_amount
from garant.time import parse_instant
from shared.figures.late_wording import late_locale
from shared.locales.locale import Locale
from shared.terms.credit_periods import read_period


def name_period(period: str, locale: Locale) -> str:
    """The name of a period such as "2027-01", "2027-Q1" or "2027", in the reader's language."""
    return locale.calendar_period(*found) if (found := read_period(period)) else period


def word_termination(right: TerminationRight, language: Language) -> str:
    """Explains why the customer may terminate, with a caveat if that right is under review."""
    locale = late_locale(language)
    periods = locale.listing([name_period(each, locale) for each in right.periods])
    key = "below_target" if right.below_percent is None else "below_percent"
    reason = locale.text(key, periods=periods, percent=locale.percent(right.below_percent))
    rule = locale.text(
        "termination_rule" if right.missed > 1 else "termination_once", n=right.missed, of=right.of
    )
    return f"{reason} {rule} {locale.text('right_review')}" if right.is_under_review else f"{reason} {rule}"


def word_ticket_changes(
    changes: TicketChanges | None, language: Language, zone: str, own_names: Mapping[str, str] | None = None
) -> list[str]:
    """Describes a ticket's history: a line for each original deadline, then one for each change of severity.
    `own_names` are the vendor's names for the severities."""
    if changes is None:
        return []
    locale, firsts = late_locale(language), sorted(changes.first_deadlines.items(), reverse=True)
    lines = [locale.text(f"first_{kind}_due", time=locale.instant(at, zone)) for kind, at in firsts]
    return lines + [_word_severity_change(one, locale, zone, own_names or {}) for one in changes.severities]


def _word_severity_change(change: SeverityChange, locale: Locale, zone: str, names: Mapping[str, str]) -> str:
    old, new = (names.get(one) or locale.text(f"severity_{one}") for one in (change.before, change.severity))
    parts = [locale.text("severity_changed", time=locale.instant(change.at, zone), old=old, new=new)]
    for kind, at in change.deadlines.items():
        time = "" if at is None else locale.instant(at, zone)
        parts.append(locale.text(f"{kind}_moved" if time else f"{kind}_lifted", time=time))
    return " ".join(parts)


def word_zero_credit(credit: ZeroCredit, language: Language, zone: str) -> str:
    """A sentence that says which period, outage or ticket earned no credit, and why."""
    locale, name = late_locale(language), credit.name
    if credit.cause != "response":
        name = (
            locale.instant(parse_instant(name), zone)
            if credit.cause == "outage"
            else name_period(name, locale)
        )
    return locale.text(f"zero_{credit.cause}", name=name, reason=locale.text(f"zero_{credit.reason}"))


def word_exclusion_cost(month: SubscriptionMonth, language: Language) -> str:
    """A sentence comparing the credit with and without excluded downtime, or "" if none is excluded."""
    if (cost := month.exclusion_cost) is None:
        return ""
    locale, judged = late_locale(language), month.year or month.quarter or month.uptime
    old, new = (locale.money(format_amount(one), cost.currency) for one in (cost.credit_without, cost.credit))
    key = "exclusion_cost_expected" if cost.is_expected else "exclusion_cost"
    text = locale.text(key, period=name_period(cost.period, locale), old=old, new=new)
    is_doubted = any(one and one.is_under_review for one in (judged, *month.outages))
    return f"{text} {locale.text('under_review')}." if is_doubted else text


def word_deciding_target(month: SubscriptionMonth, names: Mapping[str, str], language: Language) -> str:
    """Says that each target is judged alone. If any was down, names the target whose uptime counts."""
    locale, target = late_locale(language), month.deciding_target or ""
    if not any(one.down_ms for one in month.by_target.values()):
        return locale.text("each_alone")
    key = "each_decides_so_far" if month.by_target[target].met is None else "each_decides"
    return f"{locale.text('each_alone')} {locale.text(key, target=names.get(target, target))}"


def word_awaited_usage(month: SubscriptionMonth, language: Language) -> str:
    """Returns a note that a pending usage fee may raise the credit, or "" if the note does not apply."""
    judged = month.year or month.quarter or month.uptime
    may_earn = judged and judged.down_ms and not judged.met
    return late_locale(language).text("awaits_usage") if month.awaits_usage and may_earn else ""


class ClaimNote(NamedTuple):
    text: str
    can_claim: bool
    is_over: bool


def word_early_claim(
    month: SubscriptionMonth,
    claims: Sequence[EarlyClaim],
    granted: Collection[str],
    today: date,
    language: Language,
) -> ClaimNote | None:
    """A note about claiming the month's credit before it is granted. The note gives the deadline, or says
    that the claim was recorded. Returns None if there is nothing to claim. Also returns None if the credit's
    id is in `granted`, because a granted credit shows its own deadline."""
    if month.claim is None or (credit := f"{month.subscription}/uptime/{month.claim.period}") in granted:
        return None
    locale, until = late_locale(language), month.claim.until or date.max
    asked_on = next((one.asked_on for one in claims if one.credit == credit and one.asked_on <= until), None)
    key = "recorded" if asked_on else "over" if today > until else "open" if month.claim.until else "any_time"
    period, day = name_period(month.claim.period, locale), locale.day(asked_on or until)
    return ClaimNote(
        locale.text(f"early_claim_{key}", period=period, day=day), key in ("open", "any_time"), key == "over"
    )
