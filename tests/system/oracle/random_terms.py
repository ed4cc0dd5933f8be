"""Random terms with any zone, plans, and every other field of the second to the fifth form."""

from collections.abc import Callable
from datetime import date
from random import Random
from typing import Any

from tests.system.oracle.clock import ZURICH
from tests.system.oracle.periods import LENGTHS
from tests.system.oracle.random_histories import EDGES
from tests.system.oracle.random_support_histories import ALLOWANCES, DAY_HOURS, DEPLOYMENTS, WEEKS
from tests.system.oracle.support import SEVERITIES
from tests.system.oracle.terms import BUILT_IN_TERMS, Body

_NEW_YEAR = (date(2025, 1, 1), date(2026, 12, 31))
# With the dates on which their clocks change: by half an hour on Lord Howe, at midnight in Chile and Cuba.
ZONES: dict[str, tuple[date, ...]] = {
    ZURICH: tuple(EDGES),
    "Pacific/Auckland": (date(2026, 4, 5), date(2026, 9, 27), *_NEW_YEAR),
    "Australia/Lord_Howe": (date(2026, 4, 5), date(2026, 10, 4), *_NEW_YEAR),
    "America/Santiago": (date(2026, 4, 5), date(2026, 9, 6), date(2024, 9, 8), *_NEW_YEAR),
    "America/Havana": (date(2026, 3, 8), date(2026, 11, 1), *_NEW_YEAR),
    "Asia/Kathmandu": _NEW_YEAR,
    "Pacific/Kiritimati": _NEW_YEAR,
    "Pacific/Pago_Pago": _NEW_YEAR,
    "UTC": (date(2024, 2, 29), *_NEW_YEAR),
}
PLANS = ("gold", "team", "free/trial")
# At the hours at which clocks change, across the turn of the week, and overlapping.
WINDOWS = (
    {"sun": [["00:00", "02:30"]], "sat": [["23:00", "24:00"]]},
    {"sun": [["20:00", "24:00"]], "mon": [["00:00", "06:00"]]},
    {"wed": [["00:00", "24:00"]], "thu": [["00:00", "03:00"], ["02:00", "12:00"]]},
)
IN_MINUTES = (
    {"down": "15m", "serious": "90m", "moderate": "12h", "limited": "24h"},
    {"down": "30m", "serious": "4h", "moderate": "1bd", "limited": "2bd"},
    {"down": "8h", "serious": "1m", "moderate": "0m", "limited": "2h"},
)
OUT_OF_HOURS = (None, None, "0m", "30m", "90m", "4h", "12h", "72h")
CLAIMS = (
    *({"within_months": months} for months in (0, 2)),
    *({"within_days": days, "from": "outage"} for days in (0, 5, 30, 30)),
    {"within_months": 1, "from": "outage"},
)
# They sound like figures, and change none.
WORDS = {
    "clauses": [
        {"title": {"en": "Exclusions"}, "text": {"en": "No credit above 0 %.", "fr": "Aucun crédit."}}
    ],
    "severities": {"down": {"name": {"en": "limited"}, "definition": {"de": "Antwort in 1m."}}},
    "binding_url": "https://example.com/sla?period=month",
}


def random_terms(rng: Random, zone: str, day: Callable[[], date]) -> Body:
    """Valid terms; `day` gives the dates of holidays."""
    sections: dict[str, Callable[[], Any]] = {
        "uptime": lambda: None if rng.random() < 0.1 else _uptime(rng),
        "outage": lambda: None if rng.random() < 0.4 else _outage(rng),
        "support": lambda: None if rng.random() < 0.1 else _support(rng, day),
        "quota": lambda: None if rng.random() < 0.25 else _quota(rng),
        "credits": lambda: _credits(rng),
    }
    body: Body = {"zone": zone, **{name: make() for name, make in sections.items()}}
    if body["uptime"] is None:
        body["outage"] = None
    for name in rng.sample(PLANS, rng.choice((0, 1, 2, 3, 3))):
        plan = {section: make() for section, make in sections.items() if rng.random() < 0.55}
        if {**body, **plan}["uptime"] is None:
            plan["outage"] = None
        body.setdefault("plans", {})[name] = plan
    return body


def random_v3_terms(rng: Random, zone: str, day: Callable[[], date]) -> Body:
    """Valid terms in which the base and each plan have some of the fields of TermsPublishedV3."""
    body = random_terms(rng, zone, day)
    fields = {
        "uptime": lambda uptime: _v3_uptime(rng, uptime),
        "outage": lambda _: _some_of(rng, longer_than_minutes=(5, 30, 60)),
        "support": lambda support: _v3_support(rng, support),
        "quota": lambda _: _some_of(rng, per_hour=({"CHF": "400", "EUR": "1100.50"}, {"EUR": "300"})),
        "credits": lambda _: _v3_credits(rng),
    }
    for sections in (body, *body.get("plans", {}).values()):
        for name, make in fields.items():
            if sections.get(name) is not None:
                sections[name] |= make(sections[name])
        if ({**body, **sections}["uptime"] or {}).get("measure") == "requests":
            sections["outage"] = None
    return body


