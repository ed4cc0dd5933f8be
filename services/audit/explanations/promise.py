"""Describes the promise behind a credit, and the values in the terms that determine the credit."""

from __future__ import annotations

from msgspec import Struct

from garant.client.status.explanations import Promise
from garant.terms import (
    BUILT_IN,
    Blocks,
    Exact,
    LateCredit,
    Maintenance,
    PerDay,
    StartedDay,
    Terms,
    Tiers,
    UptimeRule,
    UptimeTerms,
)
from shared.terms.fields.lookup import used_options
from shared.terms.versions import TermsVersion
from shared.terms.wording.describe import word_promise

PAGE = {
    "outage": "Pour chaque coupure excédant les 24 heures, nous créditerons votre compte en fonction du "
    "tarif journalier de votre abonnement.",
    "uptime": "Mais un accident peut toujours arriver, et dans le cas où notre uptime tombe sous les 99.5%, "
    "un avoir sera automatiquement déduit sur votre prochaine facture d'abonnement.",
}
_PAGE_IN_ENGLISH = {
    "outage": "An outage of more than 24 hours earns one day's price for each 24 hours begun. It is deducted "
    "from the next invoice without asking.",
    "uptime": "A month with an uptime below 99.5 % earns, for its downtime outside of outages with a credit "
    "of their own, one day's price for each 24 hours begun. It is deducted from the next invoice without "
    "asking.",
}
_NO_PROMISE = "The terms that apply make no such promise."


def describe_promise(cause: str, terms: Terms) -> Promise:
    if terms == BUILT_IN:
        return Promise(PAGE[cause], _PAGE_IN_ENGLISH[cause])
    promise, payment = word_promise(cause, terms, "en")
    return Promise(promise or _NO_PROMISE, payment)


def describe_terms(cause: str, version: TermsVersion, bridge_hours: int | None = None) -> dict[str, str]:
    """Returns the values in the terms that determine a credit, as texts by label. `cause` is the kind of
    credit. For a plan's `version`, pass the base terms' `bridge_hours`, since a plan cannot override them."""
    terms, uptime, outage = version.terms, version.terms.uptime, version.terms.outage
    plan = {} if version.plan is None else {"plan": version.plan}
    if cause == "response" and terms.support and (late := terms.support.late_credit):
        return (
            plan | _describe_late_credit(late) | {"local time": terms.zone} | _describe_options(terms.credits)
        )
    if uptime is None or (cause == "outage" and outage is None):
        return {**plan, "credit": "none", "local time": terms.zone}
    long_outages = None if outage is None else f"outages of more than {outage.longer_than_hours} h"
    if outage is not None and outage.longer_than_minutes:
        long_outages = f"{long_outages} {outage.longer_than_minutes} min"
    rows: dict[str, str | None]
    if cause == "outage" and outage is not None:
        rows = {"credited": long_outages, "credit": _describe_rule(outage.credit, uptime)}
    else:
        rows = {
            "promised uptime": f"{uptime.target_percent} % of each calendar {uptime.period}",
            "credit": _describe_rule(uptime.credit, uptime),
            "credited separately": long_outages,
            f"{uptime.period} closes": f"{uptime.close_after_hours} h after its end",
        }
    bridge_hours = uptime.bridge_hours if bridge_hours is None else bridge_hours
    rows |= {
        "local time": terms.zone,
        "maintenance": _describe_maintenance(uptime.maintenance),
        "unmeasured time": f"counts as down between downtime, up to {bridge_hours} h",
    }
    rows |= _describe_options(terms)
    return plan | {name: value for name, value in rows.items() if value is not None}


def _describe_options(part: Struct) -> dict[str, str]:
    explained = ((field.explanation, value) for field, value in used_options(part) if field.explanation)
    return {name: explain(value) for (name, explain), value in explained}


def _describe_late_credit(rule: LateCredit) -> dict[str, str]:
    credited = "each missed first response"
    if rule.every_minutes:
        credited = f"each full {rule.every_minutes} min that a first response is late"
    elif rule.after:
        credited = f"{rule.after.missed} missed first responses within {rule.after.days} days"
    return {"credited": credited, "credit": _describe_share(rule, "month")}


def _describe_share(share: Blocks | PerDay | LateCredit, period: str) -> str:
    if share.hours_of_fee is None:
        return f"{share.percent_of_fee} % of the {period}'s fee"
    return f"the price of {share.hours_of_fee} h"


def _describe_rule(rule: UptimeRule, uptime: UptimeTerms) -> str:
    match rule:
        case StartedDay():
            return "one day's price for each 24 hours begun"
        case Exact():
            return ("" if rule.times == 1 else f"{rule.times} times ") + "the price of exactly that time"
        case PerDay():
            longer = f"an outage of more than {rule.longer_than_minutes} min"
            even = ", even if the promise was kept" if rule.even_if_met else ""
            return f"{_describe_share(rule, uptime.fee_period)} for each day with {longer}{even}"
        case Blocks():
            beyond = " beyond what the promise allows" if rule.beyond_allowance else ""
            share = _describe_share(rule, uptime.fee_period)
            return f"{share} for each full {rule.minutes} min of downtime{beyond}"
        case Tiers() if any(tier.hours_of_fee is not None for tier in rule.tiers):
            return "a part of the fee by the uptime reached"
        case Tiers():
            return f"a percentage of the {uptime.fee_period}'s fee by the uptime reached"


def _describe_maintenance(rule: Maintenance) -> str:
    if not rule.excluded:
        return "counts like any other time"
    text = f"{'counts as up' if rule.counts_as_up else 'excluded'} if announced {rule.notice_hours} h before"
    return text if rule.limit is None else f"{text}, for {rule.limit.hours} h of downtime a {rule.limit.per}"
