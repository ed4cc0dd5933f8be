"""Refuses an id for a new customer or subscription that is taken, in whatever case."""

from __future__ import annotations

from garant.client.billing.subscriptions import GET_TAKEN_IDS, TakenIdsResponse
from garant.client.support.contacts import LIST_ACCOUNTS
from services.console.screens.customers.screen import unless_missing
from services.console.staff.request import RequestContext


def check_ids(request: RequestContext, account: str, subscription: str, *, is_new_customer: bool) -> str:
    """Says beside each field that its id is taken. Returns the account that has the new customer's id; ""
    where none has."""
    form = request.form
    ids = {"account": account, "subscription": subscription}
    taken = _find_taken(request, **{name: id for name, id in ids.items() if name not in form.errors})
    if any((one.account, one.subscription) == (account, subscription) for one in taken.subscriptions):
        return ""  # perhaps the same form again, whose answer got lost: billing tells by its key
    if taken.subscriptions:
        form.refuse("subscription", "subscription_exists")
    if not is_new_customer or "account" in form.errors:
        return ""
    owner = next(iter(taken.accounts), "") or _find_in_support(request, account)
    if owner:
        refuse_account(request, owner)
    return owner


def refuse_account(request: RequestContext, owner: str) -> None:
    """Says which customer has the id."""
    request.form.refuse("account", "account_exists", name=request.customers.name(owner))


def _find_taken(
    request: RequestContext, account: str | None = None, subscription: str | None = None
) -> TakenIdsResponse:
    taken = unless_missing(
        lambda: request.billing.call(GET_TAKEN_IDS, account=account, subscription=subscription)
    )
    return taken or TakenIdsResponse(accounts=[], subscriptions=[])


def _find_in_support(request: RequestContext, account: str) -> str:
    """Support also knows customers that have only contacts."""
    found = (one.account for one in request.support.read_all(LIST_ACCOUNTS, search=account))
    return next((one for one in found if one.lower() == account.lower()), "")
