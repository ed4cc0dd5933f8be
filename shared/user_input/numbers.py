"""Numbers, amounts and percentages as people write them: 1'200.–, 1 200,50 €, 28,800.00, 99,5 %."""

from __future__ import annotations

import re
from collections.abc import Iterable
from decimal import ROUND_HALF_UP, Decimal
from typing import Literal, NamedTuple

from garant.money import Amount
from shared.user_input.errors import AmbiguousValue, TooManyDecimals, UnreadableValue
from shared.user_input.words import fold_text, plain_text

DecimalMark = Literal[".", ","]

_LONGEST = 60
_NUMBER = re.compile(
    r"(?P<whole>\d{0,16}|[1-9]\d{0,2}(?P<group>[.,' ])\d{3}(?:(?P=group)\d{3}){0,3})"
    r"(?:(?P<mark>[.,])(?P<decimals>\d+|-{1,2}))?",
    re.ASCII,
)
_SCIENTIFIC = re.compile(r"-?\d[.,](?P<decimals>\d{1,17})[eE](?P<exponent>[+-]?\d\d?)", re.ASCII)
_SIGNED = re.compile(r"- ?(.+)|\((.+)\)|(.*\d)-")
_CURRENCY = re.compile(r"US\$|[€$£]|[^\W\d_]+\.?")
_CURRENCY_WORDS = {
    "CHF": ("fr", "sfr", "frs", "franken", "franc", "francs", "franchi"),
    "EUR": ("€", "euro", "euros"),
    "USD": ("$", "us$"),
    "GBP": ("£",),
}
_CURRENCIES = {word: code for code, words in _CURRENCY_WORDS.items() for word in (code.lower(), *words)}
_CENT = Decimal("0.01")


class ExactNumber(str):
    """A spreadsheet cell that is stored as a number, not as text, so its point is always a decimal point."""

    __slots__ = ()


class ExactCents(ExactNumber):
    """A number from a cell that displays two decimals, so the user sees it as the rounded amount."""

    __slots__ = ()


class MergedNumber(ExactNumber):
    """A number from a cell merged with the one above. It could apply to each row, or to all rows together."""

    __slots__ = ()


class _Number(NamedTuple):
    """A parsed number. `mark` is its decimal mark, if the spelling proves one. For an ambiguous number such
    as 1,000, `unclear` holds the separator and `value` is the smaller reading."""

    value: Decimal
    mark: DecimalMark | None
    unclear: str | None = None


def find_decimal_mark(texts: Iterable[str]) -> DecimalMark | None:
    """Infers a column's decimal mark. Returns None if no cell shows it, or if cells disagree."""
    typed = (_without_currency(text).rstrip("% ") for text in texts if not isinstance(text, ExactNumber))
    marks = {number.mark for number in map(_parse, typed) if number and number.mark}
    return marks.pop() if len(marks) == 1 else None


def is_number(text: str) -> bool:
    """Whether `text` is a number and nothing else. An ambiguous number such as 1,000 counts."""
    return _parse(plain_text(text)) is not None


def read_decimal(text: str, *, decimal_mark: DecimalMark | None = None) -> Decimal:
    """Reads a number. Raises UnreadableValue, or AmbiguousValue for 1,000 without a `decimal_mark`."""
    number = _parse(plain_text(text))
    if number is None:
        raise UnreadableValue("number", text, "is not a number; write it like 1200.5")
    return _resolve("number", text, number, decimal_mark)


def read_whole_number(text: str, *, decimal_mark: DecimalMark | None = None) -> int:
    """Reads an integer. Raises UnreadableValue, or AmbiguousValue for 1,000 without a `decimal_mark`."""
    value = read_decimal(text, decimal_mark=decimal_mark)
    if value != int(value):
        raise UnreadableValue("number", text, "is not a whole number; write it without decimals")
    return int(value)


def read_percent(text: str, *, decimal_mark: DecimalMark | None = None) -> Decimal:  # noqa: ARG001
    """Reads a percentage: "99,5 %" gives 99.5. Percentages have no thousands separators, so 99,999 has three
    decimals. Raises UnreadableValue."""
    number = _parse(re.sub(r"(?i) ?(%|per ?cento?|prozent|pour ?cent)$", "", plain_text(text)))
    if number is None:
        raise UnreadableValue("percent", text, "is not a percentage; write it like 99.5")
    return number.value


