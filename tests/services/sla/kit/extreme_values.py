"""Random events from their types: mostly plausible, often at the ends of what is allowed, sometimes beyond.

An event is made as JSON, not as a struct, so that it can hold what no struct does.
"""

from __future__ import annotations

import json
import re
from datetime import date, timedelta
from random import Random
from typing import Any

from msgspec import inspect

from garant.money import Amount
from garant.time import DAY, HOUR, Instant, format_instant


class Raw(str):
    """JSON that is written as it stands."""


TEXTS = ("08:00", "17:00", "24:00", "30m", "1h", "1bd", "9999h", "0bd", "Europe/Zurich", "2026-11", "2099-12")
IDS = {
    "account": ("A-1", "A-1", "A-2"),
    "subscription": ("S-1", "S-1", "S-2"),
    "target": ("app", "app", "db"),
    "check": ("icmp", "tcp:443"),
    "location": ("zrh", "gva"),
    "zone": ("Europe/Zurich", "Europe/Zurich", "Pacific/Apia"),
    "currency": ("CHF", "CHF", "EUR"),
}
PLANS = ("gold", "free")
DECIMALS = ("99.5", "99.5", "1000", "0", "100", "0.000000001", "1000000000", "50.5")
AMOUNTS = ("1200.00", "1200.00", "0.00", "0.01", "-1.00", "999999999999.99", "9999999999999999.99")
INSTANTS = ("1970-01-01T00:00:00.000Z", "2089-12-31T23:59:59.999Z", "2089-12-31T23:59:59.999Z")
"""Ten years before the last one that can be read: deadlines may lie that much later."""
JUNK: tuple[Any, ...] = (
    *(0, 1, -1, 100, 2**31 - 1, 2**31, 2**53, 2**63 - 1, 2**63, 2**64 - 1, 2**64, 10**30, -(2**63) - 1),
    *(Raw("9" * 400), Raw("9" * 5_000), Raw("1e400"), Raw("-1e400"), Raw("1e308"), Raw("1.5"), Raw("-0.0")),
    *("", "\0", "a\0b", "\n", "x" * 200, "x" * 201, "é" * 201, "x" * 70_000, "\U0001f600", Raw('"\\ud800"')),
    *("1E-400000000", "1E+400000000", "0E+400000000", "NaN", "sNaN", "-Infinity", "9" * 30, "9" * 5_000),
    *(
        "0001-01-01",
        "1969-12-31",
        "2200-01-01",
        "9999-12-31",
        "0000-00-00",
        "99:99",
        "../../etc",
        "a" * 5_000,
    ),
    *(
        None,
        True,
        Raw("[]"),
        Raw("{}"),
        Raw("[[]]"),
        Raw('{"": ""}'),
        Raw("[" * 200 + "]" * 200),
        Raw("[" * 5_000 + "]" * 5_000),
    ),
)


class Extremes:
    """Events of random kinds at about `now` (ms), which the caller moves on."""

    def __init__(self, rng: Random, now: int) -> None:
        self.rng = rng
        self.now = now

    def event(self, kind: type[Any]) -> bytes:
        """An event of `kind`; of three, one has something in it that may be out of bounds."""
        made = self._value(inspect.type_info(kind), "")
        if self.rng.random() < 0.33:
            for _ in range(self.rng.choice((1, 1, 2))):
                self._spoil(made)
        return written(made).encode()

    def _value(self, kind: inspect.Type, name: str) -> Any:
        rng = self.rng
        match kind:
            case inspect.StructType():
                found = {} if kind.tag is None else {kind.tag_field: kind.tag}
                for field in kind.fields:
                    if field.required or rng.random() < 0.5:
                        found[field.encode_name] = self._value(field.type, field.name)
                return found
            case inspect.UnionType():
                return self._value(rng.choice(kind.types), name)
            case inspect.VarTupleType():
                most = 3 if kind.max_length is None else kind.max_length
                size = most if rng.random() < 0.01 else min(rng.choice((0, 1, 1, 2, 3)), most)
                return [self._value(kind.item_type, name.removesuffix("s")) for _ in range(size)]
            case inspect.DictType():
                return {
                    plan: self._value(kind.value_type, name) for plan in rng.sample(PLANS, rng.randrange(3))
                }
            case inspect.Metadata():  # a subscription's plan, which may be anything
                return rng.choice((*PLANS, None))
            case inspect.TupleType():
                return [self._value(one, name) for one in kind.item_types]
            case inspect.IntType():
                least = -(2**63) if kind.ge is None else kind.ge
                most = 2**64 if kind.le is None else kind.le
                return rng.choice((least, most, *(min(max(one, least), most) for one in (1, 2, 60, 75))))
            case inspect.LiteralType():
                return rng.choice(kind.values)
            case inspect.StrType():
                return self._text(kind, name)
            case inspect.DateType():
                return self._day()
            case inspect.BoolType():
                return rng.random() < 0.5
            case inspect.DecimalType():
                return rng.choice(DECIMALS)
            case inspect.CustomType(cls=cls) if cls is Instant:
                return rng.choice(INSTANTS) if rng.random() < 0.03 else format_instant(self._near())
            case inspect.CustomType(cls=cls) if cls is Amount:
                return rng.choice(AMOUNTS)
        assert isinstance(kind, inspect.NoneType), kind
        return None

    def _text(self, kind: inspect.StrType, name: str) -> str:
        known = IDS.get(name)
        if known is not None:
            return self.rng.choice(known)
        if kind.pattern is not None and not re.search(kind.pattern, "1"):
            return self.rng.choice([one for one in TEXTS if re.search(kind.pattern, one)])
        return self.rng.choice(("1", "1", "2", "3", "x" * (kind.max_length or 100)))

    def _near(self) -> int:
        return self.now + self.rng.choice((0, 0, -1, -60_000, -HOUR, -HOUR, HOUR, -DAY, -40 * DAY, 3 * DAY))

    def _day(self) -> str:
        if self.rng.random() < 0.005:
            return self.rng.choice(INSTANTS)[:10]
        day = date(1970, 1, 1) + timedelta(days=self._near() // DAY)
        return self.rng.choice((day, day, day.replace(day=1), day.replace(month=1, day=1))).isoformat()

    def _spoil(self, made: Any) -> None:
        """Puts junk in a random place of `made`, or repeats what is in a list thousands of times."""
        rng = self.rng
        while True:
            key = rng.choice([*(made if isinstance(made, dict) else range(len(made)))])
            if isinstance(made[key], dict | list) and made[key] and rng.random() < 0.8:
                if isinstance(made[key], list) and rng.random() < 0.1:
                    made[key] *= rng.choice((11, 101, 1_001, 5_000))
                    return
                made = made[key]
                continue
            made[key] = rng.choice(JUNK)
            return


def written(value: Any) -> str:
    """`value` as JSON."""
    if isinstance(value, dict):
        return "{" + ",".join(f"{json.dumps(name)}:{written(one)}" for name, one in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(written, value)) + "]"
    return value if isinstance(value, Raw) else json.dumps(value)
