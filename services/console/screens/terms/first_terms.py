"""The special cases of the terms form and its review for a vendor who has not published any terms yet."""

from __future__ import annotations

from contextlib import suppress
from datetime import date
from importlib.metadata import version

from msgspec import Struct

from garant.client.status.terms import TermsResponse
from garant.client.support.setup import GET_SETUP
from garant.errors import OperatorError
from services.console.lookups.service_health import read_metrics
from services.console.staff.request import RequestContext
from shared.terms.drafts.findings import Finding
from shared.terms.drafts.preview import list_subscriptions


class FirstTerms(Struct, frozen=True):
    """The subscriptions that a vendor's first terms must cover. `is_empty` means that billing reports none,
    so the built-in terms cannot have applied to anybody. `oldest` is the first day of the oldest
    subscription, if known. `is_kept` says whether somebody has chosen the built-in terms, if known."""

    is_empty: bool
    oldest: date | None
    is_kept: bool | None

    def needs_answer(self, effective_on: date | None) -> bool:
        """Whether staff must say if the built-in terms applied before terms that begin on `effective_on`."""
        is_covered = self.oldest is not None and (effective_on or self.oldest) <= self.oldest
        return self.is_kept is None or not (self.is_kept or self.is_empty or is_covered)


def read_first_terms(request: RequestContext, versions: list[TermsResponse]) -> FirstTerms | None:
    """Summarizes the subscriptions that exist before any terms do. Returns None once terms are published."""
    if any(one.effective_on for one in versions):
        return None
    subscriptions = list_subscriptions(request.billing)
    oldest = min((one.starts_on for one in subscriptions or ()), default=None)
    return FirstTerms(subscriptions == [], oldest, read_is_kept(request))


def read_is_kept(request: RequestContext) -> bool | None:
    """Whether somebody has chosen the built-in terms, or None if support cannot be asked."""
    with suppress(OperatorError):
        return request.support.call(GET_SETUP).keeps_built_in_terms
    return None


def drop_upgrade_warning(request: RequestContext, warnings: list[Finding]) -> list[Finding]:
    """Removes the warning about an unfinished upgrade if the upgrade is done. It is done when the SLA service
    runs the console's version, and no longer waits for instances with older rules."""
    others = [one for one in warnings if one.code != "needs_upgrade"]
    metrics = read_metrics(request.sla) if others != warnings else []
    builds = [one.labels.get("version") for one in metrics if one.name == "garant_build_info"]
    is_waiting = any(one.value for one in metrics if one.name == "garant_sla_waiting_for_other_rules")
    return others if builds == [version("garant")] and not is_waiting else warnings
