"""Creates the subscriptions and invoices of the demo's history. It calls billing's own functions, with the
clock set to the past time of each step."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import date
from pathlib import Path
from typing import Literal

from msgspec import Struct, convert
from sqlalchemy import Engine

from cli.local.demo.probe_history import Outage
from garant.choices import Language
from garant.events import SubscriptionStarted
from garant.money import parse_amount
from garant.terms import BUILT_IN
from garant.time import HOUR, MINUTE
from services.billing import backdate
from services.billing.customers.parties import InvoicingRules
from shared.calendar import add_months, day_start, local_date, month_of
from shared.user_input.yaml_document import read_bundled

_CUSTOMERS = Path(__file__).parent / "customers.yaml"
_INVOICED_MONTHS = 3
"""How many months the demo's history has invoices for, including the current month."""
_ISSUED_AFTER = 6 * HOUR + 5 * MINUTE


class Plan(Struct, frozen=True, forbid_unknown_fields=True):
    """A demo customer's subscription, which began `months` months ago. Its id is the account's id."""

    target: str
    price: str
    term: Literal["year", "month"]
    months: int
    deployment: Literal["cloud", "on-premises"] = "cloud"


class Customer(Struct, frozen=True, forbid_unknown_fields=True):
    """A customer in `customers.yaml`; `address` is the one on its invoices, and `people` has the names of its
    contacts by their ids."""

    account: str
    address: dict[str, str]
    language: Language
    subscription: Plan
    people: dict[str, str]

    def email(self, person: str) -> str:
        return f"{person}@{self.account}.example"


def read_customers() -> tuple[Customer, ...]:
    return convert(read_bundled(_CUSTOMERS), tuple[Customer, ...])


def start_subscriptions(billing: Engine, customers: Sequence[Customer], now_ms: int) -> None:
    """Starts each subscription on the first of the month, `months` months ago. Nothing is invoiced yet."""
    this_month = month_of(local_date(now_ms, BUILT_IN.zone))
    for customer in customers:
        plan = customer.subscription
        starts_on = add_months(this_month, -plan.months)
        started = SubscriptionStarted(
            account=customer.account,
            subscription=customer.account,
            deployment=plan.deployment,
            targets=(plan.target,),
            price=parse_amount(plan.price),
            currency="CHF",
            term=plan.term,
            starts_on=starts_on,
            language=customer.language,
        )
        backdate.start_subscription(billing, started, add_months(this_month, 1), _issued_at(starts_on))


def issue_invoices(
    billing: Engine,
    rules: InvoicingRules,
    customers: Sequence[Customer],
    outages: Mapping[str, Outage],
    now_ms: int,
) -> None:
    """Issues the last few months' invoices, each on the first of its month. For a customer with an outage,
    invoicing starts in the month after the outage. The outage's credit is already booked, so an earlier
    invoice would deduct it too soon."""
    this_month = month_of(local_date(now_ms, BUILT_IN.zone))
    months = [add_months(this_month, -ago) for ago in reversed(range(_INVOICED_MONTHS))]
    for customer in customers:
        outage, invoice_from = outages.get(customer.subscription.target), months[0]
        if outage is not None:
            invoice_from = add_months(month_of(local_date(outage.starts_at, BUILT_IN.zone)), 1)
        backdate.begin_invoicing(billing, customer.account, invoice_from, _issued_at(months[0]))
    accounts = {customer.account for customer in customers}
    for month in months:
        if _issued_at(month) > now_ms:
            return  # the service issues them itself
        backdate.issue_invoices(billing, rules, accounts, month, _issued_at(month))


def _issued_at(day: date) -> int:
    """When the invoices of `day` are issued (ms)."""
    return day_start(day, BUILT_IN.zone) + _ISSUED_AFTER
