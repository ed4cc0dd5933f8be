"""Completes the rows whose meaning depends on the subscriptions that billing already has."""

from __future__ import annotations

from collections import defaultdict

from msgspec import structs

from garant.client import ServiceClient
from garant.client.billing.customers import GET_CUSTOMER_NAMES
from garant.client.billing.imports import GET_IMPORT_SETTINGS
from garant.client.billing.subscriptions import LIST_SUBSCRIPTIONS, SubscriptionResponse
from shared.imports.customers.customer_names import (
    Customers,
    NameAnswers,
    drop_new_accounts,
    find_accounts,
    slugify,
)
from shared.imports.customers.findings import Finding, finding
from shared.imports.customers.period_prices import convert_price
from shared.imports.customers.products import match_products, narrow_down
from shared.imports.customers.sheet import SheetRow


def match_subscriptions(rows: list[SheetRow], billing: ServiceClient, answers: NameAnswers) -> list[SheetRow]:
    """Completes the rows from billing's data: fills in accounts and subscription IDs, converts prices to the
    billing period, and keeps existing start dates. Raises RequestRefused."""
    is_open = any(row.details or row.price_basis or row.guessed or _has_only_name(row) for row in rows)
    if not is_open and all(row.subscription for row in rows):
        return rows
    known = {one.subscription: one for one in billing.read_all(LIST_SUBSCRIPTIONS)}
    names = dict[str, str]()
    if any("name" in row.values for row in rows):
        names = billing.call(GET_CUSTOMER_NAMES)
        rows = _match_names(rows, known, names, billing.call(GET_IMPORT_SETTINGS).id_key, answers)
    rows = _match_known(_read_as_products(rows, known), known)
    return [_keep_name(row, known.get(row.subscription), names) for row in rows]


def _read_as_products(rows: list[SheetRow], known: dict[str, SubscriptionResponse]) -> list[SheetRow]:
    """Reads a column that was guessed to hold targets as the product instead, for customers who already have
    a subscription per product. The guess is made for a header like "Products" if no customer has two rows.
    Left as it is, such a row could overwrite the subscription of a different product."""
    accounts = {
        one.account for one in known.values() if one.subscription.endswith(f"-{slugify(one.product)}")
    }
    return [
        structs.replace(
            row, values={"product" if name == "targets" else name: one for name, one in row.values.items()}
        )
        if "targets" in row.guessed
        and "product" not in row.values
        and not row.subscription
        and row.values.get("account") in accounts
        else row
        for row in rows
    ]


def _keep_name(row: SheetRow, known: SubscriptionResponse | None, names: dict[str, str]) -> SheetRow:
    """Keeps an existing customer's name and warns if the row differs: a column that is only guessed to hold
    names may hold IDs or short forms."""
    current = names.get(known.account if known else row.values.get("account", ""))
    if "name" not in row.guessed or not current or row.values.get("name", current) == current:
        return row
    warnings = (*row.warnings, finding("name_kept", "name", current=current))
    return structs.replace(row, values=row.values | {"name": current}, warnings=warnings)


def _has_only_name(row: SheetRow) -> bool:
    return "name" in row.values and "account" not in row.values


def _match_names(
    rows: list[SheetRow],
    known: dict[str, SubscriptionResponse],
    names: dict[str, str],
    id_key: str,
    answers: NameAnswers,
) -> list[SheetRow]:
    """Gives an account to the rows that have only a name for their customer."""
    starts = defaultdict[str, set[str]](set)
    for one in known.values():
        starts[str(one.starts_on)].add(one.account)
    customers = Customers({one.account: "" for one in known.values()} | names, starts, id_key)
    listed = {known[row.subscription].account: "" for row in rows if row.subscription in known}
    rows = drop_new_accounts(rows, customers, answers)
    listed |= {row.values["account"]: row.values.get("name", "") for row in rows if "account" in row.values}
    named = [row for row in rows if _has_only_name(row) and row.subscription not in known]
    placed = {row.line: row for row in find_accounts(named, customers, listed, answers)} if named else {}
    return [placed.get(row.line, row) for row in rows]


