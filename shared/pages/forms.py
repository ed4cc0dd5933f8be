"""Parses and validates what a person typed into a form.

Each method reads one field. For an unusable value it records an error message, and most methods return None.
When the page is rendered again, the message appears beside the field, which still has what was typed.
"""

from __future__ import annotations

import json
import re
import secrets
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from datetime import date, datetime
from decimal import Decimal
from functools import partial

from garant.client import RequestRefused, ServiceAway
from garant.client.fields import ID
from garant.money import format_amount
from garant.text import clean_text
from garant.time import parse_instant
from shared.calendar import zone
from shared.locales.locale import Locale
from shared.locales.mistakes import word_mistake
from shared.pages.form_merge import FormFields, merge_fields, read_opened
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

_ID = re.compile(ID)
_DATE_FIELDS = {"date": r"\d{4}-\d\d-\d\d", "datetime-local": r"\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d)?"}


def is_id(text: str) -> bool:
    """Whether `text` can be the id of an account, a subscription or a target."""
    return _ID.fullmatch(text) is not None


def local_moment(ms: int, zone_name: str) -> str:
    """Formats an instant for a `datetime-local` field, like "2026-12-05T20:00:00"."""
    return f"{datetime.fromtimestamp(ms // 1_000, zone(zone_name)):%Y-%m-%dT%H:%M:%S}"


def name_choices(locale: Locale, prefix: str, values: Iterable[str]) -> list[tuple[str, str]]:
    """Returns (value, label) pairs for a form, where each label is the translation of `{prefix}_{value}`."""
    return [(value, locale.text(f"{prefix}_{value}")) for value in values]


def describe_unreadable(problem: UnreadableValue, locale: Locale) -> str:
    """Returns a translated error message that says what to type instead of an unreadable value."""
    if isinstance(problem, AmbiguousValue):
        first, second = problem.readings
        return locale.text("form_ambiguous", typed=problem.typed, first=first, second=second)
    key = {"date": "day", "choice": "choose", "number": "decimal"}.get(problem.kind, problem.kind)
    return locale.text(f"form_{key}", typed=problem.typed)


def describe_refusal(refusal: RequestRefused, locale: Locale) -> str:
    """Returns a translated sentence for each field that a service refused, after the field's name in the API.
    A refusal that names no field keeps the service's message."""
    sentences = []
    for mistake in refusal.mistakes:
        name = next((part for part in mistake["loc"][:0:-1] if isinstance(part, str)), "")
        sentences.append((name and name + locale.text("colon")) + word_mistake(locale, mistake))
    return " ".join(dict.fromkeys(sentences)) or str(refusal)


