"""Compares the rows of an import with what billing has, and plans the changes. Nothing is stored."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from datetime import date, timedelta
from typing import Any

from msgspec import UNSET, Struct, structs
from sqlalchemy import Connection

from garant.client.billing.customers import Customer
from garant.errors import InvalidRequest
from garant.events import SubscriptionCancelled, SubscriptionChanged, start_event_type
from garant.money import format_amount, parse_amount
from services.billing.imports.billing_details import check_country, plan_customer
from services.billing.imports.cells import Stored, list_cells, list_values
from services.billing.imports.last_imports import LastImports, read_stored
from services.billing.imports.quota_check import check_quota
from services.billing.imports.row_plan import RowPlan, warn
from services.billing.imports.three_way import compare_row, note_changes
from services.billing.imports.twins import find_twins
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.subscriptions.first_targets import TargetsDateNeeded, date_targets
from services.billing.subscriptions.plans import PlanMissing, check_plan, first_day_of, list_plans, match_plan
from services.billing.subscriptions.region import check_terms_come_first, read_region
from services.billing.subscriptions.state import Subscription, apply_event
from services.billing.tables import ERASURES
from shared.calendar import term_of
from shared.imports.customers.findings import MESSAGES, finding
from shared.imports.customers.report import Change, Price, RowResult
from shared.requests.billing.imports import ImportRow
from shared.requests.billing.subscriptions import PricedSubscription
from shared.terms.plans import is_own_plan
from shared.terms.versions import TermsVersions

_NEEDED_TO_START = ("account", "price", "term", "starts_on")
_FIXED = ("account", "term", "currency", "starts_on")


class ImportPlan(Struct):
    """The planned changes of an import. `results` has every row's result in order, `rows` has the plans of
    the accepted rows, and `customers` has the changed billing details by account. `last_imports` includes
    what the accepted rows said, and is None if they come from Stripe."""

    results: list[RowResult]
    rows: list[RowPlan]
    customers: dict[str, Customer]
    last_imports: LastImports | None = None


def plan_import(
    connection: Connection, rows: Sequence[ImportRow], today: date, *, is_check: bool = False
) -> ImportPlan:
    """Plans the import of `rows` on the local date `today`, without storing anything. A plan that `is_check`
    is never stored, so it saves the work of noting what the import would change."""
    check_terms_come_first(region := read_region(connection))
    stored, versions = read_stored(connection, rows), accepted_terms(connection)
    last, plan_names = LastImports(connection, stored), list_plans(versions, date.min)
    values, remembered = {id: list_values(id, one, today) for id, one in stored.items()}, {}
    results = [RowResult(0, row.subscription, row.account or "") for row in rows]
    by_account = defaultdict[str, list[RowPlan]](list)
    erased = ERASURES.find(connection, {row.customer.get("email", "") for row in rows})
    twins = find_twins(connection, [row for row in rows if not stored[row.subscription].subscription], stored)
    for row, result in zip(rows, results, strict=True):
        before = stored[row.subscription]
        if is_erased := row.customer.get("email") in erased:
            kept = {name: value for name, value in row.customer.items() if name != "email"}
            row = row.model_copy(update={"customer": kept})
        cells = list_cells(row, before, values[row.subscription], plan_names)
        row, result.problems, result.warnings, remembered[row.subscription] = compare_row(row, cells, last)
        if twin := twins.get(row.subscription):
            result.problems.append(finding("same_subscription", subscription=row.subscription, existing=twin))
        current = before.subscription
        row = _fill_targets(row, current, today)
        plan = (
            _plan_start(row, result, today, region.language)
            if current is None
            else _plan_change(row, result, current, today, versions)
        )
        if plan is not None:
            if row.product is not None and row.product != before.product:
                result.changes.append(Change("product", before.product, row.product))
            check_country(plan)
            if is_erased:
                warn(plan, "email", "erased", "it was erased, and is not stored again")
            _plan_end(plan, today)
            _plan_sla_plan(plan, today, versions)
            _replace_later_changes(plan, current, today)
            _check_sla_plans(plan, current, versions)
            _keep_change_of_period(plan, current)
            _question_quota(plan, today, versions)
            _plan_invoice_from(plan, before)
            _describe_result(plan, today, versions)
            if not result.problems:
                by_account[result.account].append(plan)
    details = {one.account: one.details for one in stored.values()}
    changed = {
        account: customer
        for account, plans in by_account.items()
        if (customer := plan_customer(plans, details[account], region.country)) is not None
    }
    for result in results:
        if result.problems:
            result.is_new, result.changes, result.warnings, result.price = False, [], [], None
    accepted = [plan for plans in by_account.values() for plan in plans if not plan.result.problems]
    for plan in accepted:
        _list_renamed_contacts(plan)
    for plan in () if is_check else accepted:
        id = plan.subscription.id
        last.remember(remembered[id])
        if (after := _predict_stored(plan, stored[id], changed.get(plan.result.account))) != stored[id]:
            last.remember(note_changes(values[id], list_values(id, after, today), last))
    return ImportPlan(results, accepted, changed, last)


def _predict_stored(plan: RowPlan, before: Stored, customer: Customer | None) -> Stored:
    """Returns what billing has once the row's plan and the account's changed `customer` are stored."""
    return structs.replace(
        before,
        subscription=plan.subscription,
        details=customer.model_dump(exclude_defaults=True) if customer else before.details,
        product=before.product if plan.row.product is None else plan.row.product,
        invoice_from=plan.invoice_from or before.invoice_from,
    )


def _replace_later_changes(plan: RowPlan, before: Subscription | None, today: date) -> None:
    """Repeats the row's changes on each later date on which the same field is set. Otherwise a person who
    chose the sheet's price over one that is dated next month would get the rejected price after all."""
    for event in [one for one in plan.events if isinstance(one, SubscriptionChanged)]:
        for later in before.changes if before and event.effective_on >= today else ():
            fields = {
                name: getattr(event, name) for name in _list_fields(event) if name in _list_fields(later)
            }
            if fields and later.effective_on > event.effective_on:
                plan.add(SubscriptionChanged(event.account, event.subscription, later.effective_on, **fields))


