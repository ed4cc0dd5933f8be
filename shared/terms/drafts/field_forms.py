"""How each field may be written in a file of terms, by its name."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial
from typing import Any

from shared.terms.model import Allowances
from shared.user_input import terms_values as values
from shared.user_input.numbers import read_percent
from shared.user_input.words import read_choice

_YES_OR_NO = {"true": ("yes", "on", "ja", "oui", "sì"), "false": ("no", "off", "nein", "non")}
LIMIT = re.compile(r"(?P<hours>[^/]+?)(?: per | an? | ?/ ?)(?P<per>[a-z ]+)")
OPEN_TIME = re.compile(r"(?i)\b(?:business|working) (?=hour|minute)")
"""As in "4 business hours", which is what an allowance means unless its severity is always open."""
_PROMISES = ("uptime", "outage", "support", "quota")
NOTHING = ("null", "none", "~", "no", "false")
NULLS = {
    **dict.fromkeys((*_PROMISES, "limit"), NOTHING),
    **dict.fromkeys(("zone", "percent_of_fee", "hours_of_fee"), ()),
    "claim": (*NOTHING, "automatic"),
    "within_days": ("null", "none", "any time", "anytime", "at any time"),
}
"""The fields that can be null, with the other words for it."""
IF_EMPTY = {
    **dict.fromkeys(_PROMISES, "fill it in, or write null for no such promise"),
    "limit": "write it like {hours: 4, per: month}, or null for no limit",
    "claim": "write it like {within_days: 30}, or null for credits that nobody has to ask for",
    "within_days": "write a number of days, or null for any time",
    "always_open": "list severities, like [down, serious], or write all or none",
}
"""YAML reads a field without a value as null, but it is more often one that somebody forgot to fill in."""
_CHOICES: dict[str, dict[str, tuple[str, ...]]] = {
    "period": {"month": ("monthly", "calendar month"), "quarter": ("quarterly", "calendar quarter")},
    "per": {"month": ("calendar month",), "quarter": ("calendar quarter",), "year": ("calendar year",)},
    "fee": {"days": (), "twelfth": ()},
    "at_end": {"owed": (), "forfeited": ()},
}
SEVERITIES = dict.fromkeys(Allowances.__struct_fields__, ())
READERS: dict[str, Callable[[str], Any]] = {
    **dict.fromkeys(("version", "zone"), str),
    "effective_on": values.read_day,
    **dict.fromkeys(
        ("major", "built_in_applied", "excluded", "counts_as_up"),
        lambda text: read_choice(text, _YES_OR_NO) == "true",
    ),
    **dict.fromkeys(("target_percent", "below_percent", "percent_of_fee"), read_percent),
    **dict.fromkeys(
        ("close_after_hours", "bridge_hours", "notice_hours", "longer_than_hours", "hours"), values.read_hours
    ),
    **dict.fromkeys(("business_day_minutes", "news_grace_minutes"), values.read_minutes),
    **dict.fromkeys(("min_outage_minutes", "step_minutes", "longer_than_minutes"), values.read_minutes),
    **dict.fromkeys(SEVERITIES, lambda text: values.read_allowance(OPEN_TIME.sub("", text))),
    **{name: partial(read_choice, choices=choices) for name, choices in _CHOICES.items()},
    "hours_of_fee": values.read_hours_of_fee,
    "times": values.read_times,
    "within_days": values.read_days,
    "at_risk_percent": values.read_whole_percent,
    "chf_per_hour": values.read_price,
}
"""How each field with a single value is read."""
