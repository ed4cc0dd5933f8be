"""Proposes ids for a new customer or subscription, and refuses ids that are taken, ignoring case."""

from __future__ import annotations

from itertools import count

from garant.client.billing.imports import GET_IMPORT_SETTINGS
from garant.client.billing.subscriptions import GET_TAKEN_IDS, TakenIdsResponse
from garant.client.support.contacts import LIST_ACCOUNTS
from services.console.staff.request import RequestContext
from shared.imports.customers.customer_names import generate_id
from shared.user_input.words import fold_text


def propose_subscription(request: RequestContext, account: str) -> str:
    """Returns an unused id for a new subscription of `account`. The id is put into the form, so that
    submitting the form twice does not create two subscriptions."""
    ids = (f"{account[:90]}-{number}" for number in count(2))
    return next(id for id in ids if not _find_taken(request, subscription=id).subscriptions)


def read_ids(request: RequestContext, *, is_new_customer: bool) -> tuple[str, str, str]:
    """Returns (account, subscription, owner). The first two ids are typed or generated. `owner` is the
    existing account that already has the new customer's id or name, or ""."""
    form, sent = request.form, request.form.values
    is_generated = is_new_customer and not sent.get("account", "").strip()
    name = form.line("name", 70, required=is_generated)
    account = (
        generate_id(name, request.billing.call(GET_IMPORT_SETTINGS).id_key)
        if is_generated
        else form.id("account")
    )
    proposed = account if is_new_customer else sent.get("proposed")
    subscription = proposed if proposed and not sent.get("subscription") else form.id("subscription")
    owner = check_ids(request, account, subscription, is_new_customer=is_new_customer) if account else ""
    if is_generated and name and not owner:
        names = request.pickers["customers"].search(name).items()
        owner = next((id for id, other in names if id != account and fold_text(other) == fold_text(name)), "")
        if owner:
            refuse_account(request, owner)
    return account, subscription, owner


def check_ids(request: RequestContext, account: str, subscription: str, *, is_new_customer: bool) -> str:
    """Adds a form error for each id that is taken. Returns the existing account that has the new customer's
    id, or "" if there is none."""
    form = request.form
    ids = {"account": account, "subscription": subscription}
    taken = _find_taken(request, **{name: id for name, id in ids.items() if name not in form.errors})
    if any((one.account, one.subscription) == (account, subscription) for one in taken.subscriptions):
        return ""  # perhaps a resent form whose response was lost: billing recognises its key
    if taken.subscriptions:
        form.refuse("subscription", "subscription_exists")
    if not is_new_customer or "account" in form.errors:
        return ""
    owner = next(iter(taken.accounts), "") or _find_in_support(request, account)
    if owner:
        refuse_account(request, owner)
    return owner


def refuse_account(request: RequestContext, owner: str) -> None:
    """Adds a form error saying that the customer `owner` already has the typed id or name."""
    field = "account" if request.form.values.get("account") else "name"
    request.form.refuse(
        field, "account_exists" if field == "account" else "name_exists", name=request.customers.name(owner)
    )


def _find_taken(
    request: RequestContext, account: str | None = None, subscription: str | None = None
) -> TakenIdsResponse:
    return request.billing.call(GET_TAKEN_IDS, account=account, subscription=subscription)


def _find_in_support(request: RequestContext, account: str) -> str:
    """Returns the support service's account with this id, or "". It may have contacts but no subscription."""
    found = (one.account for one in request.support.read_all(LIST_ACCOUNTS, search=account))
    return next((one for one in found if one.lower() == account.lower()), "")
