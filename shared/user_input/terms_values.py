"""The values of terms as people write them, in files and forms. Each reader raises UnreadableValue."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import date
from decimal import Decimal

from garant.terms import NEXT_BUSINESS_DAY, Interval
from garant.time import DAY, HOUR, MINUTE
from shared.user_input.dates import DateOrder, read_date
from shared.user_input.durations import read_duration
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.numbers import find_currency, is_number, read_amount, read_decimal, read_percent
from shared.user_input.words import fold_text, plain_text

MONTHS_UNIT = re.compile(r"(?i)(?:calendar |kalender)?(?:months?|monate?n?|mois|mes[ei])$")
_TIME = re.compile(r"(\d\d?)(?:(?:[:.]| ?h ?)?([0-5]\d)(?::00)?)? ?(?:h|uhr|([ap])\.?m\.?)?", re.ASCII)
_FROM = re.compile("^(?:from|von|de|dalle) ")
_UNTIL = re.compile(" ?- ?| (?:to|until|bis|a|alle) ")
_AND = re.compile(r" ?[,;/&+] ?| (?:and|und|et|e) ")
_CLOSED = ("", "-", "closed", "geschlossen", "ferme", "chiuso")
_ALLOWANCE_MOST = 9_999
_ALL_DAY = ("24h", "24 h", "24/7")
_NEXT_BUSINESS_DAY = re.compile(
    r"nbd|next (?:business|working) day|nachster (?:arbeits|werk)tag|jour ouv(?:re|rable) suivant"
    r"|giorno lavorativo successivo"
)
_BUSINESS_DAYS = re.compile(
    r"(\d{1,4}) ?(?:bd|(?:business|working) days?|(?:arbeits|werk)tage?"
    r"|jours? ouv(?:re|rable)s?|giorn[oi] lavorativ[oi])",
    re.ASCII,
)


def read_time_of_day(text: str) -> str:
    """Reads a time of day such as 17.00, 17h, 17 Uhr or 5 pm, and returns it as "17:00"."""
    if found := _TIME.fullmatch(fold_text(plain_text(text))):
        hour, minute, half = int(found[1]), found[2] or "00", found[3]
        time = f"{hour % 12 + 12 * (half == 'p') if half else hour:02}:{minute}"
        if time <= "24:00" and not (half and hour > 12):
            return time
    raise UnreadableValue("hours", text, "is not a time of day; write it like 08:00")


def read_business_hours(text: str) -> tuple[Interval, ...]:
    """Reads business hours such as "8.00-12.00, 13h-17h". A closed day gives no intervals."""
    folded = fold_text(plain_text(text))
    if folded in _CLOSED:
        return ()
    if folded in _ALL_DAY:
        return (("00:00", "24:00"),)
    unreadable = UnreadableValue("hours", text, "are not business hours; write them like 08:00-17:00")
    intervals: list[Interval] = []
    for part in filter(None, _AND.split(folded)):
        typed = _UNTIL.split(_FROM.sub("", part))
        try:
            start, end = map(read_time_of_day, typed)
        except ValueError:
            raise unreadable from None
        end = "24:00" if end == "00:00" != start else end
        if end <= start:
            advice = "put hours after midnight under the next day"
            raise UnreadableValue(
                "hours_order", text, f"must end after they begin, at 24:00 at the latest; {advice}"
            )
        if re.match(r"[1-9](?!\d)[^ap]*$", typed[0]):  # 1-5 pm, or 8-12, 1-5, is not meant to begin at night
            afternoon = f"{int(start[:2]) + 12}{start[2:]}"
            if ("p" in typed[1] and afternoon < end) or (intervals and start < intervals[-1][0]):
                raise unreadable
        intervals.append((start, end))
    return tuple(intervals)


def format_hours(hours: Iterable[Sequence[str]]) -> str:
    """Formats intervals as "08:00-12:00, 13:00-17:00"."""
    return ", ".join(f"{start}-{end}" for start, end in hours)


def read_day(text: str, order: DateOrder | None = None) -> date:
    """Reads a date. Any year is allowed in ISO 8601, so that the first terms can begin far in the past."""
    with suppress(ValueError):
        if re.fullmatch(r"\d{4}-\d\d-\d\d", text):
            return date.fromisoformat(text)
    return read_date(text, order=order)


def read_hours(text: str) -> int:
    """A whole number of hours, from "48" or "2 days"."""
    return _read_units(text, HOUR, "hours")


def read_minutes(text: str) -> int:
    """A whole number of minutes, from "540", "9 h" or "9:00"."""
    return _read_units(text, MINUTE, "minutes")


def _read_units(text: str, unit_ms: int, units: str) -> int:
    count, rest = divmod(read_duration(text, unit_ms), unit_ms)
    if rest:
        raise UnreadableValue("number", text, f"is not a whole number of {units}; round it")
    return count


def read_allowance(text: str) -> str:
    """Reads the time allowed until a deadline. "30 min", "4 hours", "2 business days" and "next business day"
    give "30m", "4h", "2bd" and "nbd"."""
    if _NEXT_BUSINESS_DAY.fullmatch(fold_text(text)):
        return NEXT_BUSINESS_DAY
    if found := _BUSINESS_DAYS.fullmatch(fold_text(text)):
        return f"{int(found[1])}bd"
    with suppress(UnreadableValue):
        minutes, rest = divmod(read_duration(text), MINUTE)
        count, unit = (minutes, "m") if minutes % 60 else (minutes // 60, "h")
        # A day could be a business day or 24 business hours.
        if (
            not rest
            and count <= _ALLOWANCE_MOST
            and not re.search(r"\d ?[dtjgw]|\d ?se[mt]", fold_text(text))
        ):
            return f"{count}{unit}"
    raise UnreadableValue(
        "duration", text, "is not minutes, hours or business days; write it like 30m, 4h or 2bd"
    )


def read_days(text: str) -> int:
    """A whole number of calendar days, from "30", "30 days" or "2 weeks"."""
    try:
        return _read_units(re.sub(r"(?i)calendar |kalender", "", text), DAY, "days")
    except UnreadableValue:
        raise UnreadableValue("number", text, "is not whole calendar days; write it like 30") from None


def read_months(text: str) -> int:
    """A whole number of calendar months, from "2" or "2 months"."""
    if not (found := re.fullmatch(r"([0-9]+)(?:[.,]00?)?", MONTHS_UNIT.sub("", plain_text(text)).strip())):
        raise UnreadableValue("number", text, "is not whole calendar months; write it like 2")
    return int(found[1])


def is_in_hours(text: str) -> bool:
    """Whether a length that `read_days` reads was written in hours or minutes, as in "72 hours"."""
    try:
        return read_duration(re.sub(r"\d[\d.,' ]*", "1", text), DAY) % DAY > 0
    except UnreadableValue:
        return False


def read_hours_of_fee(text: str) -> Decimal:
    """Reads a credit given in hours of the fee, such as "10", "1.5 h" or "3 days", and returns the hours."""
    if is_number(text):
        return read_decimal(text)
    return Decimal(format_decimal(round(Decimal(read_duration(text, HOUR)) / HOUR, 9)))


def read_times(text: str) -> Decimal:
    """Reads a multiplier such as "10x" or "10 times"."""
    return read_decimal(re.sub(r"(?i)^[x×] ?| ?(?:[x×]|times|-?fach|mal|fois|volte)$", "", text))


def read_whole_percent(text: str) -> int:
    percent = read_percent(text)
    if percent != int(percent):
        raise UnreadableValue("number", text, "is not a whole percentage; write it like 75")
    return int(percent)


def read_whole_percents(text: str) -> list[int]:
    """Reads a list of whole percentages, such as "75 %, 90 %, 100 %"."""
    if found := re.search(r"(?<![\d,])(\d+),(\d)(?![\d,])", text):  # 87,5 is hardly 87 and 5
        raise UnreadableValue("number", found[0], "is not a whole percentage; write it like 75")
    return [read_whole_percent(one) for one in re.split(r"[\s,;/%]+", text) if one]


def read_price(text: str) -> Decimal:
    """Reads an amount, ignoring any currency. The number applies unconverted in every currency."""
    try:
        return read_decimal(text)
    except AmbiguousValue:
        raise
    except UnreadableValue:
        return Decimal(read_amount(text, find_currency(text))) / 100


def format_prices(prices: Mapping[str, Decimal | str]) -> str:
    """Formats amounts by currency as "CHF 1000, EUR 1100"."""
    return ", ".join(f"{currency} {format_decimal(Decimal(one))}" for currency, one in prices.items())


def format_decimal(value: Decimal) -> str:
    """Formats a number without trailing zeros, since 1.000 could be misread as a thousand."""
    return f"{value.normalize():f}"