def _match_known(rows: list[SheetRow], known: dict[str, SubscriptionResponse]) -> list[SheetRow]:
    """Matches the rows to the `known` subscriptions, filling in IDs, prices per billing period and starts."""
    by_account = defaultdict[str, list[SubscriptionResponse]](list)
    for one in known.values():
        by_account[one.account].append(one)
    groups, products = defaultdict[str, list[SheetRow]](list), dict[int, tuple[str, Finding | None]]()
    for row in rows:
        if "account" in row.values and not row.subscription:
            groups[row.values["account"]].append(_convert_price(row, None))
    taken = {*known, *groups, *(row.subscription for row in rows)}
    for id, group in groups.items():
        if any("product" in row.values for row in group):
            products |= zip(
                (row.line for row in group), match_products(group, by_account[id], taken), strict=True
            )

    def match(row: SheetRow) -> SheetRow:
        account = row.values.get("account")
        if row.line in products and not row.problems:
            id, said = products[row.line]
            found = {"warnings": (*row.warnings, said)} if id else {"problems": (said,)}
            row = structs.replace(
                row, subscription=id, values=row.values | {"subscription": id}, **(found if said else {})
            )
        elif account and not row.subscription and len(groups[account]) > 1 and row.line not in products:
            # Without IDs, even two identical rows may be two subscriptions.
            twice = finding("account_twice", "account", account=account)
            row = structs.replace(row, problems=(*row.problems, twice))
        elif account and not row.subscription and not row.problems:
            row = _find_id(row, by_account[account], is_taken=account in known)
        row = _convert_price(row, known.get(row.subscription))
        return row if row.problems else _compare_start(row, known.get(row.subscription))

    return [match(one) for one in rows]


def _find_id(row: SheetRow, own: list[SubscriptionResponse], is_taken: bool) -> SheetRow:
    """Fills in the row's subscription ID from the account's `own` subscriptions, or refuses an ambiguous row.
    An account's first subscription gets the account's ID, unless that ID `is_taken`."""
    account, meant = row.values["account"], narrow_down(row, own)
    if len(meant) > 1 or (is_taken and not own):
        ids = ", ".join(one.subscription for one in meant) or account
        return structs.replace(row, problems=(finding("which_subscription", account=account, ids=ids),))
    id = meant[0].subscription if meant else account
    end = meant[0].ends_on if meant else None
    successor = next((one.subscription for one in own if end and one.starts_on >= end), "")
    return structs.replace(
        row, subscription=id, values=row.values | {"subscription": id}, successor=successor
    )


def _convert_price(row: SheetRow, known: SubscriptionResponse | None) -> SheetRow:
    term = row.values.get("term") or (known and known.term)
    if row.price_basis is None or not term:  # billing refuses a new subscription without a billing period
        return row
    price, found = convert_price(row.values["price"], row.price_basis, term)
    if price is None:
        return structs.replace(row, problems=(*row.problems, *found))
    values = row.values | {"price": price}
    return structs.replace(row, values=values, warnings=(*row.warnings, *found), price_basis=None)


def _compare_start(row: SheetRow, known: SubscriptionResponse | None) -> SheetRow:
    start, end = row.values.get("starts_on"), row.values.get("ends_on")
    is_inactive = row.details.get("status") == "not started"
    ended_in_trial = "trial_end" in row.details and end and end == start
    if known is None:
        if is_inactive or ended_in_trial:
            return structs.replace(row, is_skipped=True, warnings=(finding("not_started"),))
        return row
    if is_inactive and not end and not known.ends_on:
        return structs.replace(
            row, warnings=(*row.warnings, finding("runs_here", subscription=row.subscription))
        )
    kept, may_have_trial = str(known.starts_on), "trial_end" in row.details or "period_end" in row.details
    is_successor = start and known.ends_on and not end and str(known.ends_on) <= start
    if start in (None, kept) or not may_have_trial or is_successor:
        return row
    # A trial's end has moved, and the start with it. Refusing the row would also refuse its cancellation.
    ends = {"ends_on": max(kept, row.details.get("ended_on", end))} if end else {}
    warning = finding("start_kept", "starts_on", current=kept, wanted=start)
    return structs.replace(
        row, values=row.values | ends | {"starts_on": kept}, warnings=(*row.warnings, warning)
    )
