"""The terms as the fields of a form, and back."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from services.console.forms import Form
from services.console.page_renderer import read_locale
from services.console.screens.terms.terms_fields import read_terms, write_fields
from shared.terms import BUILT_IN, Terms


def terms(**support: Any) -> dict[str, Any]:
    found: dict[str, Any] = msgspec.to_builtins(BUILT_IN)
    found["support"] |= support
    return found


def read(fields: dict[str, str]) -> tuple[dict[str, Any], dict[str, str]]:
    form = Form(fields, read_locale("en", "terms"))
    return read_terms(form, "Europe/Zurich"), form.errors


@pytest.mark.parametrize("minutes", [540, 500, 1_440])
def test_what_is_not_changed_stays_the_same(minutes: int) -> None:
    half_day = {"date": "2027-12-24", "hours": [["08:00", "12:00"]]}
    shown = terms(business_day_minutes=minutes, holidays=["2027-08-01", half_day])
    shown["uptime"]["credit"] = {
        "rule": "tiers",
        "tiers": [{"below_percent": f"99.{n}25", "percent_of_fee": "10"} for n in range(6)],
    }
    found, errors = read(write_fields(shown))
    assert errors == {}
    assert msgspec.convert(found, Terms, strict=False) == msgspec.convert(shown, Terms, strict=False)


@pytest.mark.parametrize(
    ("field", "typed", "message"),
    [
        ("target_percent", "most", "Enter a number from 0 to 100."),
        ("target_percent", "NaN", "Enter a number from 0 to 100."),
        ("sat", "morning", "Enter hours such as 08:00-17:00."),
        ("sat", "12:00-08:00", "The end time must be after the start time and no later than 24:00."),
        (
            "holidays",
            "2027-08-01\n1 August",
            "1 August: enter one date per line, such as 2027-08-01, or 2027-12-24 08:00-12:00 "
            "for a half day.",
        ),
        ("price_per_hour", "1,000", "‘1,000’ can mean 1000 or 1.00. Enter the one you mean."),
        ("holidays", "3/4/2027", "‘3/4/2027’ can mean 2027-03-04 or 2027-04-03. Enter the one you mean."),
        ("notice_hours", "90 min", "Enter a whole number from 0 to 8760."),
        ("cloud-down", "soon", "Enter a whole number from 0 to 1000."),
        ("warn_percent", "half", "Enter whole numbers separated by commas."),
    ],
)
def test_a_mistake_has_a_message_beside_its_field(field: str, typed: str, message: str) -> None:
    assert read(write_fields(terms()) | {field: typed})[1] == {field: message}


def test_fields_are_read_as_people_write_them() -> None:
    typed = {
        "target_percent": "99,5 %",
        "notice_hours": "2 Tage",
        "mon": "8.00-17.00",
        "tue": "8h-17h",
        "sat": "geschlossen",
        "holidays": "31.12.2027\r\n\r\n# Zürich\r\n03/04/2027\r\n24/12/2027 8-12 Heiligabend",
        "business_day_hours": "8:30",
        "at_risk_percent": "75 %",
        "price_per_hour": "CHF 1’000.–",
        "warn_percent": "75 %; 90 %; 100 %",
    }
    found, errors = read(write_fields(terms()) | typed)
    assert errors == {}
    holidays = ["2027-12-31", "2027-04-03", {"date": "2027-12-24", "hours": [["08:00", "12:00"]]}]
    expected = terms(business_day_minutes=510, holidays=holidays)
    assert msgspec.convert(found, Terms) == msgspec.convert(expected, Terms)
