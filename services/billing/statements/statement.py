"""Assembles a statement from the status service's figures, the ledger's credits, and the two addresses.

Billing and the status service each read Kafka at their own pace. A statement is made only while both have the
same revision of the month, so that its uptime and its credits match.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from datetime import date, timedelta

from msgspec import json
from pydantic import Field, ValidationError
from sqlalchemy import Connection, Engine, select

from garant.choices import LANGUAGES, Language
from garant.client.billing import statements
from garant.client.billing.credits import CreditReviews
from garant.client.billing.customers import Customer
from garant.client.billing.seller import Seller
from garant.client.status.account_month import AccountMonth
from garant.client.status.monthly_list import MonthlyList
from garant.client.support.profile import Brand
from garant.errors import NotFound, Unavailable
from services.billing.credits.claims.store import list_early_claims
from services.billing.credits.holds.evidence import read_credit_reviews
from services.billing.credits.holds.unpromised import find_hidden_credits
from services.billing.credits.ledger import read_entries
from services.billing.credits.quoted_figures import read_quoted_credits
from services.billing.credits.search import find_unlisted_credits
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.store import read_customer
from services.billing.statements.credits import add_calculations, list_credits
from services.billing.statements.months import AccountMonths, read_account_months
from services.billing.statements.sources import Sources
from services.billing.statements.vendor_country import find_usable_seller, read_country_and_tax
from services.billing.subscriptions.products import read_products
from services.billing.tables import BRANDS, conflicting_credits
from shared.calendar import local_date, month_of, next_month
from shared.database import Clock, read_transaction
from shared.profile.subscription_names import name_subscriptions
from shared.requests.support.customer_emails import Tax
from shared.terms.credit_periods import is_for_month
from shared.web.peer_client import PeerAway


class Statement(statements.Statement):
    """A customer's monthly statement, with extra fields for its PDF and email, such as the addresses.
    `signed_list` is a signed file with the month's outages and credits."""

    seller: Seller | None = Field(default=None, exclude=True)
    customer: Customer | None = Field(default=None, exclude=True)
    brand: Brand | None = Field(default=None, exclude=True)
    signed_list: str | None = Field(default=None, exclude=True)
    severity_names: dict[str, dict[str, str]] = Field(default={}, exclude=True)
    """The vendor's own names for the severities, by language and severity, as of the month's end."""
    ending: set[str] = Field(default=set(), exclude=True)
    """The ids of the subscriptions that have an end date, and so may get no further invoice."""
    country: str = Field(default="CH", exclude=True)
    tax: Tax = Field(default="vat", exclude=True)

    @property
    def first_day(self) -> date:
        return date.fromisoformat(f"{self.month}-01")

    @property
    def tickets(self) -> list[str]:
        """The sorted ids of the tickets that the statement mentions."""
        quotas = (quota for one in self.subscriptions for quota in one.quotas)
        worked_on = {one.ticket for quota in quotas for one in quota.work if one.done_on >= self.first_day}
        return sorted(worked_on | {one.ticket for one in self.responses})


async def gather_statement(
    engine: Engine, rules: InvoicingRules, sources: Sources, account: str, month: date, clock: Clock
) -> Statement:
    """Assembles the account's statement for the month that begins on `month`. Raises NotFound if the account
    had no subscription then, and Unavailable while the status service is down or disagrees with billing."""
    await asyncio.to_thread(_check_in_service, engine, account, month, clock())
    reviews = await asyncio.to_thread(_read_reviews, engine, account, local_date(clock(), rules.zone))
    figures = await sources.fetch_figures(account, month, reviews)
    statement = await asyncio.to_thread(_add_ledger, engine, rules, figures, month, clock())
    with suppress(PeerAway):
        statement.subjects = await sources.fetch_subjects(account, statement.tickets)
    return statement


def _read_reviews(engine: Engine, account: str, today: date) -> CreditReviews:
    with read_transaction(engine) as connection:
        return read_credit_reviews(connection, account, today)


def _check_in_service(engine: Engine, account: str, month: date, now: int) -> None:
    with read_transaction(engine) as connection:
        known = read_account_months(connection, account)
    today = local_date(now, known.versions.zone)
    if month > month_of(today) or not known.in_service(month):
        advice = "no subscription has begun"
        if months := known.until(today):
            advice = f"the first is of {months[-1]:%Y-%m}, the last of {months[0]:%Y-%m}"
        raise NotFound(f"{account} has no statement of {month:%Y-%m}; {advice}")


