"""Finds out which changes to the terms are impossible because of existing subscriptions. It asks the status
service whether it would refuse such terms. If the service cannot tell, the form offers the change, and the
review checks again."""

from __future__ import annotations

from datetime import date
from typing import Any

from garant.client import RequestRefused, ServiceClient
from garant.client.status.terms import CHECK_SUBSCRIPTIONS, TermsResponse
from shared.terms.drafts.preview import find_version_on, terms_in

_NO_PROMISES = dict.fromkeys(("uptime", "outage", "support", "quota"))


def is_zone_fixed(status: ServiceClient) -> bool:
    """Whether it is too late to choose a time zone in the first terms, because subscriptions exist."""
    return _is_refused(status, date.min, {"zone": "UTC"}, "zone")


def is_plan_in_use(status: ServiceClient, versions: list[TermsResponse], plan: str, day: date) -> bool:
    """Whether subscriptions need `plan`, so that terms beginning on `day` cannot remove or rename it."""
    version = find_version_on(versions, day)
    if version is None or plan not in (old := terms_in(version)).plans:
        return False
    others: dict[str, Any] = {name: {} for name in old.plans if name != plan}
    return _is_refused(status, day, {"zone": old.zone, "plans": others}, "plans")


def _is_refused(status: ServiceClient, day: date, terms: dict[str, Any], field: str) -> bool:
    draft = {"version": "check", "effective_on": str(day), "major": False, "terms": _NO_PROMISES | terms}
    try:
        status.call(CHECK_SUBSCRIPTIONS, body=draft)
    except RequestRefused as refusal:
        return field in refusal.fields
    return False