class Form:
    """A form's input and errors. `values` has the fields as typed, and is empty when the form is first shown.
    `errors` has a message for each invalid field, and under "" a message about the whole form."""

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
        """Whether `id` names the submitted form. Of a page's several forms, only that one shows errors."""
        return self.values.get("sent", id) == id

    def key_of(self, id: str) -> str:
        """Returns the idempotency key for the form `id`, on a page that may have several forms."""
        return self.key if self.was_sent(id) else secrets.token_urlsafe(16)

    def opened_with(self, id: str, html: str, stored: dict[object, str] | None) -> str:
        """Returns the field `opened` of the edit form `id`: the values in its `html`, except where `stored`
        has others. If the form is shown again, returns the values from the last `merge` instead."""
        if self.values and self.was_sent(id):
            return self.values.get("opened", "")
        return json.dumps(FormFields(html).values | (stored or {}), ensure_ascii=False)

    def merge(self, page: str) -> None:
        """Takes over what was saved since this edit form was opened. `page` is the HTML of the form's page as
        it would open now. A field that both sides changed is refused, but only once."""
        now = FormFields(page, self.values.get("sent", ""))
        opened, current = (read_opened(one.get("opened", "")) for one in (self.values, now.values))
        if opened is None or current is None:  # if the form is gone, its handler says why
            return
        merged, conflicts = merge_fields(opened, self.values, current)
        self.values = merged | {"opened": now.values["opened"]}
        for name in conflicts:
            saved = re.sub(r"^(\d{4}-\d\d-\d\d)T", r"\1 ", current.get(name, ""))  # a date and time
            self.refuse(name, "form_saved_value", value=now.labels.get(name) or saved or "–")
            self.refuse("", "form_conflict")

    def is_unchanged(self, name: str) -> bool:
        """Whether an edit form's field has the stored value, which may be more exact than the field shows."""
        opened = read_opened(self.values.get("opened", "")) or {}
        return name in opened and opened[name] == self.values.get(name)

    def text(self, name: str, most: int = 1_000, *, required: bool = True) -> str:
        """Reads a text of at most `most` characters, without surrounding whitespace."""
        text = self.values.get(name, "").replace("\r\n", "\n").strip()
        if not text and required:
            self.refuse(name, "form_required")
        elif len(text) > most:
            self.refuse(name, "form_too_long", most=most)
        return text

    def line(self, name: str, most: int = 1_000, *, required: bool = True) -> str:
        """Reads one line of text, without the tabs and invisible characters that pasted text may have."""
        self.values = {**self.values, name: " ".join(clean_text(self.values.get(name, "")).split())}
        return self.text(name, most, required=required)

    def id(self, name: str) -> str:
        """Reads an id, such as that of an account or a subscription, and checks its format."""
        id = self.line(name)
        if id and not _ID.fullmatch(id):
            self.refuse(name, "form_id")
        return id

    def ids(self, name: str) -> list[str]:
        """Reads ids separated by spaces or commas, without duplicates. An empty field gives an empty list."""
        ids = list(dict.fromkeys(self.values.get(name, "").replace(",", " ").split()))
        if not all(_ID.fullmatch(id) for id in ids):
            self.refuse(name, "form_id")
        return ids

    def choice[Choice: str](self, name: str, choices: Sequence[Choice]) -> Choice | None:
        """Reads a field that must be one of `choices`. Records an error and returns None otherwise."""
        chosen = next((one for one in choices if one == self.values.get(name)), None)
        if chosen is None:
            self.refuse(name, "form_choose")
        return chosen

    def read[Value](
        self, name: str, reader: Callable[[str], Value], *, required: bool = True, most: int = 1_000
    ) -> Value | None:
        """Parses the field with a `reader` from `shared.user_input`. Returns None if empty or invalid."""
        typed = self.text(name, most, required=required)
        if not typed or name in self.errors:
            return None
        try:
            return reader(typed)
        except UnreadableValue as problem:
            self.errors[name] = describe_unreadable(problem, self._locale)
            return None

    def number(self, name: str, least: int, most: int) -> int | None:
        """Reads a whole number from `least` to `most`."""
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
        return self.read(name, read_decimal, required=required)

    def percent(self, name: str, *, required: bool = True) -> Decimal | None:
        """Reads a percentage, so that "99,5 %" gives 99.5."""
        return self.read(name, read_percent, required=required)

    def amount(self, name: str, currency: str | None = None) -> str | None:
        """Reads an amount of money and returns it like "1234.50". The input may also name the `currency`."""
        amount = self.read(name, partial(read_amount, currency=currency))
        return None if amount is None else format_amount(amount)

    def duration(self, name: str, unit_ms: int, *, required: bool = True) -> int | None:
        """Reads a duration and returns it in ms. A number without a unit is multiplied by `unit_ms`."""
        return self.read(name, partial(read_duration, unit_ms=unit_ms), required=required)

    def country(self, name: str, *, required: bool = True) -> str | None:
        """Reads a country and returns its code, such as "CH"."""
        return self.read(name, read_country, required=required)

    def currency(self, name: str, *, required: bool = True) -> str | None:
        """Reads a currency and returns its code, such as "EUR"."""
        if name in self.errors:
            return None
        code = self.read(name, read_currency, required=required)
        if self.errors.pop(name, None):  # the usual message is about an amount in another currency
            self.refuse(name, "form_currency_code")
        return code

    def url(self, name: str, *, required: bool = True) -> WebAddress | None:
        """Reads a host name or a whole URL."""
        return self.read(name, read_url, required=required)

    def addresses(self, name: str, *, required: bool = True) -> list[NamedAddress] | None:
        """Reads a list of email addresses, each with or without a name."""
        found = self.read(name, read_addresses, required=required, most=10_000)
        if required and not found:
            self.refuse(name, "form_required")
        return None if name in self.errors else found or []

    def address(self, name: str) -> NamedAddress | None:
        """Reads exactly one email address."""
        found = self.addresses(name)
        if found and len(found) > 1:
            self.refuse(name, "one_address")
        return found[0] if found and name not in self.errors else None

    def day(self, name: str) -> date | None:
        """Reads a date. Records an error and returns None if it is missing or invalid."""
        return self.read(name, read_date)

    def moment(self, name: str, zone_name: str, *, required: bool = True) -> int | None:
        """Reads a local date and time, and returns the instant (ms).

        A prefilled field may have its exact instant in a hidden field `{name}_exact`, which is used unless
        another time was typed. That matters when the clocks go back, and two instants have the same local
        time.
        """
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
        """Asks the user to confirm `value`: refuses the field `name` with `message`, unless the field's
        `ui.confirmation` box was ticked for exactly this value."""
        self.questions[name] = value
        if self.values.get(f"{name}_confirmed") != value:
            self.refuse(name, message, **values)

    def fits_date_field(self, name: str, type: str) -> bool:
        """Whether the submitted text suits a date `<input>` of this `type`. Invalid text would vanish."""
        if not (typed := self.values.get(name)):
            return True
        with suppress(ValueError):
            return bool(datetime.fromisoformat(typed) and re.fullmatch(_DATE_FIELDS[type], typed))
        return False

    @contextmanager
    def sending(self) -> Iterator[None]:
        """Wraps a service call, and turns a refusal into form errors: beside the fields that it names, or
        else above the form. Check `errors` afterwards. ServiceAway (an unreachable service) is not caught."""
        try:
            yield
        except ServiceAway:
            raise
        except RequestRefused as refusal:
            # An earlier submission with this key succeeded, and only its response was lost.
            if self.key in str(refusal):
                self.values = {**self.values, "key": ""}
                self.refuse("", "form_sent_before")
                return
            worded = {str(one["loc"][-1]): word_mistake(self._locale, one) for one in refusal.mistakes}
            known = {name: text for name, text in (refusal.fields | worded).items() if name in self.values}
            self.errors.update(known or {"": describe_refusal(refusal, self._locale)})
