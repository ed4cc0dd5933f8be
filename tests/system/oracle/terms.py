"""Documents of terms: which are accepted, what an event's type reads of them, and the terms of a plan."""

from dataclasses import dataclass
from datetime import date
from typing import Any

from tests.system.oracle.clock import ZURICH, is_zone

Body = dict[str, Any]

BUILT_IN_TERMS: Body = {
    "zone": ZURICH,
    "uptime": {
        "target_percent": "99.5",
        "close_after_hours": 6,
        "bridge_hours": 6,
        "maintenance": {"excluded": False, "notice_hours": 48},
        "credit": {"rule": "started-day"},
    },
    "outage": {"longer_than_hours": 24, "credit": {"rule": "started-day"}},
    "support": {
        "week": {day: [["08:00", "17:00"]] for day in ("mon", "tue", "wed", "thu", "fri")},
        "business_day_minutes": 540,
        "holidays": [],
        "at_risk_percent": 75,
        "news_grace_minutes": 5,
        "first_response": {
            "cloud": {"down": "1h", "serious": "4h", "moderate": "1bd", "limited": "2bd"},
            "on-premises": {"down": "4h", "serious": "1bd", "moderate": "2bd", "limited": "3bd"},
        },
    },
    "quota": {"chf_per_hour": "1000", "warn_percent": [75, 90, 100]},
}
PROMISES = ("uptime", "outage", "support", "quota")
WORDS = ("clauses", "severities", "binding_url")  # the vendor's own: the model never reads them
TERMS_EVENTS = ("TermsPublished", "TermsPublishedV2", "TermsPublishedV3")


@dataclass(frozen=True)
class Terms:
    version: str
    effective_on: date
    body: Body
    plan: str | None = None
    is_built_in: bool = False

    @property
    def fee_basis(self) -> str:
        return str(self.body.get("credits", {}).get("fee", "days"))

    def of_plan(self, plan: str | None) -> Terms:
        """Each section of the plan replaces that of the base; an unknown plan is the base."""
        plans = self.body.get("plans", {})
        if plan not in plans:
            return self
        return Terms(self.version, self.effective_on, {**self.body, **plans[plan]}, plan)


def read_terms(event: dict[str, Any]) -> Body | None:
    """The terms that an event publishes; None if they are invalid whatever came before."""
    body: Body = event["terms"]
    if event["type"] == "TermsPublished":
        return _read_first_form(body)
    if not set(BUILT_IN_TERMS) <= set(body) <= {*BUILT_IN_TERMS, "credits", "plans", *WORDS}:
        return None
    of_plans = [{**body, **sections} for sections in body.get("plans", {}).values()]
    if event.get("form", 3) < 4 and any(map(_needs_fourth_form, [body, *of_plans])):
        return None
    if event.get("form", 3) < 5 and any(map(_needs_fifth_form, [body, *of_plans])):
        return None
    return body if is_zone(body["zone"]) and all(map(_holds_together, [body, *of_plans])) else None


def _needs_fourth_form(body: Body) -> bool:
    uptime = body["uptime"] or {}
    return (
        uptime.get("credit", {}).get("rule") == "blocks"
        or uptime.get("period") == "year"
        or "share_of" in uptime
        or "out_of_hours" in (body["support"] or {})
        or any(name in body for name in WORDS)
    )


def _needs_fifth_form(body: Body) -> bool:
    claim = body.get("credits", {}).get("claim") or {}
    return "targets" in (body["uptime"] or {}) or "within_months" in claim or "from" in claim


def _read_first_form(body: Body) -> Body | None:
    """TermsPublished has the fields of the built-in terms and tiers in percent, and ignores all others."""
    if not _complete(BUILT_IN_TERMS, body) or body["zone"] != ZURICH:
        return None
    known, rule = _only(BUILT_IN_TERMS, body), body["uptime"]["credit"]
    if rule["rule"] in ("per-day", "blocks"):
        return None
    if rule["rule"] == "tiers":
        if not all("percent_of_fee" in tier for tier in rule["tiers"]):
            return None
        known["uptime"]["credit"]["tiers"] = [
            {name: tier[name] for name in ("below_percent", "percent_of_fee")} for tier in rule["tiers"]
        ]
    rows = known["support"]["first_response"].values()
    in_minutes = any(allowance.endswith("m") for row in rows for allowance in row.values())
    return known if not in_minutes and _holds_together(known) else None


def _holds_together(body: Body) -> bool:
    if not all(body[name] is None or _complete(BUILT_IN_TERMS[name], body[name]) for name in PROMISES):
        return False
    if body["outage"] is not None and body["uptime"] is None:
        return False
    if body["outage"] is not None and body["uptime"].get("measure") == "requests":
        return False
    if body["outage"] is not None and body["uptime"].get("targets") == "worst":
        return False
    if (support := body["support"]) is None:
        return True
    rows = [*support["first_response"].values(), *(support.get("resolution") or {}).values()]
    always_open = support.get("always_open", [])
    out_of_hours = [text for row in (support.get("out_of_hours") or {}).values() for text in row.values()]
    return (
        (any(support["week"].values()) or len(set(always_open)) == 4)
        and (support.get("zone") is None or is_zone(support["zone"]))
        and not any((row[severity] or "").endswith("bd") for row in rows for severity in always_open)
        and not any((text or "").endswith("bd") for text in out_of_hours)
    )


def _has_fields(key: str, value: Any) -> bool:
    return key != "week" and isinstance(value, dict)


def _complete(pattern: Body, body: Body | None) -> bool:
    return body is not None and all(
        key in body and (not _has_fields(key, value) or _complete(value, body[key]))
        for key, value in pattern.items()
    )


def _only(pattern: Body, body: Body) -> Body:
    return {
        key: _only(value, body[key]) if _has_fields(key, value) else body[key]
        for key, value in pattern.items()
    }
