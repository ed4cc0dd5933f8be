"""Which plan of the terms a subscription has on a date, by the same rule as in the SLA service."""

from __future__ import annotations

from datetime import date
from typing import Literal

from sqlalchemy import ColumnElement, Connection, select

from garant.terms import Terms
from services.support.mail.writing.brand_email import read_brand
from services.support.tables import plan_changes, subscriptions
from services.support.tickets.subscriptions.accepted_terms import accepted_terms
from shared.profile.subscription_names import name_subscriptions
from shared.terms.plans import ByDate
from shared.terms.versions import TermsVersions

PlansByDate = dict[date, str | None]
"""A subscription's plans, by the date from which each applies. None means the base terms."""


def read_plans(connection: Connection, *criteria: ColumnElement[bool]) -> dict[str, PlansByDate]:
    """The plans of the rows of `subscriptions` that meet the criteria, by subscription."""
    s, c = subscriptions.c, plan_changes.c
    its_changes = (
        (c.subscription == s.subscription) & (c.account == s.account) & (c.effective_on >= s.starts_on)
    )
    rows = connection.execute(
        select(s.subscription, s.starts_on, s.plan, c.effective_on, c.plan)
        .outerjoin(plan_changes, its_changes)
        .where(*criteria)
    )
    found: dict[str, PlansByDate] = {}
    for subscription, starts_on, first_plan, effective_on, plan in rows:
        plans = found.setdefault(subscription, {starts_on: first_plan})
        if effective_on is not None:
            plans[effective_on] = plan
    return found


def plan_on(plans: PlansByDate, day: date) -> str | None:
    """The plan's name on `day`, not checked against the terms. The first plan also covers earlier days."""
    days = sorted(plans)
    return ByDate(days, [plans[since] for since in days]).on(day)


def read_plan(connection: Connection, subscription: str, day: date) -> str | None:
    """A subscription's plan on `day`, or None if it has the base terms or is unknown."""
    plans = read_plans(connection, subscriptions.c.subscription == subscription).get(subscription)
    return plan_on(plans, day) if plans else None


def read_subscription_names(
    connection: Connection, account: str, day: date, products: dict[str, str] | None = None
) -> dict[str, str]:
    """The display names of an account's subscriptions on `day`, by id. `products` come from billing."""
    brand, found = read_brand(connection), read_plans(connection, subscriptions.c.account == account)
    plans = {id: plan_on(one, day) for id, one in found.items()}
    return name_subscriptions(plans, brand.product or brand.company, products)


def read_terms(connection: Connection, subscription: str, day: date) -> Terms:
    """The terms that a subscription has on `day`, with the sections of its plan."""
    return accepted_terms(connection).on(day).terms.for_plan(read_plan(connection, subscription, day))


def is_always_promised(versions: TermsVersions, section: Literal["support", "quota"]) -> bool:
    """Whether every plan of every version has this section, so that nobody's plan needs to be looked up."""
    return all(getattr(terms, section) is not None for terms in list_all_terms(versions))


def list_all_terms(versions: TermsVersions) -> list[Terms]:
    """The terms of every plan of every version."""
    return [terms for one in (versions.numbered(0), *versions.accepted) for terms in one.terms.of_all_plans()]


def closing_time_matters(connection: Connection) -> bool:
    """Whether any terms make a verdict or a credit depend on when a ticket was closed."""
    supports = (terms.support for terms in list_all_terms(accepted_terms(connection)))
    return any(one and (one.resolution or one.late_credit) for one in supports)
