"""Retry-After is read as seconds or as a date, and is bounded."""

import pytest

from shared.web.retry_after import parse_retry_after

NEW_YEAR_2027 = 1_798_761_600


@pytest.mark.parametrize(
    ("seconds", "values"),
    [
        (1.5, ["1.5"]),
        (90, [" 90 ", "Fri, 01 Jan 2027 00:01:30 GMT", "Friday, 01-Jan-27 00:01:30 GMT"]),
        (90, ["Fri Jan  1 00:01:30 2027", "Fri, 01 Jan 2027 01:01:30 +0100"]),
        (3_600, ["86400", "9" * 5_000, "Fri, 31 Dec 9999 23:59:59 GMT"]),
        (0, [None, "", "-5", "nan", "²", "soon", "31 Dec 2026 23:00:00 GMT", "32 Jan 2027 00:00:00 GMT"]),
    ],
)
def test_retry_after_is_a_wait_of_at_most_an_hour(seconds, values):
    assert {parse_retry_after(value, NEW_YEAR_2027) for value in values} == {seconds}
