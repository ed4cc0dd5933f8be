"""Months as people type them."""

from datetime import date

import pytest

from shared.user_input.dates import read_month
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