def _add_ledger(
    engine: Engine, rules: InvoicingRules, figures: AccountMonth, month: date, now: int
) -> Statement:
    account, zone = figures.account, figures.zone
    today = local_date(now, zone)
    with read_transaction(engine) as connection:
        known = read_account_months(connection, account)
        _check_same_revisions(known, figures, month)
        ids = {one.id for one in known.subscriptions} | {one.subscription for one in figures.subscriptions}
        entries = [one for one in read_entries(connection, *ids) if one.account == account]
        hidden = find_hidden_credits(connection, account) | find_unlisted_credits(connection, ids)
        credits = list_credits([one for one in entries if one.credit not in hidden], month, today, zone)
        add_calculations(credits, read_quoted_credits(connection, [one.credit for one in credits], zone))
        if figures.signed_list:
            _check_same_totals(connection, figures.signed_list, credits)
        c = conflicting_credits.c
        unbooked = connection.scalars(select(c.record).where(c.account == account, c.resolved_at.is_(None)))
        has_unbooked = any(is_for_month(json.decode(one)["period"], month, zone) for one in unbooked.all())
        seller, customer = find_usable_seller(connection, rules), _find_customer(connection, account)
        brand, (country, tax) = BRANDS.read(connection), read_country_and_tax(connection, rules)
        products, early = read_products(connection, list(ids)), list_early_claims(connection, account)
    mentioned = {one.subscription for one in credits} | {one.subscription for one in figures.late_facts}
    plans = {one.id: one.plan_on(month) for one in known.subscriptions if one.id in mentioned}
    plans |= {one.subscription: one.plan for one in figures.subscriptions}
    spoken = [one.started.language[:2] for one in known.in_service(month)]
    language: Language = next((one for tag in spoken for one in LANGUAGES if one == tag), "en")
    is_open = any(one.closes_at is not None for one in figures.subscriptions)
    severities = known.versions.on(min(next_month(month) - timedelta(days=1), today)).terms.severities
    default = brand.language if brand else ""
    return Statement(
        account=account,
        month=figures.month,
        provisional=is_open or not known.is_final(month, today),
        zone=zone,
        as_of=now,
        language=(customer.language if customer else None) or language,
        subscriptions=figures.subscriptions,
        responses=figures.responses,
        late_facts=figures.late_facts,
        subjects=None,
        credits=credits,
        has_unbooked_credit=has_unbooked,
        seller=seller,
        customer=customer,
        brand=brand,
        severity_names={one: severities.pick("name", one, default) for one in LANGUAGES},
        signed_list=figures.signed_list,
        target_names=figures.target_names,
        subscription_names=name_subscriptions(plans, brand.product or brand.company, products),
        early_claims=[one for one in early if is_for_month(one.period, month, zone)],
        ending={one.id for one in known.subscriptions if one.ends_on},
        country=country,
        tax=tax,
    )


def _check_same_revisions(known: AccountMonths, figures: AccountMonth, month: date) -> None:
    theirs = {one.subscription: one.revision for one in figures.subscriptions}
    for id in sorted({*theirs, *(one.id for one in known.in_service(month))}):
        ours = known.revisions.get((id, month), 0)
        if theirs.get(id, -1) < ours:
            late, advice = "The status service", "`garant rejection list`"
        elif theirs[id] > ours or (ours and (id, month) not in known.booked):
            late, advice = "Billing", "System in the console"
        else:
            continue
        raise Unavailable(
            f"{late} does not have the latest about {id} in {figures.month} yet, so the statement would be "
            f"incomplete. Try again in a minute; if this lasts, see {advice}."
        )


def _check_same_totals(
    connection: Connection, signed_list: str, credits: list[statements.StatementCredit]
) -> None:
    """Raises Unavailable if a credit's total in the ledger differs from the status service's signed list. A
    credit can change without a new revision of its month. One service may lag behind even if both have the
    same revision of the month, so the caller should retry. Conflicting credits and those under review
    are exempt, because a retry would not make their totals agree."""
    signed = MonthlyList.model_validate_json(signed_list.partition("\n")[0])
    exempt = {one.credit for one in credits if one.is_under_review}
    exempt.update(connection.scalars(select(conflicting_credits.c.credit).filter_by(account=signed.account)))
    totals = {one.credit: one.total for one in credits}
    for one in signed.credits:
        if one.credit not in exempt and totals.get(one.credit, 0) != one.total:
            raise Unavailable(
                f"Billing and the status service do not agree on credit {one.credit} yet, so the statement "
                "would contradict its signed list. Try again in a minute; if this lasts, run `garant verify`."
            )


def _find_customer(connection: Connection, account: str) -> Customer | None:
    try:
        return read_customer(connection, account)
    except NotFound, ValidationError:
        return None
