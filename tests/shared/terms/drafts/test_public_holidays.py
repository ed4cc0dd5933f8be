"""Public holidays get into the terms as dates."""

from __future__ import annotations

from datetime import date

import pytest

from cli.commands.terms import read_terms
from garant.choices import LANGUAGES
from garant.terms import BUILT_IN, HolidayHours, Week
from shared.terms.drafts.public_holidays import (
    default_years,
    list_public_holidays,
    read_region,
    suggest_regions,
)
from tests.cli.kit.commands import garant, run


def holidays_of(region, year, week=BUILT_IN.support.week, language="en"):
    return dict(list_public_holidays(read_region(region), range(year, year + 1), week, language))


@pytest.mark.parametrize(
    ("typed", "code"),
    [
        *(
            (one, "CH-ZH")
            for one in ("CH-ZH", "ch zh", "ZH", "Zürich", "zuerich", "Kanton Zurich", "Zürich, Schweiz")
        ),
        ("Genf", "CH-GE"),
        ("St. Gallen", "CH-SG"),
        ("CH-FR", "CH-FR"),
        ("France", "FR"),
        ("de", "DE"),
        ("Suisse", "CH"),
        ("Deutschland/Baden-Württemberg", "DE-BW"),
        ("Bayern", "DE-BY"),
    ],
)
def test_a_region_is_found_by_code_or_name(typed, code):
    assert read_region(typed).code == code


@pytest.mark.slow
@pytest.mark.parametrize("language", LANGUAGES)
def test_every_suggestion_names_another_region(language):
    names = suggest_regions(language)
    assert len({read_region(name) for name in names}) == len(names) > 200


def test_cantons_differ_and_names_are_in_the_language():
    assert holidays_of("Genève", 2027, language="fr")[date(2027, 9, 9)] == "Jeûne genevois"
    assert date(2027, 9, 9) not in holidays_of("Zürich", 2027)


def test_a_holiday_on_a_weekend_counts_on_the_day_on_which_it_is_observed():
    assert {date(2027, 12, 27), date(2027, 12, 28)} < holidays_of("GB-ENG", 2027).keys()


def test_a_half_day_shortens_the_usual_hours_and_opens_no_closed_day():
    week = Week(fri=(("07:30", "11:45"), ("13:00", "21:00")))
    assert HolidayHours(date(2027, 12, 24), (("07:30", "11:45"),)) in holidays_of("Stadt Zürich", 2027, week)
    evening = HolidayHours(date(2027, 12, 24), (("07:30", "11:45"), ("13:00", "19:00")))
    assert evening in holidays_of("AU-SA", 2027, week)
    assert "Christmas Eve" not in holidays_of("Stadt Zürich", 2028).values()  # a Sunday


def test_the_years_run_from_the_first_day_until_two_years_ahead():
    assert default_years(date(2025, 7, 1), date(2026, 12, 26)) == range(2025, 2029)
    assert default_years(date(2027, 2, 1), date(2026, 12, 26)) == range(2027, 2030)


def test_the_template_is_the_same_in_json_and_yaml(tmp_path):
    file, found = tmp_path / "terms", []
    for options in ("", "--yaml"):
        file.write_text(
            garant(
                f"terms template {options} --effective-on 1.1.2025 --years 2025-2026 --holidays",
                "Stadt Zürich",
            )
        )
        found.append(read_terms(file))
    assert found[0] == found[1]
    assert (found[0].effective_on, found[0].major) == (date(2025, 1, 1), False)
    assert found[0].terms.support.holidays == (
        *holidays_of("Stadt Zürich", 2025),
        *holidays_of("Stadt Zürich", 2026),
    )
    assert "- 2025-04-18  # Good Friday" in file.read_text()
    file.write_text(garant("terms template --yaml"))
    assert (read_terms(file).terms, read_terms(file).major) == (BUILT_IN, True)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--holidays Zürch", "did you mean Zürich?"),
        ("--holidays CH --years 2030-2027", "write them like 2027-2030"),
        ("--holidays GE", "can mean CH-GE or Georgia"),
        ("--years 2027", "--years needs --holidays"),
        ("--effective-on 03/04/2027", "can mean 2027-03-04 or 2027-04-03"),
    ],
)
def test_a_wrong_option_is_explained(options, message):
    result = run(f"terms template {options}")
    assert (result.exit_code, result.stdout) == (2, "")
    assert message in result.stderr
