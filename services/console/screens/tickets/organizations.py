"""The page that matches the organizations in the vendor's help desk to customers."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.choices import Role
from garant.client.billing.customers import GET_CUSTOMER_NAMES
from garant.client.support.help_desks import (
    GET_HELP_DESKS,
    LIST_ORGANIZATIONS,
    MATCH_ORGANIZATION,
    NO_SLA,
    Organization,
)
from services.console.screens.tickets.screen import SCREEN
from services.console.staff.request import StaffRequest
from shared.user_input.words import fold_text, word_keys

_ADDRESS = "/tickets/organizations"
_SHOWN_MOST = 50


@SCREEN.get("/organizations")
def list_organizations(request: StaffRequest, q: str = "", start: int = 0) -> Response:
    """Lists the organizations. Those with waiting tickets come first, and then those with a suggested
    customer. Organizations that are already matched come last."""
    customers = request.start(lambda: request.billing.call(GET_CUSTOMER_NAMES))
    rows = request.support.read_all(LIST_ORGANIZATIONS, limit=1_000)
    rows = [one for one in rows if fold_text(q) in fold_text(one.name)]
    suggested = suggest_accounts(rows, customers() or {})
    rows.sort(
        key=lambda one: (
            -one.waiting,
            one.organization not in suggested,
            bool(one.account),
            fold_text(one.name),
        )
    )
    end = max(start, 0) + _SHOWN_MOST
    shown = rows[end - _SHOWN_MOST : end]
    suggested = {
        one.organization: suggested[one.organization] for one in shown if one.organization in suggested
    }
    request.customers.read_names(
        [*(one.account for one in shown if one.account), *(one for one, _ in suggested.values())]
    )
    return request.render(
        "organizations.html",
        organizations=shown,
        suggested=suggested,
        polls=request.support.call(GET_HELP_DESKS).polls,
        no_sla=NO_SLA,
        q=q,
        start=start,
        more=urlencode({"q": q, "start": end}) if rows[end:] else "",
    )


@SCREEN.post("/organizations", Role.SUPPORT, is_routine=False)
def match_organizations(request: StaffRequest, q: str = "", start: int = 0) -> Response:
    """Links each submitted organization to the customer chosen in its field `account-ORGANIZATION`."""
    form = request.form
    fields = (one.removesuffix("_picked") for one in form.values if one.startswith("account-"))
    for field in dict.fromkeys(fields):
        if account := NO_SLA if "no_sla" in form.values else request.pickers["customers"].read_one(field):
            with form.sending():
                request.support.call(
                    MATCH_ORGANIZATION, field.removeprefix("account-"), body={"account": account}
                )
    request.announce("tickets")
    if form.errors:
        return list_organizations(request, q, start)
    return request.redirect(
        f"{_ADDRESS}?{urlencode({'q': q, 'start': start})}", request.locale.text("match_saved")
    )


def suggest_accounts(rows: Sequence[Organization], names: Mapping[str, str]) -> dict[str, tuple[str, str]]:
    """Suggests an (account, reason) for each unmatched organization that has a likely customer. `names` are
    the customers' names by account. A name that several customers share is not used."""
    by_name = defaultdict(list)
    for account, name in names.items():
        for key in word_keys(name):
            by_name[key].append(account)
    suggested = {}
    for one in (row for row in rows if row.account is None):
        if one.external_id in names:
            suggested[one.organization] = one.external_id, "id"
        elif len(namesakes := {account for key in word_keys(one.name) for account in by_name[key]}) == 1:
            suggested[one.organization] = namesakes.pop(), "name"
        elif one.contacts_account:
            suggested[one.organization] = one.contacts_account, "contacts"
    return suggested
