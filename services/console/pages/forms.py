"""What a person typed into a form, and what is wrong with it.

Each method reads one field. A value that cannot be used is None, and its message stands beside the field when
the page is rendered again, with what was typed still there.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from datetime import date, datetime
from decimal import Decimal
from functools import partial
from typing import TypeVar

from garant.client import RequestRefused, ServiceAway
from garant.client.fields import ID
from garant.money import format_amount
from garant.text import clean_text
from garant.time import parse_instant
from shared.calendar import zone
from shared.locales.locale import Locale
from shared.user_input.addresses import NamedAddress, read_addresses
from shared.user_input.countries import read_country
from shared.user_input.dates import read_date, read_moment
from shared.user_input.durations import read_duration
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.numbers import (
    read_amount,
    read_currency,
    read_decimal,
    read_percent,
    read_whole_number,
)
from shared.user_input.urls import WebAddress, read_url

Choice = TypeVar("Choice", bound=str)
Value = TypeVar("Value")

_ID = re.compile(ID)
_DATE_FIELDS = {"date": r"\d{4}-\d\d-\d\d", "datetime-local": r"\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d)?"}


def is_id(text: str) -> bool:
    """Whether `text` can be the id of an account, a subscription or a target."""
    return _ID.fullmatch(text) is not None


def local_moment(ms: int, zone_name: str) -> str:
    """An instant as a field for local date and time has it: "2026-12-05T20:00:00"."""
    return f"{datetime.fromtimestamp(ms // 1_000, zone(zone_name)):%Y-%m-%dT%H:%M:%S}"


def name_choices(locale: Locale, prefix: str, values: Iterable[str]) -> list[tuple[str, str]]:
    """The values with their names, for a form: the translations of `{prefix}_{value}`."""
    return [(value, locale.text(f"{prefix}_{value}")) for value in values]


def describe_unreadable(problem: UnreadableValue, locale: Locale) -> str:
    """What to type instead, in the person's language."""
    if isinstance(problem, AmbiguousValue):
        first, second = problem.readings
        return locale.text("form_ambiguous", typed=problem.typed, first=first, second=second)
    key = {"date": "day", "choice": "choose", "number": "decimal"}.get(problem.kind, problem.kind)
    return locale.text(f"form_{key}", typed=problem.typed)