def _list_fields(change: SubscriptionChanged) -> list[str]:
    names = [
        name for name in ("price", "deployment", "targets") if getattr(change, name) not in (UNSET, None)
    ]
    return names if change.plan is UNSET else [*names, "plan"]


def _list_renamed_contacts(plan: RowPlan) -> None:
    for one in plan.row.contacts:
        if one.name and one.current_name is not None:
            before = f"{one.current_name} <{one.address}>" if one.current_name else one.address
            plan.result.changes.append(Change("contacts", before, f"{one.name} <{one.address}>"))


def _fill_targets(row: ImportRow, current: Subscription | None, today: date) -> ImportRow:
    """Returns the row, with `default_targets` filled in if a cloud subscription would have no targets."""
    targets, deployment = row.targets, row.deployment
    if current is not None:
        day = max(today, current.started.starts_on)
        targets = list(current.targets_on(day)) if targets is None else targets
        deployment = deployment or current.deployment_on(day)
    if targets or deployment == "on-premises" or not row.default_targets:
        return row
    return row.model_copy(update={"targets": row.default_targets})


def _plan_start(row: ImportRow, result: RowResult, today: date, language: str) -> RowPlan | None:
    if not (row.account and row.price and row.term and row.starts_on):
        result.problems += [
            finding("missing_column", name) for name in _NEEDED_TO_START if not getattr(row, name)
        ]
        return None
    if not (currency := row.currency or row.default_currency):
        result.problems.append(finding("which_currency", "currency"))
    started = start_event_type(row.term)(
        account=row.account,
        subscription=row.subscription,
        deployment=row.deployment or "cloud",
        targets=tuple(row.targets or ()),
        price=parse_amount(row.price),
        currency=currency or "XXX",  # the row is still planned, so that all its questions are asked at once
        term=row.term,
        starts_on=row.starts_on,
        language=row.language or language or "en",
    )
    result.is_new = True
    if started.targets and started.starts_on <= today:
        result.warnings.append(finding("credits_may_follow"))
    return RowPlan(row, result, apply_event(None, started), [started])


