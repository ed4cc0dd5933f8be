"""A seller in Berlin."""

from __future__ import annotations

GERMAN_IBAN = "DE89 3704 0044 0532 0130 00"
BARE = {
    "name": "Spree",
    "street": "Ufer 1",
    "postal_code": "10115",
    "town": "Berlin",
    "country": "DE",
    "vat_number": "DE136695976",
}
BERLIN = BARE | {"accounts": {"EUR": GERMAN_IBAN}, "vat_rates": [{"since": "2021-01-01", "percent": "19"}]}
