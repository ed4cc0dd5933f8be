"""Random terms with every field, also with values that the API takes and people cannot type."""

from __future__ import annotations

from datetime import date, timedelta

import msgspec

from shared.terms.model import WEEKDAYS, Terms

SEVERITIES = ("down", "serious", "moderate", "limited")
NAMES = (
    "gold",
    "Gold 2",
    "a.b",
    "<b>&\"x'",
    " two  spaces ",
    "line\nbreak",
    "nul\x00",
    "企業",
    "base",
    "n" * 200,
)


def random_terms(random, plans=3):
    def some(**fields):
        return {name: value for name, value in fields.items() if random.random() < 0.5}

    def whole(most, least=0):
        return random.choice([least, most, random.randint(least, min(most, 90)), random.randint(least, most)])

    def decimal(most, least=0):
        number = whole(most - 1, least)
        return f"{number}{random.choice(['', '', '.0', '.50', '.125', '.000001', '.123456789'])}"

    def hours():
        times = [f"{random.randrange(24):02}:{random.choice(['00', '07', '30'])}" for _ in range(3)] + [
            "24:00"
        ]
        return [sorted(random.choices(times, k=2)) for _ in range(random.randrange(3))]

    def holiday():
        day = random.choice([date(1, 1, 1), date(9000, 1, 1), *[date(2027, 1, 1)] * 8])
        day = str(day + timedelta(random.randrange(400)))
        return random.choice([day, day, {"date": day, "hours": hours()}])

    def tier():
        fee = random.choice([{"percent_of_fee": decimal(1_000)}, {"hours_of_fee": decimal(100_000)}])
        return {"below_percent": decimal(100), **fee}

    def rules():
        return [{"rule": "started-day"}, {"rule": "exact", **some(times=decimal(1_000))}]

    def uptime():
        tiers = {"rule": "tiers", "tiers": [tier() for _ in range(random.choice([0, 1, 3, 7, 100]))]}
        per_day = {"rule": "per-day", "longer_than_minutes": whole(100_000), "hours_of_fee": decimal(100_000)}
        limit = {"hours": whole(100_000), "per": random.choice(["month", "quarter", "year"])}
        return {
            "target_percent": decimal(100),
            "close_after_hours": whole(100_000),
            "bridge_hours": whole(100_000),
            "maintenance": {"excluded": random.random() < 0.7, "notice_hours": whole(100_000)}
            | some(counts_as_up=True, limit=limit),
            "credit": random.choice([*rules(), tiers, per_day]),
        } | some(period="quarter", min_outage_minutes=whole(100_000), step_minutes=whole(100_000))

    def support():
        always_open = random.choices(SEVERITIES, k=random.randrange(5))

        def allowance(severity):
            unit = random.choice(["m", "h"] if severity in always_open else ["m", "h", "bd"])
            return f"{whole(9_999):0{random.choice([1, 1, 3])}}{unit}"

        return {
            "week": some(**{day: hours() for day in WEEKDAYS}),
            "business_day_minutes": whole(1_440, 1),
            "holidays": [holiday() for _ in range(random.randrange(4))],
            "at_risk_percent": whole(100, 1),
            "news_grace_minutes": whole(100_000),
            "first_response": {
                deployment: {one: allowance(one) for one in SEVERITIES}
                for deployment in ("cloud", "on-premises")
            },
            "always_open": always_open,
        } | some(zone=random.choice(["UTC", "Asia/Kolkata"]))

    def sections():
        warnings = [whole(1_000, 1) for _ in range(random.randrange(4))]
        claim = {"within_days": random.choice([None, whole(3_660)])}
        promises = {
            "uptime": uptime(),
            "outage": {"longer_than_hours": whole(100_000), "credit": random.choice(rules())},
            "support": support(),
            "quota": {"chf_per_hour": decimal(1_000_000_000, 1), "warn_percent": warnings},
        }
        credits = some(fee="twelfth", claim=claim, at_end="forfeited")
        return {name: random.choice([one, one, None]) for name, one in promises.items()} | {
            "credits": credits
        }

    base, own = (
        sections(),
        {name: some(**sections()) for name in random.sample(NAMES, random.randint(0, plans))},
    )
    for part in (base, *own.values()):
        if (base | part)["uptime"] is None:
            part["outage"] = None
    return msgspec.convert({"zone": "Asia/Tokyo", **base, "plans": own}, Terms)
