"""Warns when new terms introduce a feature for which the installation has to be prepared."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from garant.events.terms_forms import first_form
from garant.terms import Terms
from shared.terms.drafts.findings import Finding, find_in_all_plans

_KNOWN_FORM = 5
"""The latest form of the terms in release 0.6.0, the oldest release that may run beside this one."""


def find_first_uses(terms: Terms, earlier: Sequence[Terms]) -> list[Finding]:
    """Returns a warning for each feature of `terms` that needs preparation and that `earlier` terms lack."""
    known = {one.code for old in earlier for one in find_in_all_plans(old, _find_uses)}
    found = [one for one in find_in_all_plans(terms, _find_uses) if one.code not in known]
    if first_form(terms) > max([_KNOWN_FORM, *map(first_form, earlier)]):
        found.append(Finding("needs_upgrade", ()))
    return found


def _find_uses(terms: Terms) -> Iterator[Finding]:
    if terms.uptime is not None and terms.uptime.measure == "requests":
        yield Finding("needs_request_counts", ("uptime", "measure"))
