"""Turns our copies of Stripe's subscriptions into subscription events, billing details and contacts."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Sequence
from datetime import date
from typing import Any

from msgspec.structs import replace
from pydantic import ValidationError
from sqlalchemy import Connection, Row, select, update

from garant.client.billing.customers import Customer
from garant.time import SECOND
from services.billing.imports.billing_details import list_reasons
from services.billing.imports.contact_queue import list_contacts, queue_contacts
from services.billing.imports.plan_rows import ImportPlan
from services.billing.imports.row_plan import RowPlan
from services.billing.imports.store import store_import
from services.billing.stripe_sync.changes import Rules, plan_changes
from services.billing.stripe_sync.history import History
from services.billing.stripe_sync.store import IS_DUE, decode_history, read_histories, read_product_slas
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.state import Subscription
from services.billing.subscriptions.store import read_subscriptions
from services.billing.tables import BRANDS, customers, stripe_subscriptions, subscriptions
from shared.calendar import local_date
from shared.database import Clock, lock_names
from shared.database.long_lists import MAX_IN_QUERY
from shared.imports.customers.findings import finding
from shared.imports.customers.report import Change
from shared.requests.billing.imports import ImportedContact, ImportRow


def apply_next(connection: Connection, zone: str, clock: Clock, partitions: int = 1) -> bool:
    """Applies the next batch of pending Stripe subscriptions. Returns False if none is due."""
    c = stripe_subscriptions.c
    rows = connection.execute(select(stripe_subscriptions).where(IS_DUE).limit(MAX_IN_QUERY)).all()
    if not rows:
        return False
    lock_names(connection, (row.subscription for row in rows))
    today = local_date(clock(), zone)
    plan = plan_pending(connection, rows, zone, today)
    store_import(connection, plan, today, clock, partitions)
    if contacts := list_contacts(plan):
        queue_contacts(connection, contacts, clock)
    by_problem = defaultdict(list)
    for one in plan.results:
        by_problem[one.problems[0].values["kind"] if one.problems else None].append(one.subscription)
    for problem, ids in by_problem.items():
        values = {"problem": problem} if problem else {"pending_since": None}
        connection.execute(update(stripe_subscriptions).where(c.subscription.in_(ids)).values(values))
    return True


def plan_pending(connection: Connection, rows: Sequence[Row[Any]], zone: str, today: date) -> ImportPlan:
    return plan_histories(
        connection, [(decode_history(one.history), one.pending_since) for one in rows], zone, today
    )


def plan_histories(
    connection: Connection, histories: Sequence[tuple[History, date]], zone: str, today: date
) -> ImportPlan:
    """Plans the changes that make Garant agree with each Stripe history, from the date paired with it. The
    plan's `rows` hold only the subscriptions that have an SLA."""
    brand = BRANDS.read(connection)
    rules = Rules(
        read_product_slas(connection), accepted_terms(connection), zone, today, brand.language or "en"
    )
    accounts = {one.account for one, _ in histories}
    known = read_subscriptions(connection, [one.id for one, _ in histories])
    others = read_predecessors(connection, [one for one, _ in histories if one.id not in known], zone)
    details = select(customers.c.account, customers.c.details).where(customers.c.account.in_(accounts))
    stored, plan = dict(connection.execute(details).all()), ImportPlan([], [], {})
    for history, since in histories:
        account = history.account
        result, after, events = plan_changes(history, since, known.get(history.id), rules, others[history.id])
        plan.results.append(result)
        if after is not None and after.started.account == account:
            plan.rows.append(
                row := RowPlan(ImportRow.model_construct(subscription=after.id), result, after, events)
            )
            is_customer = result.is_new or after.runs_on(today)  # a former customer may have been erased
            before = json.loads(stored.get(account, "{}"))
            if is_customer and (customer := _plan_customer(row, history.customer, before, brand.country)):
                plan.customers[account] = customer
    return plan


def read_predecessors(
    connection: Connection, histories: Sequence[History], zone: str
) -> defaultdict[str, list[Subscription]]:
    """For each Stripe subscription in `histories`, by id: the customer's other subscriptions that it may be
    the successor of. These are the ones that are not synced from Stripe, that Stripe no longer has, or that
    had ended at Stripe when we first read the new subscription."""
    c, by_account, predecessors = subscriptions.c, defaultdict(list), defaultdict(list)
    ids = connection.scalars(
        select(c.subscription).where(c.account.in_({one.account for one in histories}))
    ).all()
    copies = read_histories(connection, ids)
    for other in read_subscriptions(connection, ids).values():
        by_account[other.started.account].append(other)
    for history in histories:
        for other in (one for one in by_account[history.account] if one.id != history.id):
            if (copy := copies.get(other.id)) is None or copy.is_missing:
                predecessors[history.id].append(other)
            elif copy.ends_at and copy.ends_at <= history.first_read_at:  # that end may not be applied yet
                ends_on = min(other.ends_on or date.max, local_date(copy.ends_at * SECOND, zone))
                predecessors[history.id].append(replace(other, ends_on=ends_on))
    return predecessors


def _plan_customer(row: RowPlan, given: dict[str, str], stored: dict[str, str], home: str) -> Customer | None:
    """Returns the new billing details, or None if there is nothing to store. An invalid field is left out
    with a warning, so that it delays no credit."""
    details = (stored or {"country": home or "CH"}) | given
    try:
        customer = Customer.model_validate(details)
    except ValidationError as error:
        reasons = list_reasons(error)
        row.result.warnings += [
            finding("invalid", name, kind="left_out", reason=f"it is not stored: {one['why']}", **one)
            for name, one in reasons.items()
            if name in details
        ]
        if "name" in reasons:
            return None
        customer = Customer.model_validate({name: details[name] for name in details.keys() - reasons.keys()})
    before = {"country": "CH"} | stored if stored else {}
    changes = [Change(name, before.get(name, ""), getattr(customer, name)) for name in given]
    changes = [one for one in changes if one.before != one.after]
    row.result.changes += changes
    if "email" in given and customer.email and (row.result.is_new or customer.email != stored.get("email")):
        row.row.contacts = [ImportedContact.model_construct(address=customer.email)]
    return customer if changes else None
