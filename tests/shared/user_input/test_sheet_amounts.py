"""What 8,000 means in a sheet."""

import pytest

from shared.user_input.countries import country_names
from shared.user_input.errors import AmbiguousValue, UnreadableValue
from shared.user_input.sheets.amounts import read_sheet_amount


@pytest.mark.parametrize(
    ("text", "currency", "country", "cents"),
    [
        ("£8,000", "", "GB", 8000_00),
        ("8,000", "USD", "US", 8000_00),
        ("8.000 €", "", "DE", 8000_00),
        ("8,000", "JPY", "DE", 8000_00),
        ("JPY 8.000", "GBP", "", 8000_00),
        ("8.500", "KWD", "KW", 8_50),
        ("8,50", "GBP", "GB", 8_50),
    ],
)
def test_the_currency_and_the_country_decide(text, currency, country, cents):
    assert read_sheet_amount(text, None, currency, country) == cents


@pytest.mark.parametrize(
    "case",
    [
        ("£8.000", None, "", "GB"),
        ("£8,000", ",", "", "GB"),
        ("£8,000", None, "", ""),
        ("8,000", None, "EUR", "DE"),
        ("8,000", None, "CHF", "CH"),
        ("8,000", None, "TND", "GB"),
    ],
)
def test_a_person_decides_what_they_leave_open(case):
    with pytest.raises(AmbiguousValue):
        read_sheet_amount(*case)
    assert [read_sheet_amount(*case, one) for one in ("thousands", "decimal")] == [8000_00, 8_00]


def test_a_third_decimal_is_not_rounded_away():
    with pytest.raises(UnreadableValue, match="more than two decimals"):
        read_sheet_amount("8.125", None, "KWD", "KW")


def test_no_country_makes_eight_euros_of_8000():
    read = {read_sheet_amount("8,000", None, "EUR", one, "thousands") for one in country_names("en")}
    assert read == {8000_00}
