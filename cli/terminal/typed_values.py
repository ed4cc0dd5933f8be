"""Click parameter types that read values as people write them, and convert them to the form our APIs take.

Each parser is imported only when a value is given, so that commands start faster.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import click

from garant.errors import OperatorError
from garant.time import MINUTE, SECOND, format_instant, parse_instant
from shared.user_input.errors import AmbiguousValue, UnreadableValue

_ZONE_SETTING = "GARANT_CONSOLE_ZONE"


class TypedValue(click.ParamType[Any]):
    """A click parameter type that parses text with `read`. Unreadable text ends the command with exit status
    1, as if the service had refused it, or with 2 (a usage error) if `is_usage_error` is set."""

    def __init__(self, name: str, read: Callable[[str], Any], *, is_usage_error: bool = False) -> None:
        self.name, self._read, self._is_usage_error = name, read, is_usage_error

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        try:
            return self._read(value) if isinstance(value, str) else value
        except UnreadableValue as error:
            refusal = click.BadParameter(str(error), ctx, param)
            raise (refusal if self._is_usage_error else OperatorError(refusal.format_message())) from None


def _read_amount(text: str) -> str:
    from garant.money import format_amount
    from shared.user_input.numbers import read_amount

    return format_amount(read_amount(text))


def _read_date(text: str) -> str:
    from shared.user_input.dates import read_date

    return read_date(text).isoformat()


def _read_month(text: str) -> str:
    from shared.user_input.dates import read_month

    return f"{read_month(text):%Y-%m}"


def _read_instant(text: str) -> str:
    """Parses a time and returns it as RFC 3339. A time without an offset is read as local time, and raises
    AmbiguousValue if this machine's time zone and the console's disagree about it."""
    with suppress(ValueError):
        parse_instant(text)
        return text
    from shared.user_input.dates import read_moment

    instant = read_moment(text, "UTC")
    if instant == read_moment(text, "Etc/GMT-1"):  # the text has its own offset
        return format_instant(instant)
    from shared.terms.zone import ask_working_zone

    zone_name = os.environ.get(_ZONE_SETTING) or ask_working_zone()
    here = datetime.fromtimestamp(instant / SECOND, UTC).replace(tzinfo=None).astimezone()
    instant = read_moment(text, zone_name)
    if round(here.timestamp() * SECOND) != instant:
        from shared.calendar import zone

        there = datetime.fromtimestamp(instant / SECOND, zone(zone_name))
        raise AmbiguousValue("moment", text, (there.isoformat(), here.isoformat()))
    return format_instant(instant)


def _read_day_or_instant(text: str) -> str:
    if ":" in text:
        return _read_instant(text)
    with suppress(UnreadableValue):
        return _read_month(text)
    return _read_date(text)


def _read_period(text: str) -> str:
    from shared.terms.credit_periods import read_period

    if read_period(text.upper()):
        return text.upper()
    with suppress(UnreadableValue):
        return _read_date(text)[:7]
    return _read_month(text)


def _duration_in(unit: str, unit_ms: int) -> TypedValue:
    def read(text: str) -> int:
        from shared.user_input.durations import read_duration

        count, rest = divmod(read_duration(text, unit_ms), unit_ms)
        if rest:
            raise UnreadableValue(
                "duration", text, f"is not a whole number of {unit}; add its unit, or round it"
            )
        return count

    return TypedValue(unit, read, is_usage_error=True)


def _read_currency(text: str) -> str:
    from shared.user_input.numbers import read_currency

    return read_currency(text)


def _read_country(text: str) -> str:
    from shared.user_input.countries import read_country

    return read_country(text)


def _read_addresses(text: str) -> list[Any]:
    from shared.user_input.addresses import read_addresses

    return read_addresses(text)


def _read_address(text: str) -> str:
    found = _read_addresses(text)
    if len(found) > 1:
        raise UnreadableValue("address", text, "has several addresses; give one")
    return found[0].address if found else ""


def _read_sender(text: str) -> str:
    return _read_address(text) if "<" in text else text


def _read_url(text: str) -> str:
    if re.fullmatch(r"https?://[!-~]+", text):
        return text
    from shared.user_input.urls import read_url

    scheme, host, port, path = read_url(text)
    return f"{scheme or 'https'}://{f'[{host}]' if ':' in host else host}{f':{port}' if port else ''}{path}"


AMOUNT = TypedValue("amount", _read_amount)
"""The parameter type for an amount of money, which it converts to the form "1200.00"."""
DATE = TypedValue("date", _read_date)
"""The parameter type for a date, which it converts to the form "2027-02-01"."""
MONTH = TypedValue("month", _read_month)
"""The parameter type for a month, which it converts to the form "2027-02"."""
INSTANT = TypedValue("instant", _read_instant)
"""The parameter type for a point in time, which it converts to RFC 3339 in UTC."""
DAY_OR_INSTANT = TypedValue("time", _read_day_or_instant)
"""The parameter type for a month, a date or a point in time, which it converts like the three above."""
PERIOD = TypedValue("month", _read_period)
"""The parameter type for a month, a quarter or a year. A date stands for its month."""
MINUTES, SECONDS = _duration_in("minutes", MINUTE), _duration_in("seconds", SECOND)
"""Parameter types that convert a duration to whole minutes or seconds. A bare number is in that unit."""
CURRENCY = TypedValue("currency", _read_currency)
"""The parameter type for a currency, which it converts to a code like "EUR"."""
COUNTRY = TypedValue("country", _read_country)
"""The parameter type for a country, which it converts to a code like "CH"."""
ADDRESS = TypedValue("address", _read_address)
"""The parameter type for one email address. It drops the display name, and leaves an empty text empty."""
ADDRESSES = TypedValue("address", _read_addresses)
"""The parameter type for several email addresses, which it converts to a list of NamedAddress."""
SENDER = TypedValue("address", _read_sender)
"""The parameter type for an email's sender. Unlike ADDRESS it accepts any text without "<", because a sender
need not be a valid address."""
URL = TypedValue("url", _read_url)
"""The parameter type for a URL, which it converts to an http or https URL in ASCII."""
