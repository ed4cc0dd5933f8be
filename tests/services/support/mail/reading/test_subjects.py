"""What the subject of an email says: which ticket it is about, and how severe the problem is."""

from __future__ import annotations

import pytest

from garant.choices import LANGUAGES, Language
from services.support.mail.reading.severity import SEVERITIES, parse_severity
from services.support.mail.reading.threads import reply_subject, strip_subject, ticket_ids_in
from services.support.mail.writing.translations import severity_names

OURS = "support@garant.example"


@pytest.mark.parametrize(
    ("subject", "tickets"),
    [
        ("AW: Re: [EXT] langsam [t-000017] (wichtig)", ["T-000017"]),
        ("TR: [T-000001] lent [T-000002]", ["T-000002", "T-000001"]),
        ("RIF: lento [ T-1234567 ]", ["T-1234567"]),
        ("T-000017 without brackets", []),
        ("[T-17] too short, [XT-000017]", []),
        ("", []),
    ],
)
def test_tickets_are_found_in_a_subject_the_last_one_first(subject: str, tickets: list[str]) -> None:
    assert ticket_ids_in(subject) == tickets


@pytest.mark.parametrize(
    ("subject", "answer"),
    [
        ("It is slow", "Re: It is slow [T-000017]"),
        ("Re: AW: TR: RIF: Fwd: It is slow [T-000017]", "Re: It is slow [T-000017]"),
        ("Re[2]: It is slow [T-000003]", "Re: It is slow [T-000017]"),
        ("Re:", "[T-000017]"),
    ],
)
def test_the_subject_of_an_answer_has_one_re_and_one_ticket(subject: str, answer: str) -> None:
    assert reply_subject("T-000017", subject) == answer
    assert len(reply_subject("T-000017", "x" * 5_000)) < 250


@pytest.mark.parametrize("subject", ["Reboot: it hangs", "Error: it hangs"])
def test_a_subject_that_only_begins_like_an_answer_is_left_as_it_is(subject: str) -> None:
    assert strip_subject(subject) == subject


@pytest.mark.parametrize("severity", SEVERITIES)
@pytest.mark.parametrize("language", LANGUAGES)
def test_the_published_name_of_a_severity_in_front_of_the_subject_sets_it(
    severity: str, language: Language
) -> None:
    name = severity_names(language)[severity]
    assert parse_severity(f"[{name}] app", (), OURS) == severity
    assert parse_severity(f"[EXT] [{name}] app", (), OURS) == severity
    assert parse_severity(f"Re: AW: [{name.upper()}] app [T-000001]", (), OURS) == severity


@pytest.mark.parametrize("subject", ["down", "app [down]", "[downtime] app", "[] app", "(down) app"])
def test_other_words_set_no_severity(subject: str) -> None:
    assert parse_severity(subject, (), OURS) is None


def test_the_address_with_a_plus_sets_the_severity_unless_the_subject_does() -> None:
    assert parse_severity("x", ("boss@demo.example", "Support+Down@garant.example"), OURS) == "down"
    assert parse_severity("x", ("support+modere@garant.example",), OURS) == "moderate"
    assert parse_severity("x", ("other+down@garant.example", "support+down@demo.example"), OURS) is None
    assert parse_severity("x", ("support+else@garant.example", OURS), OURS) is None
    assert parse_severity("[limited] x", ("support+down@garant.example",), OURS) == "limited"


def test_a_word_that_names_two_severities_stands_for_the_more_urgent():
    names = [{"down": "Grave", "limited": "Down", "moderate": "P3"}]
    found = [parse_severity(f"[{word}] app", (), OURS, names) for word in ("grave", "down", "p3")]
    assert found == ["down", "down", "moderate"]


@pytest.mark.parametrize("name", ["P1 – Kritisch", "P1 - Kritisch", "Kritisch (P1)", "P1: Kritisch"])
def test_a_part_of_the_vendors_name_is_enough(name):
    subjects = "[P1] app", "[kritisch] app", f"[{name}] app", "[ ] app"
    assert [parse_severity(one, (), OURS, [{"down": name}]) for one in subjects] == ["down"] * 3 + [None]


RELEASED_TAGS = {
    "down": "down, hors service, ausgefallen, fuori servizio, Application down in production, "
    "Application coupée en production, Anwendung im Betrieb ausgefallen, "
    "Applicazione interrotta in produzione",
    "serious": "serious, grave, schwerwiegend, Serious degradation, Dégradation sérieuse, "
    "Schwerwiegende Beeinträchtigung, Degrado grave",
    "moderate": "moderate, modéré, mittel, moderato, Moderate impact, Impact modéré, Mässige Auswirkung, "
    "Impatto moderato",
    "limited": "limited, limité, gering, limitato, Limited impact, Impact limité, Geringe Auswirkung, "
    "Impatto limitato",
}
"""What release 0.5.0 understood. Customers go on typing it, however the translations are reworded."""


@pytest.mark.parametrize("severity", SEVERITIES)
def test_the_tags_that_customers_have_learnt_work_with_and_without_accents(severity: str) -> None:
    for tag in RELEASED_TAGS[severity].split(", "):
        for typed in (tag, tag.replace("é", "e").replace("ä", "a").upper()):
            assert parse_severity(f"[{typed}] app", (), OURS) == severity
