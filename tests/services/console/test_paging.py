"""A list leads to its next page only where there is one."""

from __future__ import annotations

import pytest

from services.console.staff.paging import cut_page


@pytest.mark.parametrize(
    ("rows", "page"),
    [([], ([], "")), ([7, 8], ([7, 8], "")), ([7, 8, 9], ([7, 8], "q=a%26b&after=8"))],
)
def test_the_next_page_begins_after_the_last_row_shown(rows: list[int], page: tuple[list[int], str]) -> None:
    assert cut_page(rows, 2, lambda last: {"q": "a&b", "after": last}) == page
