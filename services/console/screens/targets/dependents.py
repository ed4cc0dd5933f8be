"""The subscriptions that depend on targets, as billing knows them."""

from __future__ import annotations

from garant.client.billing.subscriptions import LIST_DEPENDENTS, TargetDependentsResponse
from services.console.staff.request import RequestContext


def read_dependents(request: RequestContext, targets: list[str]) -> dict[str, TargetDependentsResponse]:
    """Returns each target's subscriptions, and prefetches customer names. Empty if billing is unreachable."""
    found = request.start(lambda: request.billing.call(LIST_DEPENDENTS, target=targets))() or []
    request.customers.read_names(each.account for one in found for each in one.subscriptions)
    return {one.target: one for one in found}