def _plan_change(
    row: ImportRow, result: RowResult, current: Subscription, today: date, versions: TermsVersions
) -> RowPlan:
    started, plan = current.started, RowPlan(row, result, current, [])
    result.account = started.account
    for name in _FIXED:
        if getattr(row, name) not in (None, getattr(started, name)):
            values = {"current": getattr(started, name), "wanted": getattr(row, name)}
            result.problems.append(finding("cannot_change", name, subscription=current.id, **values))
    day, changed = max(today, started.starts_on), dict[str, Any]()
    if started.starts_on < today:
        if row.targets and not current.targets_on(today):
            _plan_first_targets(plan, today, versions)
        _plan_from_start(plan)
        current = plan.subscription
    if row.deployment is not None and row.deployment != current.deployment_on(day):
        changed["deployment"] = row.deployment
        result.changes.append(Change("deployment", current.deployment_on(day), row.deployment))
    if row.targets is not None and set(row.targets) != set(current.targets_on(day)):
        changed["targets"] = tuple(row.targets)
        result.changes.append(Change("targets", " ".join(current.targets_on(day)), " ".join(row.targets)))
    if row.price is not None and (price := parse_amount(row.price)) != current.price_on(day):
        changed["price"] = price
        result.changes.append(Change("price", format_amount(current.price_on(day)), format_amount(price)))
    if changed:
        plan.add(SubscriptionChanged(started.account, current.id, day, **changed))
    return plan


def _plan_first_targets(plan: RowPlan, today: date, versions: TermsVersions) -> None:
    """Backdates a subscription's first targets to its start. Where that needs a person's answer, the row's
    answer gives the date, and a row without an answer is refused."""
    row, started = plan.row, plan.subscription.started
    asked = SubscriptionChanged(started.account, row.subscription, today, targets=tuple(row.targets or ()))
    try:
        day = date_targets(
            plan.subscription, structs.replace(asked, deployment=row.deployment), today, versions
        )
    except TargetsDateNeeded as error:
        answer = started.starts_on if row.targets_from_start else row.targets_from
        if answer is None or answer > today:
            values = {"subscription": row.customer.get("name") or row.subscription, "month": error.month}
            plan.result.problems.append(finding("targets_date", "targets", **values))
            return
        day = max(answer, started.starts_on)
    if day < today:
        plan.add(structs.replace(asked, effective_on=day))
        plan.result.changes.append(Change("targets", "", " ".join(row.targets or ())))
        plan.result.warnings.append(finding("credits_may_follow"))
        if day == started.starts_on:
            _warn_of(plan, "targets", "targets_from_start")


def _plan_from_start(plan: RowPlan) -> None:
    """Handles a row that corrects a subscription's first price. The change is backdated to the
    subscription's start if the row asks for that, and otherwise a warning says that it applies from today.
    A price that has changed before is never backdated."""
    row, started, changes = plan.row, plan.subscription.started, plan.subscription.changes
    backdated = dict[str, Any]()
    first = plan.subscription.price_on(started.starts_on)
    has_changed = any(isinstance(one.price, int) and one.effective_on > started.starts_on for one in changes)
    if row.price is not None and (price := parse_amount(row.price)) != first and not has_changed:
        _warn_of(plan, "price", "price_from_start" if row.price_from_start else "price_from_today")
        if row.price_from_start:
            backdated["price"] = price
            plan.result.changes.append(Change("price", format_amount(first), format_amount(price)))
    if backdated:
        plan.add(SubscriptionChanged(started.account, started.subscription, started.starts_on, **backdated))
        plan.result.warnings.append(finding("credits_may_follow"))


def _describe_result(plan: RowPlan, today: date, versions: TermsVersions) -> None:
    """Adds the price to the row's result, and reports a promise of uptime that has no targets."""
    after, started = plan.subscription, plan.subscription.started
    day = max(today, started.starts_on)
    plan.result.price = Price(format_amount(after.price_on(day)), started.currency, started.term)
    is_unmeasured = after.runs_on(day) and after.deployment_on(day) == "cloud" and not after.targets_on(day)
    is_chosen = any(
        (one.column, one.values.get("kind")) == ("targets", "kept") for one in plan.result.warnings
    )
    if is_unmeasured and not is_chosen and versions.on(day).for_plan(after.plan_on(day)).terms.uptime:
        changed = {one.column for one in plan.result.changes}
        is_entered = plan.result.is_new or not changed.isdisjoint(("targets", "deployment", "plan"))
        if is_entered and "no-targets" not in plan.row.confirmed:
            plan.result.problems.append(finding("which_targets", "targets"))
        _warn_of(plan, "targets", "no_targets")


def _keep_change_of_period(plan: RowPlan, current: Subscription | None) -> None:
    """Refuses a row whose events would also concern the subscription's successor or predecessor."""
    if current is None or not plan.events:
        return
    if current.successor:
        reason = f"{current.id} continues as {current.successor}; change it on the customer's page"
        plan.result.problems.append(finding("invalid", "subscription", reason=reason))
    elif current.started.predecessor and current.never_runs != plan.subscription.never_runs:
        reason = f"{current.id} continues {current.started.predecessor}; set this end on the customer's page"
        plan.result.problems.append(finding("invalid", "ends_on", reason=reason))


