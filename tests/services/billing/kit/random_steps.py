"""Random histories of subscriptions, credits and invoices."""

import random
from contextlib import suppress
from datetime import date, timedelta

from sqlalchemy import insert

from garant.errors import Conflict, InvalidRequest, NotFound
from garant.money import format_amount
from services.billing.invoices.issue import issue_through
from services.billing.invoices.store import list_invoices
from services.billing.invoices.unsettled import list_unsettled
from services.billing.invoices.waiting_terms import decide_waiting_terms
from services.billing.subscriptions.store import set_invoice_from
from services.billing.tables import import_holds
from shared.database import write_transaction
from tests.services.billing.kit.basics import RULES, credit

IDS = [f"S-{number}" for number in range(10)]
"""The last one is never started."""


def hold(billing, id, imported_on):
    with write_transaction(billing.engine) as connection:
        connection.execute(insert(import_holds).values(subscription=id, imported_on=imported_on))


def random_steps(billing, seed, steps, every=30, more=(), restrictions=dict):
    """Does whatever can be done to subscriptions and credits, and yields after `every` so many steps. `more`
    are further actions on a subscription, and `restrictions` returns those of the next credit."""
    chance, totals = random.Random(seed), {}

    def day():
        return date(2025, 10, 1) + timedelta(days=chance.randrange(150))

    def book(id):
        period = chance.choice(("2025-10", "2025-11"))
        revision, before, payer = totals.get((id, period), (0, 0, None))
        payer = payer or chance.choice([{}] * 8 + [{"currency": "EUR"}, {"account": "A-2"}])
        revision += chance.choice([1] * 12 + [2])
        total = chance.choice((0, 1_000, 3_000, 500_000, 1_500_000))
        amount = total - before + chance.choice([0] * 15 + [100])
        totals[id, period] = revision, total, payer
        amounts = {"amount": format_amount(amount), "total": format_amount(total)}
        billing.book(
            credit(**amounts, revision=revision, period=period, subscription=id, **payer, **restrictions())
        )

    def issue(id):
        billing.add_addresses()
        issue_through(billing.engine, day(), RULES, billing.clock, id.__eq__)

    def void(id):
        for one in billing.read(list_invoices, id)[-1:]:
            billing.void(one.number, replace=chance.random() < 0.3)

    def settle(id):
        for one in billing.read(lambda connection: list(list_unsettled(connection))):
            for left in one.credits[:1] if one.subscription == id else ():
                billing.settle(left.credit, format_amount(left.amount), str(chance.random()))

    actions = [
        *[book] * 5,
        *[issue] * 3,
        void,
        settle,
        lambda id: billing.change_price(str(day()), chance.choice(("900.00", "1500.00")), id),
        lambda id: billing.cancel(chance.choice((str(day()), str(day()), None)), id),
        lambda id: billing.release(f"{id}/uptime/2025-11", str(chance.random())),
        lambda id: decide_waiting_terms(
            billing.engine, chance.choice(("released", "invoiced-elsewhere")), id, billing.clock
        ),
        lambda id: chance.random() < 0.3 and set_invoice_from(billing.engine, id, day(), billing.clock),
        lambda id: chance.choice((billing.decline, billing.reinstate))(f"{id}/uptime/2025-11"),
        *more,
    ]
    for id in IDS[:-1]:
        billing.start(
            id, term=chance.choice(("month", "year")), starts_on=f"2025-10-{chance.randint(10, 31)}"
        )
        if chance.random() < 0.3:
            hold(billing, id, day())
    for step in range(1, steps + 1):
        with suppress(Conflict, InvalidRequest, NotFound):
            chance.choice(actions)(chance.choice(IDS))
        if step % every == 0:
            yield day()
