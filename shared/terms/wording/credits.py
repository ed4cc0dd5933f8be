"""Credits in words: what each missed promise earns, up to which caps, and how the customer gets it."""

from __future__ import annotations

from collections.abc import Iterator

from garant.terms import (
    Blocks,
    Cap,
    CreditTerms,
    Exact,
    LateCredit,
    OutageTerms,
    PerDay,
    Share,
    StartedDay,
    Tier,
    Tiers,
    UptimeTerms,
)
from garant.time import MINUTE
from shared.terms.fields.kinds import claim_length
from shared.terms.rules import LONGER_PERIODS
from shared.terms.wording.locale import TermsLocale
from shared.terms.wording.options import state_options
from shared.terms.wording.sections import Block, Paragraph, Table


def has_credit(uptime: UptimeTerms) -> bool:
    return uptime.credit != Tiers(())


def describe_uptime_credit(
    locale: TermsLocale, uptime: UptimeTerms, outage: OutageTerms | None
) -> Iterator[Block]:
    """Yields the SLA page's text on the credit for a period that misses the uptime target."""
    if not has_credit(uptime):
        yield locale.paragraph("uptime_credit", "none")
        return
    missed = locale.text(f"missed_{uptime.period}", percent=locale.share(uptime.target_percent))
    period = locale.text(f"of_{uptime.period}")
    match rule := uptime.credit:
        case StartedDay():
            yield locale.paragraph("uptime_credit", "started_day", missed=missed, period=period)
        case Exact():
            yield locale.paragraph("uptime_credit", "exact", missed=missed, fee=_exact_fee(locale, rule))
        case PerDay():
            fee = _share(locale, rule, uptime.fee_period)
            missed = locale.text("even_if_met") if rule.even_if_met else missed
            longer = _longer_than(locale, rule.longer_than_minutes)
            yield locale.paragraph("uptime_credit", "per_day", missed=missed, fee=fee, longer=longer)
        case Blocks():
            fee, length = _share(locale, rule, uptime.fee_period), locale.minutes(rule.minutes)
            variant = "blocks_beyond" if rule.beyond_allowance else "blocks"
            yield locale.paragraph("uptime_credit", variant, missed=missed, fee=fee, length=length)
        case Tiers():
            yield Table(
                "uptime_credit",
                locale.text("uptime_credit_tiers", missed=missed),
                (locale.text("head_uptime"), locale.text("head_credit")),
                tuple(_tier_row(locale, tier, uptime.fee_period) for tier in _falling_tiers(rule)),
            )
    if uptime.period == "year":
        yield locale.paragraph("rest_of_year")
    if uptime.fee_period != uptime.period and uptime.has_percentage:
        yield locale.paragraph("mean_fee", period=period)
    if outage is not None:
        longer = _longer_than(locale, outage.longer_than_ms // MINUTE)
        yield locale.paragraph("once", "tiers" if isinstance(rule, Tiers) else "", longer=longer)
        if isinstance(rule, Blocks) and rule.beyond_allowance:
            yield locale.paragraph("allowance_used")
    yield from state_options(locale, "uptime_credit", uptime)


def describe_outage_credit(locale: TermsLocale, outage: OutageTerms) -> Iterator[Block]:
    """Yields the SLA page's text on the credit for a long outage, which applies whatever the uptime."""
    longer = _longer_than(locale, outage.longer_than_ms // MINUTE)
    if isinstance(outage.credit, Exact):
        yield locale.paragraph("outage_credit", "exact", longer=longer, fee=_exact_fee(locale, outage.credit))
    else:
        yield locale.paragraph("outage_credit", "started_day", longer=longer)
    yield from state_options(locale, "outage_credit", outage)


def describe_late_credit(locale: TermsLocale, rule: LateCredit) -> Iterator[Block]:
    """Yields the SLA page's text on the credit for a late first response."""
    fee = _share(locale, rule, "month")
    if rule.every_minutes is not None:
        yield locale.paragraph("response_credit", "every", fee=fee, length=locale.minutes(rule.every_minutes))
        yield locale.paragraph("lateness")
    elif rule.after is not None and rule.after.missed > 1:
        days = locale.quantity("within_days", rule.after.days)
        yield locale.paragraph("response_credit", "after", fee=fee, missed=rule.after.missed, within=days)
    else:
        yield locale.paragraph("response_credit", fee=fee)
    yield locale.paragraph("late_fee", "" if rule.hours_of_fee is None else "hourly")


def describe_caps(
    locale: TermsLocale,
    credits: CreditTerms,
    uptime: UptimeTerms | None,
    outage: OutageTerms | None,
    has_late_credit: bool = True,
) -> Iterator[Block]:
    """Yields the SLA page's text on the minimum credit and the caps, or nothing if there are none."""
    yield from state_options(locale, "caps", credits)
    caps = _caps_by_span(credits, uptime, outage)
    for span, cap in caps.items():
        text = locale.text(f"cap_{span}", fee=_share(locale, cap, span))
        if cap.hours_of_fee is not None:
            text += " " + locale.text("cap_hourly", day=locale.text(f"rate_day_{span}"))
        yield Paragraph(f"cap_{cap.per}", text)
    if caps.keys() - {"outage"}:
        yield Paragraph("cap_order", locale.text("cap_order" if has_late_credit else "cap_order_downtime"))
        if credits.claim is not None:
            yield locale.paragraph("cap_unclaimed")


def describe_settlement(
    locale: TermsLocale,
    credits: CreditTerms,
    uptime: UptimeTerms | None,
    outage: OutageTerms | None,
    late_credit: LateCredit | None = None,
) -> Iterator[Block]:
    """Yields the SLA page's text on how credits are claimed, what happens to credit that is left when a
    subscription ends, and how the fees behind credits are calculated."""
    period = locale.text(f"of_{_period(uptime)}")
    if credits.claim is None:
        yield locale.paragraph("claim", "automatic")
    elif (allowed := claim_length(credits.claim)) is None:
        yield locale.paragraph("claim", "any_time")
    else:
        causes = period if outage is None else locale.text("or_outage", period=period)
        if uptime and credits.claim.runs_from == "outage":
            causes = locale.text(f"of_last_outage_{uptime.measure}")
        causes = causes if late_credit is None else locale.text("or_response", period=causes)
        if allowed[0] == "days":
            variant, time = "within" if allowed[1] else "same_day", locale.quantity(*allowed)
        else:
            variant, time = (
                "months" if allowed[1] else "same_month",
                locale.quantity("full_months", allowed[1]),
            )
        yield locale.paragraph("claim", variant, days=time, months=time, period=causes)
        if uptime and credits.claim.runs_from == "outage":
            yield locale.paragraph("claim_early", period=period)
    yield locale.paragraph("carried_over")
    yield locale.paragraph("at_end", credits.at_end)

    rule = uptime and uptime.credit
    of_uptime = uptime.shares if uptime else ()
    shares: list[tuple[str, Share]] = [(uptime.fee_period if uptime else "", one) for one in of_uptime]
    shares += [("month", late_credit)] if late_credit else []
    shares += _caps_by_span(credits, uptime, outage).items()
    has_hours = any(one.hours_of_fee is not None for _, one in shares)
    if credits.fee != "price" or has_hours or outage or isinstance(rule, StartedDay | Exact):
        yield locale.paragraph("daily_fee")
    spans = {span for span, one in shares if one.percent_of_fee is not None}
    if spans - {*LONGER_PERIODS, "term"}:
        yield locale.paragraph("period_fee", f"{credits.fee}_month")
    for length in spans.intersection(LONGER_PERIODS):
        yield locale.paragraph("period_fee", f"{credits.fee}_{length}")
    if any(one.hours_of_fee is not None for one in of_uptime):
        yield locale.paragraph("hourly_fee", "" if isinstance(rule, PerDay) else "first_day", period=period)
    yield from state_options(locale, "credits", credits)


def _period(uptime: UptimeTerms | None) -> str:
    return "month" if uptime is None else uptime.period


def _caps_by_span(
    credits: CreditTerms, uptime: UptimeTerms | None, outage: OutageTerms | None
) -> dict[str, Cap]:
    """Returns the caps that have an effect, keyed by "outage", the period's length, "term" or "12-months"."""
    caps = (cap for cap in credits.caps if outage or cap.per != "outage")
    return {_period(uptime) if cap.per == "period" else cap.per: cap for cap in caps}


def _share(locale: TermsLocale, share: Share, span: str) -> str:
    """Returns the words after "we credit you", like "10% of the monthly fee" or "the fee for 12 hours"."""
    if share.percent_of_fee is not None:
        return locale.text(f"fee_of_{span}", percent=locale.share(share.percent_of_fee))
    return locale.text("fee_of_hours", hours=locale.quantity("hours", share.hours_of_fee or 0))


def _falling_tiers(rule: Tiers) -> list[Tier]:
    """Returns the tiers from the highest threshold down. If two have the same threshold, keeps the first."""
    tiers = {tier.below_percent: tier for tier in reversed(rule.tiers)}
    return [tiers[threshold] for threshold in sorted(tiers, reverse=True)]


def _tier_row(locale: TermsLocale, tier: Tier, period: str) -> tuple[str, str]:
    if tier.percent_of_fee is not None:
        credit = locale.text(f"share_of_{period}", percent=locale.share(tier.percent_of_fee))
    else:
        credit = locale.text("tier_hours", hours=locale.quantity("hours", tier.hours_of_fee or 0))
    return locale.text("below", percent=locale.share(tier.below_percent)), credit


def _exact_fee(locale: TermsLocale, rule: Exact) -> str:
    return locale.text("fee_once" if rule.times == 1 else "fee_times", times=locale.number(rule.times))


def _longer_than(locale: TermsLocale, minutes: int) -> str:
    """Returns the words after "outage", like " of more than 24 hours", or "" if every outage counts."""
    return locale.text("longer", length=locale.minutes(minutes)) if minutes else ""
