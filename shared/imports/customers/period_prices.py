"""Converts amounts per month or per year, such as MRR and ARR, into the price of a billing period."""

from __future__ import annotations

import re
from fractions import Fraction

from msgspec import Struct

from garant.choices import TERM_MONTHS
from garant.events.subscriptions import MAX_PRICE
from garant.money import format_amount, parse_amount, round_half_up
from shared.imports.customers.findings import Finding, finding
from shared.user_input.numbers import find_currency
from shared.user_input.words import fold_text

_MONTHS = {"monthly_price": 1, "yearly_price": 12}
_PERIODS = {
    "monthly_price": re.compile(
        r"month(ly)?|monat(s|lich\w{0,2})?|(?<![a-z])(mrr|mo|mtl|mois|mensuel(le)?|mese|mensile)(?![a-z])"
    ),
    "yearly_price": re.compile(
        r"year(ly)?|ja(e?hrlich\w{0,2}|hr(es)?)|"
        r"(?<![a-z])(arr|acv|yr|p\. ?a|an|annee|ann[ou]o?|annuale?|annuel(le)?)(?![a-z])"
    ),
}
_OTHER_PERIOD = re.compile(
    r"[sd]emi|half|halb|viertel|quart|mestr|\b(bi|[2-9]|\d\d|two|three|six|twelve|zwei|drei|sechs|zwoe?lf|"
    r"deux|trois|douze|due|tre|sei|dodici)\W*(mo|me[ns]|y|ja|an)"
)
_CURRENCIES = r"\b(?:usd|euro?|chf|gbp|cad|aud)\b|[$€£]"
_MONEY = re.compile(
    r"price|fee|amount|rate|cost|charge|(contract )?value|recurring revenue|preis|betrag|beitrag|gebue?hr|"
    r"pauschale|entgelt|prix|montant|tarif|redevance|prezzo|importo|canone|"
    rf"\b(per|pro|par|al|net|netto|ht)\b|{_CURRENCIES}"
)
_REVENUE = re.compile(r"\b(mrr|arr|acv)\b|recurring revenue", re.IGNORECASE)


class PriceBasis(Struct, frozen=True):
    """Says whether a row's amount is per month or per year: `column` is "monthly_price" or "yearly_price".
    `misread_header` is a header such as "Monthly fee" that was mapped to the billing period's price."""

    column: str
    misread_header: str = ""


def find_period(header: str) -> str:
    """Returns "monthly_price" or "yearly_price" if the header names one month or one year. Any other header
    gives "" (no period)."""
    named = [name for name, period in _PERIODS.items() if period.search(fold_text(header))]
    return named[0] if len(named) == 1 and not _OTHER_PERIOD.search(fold_text(header)) else ""


def find_period_currency(header: str) -> str:
    """The currency in a header that names a period, such as EUR for "€ pro Monat", or "" if there is none. A
    currency code wins over a symbol, because "$" may be a Canadian dollar."""
    named = re.findall(_CURRENCIES, fold_text(header)) if find_period(header) else []
    return find_currency(max(named, key=len, default="")) or ""


def guess_period_price(header: str) -> str:
    """Like `find_period`, but returns "" unless the header names only an amount and its period. For example,
    "Annual revenue" may be the customer's own revenue, and "Monthly price (gross)" includes tax."""
    if not (name := find_period(header)):
        return ""
    rest, words = _MONEY.subn(" ", _PERIODS[name].sub(" ", fold_text(header)))
    return name if (words or is_revenue(header)) and set(re.findall(r"\w+", rest)) <= {"in", "en"} else ""


def is_revenue(header: str) -> bool:
    """Whether the header names recurring revenue, such as MRR, which is never a price per seat."""
    return bool(_REVENUE.search(header))


def convert_price(amount: str, basis: PriceBasis, term: str) -> tuple[str | None, list[Finding]]:
    """Converts a monthly or yearly amount into the price of the billing period `term`. Returns the price and
    any warnings, or None and the problem that refuses the row."""
    exact = Fraction(parse_amount(amount) * TERM_MONTHS[term], _MONTHS[basis.column])
    price = format_amount(round_half_up(exact))
    if basis.misread_header and price != amount:
        values = {"header": basis.misread_header, "amount": amount, "price": price}
        return None, [finding("price_period", basis.column, **values)]
    if exact >= MAX_PRICE:
        return None, [finding("invalid", basis.column, reason="it is too large for a price; correct it")]
    return price, [finding("price_rounded", "price", amount=amount, price=price)] * (exact.denominator > 1)
