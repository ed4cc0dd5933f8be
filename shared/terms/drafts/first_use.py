"""Warns when new terms introduce a feature for which the installation has to be prepared."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import asdict

from garant.events.terms_forms import first_form
from garant.terms import Terms
from shared.terms.drafts.findings import Finding, find_in_all_plans

FOR_PROGRAMMERS = ("new_yearly_period", "new_credit_cause", "new_resolution_events", "new_deadline_event")
"""The warnings that matter only where the vendor's own programs read Garant's events."""


def find_first_uses(terms: Terms, earlier: Sequence[Terms]) -> list[Finding]:
    """Returns a warning for each feature of `terms` that needs preparation and that `earlier` terms lack."""
    known = {one.code for old in earlier for one in find_in_all_plans(old, _find_uses)}
    found = [one for one in find_in_all_plans(terms, _find_uses) if one.code not in known]
    if first_form(terms) > max(map(first_form, earlier), default=2):
        found.append(Finding("needs_upgrade", ()))
    return found


def _find_uses(terms: Terms) -> Iterator[Finding]:
    if terms.uptime is not None and terms.uptime.measure == "requests":
        yield Finding("needs_request_counts", ("uptime", "measure"))
    if terms.uptime is not None and terms.uptime.period == "year":
        yield Finding("new_yearly_period", ("uptime", "period"))
    if (support := terms.support) is None:
        return
    if support.late_credit is not None:
        yield Finding("new_credit_cause", ("support", "late_credit"))
    if support.resolution is not None:
        yield Finding("new_resolution_events", ("support", "resolution"))
    if any(None in asdict(row).values() for row in asdict(support.first_response).values()):
        yield Finding("new_deadline_event", ("support", "first_response"))
