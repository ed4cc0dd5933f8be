"""Credits in words: what a missed promise and a long outage earn, and how the customer gets it."""

from __future__ import annotations

from collections.abc import Iterator

from shared.terms.model import CreditTerms, Exact, OutageTerms, PerDay, StartedDay, Tier, Tiers, UptimeTerms
from shared.terms.wording.locale import TermsLocale
from shared.terms.wording.options import state_options
from shared.terms.wording.sections import Block, Table


def has_credit(uptime: UptimeTerms) -> bool:
    """Whether missing the promise can earn anything."""
    return uptime.credit != Tiers(())


def describe_uptime_credit(
    locale: TermsLocale, uptime: UptimeTerms, outage: OutageTerms | None
) -> Iterator[Block]:
    """What a period earns in which the promise was missed."""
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
            fee = locale.text("fee_of_hours", hours=locale.quantity("hours", rule.hours_of_fee))
            longer = _longer_than(locale, rule.longer_than_minutes)
            yield locale.paragraph("uptime_credit", "per_day", missed=missed, fee=fee, longer=longer)
        case Tiers():
            yield Table(
                "uptime_credit",
                locale.text("uptime_credit_tiers", missed=missed),
                (locale.text("head_uptime"), locale.text("head_credit")),
                tuple(_tier_row(locale, tier, uptime.period) for tier in _falling_tiers(rule)),
            )
    if outage is not None:
        longer = _longer_than(locale, outage.longer_than_hours * 60)
        yield locale.paragraph("once", "tiers" if isinstance(rule, Tiers) else "", longer=longer)
    yield from state_options(locale, "uptime_credit", uptime)


def describe_outage_credit(locale: TermsLocale, outage: OutageTerms) -> Iterator[Block]:
    """What a long outage earns, whatever the uptime."""
    longer = _longer_than(locale, outage.longer_than_hours * 60)
    if isinstance(outage.credit, Exact):
        yield locale.paragraph("outage_credit", "exact", longer=longer, fee=_exact_fee(locale, outage.credit))
    else:
        yield locale.paragraph("outage_credit", "started_day", longer=longer)
    yield from state_options(locale, "outage_credit", outage)


def describe_settlement(
    locale: TermsLocale, credits: CreditTerms, uptime: UptimeTerms, outage: OutageTerms | None
) -> Iterator[Block]:
    """How credits are given or claimed, what is left of them at the end, and the fees they are counted in."""
    period = locale.text(f"of_{uptime.period}")
    if credits.claim is None:
        yield locale.paragraph("claim", "automatic")
    elif (days := credits.claim.within_days) is None:
        yield locale.paragraph("claim", "any_time")
    else:
        causes = period if outage is None else locale.text("or_outage", period=period)
        variant = "within" if days else "same_day"
        yield locale.paragraph("claim", variant, days=locale.quantity("days", days), period=causes)
    yield locale.paragraph("carried_over")
    yield locale.paragraph("at_end", credits.at_end)
    yield locale.paragraph("daily_fee")
    tiers = uptime.credit.tiers if isinstance(uptime.credit, Tiers) else ()
    if any(tier.percent_of_fee is not None for tier in tiers):
        yield locale.paragraph("period_fee", f"{credits.fee}_{uptime.period}")
    if any(tier.hours_of_fee is not None for tier in tiers):
        yield locale.paragraph("hourly_fee", "first_day", period=period)
    if isinstance(uptime.credit, PerDay):
        yield locale.paragraph("hourly_fee")
    yield from state_options(locale, "credits", credits)


def _falling_tiers(rule: Tiers) -> list[Tier]:
    """Of two tiers with one threshold the first counts."""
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
    """What follows the word "outage": " of more than 24 hours", or nothing where every outage counts."""
    return locale.text("longer", length=locale.minutes(minutes)) if minutes else ""
