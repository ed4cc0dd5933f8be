"""Months as people type them."""

from datetime import date

import pytest

from shared.user_input.dates import read_month, read_sheet_month
from shared.user_input.errors import UnreadableValue


@pytest.mark.parametrize(
    "typed",
    ["2027-02", " 2027/2 ", "2.2027", "02/2027", "Février 2027", "Feb. 2027", "febbraio 2027", "2027 Feb"],
)
def test_a_month_is_read_in_every_language_and_order(typed):
    assert read_month(typed) == date(2027, 2, 1)


@pytest.mark.parametrize(
    "typed",
    ["", "2027", "2027-13", "2027-00", "Feb 27", "27-02", "2027-02-15", "2027-Q1", "soon 2027", "0000-01"],
)
def test_what_may_be_something_else_is_no_month(typed):
    with pytest.raises(UnreadableValue, match=r"2027-01|correct the year"):
        read_month(typed)


@pytest.mark.parametrize(
    "typed",
    [
        *("09/26", "Sep 26", "sept.-26", "26-Sep", "202609", "2026/09", "2026-09-15", "01/09/2026"),
        *("2026-09-01 - 2026-09-30", "du 02/09/2026 au 30/09/2026", "2026-08-31T22:00:00Z"),
    ],
)
def test_a_column_of_months_may_hold_short_years_dates_and_ranges(typed):
    assert read_sheet_month(typed, "Europe/Zurich", None) == date(2026, 9, 1)


def test_midnight_in_utc_keeps_its_month_further_west():
    assert read_sheet_month("2026-09-01T00:00:00Z", "America/Chicago", None) == date(2026, 9, 1)


@pytest.mark.parametrize(
    "typed", ["", "2026", "26/09", "Sep", "03/04/2026", "2026-09-15 - 2026-10-14", "2026-09-30T23:30:00Z"]
)
def test_a_cell_that_names_no_single_month_is_refused(typed):
    with pytest.raises(UnreadableValue):
        read_sheet_month(typed, "Europe/Zurich", None)
