"""Matches rows to subscriptions in a sheet with a row per customer and product, but no subscription IDs."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from itertools import chain, count

from garant.client.billing.subscriptions import SubscriptionResponse
from shared.imports.customers.customer_names import slugify
from shared.imports.customers.findings import Finding, finding
from shared.imports.customers.sheet import SheetRow
from shared.user_input.words import fold_text


def match_products(
    rows: list[SheetRow], own: list[SubscriptionResponse], taken: set[str]
) -> Iterator[tuple[str, Finding | None]]:
    """Yields (subscription ID, warning or None) for each row of one account, or ("", problem) for a refused
    row. `own` are the account's subscriptions. Newly generated IDs are added to `taken`."""
    account, listed = rows[0].values["account"], Counter(map(fold_product, rows))
    meant = {key: [one for one in own if key and fold_text(one.product) == key] for key in listed}
    # A generated ID still finds a subscription whose product staff have renamed.
    renamed = {one.subscription: one for one in own if one.product and fold_text(one.product) not in listed}
    for row in rows:
        if not meant[fold_product(row)] and (one := renamed.get(_generate_id(row))):
            meant[fold_product(row)].append(one)
    own = [one for one in own if one.subscription not in renamed or [one] not in meant.values()]
    unmatched = [row for row in rows if not meant[fold_product(row)]]
    unlisted = []
    for one in (one for one in own if not meant.get(fold_text(one.product)) or not one.product):
        if not one.product and (heir := _find_row(one, unmatched)):
            meant[fold_product(heir)].append(one)
        elif one.ends_on is None or any(_says(row, one, "starts_on") for row in unmatched):
            unlisted.append(one)
    for row in rows:
        product, found = row.values.get("product", ""), narrow_down(row, meant[fold_product(row)])
        # A subscription with the row's start may be the same product under another name.
        rivals = found or [one for one in unlisted if not one.product or _says(row, one, "starts_on")]
        about = {"product": product, "ids": ", ".join(one.subscription for one in rivals or unlisted)}
        if listed[fold_product(row)] > 1:
            yield "", finding("product_twice", "product", account=account, product=product)
        elif len(found) == 1:
            named = finding("product_named", "product", **about, targets=" ".join(found[0].targets) or "-")
            yield found[0].subscription, named if product and not found[0].product else None
        elif rivals:
            yield "", finding("which_product", "product", **about)
        else:
            stem = _generate_id(row)
            taken.add(
                id := next(
                    one for one in chain([stem], (f"{stem}-{n}" for n in count(2))) if one not in taken
                )
            )
            yield id, finding("product_added", "product", **about) if unlisted else None


def _generate_id(row: SheetRow) -> str:
    """The ID for a new subscription to the row's product, unless it is taken."""
    words = re.findall("[a-z0-9]+", slugify(row.values.get("product", "")))
    return "-".join([row.values["account"], *words])[:90]


def fold_product(row: SheetRow) -> str:
    """The row's product name in lower case and without accents, for comparing."""
    return fold_text(row.values.get("product", ""))


def narrow_down(row: SheetRow, own: list[SubscriptionResponse]) -> list[SubscriptionResponse]:
    """The subscriptions in `own` that the row may mean: those with the row's start date, failing that those
    without an end, failing that all of them."""
    same_start = [one for one in own if _says(row, one, "starts_on")]
    return same_start or [one for one in own if one.ends_on is None] or own


def _says(row: SheetRow, known: SubscriptionResponse, *fields: str) -> bool:
    return all(row.values.get(name) == str(getattr(known, name)) for name in fields)


def _find_row(known: SubscriptionResponse, rows: list[SheetRow]) -> SheetRow | None:
    """The row that matches `known`, a subscription without a product name. None unless exactly one fits."""
    rows = [row for row in rows if _says(row, known, *row.values.keys() & {"starts_on", "term"})]
    rows = [row for row in rows if "product" not in row.values] or rows
    targets = slugify(" ".join(known.targets))
    rows = [row for row in rows if slugify(row.values.get("targets", fold_product(row))) == targets] or rows
    rows = [row for row in rows if _says(row, known, "price")] or rows
    return rows[0] if len(rows) == 1 else None
