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
        "tiers": [{"below_percent": "99.5", "percent_of_fee": "10"}],
    }
    found, errors = read(write_fields(shown))
    assert errors == {}
    assert msgspec.convert(found, Terms, strict=False) == msgspec.convert(shown, Terms, strict=False)


@pytest.mark.parametrize(
    ("field", "typed", "message"),
    [
        ("target_percent", "most", "Enter a number from 0 to 100."),
        ("target_percent", "NaN", "Enter a number from 0 to 100."),
        ("sat", "8-12", "Enter hours such as 08:00-17:00."),
        ("sat", "12:00-08:00", "The end time must be after the start time and no later than 24:00."),
        ("holidays", "2027-08-01\n1 August", "1 August: start the line with a date such as 2027-08-01."),
        ("cloud-down", "soon", "Enter a whole number from 0 to 1000."),
        ("warn_percent", "half", "Enter whole numbers separated by commas."),
    ],
)
def test_a_mistake_has_a_message_beside_its_field(field: str, typed: str, message: str) -> None:
    assert read(write_fields(terms()) | {field: typed})[1] == {field: message}