def read_amount(text: str, currency: str | None = None, *, decimal_mark: DecimalMark | None = None) -> Amount:
    """Reads an amount of money. Raises UnreadableValue if the text names a currency other than `currency`. If
    `currency` is None, every named currency is refused, because the result would silently lose it."""
    number, named = _parse(_without_currency(text)), find_currency(text)
    if number is None:
        raise UnreadableValue("amount", text, "is not an amount of money; write it like 1200.00")
    if named not in (None, currency):
        problem = f"is not in {currency}" if currency else "names a currency"
        raise UnreadableValue("currency", text, f"{problem}; write the number alone, like 1200.00")
    # Money has two decimals, so three are a typo, or thousands grouped differently in this one cell.
    value = _resolve("amount", text, number, None if number.unclear == decimal_mark else decimal_mark)
    if isinstance(text, ExactCents):
        value = value.quantize(_CENT, ROUND_HALF_UP)
    if value != value.quantize(_CENT):
        raise TooManyDecimals(text, int(value.quantize(_CENT, ROUND_HALF_UP) * 100))
    return Amount(value.quantize(_CENT) * 100)


def read_currency(text: str) -> str:
    """The ISO 4217 code for "chf", "Fr." or "€". Raises UnreadableValue."""
    code = _currency_of(plain_text(text))
    if code is None:
        raise UnreadableValue("currency", text, "is not a currency; write its code, like CHF or EUR")
    return code


def find_currency(text: str) -> str | None:
    """The currency that an amount names: EUR for "1.200,00 €"."""
    found = _CURRENCY.search(plain_text(text))
    return _currency_of(found[0]) if found else None


def _currency_of(word: str) -> str | None:
    if known := _CURRENCIES.get(fold_text(word).removesuffix(".")):
        return known
    if not re.fullmatch("[A-Za-z]{3}", word):
        return None
    from babel.numbers import is_currency

    return word.upper() if is_currency(word.upper()) else None


def _without_currency(text: str) -> str:
    text = plain_text(text)
    found = _CURRENCY.search(text)
    if found is None or _currency_of(found[0]) is None:
        return text
    before, after = text[: found.start()].strip(), text[found.end() :].strip()
    is_inside = re.search(r"\d", before) and re.search(r"\d", after)  # 12 € 50 is not 1250
    return text if is_inside else before + after


def _parse(text: str) -> _Number | None:
    if len(text) > _LONGEST:
        return None
    if scientific := _SCIENTIFIC.fullmatch(text):
        # Spreadsheets round the numbers that they show this way. Accept one only if its digits reach the
        # cents.
        is_whole = len(scientific["decimals"]) - int(scientific["exponent"]) >= 2
        return _Number(Decimal(text.replace(",", ".")), None) if is_whole else None
    negative = _SIGNED.fullmatch(text)
    found = _NUMBER.fullmatch("".join(negative.groups("")).strip() if negative else text.removeprefix("+"))
    if found is None or (found["mark"] and found["mark"] == found["group"]):
        return None
    whole, decimals = re.sub(r"\D", "", found["whole"]), (found["decimals"] or "").strip("-")
    if not whole and not decimals:
        return None
    value = Decimal(f"{'-' if negative else ''}{whole or 0}.{decimals}")
    if not found["group"] and re.fullmatch(r"[1-9]\d{0,2}", whole) and len(decimals) == 3:
        return _Number(value, None, found["mark"])
    if "." in (found["mark"], {",": "."}.get(found["group"])):
        return _Number(value, ".")
    return _Number(value, "," if found["mark"] or found["group"] == "." else None)


def _resolve(kind: str, text: str, number: _Number, decimal_mark: DecimalMark | None) -> Decimal:
    if number.unclear in (None, decimal_mark) or isinstance(text, ExactNumber):
        return number.value
    grouped = Decimal(int(number.value * 1_000))
    if decimal_mark is not None:
        return grouped
    smaller = f"{number.value:.2f}" if number.value == number.value.quantize(_CENT) else f"{number.value:.4f}"
    raise AmbiguousValue(kind, text, (str(grouped), smaller))
