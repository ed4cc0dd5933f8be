"""The minimum and the caps: what is left of each credit of a subscription."""

from dataclasses import replace
from datetime import date, timedelta
from fractions import Fraction

from tests.system.oracle.clock import dates, later, month_first
from tests.system.oracle.credits import Credit
from tests.system.oracle.fees import billing_period, daily_rate, fee_of, rounded, share
from tests.system.oracle.history import History, active
from tests.system.oracle.periods import Period, days_in_service, first_day, period_of
from tests.system.oracle.terms import Body


def apply_caps(history: History, subscription: str, credits: dict[str, Credit]) -> dict[str, Credit]:
    """In the order of their instants, each credit gets what the earlier ones leave under its own caps."""
    capped: dict[str, Credit] = {}
    for name, credit in sorted(credits.items(), key=lambda item: (item[1].at, item[0])):
        rules, total = credit.terms.body.get("credits", {}), credit.total
        if 0 < total <= Fraction(rules.get("minimum", 0)) * 100:
            history.reached.add("minimum")
            total = 0
        earlier = [one for one in capped.values() if history.has_applied(one.terms)]
        for cap in rules.get("caps", []):
            if total and (cap["per"] != "outage" or name.startswith(f"{subscription}/outage/")):
                since, most = _scope(history, subscription, cap, credit)
                used = sum(one.total for one in earlier if since and history.local_date(one.at) >= since)
                if total > most - used:
                    history.reached.add(f"{'shared ' if used else ''}cap per {cap['per']}")
                    total = max(0, most - used)
        capped[name] = replace(credit, total=total, uncapped=credit.total if total < credit.total else None)
    return capped


def _scope(history: History, subscription: str, cap: Body, credit: Credit) -> tuple[date | None, int]:
    """The date from which earlier credits use the cap (None: they do not), and the cap in hundredths."""
    day, basis = history.local_date(credit.at), credit.terms.fee_basis
    if cap["per"] == "outage":
        since, rated, before = None, day, dates(day - timedelta(days=30), day)
        fee = fee_of(history, subscription, before, basis)
        if not any(active(history, subscription, one) for one in before):
            fee = 30 * daily_rate(history, subscription, day, basis)
    elif cap["per"] == "period":
        period = period_of(history, subscription, month_first(day))
        since, rated = period.first, first_day(history, subscription, period)
        fee = fee_of(history, subscription, period.days(), basis)
    elif cap["per"] == "term":
        since, after = billing_period(history, subscription, day)
        rated, fee = since, fee_of(history, subscription, dates(since, after), "days")
    else:
        months = [Period(later(month_first(day), -back), 1) for back in range(12)]
        since, rated = months[-1].first, first_day(history, subscription, months[0])
        in_service = sum(bool(days_in_service(history, subscription, month)) for month in months)
        fee = fee_of(history, subscription, dates(since, months[0].after), basis) / max(1, in_service)
    return since, rounded(share(cap, fee, daily_rate(history, subscription, rated)))
