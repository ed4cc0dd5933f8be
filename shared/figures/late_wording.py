"""Describes late facts (events that changed a past result) for commands, console, portal and statements."""

from __future__ import annotations

from datetime import date
from functools import cache
from typing import NamedTuple

from garant.choices import Language
from garant.client.status.late_facts import FieldChange, LateFact
from garant.money import format_amount
from shared.calendar import local_date
from shared.locales.durations import format_duration, format_minutes_nowrap, nowrap
from shared.locales.locale import Locale, read_translations
from shared.terms.credit_periods import split_credit_id

_CLAIM_LIMITS = ("claim_within_days", "claim_within_months")


class WordedFact(NamedTuple):
    """A late fact as text: `what` was recorded, which month or ticket it is `about`, and its `effect`."""

    what: str
    about: str
    effect: str


@cache
def late_locale(language: Language) -> Locale:
    """The Locale with this package's texts, including the title and explanation of a late facts list."""
    return Locale(language, read_translations("shared.figures", "translations", language))


def is_harmless(fact: LateFact) -> bool:
    """Whether the fact changed results only in the customer's favour, such as more downtime to be credited.
    Customers see such facts summarised in one line. A change whose direction is unknown counts as a loss."""
    gains = [
        fact.down_after_ms - fact.down_before_ms,
        fact.credit_after - fact.credit_before,
        fact.missed_after - fact.missed_before,
        fact.resolution_missed_after - fact.resolution_missed_before,
        *(1 if _is_gain(one) else -1 for one in fact.changes),
    ]
    may_raise_fees = fact.kind in ("price", "plan", "change", "end")  # and credits rise with the fees
    return any(gains) and min(gains) >= 0 and not may_raise_fees and "exclusion" not in fact.detail


def _is_gain(change: FieldChange) -> bool:
    if change.field == "claim_until" and change.before and change.after:
        return str(change.after) > str(change.before)
    return change.field == "may_terminate" and bool(change.after)


def word_late_fact(fact: LateFact, language: Language, zone: str) -> WordedFact:
    """Describes a late fact in `language`, leaving out the details that only staff may see."""
    locale, effects = late_locale(language), []
    if fact.down_before_ms != fact.down_after_ms:
        old, new = (nowrap(format_duration(ms)) for ms in (fact.down_before_ms, fact.down_after_ms))
        key = "downtime" if fact.down_before_ms else "new_downtime"
        key = key if fact.down_after_ms else "no_downtime"
        effects.append(
            locale.text("counted_downtime" if "exclusion" in fact.detail else key, old=old, new=new)
        )
    if fact.missed_before != fact.missed_after:
        promise = "response" if fact.ticket else "uptime"
        effects.append(locale.text(f"{promise}_{'missed' if fact.missed_after else 'not_missed'}"))
    if fact.resolution_missed_before != fact.resolution_missed_after:
        effects.append(
            locale.text(f"resolution_{'missed' if fact.resolution_missed_after else 'not_missed'}")
        )
    if fact.credit_before != fact.credit_after or {*fact.credits} - {one.credit for one in fact.changes}:
        old, new = (
            locale.money(format_amount(one), fact.currency) for one in (fact.credit_before, fact.credit_after)
        )
        effects.append(locale.text("credit" if old != new else "credit_replaced", old=old, new=new))
    changes = (one for one in fact.changes if not _is_implied(one, fact.changes))
    effects += dict.fromkeys(_word_change(one, locale) for one in changes)
    if any(one.credit and one.after is not None for one in fact.changes):  # billing enforces this
        effects.append(locale.text("keeps_conditions"))
    about = locale.month(date.fromisoformat(f"{fact.month}-01"))
    if len(fact.credits) == 1 and (credit := split_credit_id(fact.credits[0]))[1] == "response":
        about += f", {locale.text('ticket', ticket=credit[2])}"
    day, time = local_date(fact.stated_at, zone), locale.instant(fact.stated_at, zone)
    when = {"day": locale.short_day(day), "month": locale.month(day), "time": time}
    kind = fact.detail if f"kind_{fact.detail}" in locale.translations else fact.kind
    return WordedFact(
        locale.text(f"kind_{kind}", cause=fact.cause, **when),
        locale.text("ticket", ticket=fact.ticket) if fact.ticket else about,
        " ".join(effects),
    )


def _is_implied(change: FieldChange, changes: tuple[FieldChange, ...]) -> bool:
    """Whether `change` need not be shown, because it follows from another of the `changes`. For example, a
    claim's last day disappears when the time limit for claims is lifted."""
    limits = [one.after for one in changes if one.credit == change.credit and one.field in _CLAIM_LIMITS]
    is_implied = dict.fromkeys(_CLAIM_LIMITS, len(limits) > 1)
    is_implied |= {"claim_runs_from": limits == [None], "claim_until": True}
    return change.after is None and is_implied.get(change.field, False)


def _word_change(change: FieldChange, locale: Locale) -> str:
    """Describes one changed field. A field without a translation is shown by its name, never left out."""
    key = f"{change.field}_{'off' if change.after is None else 'on'}"
    old, new = (_word_value(change.field, one, locale) for one in (change.before, change.after))
    return locale.text(key if key in locale.translations else "field", field=change.field, old=old, new=new)


def _word_value(field: str, value: object, locale: Locale) -> str:
    if isinstance(value, int) and field.endswith("_minutes"):
        return format_minutes_nowrap(value)
    if isinstance(value, int) and field.endswith("_days"):
        return locale.count("days", value)
    if isinstance(value, int) and field.endswith("_months"):
        return locale.count("calendar_months", value)
    if isinstance(value, str) and field == "claim_until":
        return locale.short_day(date.fromisoformat(value))
    return "–" if value is None else str(value)
