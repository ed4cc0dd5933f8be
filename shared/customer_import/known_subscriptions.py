"""Completes the rows whose meaning depends on the subscriptions that billing already has."""

from __future__ import annotations

from collections import Counter, defaultdict

from msgspec import structs

from garant.client import ServiceClient
from garant.client.billing.customers import GET_CUSTOMER_NAMES
from garant.client.billing.subscriptions import LIST_SUBSCRIPTIONS, SubscriptionResponse
from shared.customer_import.columns import INVOICED_COLUMNS, PRICE_COLUMNS
from shared.customer_import.customer_names import drop_guessed_accounts, find_accounts, make_id
from shared.customer_import.findings import Finding, finding
from shared.customer_import.period_prices import convert_price
from shared.customer_import.products import fold_product, match_products, narrow_down
from shared.customer_import.sheet import SheetRow


def match_subscriptions(rows: list[SheetRow], billing: ServiceClient) -> list[SheetRow]:
    """Completes the rows from billing's data: fills in accounts and subscription IDs, converts prices to the
    billing period, and keeps existing start dates. Raises RequestRefused."""
    is_open = any(row.details or row.price_basis or row.guessed or _has_only_name(row) for row in rows)
    if not is_open and all(row.subscription for row in rows):
        return rows
    known = fetch_known(billing)
    names = billing.call(GET_CUSTOMER_NAMES) if any("name" in row.guessed for row in rows) else {}
    return [_keep_name(row, known.get(row.subscription), names) for row in match_rows(rows, known, billing)]


def match_rows(
    rows: list[SheetRow], known: dict[str, SubscriptionResponse], billing: ServiceClient
) -> list[SheetRow]:
    """Matches the rows to billing's subscriptions. Earlier releases ignored the columns whose meaning is now
    guessed from their header. So each row is matched with and without those columns, and the version that
    suits the existing subscriptions is returned (see `_choose_reading`). Raises RequestRefused."""
    if any("account" in row.worded for row in rows):
        accounts = {one.account: "" for one in known.values()}
        rows = drop_guessed_accounts(rows, accounts | billing.call(GET_CUSTOMER_NAMES))
    rows = match_known(_read_as_products(match_names(rows, known, billing), known), known)
    if not any(row.earlier for row in rows):
        return rows
    earlier = match_known(match_names([row.earlier or row for row in rows], known, billing), known)
    # Earlier releases refused a customer's second product, but imported the other customers of that sheet.
    sold = {(row.values["account"], fold_product(row)) for row in rows if _is_product(row)}
    several = {account for account, count in Counter(account for account, _ in sold).items() if count > 1}
    if several and all(known[row.subscription].product for row in earlier if row.subscription in known):
        return rows
    with_products = several | {one.account for one in known.values() if one.product}
    pairs = [
        (known[row.subscription].product, row.values.get("product"))
        for row in rows
        if row.subscription in known
    ]
    # The template's "product" header is also read, unless this sheet was imported before without it.
    is_template = rows[0].worded.get("product") == "product" and (not pairs or any(a == b for a, b in pairs))
    return [
        row
        if _is_product(row) and row.values["account"] in with_products
        else _choose_reading(row, one, known, is_template)
        for row, one in zip(rows, earlier, strict=True)
    ]


def _read_as_products(rows: list[SheetRow], known: dict[str, SubscriptionResponse]) -> list[SheetRow]:
    """Reads a column that was guessed to hold targets as the product instead, for customers who already have
    a subscription per product. The guess is made for a header like "Products" if no customer has two rows.
    Left as it is, such a row could overwrite the subscription of a different product."""
    accounts = {
        one.account for one in known.values() if one.subscription.endswith(f"-{make_id(one.product)}")
    }
    return [
        structs.replace(
            row, values={"product" if name == "targets" else name: one for name, one in row.values.items()}
        )
        if "targets" in row.worded
        and "product" not in row.values
        and not row.subscription
        and row.values.get("account") in accounts
        else row
        for row in rows
    ]


def _is_product(row: SheetRow) -> bool:
    """Whether the row identifies its subscription by customer and product rather than by an ID."""
    return {"account", "product"} <= row.values.keys() and not (row.earlier or row).subscription