def _plan_end(plan: RowPlan, today: date) -> None:
    before, ends_on, result = plan.subscription, plan.row.ends_on, plan.result
    if ends_on == before.ends_on or (ends_on is None and not plan.row.continues):
        return
    try:
        plan.add(SubscriptionCancelled(result.account, before.id, ends_on))
    except InvalidRequest as error:
        result.problems.append(finding("invalid", "ends_on", reason=error))
        return
    result.changes.append(Change("ends_on", str(before.ends_on or ""), str(ends_on or "")))
    if before.ends_on is not None and before.ends_on <= today and before.ends_on < (ends_on or date.max):
        result.warnings.append(finding("credits_may_follow"))
    if ends_on is not None:
        _, term_end = term_of(ends_on, before.started.starts_on, before.term_months)
        if term_end == ends_on + timedelta(days=1):
            values = {"subscription": before.id, "ends_on": ends_on, "next_day": term_end}
            result.warnings.append(finding("ends_a_day_early", "ends_on", **values))


def _plan_sla_plan(plan: RowPlan, today: date, versions: TermsVersions) -> None:
    """Sets the row's SLA plan: from the start for a new subscription, and from today for an existing one. If
    the terms introduce the plan only later, it applies from that day."""
    typed, current, result = plan.row.plan, plan.subscription, plan.result
    starts_on = current.started.starts_on
    day = starts_on if result.is_new else max(today, starts_on)
    if typed is None or (typed or None) == current.plan_on(day):
        return
    wanted, offered = None, list_plans(versions, day)
    if typed and (wanted := match_plan(typed, offered)) is None:
        result.problems.append(finding("unknown_plan", "plan", typed=typed, plans=", ".join(offered) or "-"))
        return
    first = (wanted and first_day_of(wanted, day, versions)) or day
    if wanted == current.plan_on(first):
        return
    if is_own_plan(own := current.plan_on(first)) and not is_own_plan(wanted):
        result.warnings.append(finding("own_plan_kept", "plan", plan=own))
        return
    if first > day:
        result.warnings.append(finding("plan_begins_later", "plan", plan=wanted, day=first))
    if result.is_new and first == day:
        plan.events[0] = started = structs.replace(current.started, plan=wanted)
        plan.subscription = structs.replace(current, started=started)
    else:
        plan.add(SubscriptionChanged(result.account, current.id, first, plan=wanted))
        result.changes.append(Change("plan", current.plan_on(first) or "", wanted or ""))


def _check_sla_plans(plan: RowPlan, before: Subscription | None, versions: TermsVersions) -> None:
    try:
        for event in plan.events if plan.subscription.has_plans else ():
            check_plan(before, event, plan.subscription, versions)
    except PlanMissing as error:
        values = {"plan": error.plan, "day": error.day, "version": error.version.version}
        plan.result.problems.append(finding("plan_ends", "plan", **values))


def _question_quota(plan: RowPlan, today: date, versions: TermsVersions) -> None:
    after, started, result = plan.subscription, plan.subscription.started, plan.result
    day = max(today, started.starts_on)
    is_entered = result.is_new or any(one.column in ("price", "plan") for one in result.changes)
    if not is_entered or not after.runs_on(day) or "quota" in plan.row.confirmed:
        return
    sold = PricedSubscription.model_construct(
        price=format_amount(after.price_on(day)),
        currency=started.currency,
        term=started.term,
        starts_on=started.starts_on,
        plan=after.plan_on(day),
        on=day,
    )
    if mismatch := check_quota(sold, versions, today):
        result.problems.append(finding("quota_currency", "price", **structs.asdict(mismatch)))


def _warn_of(plan: RowPlan, column: str, code: str) -> None:
    """Adds the warning `code` with a `count` of 1. Clients sum the counts to get a total for the file."""
    warn(plan, column, code, MESSAGES[code], count=1)


def _plan_invoice_from(plan: RowPlan, stored: Stored) -> None:
    id, wanted = plan.row.subscription, plan.row.invoice_from
    if wanted is None or wanted == stored.invoice_from:
        return
    if stored.is_restored:
        plan.result.problems.append(finding("restored", "invoice_from", subscription=id))
    plan.invoice_from = wanted
    if not plan.result.is_new:
        plan.result.changes.append(Change("invoice_from", str(stored.invoice_from or ""), str(wanted)))