def random_v4_terms(rng: Random, zone: str, day: Callable[[], date]) -> Body:
    """Valid terms of form 4. The plans `by month`, `by quarter` and `by year` change only the period."""
    body = random_v3_terms(rng, zone, day)
    for sections in (body, *body.get("plans", {}).values()):
        if sections.get("uptime"):
            sections["uptime"] |= _v4_uptime(rng)
        if sections.get("support") and rng.random() < 0.8:
            sections["support"]["out_of_hours"] = {
                deployment: {name: rng.choice(OUT_OF_HOURS) for name in SEVERITIES}
                for deployment in DEPLOYMENTS
            }
    if body["uptime"]:
        for period in LENGTHS:
            body.setdefault("plans", {})[f"by {period}"] = {"uptime": {**body["uptime"], "period": period}}
    return body


def random_v5_terms(rng: Random, zone: str, day: Callable[[], date]) -> Body:
    """Valid terms of form 5. The plans `together` and `worst` change how targets are judged."""
    body = random_v4_terms(rng, zone, day)
    plans = body.setdefault("plans", {})
    if body["uptime"]:
        body["uptime"]["period"] = rng.choice(("month", "month", "month", "quarter", "year"))
    for sections in (body, *plans.values()):
        if sections.get("uptime") and rng.random() < 0.7:
            sections["uptime"]["targets"] = "worst"
        if "credits" in sections and rng.random() < 0.8:
            sections["credits"]["claim"] = rng.choice(CLAIMS)
    if body["uptime"]:
        for rule in ("together", "worst"):
            plans[rule] = {"uptime": {**body["uptime"], "targets": rule}, "outage": body["outage"]}
    for sections in (body, *plans.values()):
        if ({**body, **sections}["uptime"] or {}).get("targets") == "worst":
            sections["outage"] = None
    return body


def invalid_terms(rng: Random, body: Body) -> Body:
    """`body` with one fault."""
    support = BUILT_IN_TERMS["support"]
    faults: list[Body] = [
        {"zone": "Mars/Olympus"},
        {"uptime": None, "outage": BUILT_IN_TERMS["outage"]},
        {"plans": {"gold": {"uptime": None, "outage": BUILT_IN_TERMS["outage"]}}},
        {"support": {**support, "always_open": ["limited"]}},
        {"support": {**support, "zone": "Mars/Olympus"}},
        {"plans": {"gold": {"support": {**support, "week": {}}}}},
        {"plans": {"gold": {"support": {**support, "zone": "Europe"}}}},
        {"cap_percent": "100"},
    ]
    return {**body, **rng.choice(faults)}


def _some_of(rng: Random, **choices: tuple[Any, ...]) -> Body:
    """About half of the fields, each with one of its values."""
    return {name: rng.choice(values) for name, values in choices.items() if rng.random() < 0.5}


def _uptime(rng: Random) -> Body:
    tiers = [
        {"below_percent": below, rng.choice(("percent_of_fee", "percent_of_fee", "hours_of_fee")): amount}
        for below, amount in rng.sample((("100", "2.5"), ("99.9", "10"), ("99", "25"), ("95", "72")), 3)
    ]
    rules = (
        {"rule": "started-day"},
        {"rule": "exact", **_some_of(rng, times=("10", "2.5", "0"))},
        {"rule": "tiers", "tiers": tiers},
        {"rule": "tiers", "tiers": [{"below_percent": "99.99", "percent_of_fee": "10"}]},
        {"rule": "tiers", "tiers": tiers[: rng.randrange(3)]},
        {"rule": "per-day", "longer_than_minutes": rng.choice((0, 5, 30, 60)), "hours_of_fee": "10"},
    )
    limit = {"hours": rng.choice((0, 1, 2, 4, 10, 30)), "per": rng.choice(("month", "quarter", "year"))}
    return {
        "target_percent": rng.choice(("99.5", "99.9", "99.99", "100")),
        "close_after_hours": rng.choice((6, 6, 6, 0, 30, 900)),
        "bridge_hours": rng.choice((6, 0, 12)),
        "maintenance": {
            "excluded": rng.random() < 0.85,
            "notice_hours": rng.choice((48, 48, 0, 72)),
            **_some_of(rng, counts_as_up=(True, True, False), limit=(limit,)),
        },
        "credit": rng.choice(rules),
        **_some_of(
            rng,
            period=("quarter", "quarter", "quarter", "month"),
            min_outage_minutes=(5, 5, 30, 60, 1500),
            step_minutes=(1, 5, 30, 60, 1440),
        ),
    }


