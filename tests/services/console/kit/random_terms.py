"""Random terms with every field, also with values that the API takes and people cannot type."""

from __future__ import annotations

from datetime import date, timedelta

import msgspec

from garant.terms import WEEKDAYS, Terms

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

    def week():
        return some(**{day: hours() for day in WEEKDAYS})

    def share():
        return random.choice([{"percent_of_fee": decimal(1_000)}, {"hours_of_fee": decimal(100_000)}])

    def tier():
        return {"below_percent": decimal(100), **share()}

    def termination():
        of = whole(24, 1)
        return {"missed": whole(of, 1), "of": of} | some(below_percent=decimal(100))

    def rules():
        return [{"rule": "started-day"}, {"rule": "exact", **some(times=decimal(1_000))}]

    def uptime():
        tiers = {"rule": "tiers", "tiers": [tier() for _ in range(random.choice([0, 1, 3, 7, 100]))]}
        per_day = (
            {"rule": "per-day", "longer_than_minutes": whole(100_000)} | share() | some(even_if_met=True)
        )
        limit = {"hours": whole(100_000), "per": random.choice(["week", "month", "quarter", "year"])}
        maintenance = random.choice([{"excluded": False}, {"excluded": True} | some(windows=week())])
        blocks = {"rule": "blocks", "minutes": whole(100_000, 1)} | share() | some(beyond_allowance=True)
        by_time = {"credit": random.choice([*rules(), tiers, per_day, blocks])}
        by_time |= some(min_outage_minutes=whole(100_000), step_minutes=whole(100_000))
        return {
            "target_percent": decimal(100),
            "close_after_hours": whole(100_000),
            "bridge_hours": whole(100_000),
            "maintenance": maintenance
            | {"notice_hours": whole(100_000)}
            | some(counts_as_up=True, limit=limit),
            **random.choice([by_time, by_time, {"credit": tiers, "measure": "requests"}]),
        } | some(
            period=random.choice(["quarter", "year"]),
            share_of="month",
            targets="worst",
            whole_period=True,
            termination=[termination() for _ in range(whole(10))],
        )

    def support():
        always_open = random.choices(SEVERITIES, k=random.randrange(5))

        def allowance(severity):
            unit = random.choice(["m", "h"] if severity in always_open else ["m", "h", "bd"])
            length = f"{whole(9_999):0{random.choice([1, 1, 3])}}{unit}"
            return random.choice([length, length, "nbd" if unit == "bd" else None])

        def table():
            return {where: {one: allowance(one) for one in SEVERITIES} for where in ("cloud", "on-premises")}

        def elapsed():
            return {one: random.choice([None, f"{whole(9_999)}{random.choice('mh')}"]) for one in SEVERITIES}

        out_of_hours = {"cloud": elapsed(), "on-premises": elapsed()}
        after = {"missed": whole(1_000, 1), "days": whole(3_660, 1)}
        late = share() | random.choice([{}, {"every_minutes": whole(100_000, 1)}, {"after": after}])
        return {
            "week": week(),
            "business_day_minutes": whole(1_440, 1),
            "holidays": [holiday() for _ in range(random.randrange(4))],
            "at_risk_percent": whole(100, 1),
            "news_grace_minutes": whole(100_000),
            "first_response": table(),
            "always_open": always_open,
        } | some(
            zone=random.choice(["UTC", "Asia/Kolkata"]),
            resolution=table(),
            late_credit=late,
            out_of_hours=out_of_hours,
        )

    def sections():
        warnings = [whole(1_000, 1) for _ in range(random.randrange(4))]
        deadline = random.choice([{"within_days": whole(3_660)}, {"within_months": whole(120)}])
        claim = random.choice([{"within_days": None}, deadline, deadline | {"from": "outage"}])
        prices = {one: decimal(1_000_000_000, 1) for one in random.sample(["CHF", "JPY", "QQQ"], whole(3))}
        caps = [
            {"per": per} | share()
            for per in random.sample(["outage", "period", "term", "12-months"], whole(4))
        ]
        promises = {
            "uptime": uptime(),
            "outage": {"longer_than_hours": whole(100_000), "credit": random.choice(rules())}
            | some(longer_than_minutes=whole(100_000)),
            "support": support(),
            "quota": {"chf_per_hour": decimal(1_000_000_000, 1), "warn_percent": warnings}
            | some(per_hour=prices),
        }
        credits = some(fee=random.choice(["twelfth", "price"]), claim=claim, at_end="forfeited")
        credits |= some(caps=caps, minimum=decimal(1_000_000))
        return {name: random.choice([one, one, None]) for name, one in promises.items()} | {
            "credits": credits
        }

    base, own = (
        sections(),
        {name: some(**sections()) for name in random.sample(NAMES, random.randint(0, plans))},
    )
    for part in (base, *own.values()):
        if (base | part)["uptime"] is None or {"measure", "targets"} & (base | part)["uptime"].keys():
            part["outage"] = None
    return msgspec.convert({"zone": "Asia/Tokyo", **base, "plans": own}, Terms)