def _choose_reading(
    row: SheetRow, earlier: SheetRow, known: dict[str, SubscriptionResponse], keeps_product: bool
) -> SheetRow:
    """Chooses between `row` and `earlier`, the same row without the columns whose meaning was guessed.
    Prefers `earlier` if it can be imported: import scripts may rely on those columns being ignored."""
    current, values, warnings = known.get(earlier.subscription), earlier.values, earlier.warnings
    can_start = {"account", "price", "term", "starts_on"} <= values.keys() and row.subscription not in known
    if row.worded and (earlier.problems or not (current or can_start)):
        return row
    if keeps_product and "product" in row.values:
        values = values | {"product": row.values["product"]}
    for name in sorted(row.worded.keys() - row.empty):
        field = "price" if name in PRICE_COLUMNS else name
        if row.values.get(field, "?") not in (values.get(field), str(getattr(current, field, ""))):
            warnings += (finding("unmapped_column", name, header=row.worded[name]),)
    return structs.replace(earlier, values=values, warnings=warnings)


def _keep_name(row: SheetRow, known: SubscriptionResponse | None, names: dict[str, str]) -> SheetRow:
    """Keeps an existing customer's name and warns if the row differs: a column that is only guessed to hold
    names may hold IDs or short forms."""
    current = names.get(known.account if known else row.values.get("account", ""))
    if not current or row.values.get("name", current) == current:
        return row
    warnings = (*row.warnings, finding("name_kept", "name", current=current))
    return structs.replace(row, values=row.values | {"name": current}, warnings=warnings)


def _has_only_name(row: SheetRow) -> bool:
    return "name" in row.values and "account" not in row.values


def match_names(
    rows: list[SheetRow], known: dict[str, SubscriptionResponse], billing: ServiceClient
) -> list[SheetRow]:
    """Gives an account to the rows that have only a name for their customer. Raises RequestRefused."""
    named = [row for row in rows if _has_only_name(row) and row.subscription not in known]
    if not named:
        return rows
    accounts = [one.account for one in known.values()]
    accounts += [row.values["account"] for row in rows if "account" in row.values]
    names = {
        row.values["account"]: row.values["name"] for row in rows if {"account", "name"} <= row.values.keys()
    }
    placed = {
        row.line: row for row in find_accounts(named, billing.call(GET_CUSTOMER_NAMES) | names, accounts)
    }
    return [placed.get(row.line, row) for row in rows]


def fetch_known(billing: ServiceClient) -> dict[str, SubscriptionResponse]:
    """Billing's subscriptions by ID. Raises RequestRefused."""
    return {one.subscription: one for one in billing.read_all(LIST_SUBSCRIPTIONS)}


def match_known(rows: list[SheetRow], known: dict[str, SubscriptionResponse]) -> list[SheetRow]:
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

    return [_choose_row(match(one), match(one.strict), known) if one.strict else match(one) for one in rows]


def _choose_row(row: SheetRow, strict: SheetRow, known: dict[str, SubscriptionResponse]) -> SheetRow:
    """Chooses between two versions of a row. `strict` lacks the columns guessed from vague headers, such as
    "Customer since". It normally wins, because a script may rely on those columns being ignored. `row` wins
    only if the subscription is new and those columns give its price, billing period or start."""
    current, warnings = known.get(strict.subscription), strict.warnings
    if current is None and row.guessed.keys() & INVOICED_COLUMNS:
        return row
    for name in sorted(row.guessed.keys() - row.empty - {"name"}):
        field = "price" if name in PRICE_COLUMNS else name
        if row.values.get(field) != str(getattr(current, field, "")):
            warnings += (finding("unmapped_column", name, header=row.guessed[name]),)
    assumed = {"currency": row.values["currency"]} if not current and "currency" in row.values else {}
    return structs.replace(strict, values=assumed | strict.values, warnings=warnings)


def _find_id(row: SheetRow, own: list[SubscriptionResponse], is_taken: bool) -> SheetRow:
    """Fills in the row's subscription ID from the account's `own` subscriptions, or refuses an ambiguous row.
    An account's first subscription gets the account's ID, unless that ID `is_taken`."""
    account, meant = row.values["account"], narrow_down(row, own)
    if len(meant) > 1 or (is_taken and not own):
        ids = ", ".join(one.subscription for one in meant) or account
        return structs.replace(row, problems=(finding("which_subscription", account=account, ids=ids),))
    id = meant[0].subscription if meant else account
    return structs.replace(row, subscription=id, values=row.values | {"subscription": id})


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