class Form:
    """`values` are the fields as they were typed; none for a form that is shown for the first time. `errors`
    has the message of each field that is wrong, and under "" what is wrong with the whole."""

    def __init__(self, values: Mapping[str, str], locale: Locale) -> None:
        self.values = values
        self.errors: dict[str, str] = {}
        self.questions: dict[str, str] = {}
        """For each field that `ask` has asked about, the value to confirm."""
        self._locale = locale

    @property
    def key(self) -> str:
        """The idempotency key: the same form sent twice has its effect once."""
        return self.values.get("key") or secrets.token_urlsafe(16)

    def was_sent(self, id: str) -> bool:
        """Whether it is the form `id` of the page that was sent: what was wrong belongs there."""
        return self.values.get("sent", id) == id

    def key_of(self, id: str) -> str:
        """The key of the form `id` of a page that may have several."""
        return self.key if self.was_sent(id) else secrets.token_urlsafe(16)

    def text(self, name: str, most: int = 1_000, *, required: bool = True) -> str:
        """A text without blanks around it, of `most` characters."""
        text = self.values.get(name, "").replace("\r\n", "\n").strip()
        if not text and required:
            self.refuse(name, "form_required")
        elif len(text) > most:
            self.refuse(name, "form_too_long", most=most)
        return text

    def line(self, name: str, most: int = 1_000, *, required: bool = True) -> str:
        """A text in one line, without the tabs and invisible characters that come along when people paste."""
        self.values = {**self.values, name: " ".join(clean_text(self.values.get(name, "")).split())}
        return self.text(name, most, required=required)

    def id(self, name: str) -> str:
        """An id of an account, a subscription or something else that events name."""
        id = self.line(name)
        if id and not _ID.fullmatch(id):
            self.refuse(name, "form_id")
        return id

    def ids(self, name: str) -> list[str]:
        """Ids with blanks or commas between them, each once; none where the field is empty."""
        ids = list(dict.fromkeys(self.values.get(name, "").replace(",", " ").split()))
        if not all(_ID.fullmatch(id) for id in ids):
            self.refuse(name, "form_id")
        return ids

    def choice(self, name: str, choices: Sequence[Choice]) -> Choice | None:
        """One of `choices`."""
        chosen = next((one for one in choices if one == self.values.get(name)), None)
        if chosen is None:
            self.refuse(name, "form_choose")
        return chosen

    def read(
        self, name: str, reader: Callable[[str], Value], *, required: bool = True, most: int = 1_000
    ) -> Value | None:
        """What one of the readers in `shared.user_input` makes of the field; None where it is empty."""
        typed = self.text(name, most, required=required)
        if not typed or name in self.errors:
            return None
        try:
            return reader(typed)
        except UnreadableValue as problem:
            self.errors[name] = describe_unreadable(problem, self._locale)
            return None

    def number(self, name: str, least: int, most: int) -> int | None:
        """A whole number from `least` to `most`."""
        try:
            number = read_whole_number(self.text(name) or str(least))
        except AmbiguousValue as problem:
            self.errors[name] = describe_unreadable(problem, self._locale)
            return None
        except UnreadableValue:
            number = least - 1
        if not least <= number <= most:
            self.refuse(name, "form_number", least=least, most=most)
        return None if name in self.errors else number

    def decimal(self, name: str, *, required: bool = True) -> Decimal | None:
        """A number that may have decimals."""
        return self.read(name, read_decimal, required=required)

    def percent(self, name: str, *, required: bool = True) -> Decimal | None:
        """A percentage: 99.5 for "99,5 %"."""
        return self.read(name, read_percent, required=required)

    def amount(self, name: str, currency: str | None = None) -> str | None:
        """An amount of money as our APIs write it: "1234.50". People may name its `currency` beside it."""
        amount = self.read(name, partial(read_amount, currency=currency))
        return None if amount is None else format_amount(amount)

    def duration(self, name: str, unit_ms: int, *, required: bool = True) -> int | None:
        """A duration in ms; a bare number counts in `unit_ms`."""
        return self.read(name, partial(read_duration, unit_ms=unit_ms), required=required)

    def country(self, name: str, *, required: bool = True) -> str | None:
        """The code of a country."""
        return self.read(name, read_country, required=required)

    def currency(self, name: str, *, required: bool = True) -> str | None:
        """The code of a currency."""
        code = self.read(name, read_currency, required=required)
        if self.errors.pop(name, None):  # the usual message is about an amount in another currency
            self.refuse(name, "form_currency_code")
        return code

    def url(self, name: str, *, required: bool = True) -> WebAddress | None:
        """A host, or a whole URL."""
        return self.read(name, read_url, required=required)

    def addresses(self, name: str, *, required: bool = True) -> list[NamedAddress] | None:
        """Email addresses, each with or without a name."""
        found = self.read(name, read_addresses, required=required, most=10_000)
        if required and not found:
            self.refuse(name, "form_required")
        return None if name in self.errors else found or []

    def address(self, name: str) -> NamedAddress | None:
        """Exactly one email address."""
        found = self.addresses(name)
        if found and len(found) > 1:
            self.refuse(name, "one_address")
        return found[0] if found and name not in self.errors else None

    def day(self, name: str) -> date | None:
        """A date."""
        return self.read(name, read_date)

    def moment(self, name: str, zone_name: str, *, required: bool = True) -> int | None:
        """An instant (ms), typed as local date and time.

        A field that was filled in may have its instant beside it, in a hidden field `{name}_exact`. It counts
        unless another time was typed: when the clocks go back, two instants have the same local time."""
        # A browser's field for date and time has no room for an offset that would tell the two apart.
        reader = partial(read_moment, zone_name=zone_name, earlier_if_repeated=True)
        typed = self.read(name, reader, required=required)
        with suppress(ValueError):
            exact = parse_instant(self.values.get(f"{name}_exact", ""))
            if typed is not None and local_moment(exact, zone_name) == local_moment(typed, zone_name):
                return exact
        return typed

    def refuse(self, name: str, message: str, /, **values: object) -> None:
        """Shows the translation of `message` beside the field `name`."""
        self.errors.setdefault(name, self._locale.text(message, **values))

    def ask(self, name: str, value: str, message: str, /, **values: object) -> None:
        """Refuses the field `name` with `message`, unless its `ui.confirmation` was ticked for this very
        `value`."""
        self.questions[name] = value
        if self.values.get(f"{name}_confirmed") != value:
            self.refuse(name, message, **values)

    def fits_date_field(self, name: str, type: str) -> bool:
        """Whether a browser's field of this `type` can show what was sent: it drops anything else."""
        if not (typed := self.values.get(name)):
            return True
        with suppress(ValueError):
            return bool(datetime.fromisoformat(typed) and re.fullmatch(_DATE_FIELDS[type], typed))
        return False

    @contextmanager
    def sending(self) -> Iterator[None]:
        """Around a call of a service: what it refuses stands beside the fields that it names, else above the
        form. `errors` tells afterwards whether it was refused. A service that is away is no matter of the
        form."""
        try:
            yield
        except ServiceAway:
            raise
        except RequestRefused as refusal:
            if self.key in str(refusal):  # an earlier version had its effect, and only the answer got lost
                self.values = {**self.values, "key": ""}
                self.refuse("", "form_sent_before")
                return
            known = {name: text for name, text in refusal.fields.items() if name in self.values}
            self.errors.update(known or {"": str(refusal)})