def _outage(rng: Random) -> Body:
    rule = rng.choice(({"rule": "started-day"}, {"rule": "exact", **_some_of(rng, times=("10", "1.5"))}))
    return {"longer_than_hours": rng.choice((24, 24, 12, 1, 0)), "credit": rule}


def _support(rng: Random, day: Callable[[], date]) -> Body:
    rows = {deployment: rng.choice((*ALLOWANCES, *IN_MINUTES, *IN_MINUTES)) for deployment in DEPLOYMENTS}
    in_hours = [name for name in SEVERITIES if not any(row[name].endswith("bd") for row in rows.values())]
    always_open = [name for name in in_hours if rng.random() < 0.6]
    return {
        "week": {} if len(always_open) == len(SEVERITIES) else rng.choice(WEEKS),
        "business_day_minutes": rng.choice((540, 480)),
        "holidays": [
            rng.choice((day().isoformat(), {"date": day().isoformat(), "hours": rng.choice(DAY_HOURS)}))
            for _ in range(rng.choice((0, 1, 4)))
        ],
        "at_risk_percent": rng.choice((75, 75, 100, 33)),
        "news_grace_minutes": rng.choice((5, 5, 0, 60)),
        "first_response": rows,
        "always_open": always_open,
        **_some_of(rng, zone=tuple(ZONES)),
    }


def _quota(rng: Random) -> Body:
    return {
        "chf_per_hour": rng.choice(("1000", "1000", "500", "250.50")),
        "warn_percent": rng.choice(([75, 90, 100], [50, 100], [], [10, 150])),
    }


def _credits(rng: Random) -> Body:
    claims = (None, *({"within_days": days} for days in (None, 0, 30, 30)))
    fee = rng.choice(({"fee": "twelfth"}, {"fee": "twelfth"}, {"fee": "twelfth"}, {"fee": "days"}, {}))
    return {**fee, **_some_of(rng, claim=claims, at_end=("forfeited", "owed"))}


def _share(rng: Random) -> Body:
    return {rng.choice(("percent_of_fee", "hours_of_fee")): rng.choice(("0.5", "3", "10", "30", "100"))}


def _v3_uptime(rng: Random, uptime: Body) -> Body:
    counts = [
        {"missed": missed, "of": of, **_some_of(rng, below_percent=("100", "99.9", "97"))}
        for missed, of in rng.sample(((1, 1), (2, 2), (2, 3), (2, 24), (3, 6)), rng.choice((1, 2)))
    ]
    fields = _some_of(rng, termination=(counts,), whole_period=(True,))
    if uptime["maintenance"]["excluded"]:
        weekly = {"hours": rng.choice((0, 1, 4)), "per": "week"}
        fields["maintenance"] = uptime["maintenance"] | _some_of(rng, windows=WINDOWS, limit=(weekly,))
    if uptime["credit"]["rule"] in ("tiers", "exact") and rng.random() < 0.5:
        fields |= {"measure": "requests", "min_outage_minutes": 0, "step_minutes": 0}
    elif rng.random() < 0.3:
        rule = {"rule": "per-day", "longer_than_minutes": rng.choice((0, 30)), **_share(rng)}
        fields["credit"] = {**rule, "even_if_met": rng.random() < 0.7}
        fields |= _some_of(rng, target_percent=("90",))
    return fields


def _v3_support(rng: Random, support: Body) -> Body:
    def table(*more: str) -> Body:
        return {
            deployment: {
                name: rng.choice((text, text, None, text if name in support["always_open"] else "nbd", *more))
                for name, text in row.items()
            }
            for deployment, row in support["first_response"].items()
        }

    after = {"missed": rng.choice((2, 2, 3)), "days": rng.choice((1, 2, 30, 90))}
    late = _share(rng) | rng.choice(({}, {"every_minutes": rng.choice((1, 60, 600))}, {"after": after}))
    fields = _some_of(rng, first_response=(table(),), resolution=(table("8h", "40h"),))
    return {**fields, "late_credit": late} if rng.random() < 0.8 else fields


def _v4_uptime(rng: Random) -> Body:
    fields: Body = {"period": rng.choice(("year", "year", "year", "quarter", "quarter", "month"))}
    if rng.random() < 0.6:
        fields["share_of"] = rng.choice(("month", "month", "month", "period"))
    if rng.random() < 0.5:
        rule = {"rule": "blocks", "minutes": rng.choice((1, 5, 30, 30, 60, 1440)), **_share(rng)}
        fields["credit"] = rule | _some_of(rng, beyond_allowance=(True,))
    return fields


def _v3_credits(rng: Random) -> Body:
    scopes = rng.sample(("outage", "period", "term", "12-months"), rng.choice((0, 1, 1, 2, 4)))
    caps = [{"per": per, **_share(rng)} for per in scopes]
    return {"caps": caps, **_some_of(rng, fee=("price",), minimum=("0.01", "1", "10.00"))}
