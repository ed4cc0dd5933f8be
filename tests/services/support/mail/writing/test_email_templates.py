"""Emails in four languages: every value is there, with dates and numbers as the language writes them, and no
value can change the form of an email."""

from __future__ import annotations

from collections.abc import Callable
from datetime import date
from decimal import Decimal
from html.parser import HTMLParser
from typing import Any

import pytest

from garant import events
from garant.choices import LANGUAGES, Language
from garant.terms import BUILT_IN
from garant.time import parse_instant
from services.support.mail.writing import translations
from services.support.mail.writing.render_email import RenderedEmail, render_email, render_reply
from services.support.notifications.template_values import deadline_values, quota_values, terms_values
from shared.locales.durations import format_minutes_nowrap
from tests.services.support.kit.outgoing_emails import COMMON, JOURNAL, OTHER_TERMS, render_terms

ZONE = "Europe/Zurich"
NOW = parse_instant("2026-11-24T15:21:00.000Z")
CONSOLE = "https://console.acme.example"


def render_quota(
    language: Language, used: int = 405, quota: int = 540, until: date = date(2027, 1, 1), **more: str
) -> RenderedEmail:
    subscription = more.pop("subscription", "S-1")
    values = quota_values(
        subscription,
        75,
        used,
        quota,
        date(2026, 1, 1),
        until,
        renews=True,
        as_of=NOW,
        language=language,
        zone=ZONE,
    )
    return render_email("quota", language, COMMON | values | more)


def render_missed(language: Language, **more: str) -> RenderedEmail:
    event = events.ResponseMissed("A-1", "S-1", "T-000017", NOW, JOURNAL)
    return render_email(
        "missed", language, COMMON | deadline_values(event, "down", language, ZONE, CONSOLE) | more
    )


def render_at_risk(language: Language, **more: str) -> RenderedEmail:
    event = events.ResponseAtRisk("A-1", "S-1", "T-000017", NOW, JOURNAL)
    return render_email(
        "at-risk", language, COMMON | deadline_values(event, None, language, ZONE, CONSOLE) | more
    )


EMAILS: dict[Callable[..., RenderedEmail], tuple[str, ...]] = {
    render_quota: ("S-1", "6 h 45 min", "2 h 15 min", "9 h", "75", "2026", "2027"),
    render_missed: ("A-1", "S-1", "16:21", "24", f"{CONSOLE}/tickets/T-000017"),
    render_at_risk: ("A-1", "S-1", "16:21", "24", f"{CONSOLE}/tickets/T-000017"),
    render_terms: ("2027", "99", "24 ", "08:00–17:00", "https://acme.example/terms", "000"),
}
"""What each email must say."""


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("render", EMAILS, ids=lambda render: render.__name__)
def test_text_and_html_say_what_they_must(render: Callable[..., RenderedEmail], language: Language) -> None:
    email = render(language)
    html = email.html.replace("\u00a0", " ")
    for value in EMAILS[render]:
        assert value in email.text
        assert value in html
    assert f'lang="{language}"' in html
    assert email.subject
    assert "{" not in email.text + email.subject
    assert max(len(line) for line in email.text.splitlines()) <= 76


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("render", EMAILS, ids=lambda render: render.__name__)
def test_without_name_and_links_an_email_is_still_whole(
    render: Callable[..., RenderedEmail], language: Language
) -> None:
    text = render(language, name="", terms_url="", ticket_url="").text
    assert "http" not in text
    assert " ," not in text


def test_the_year_ends_on_its_last_day() -> None:
    texts = {language: render_quota(language, until=date(2026, 12, 2)).text for language in LANGUAGES}
    assert "au 1er décembre 2026 compris" in texts["fr"]
    assert "bis und mit 1. Dezember 2026" in texts["de"]
    assert "al 1º dicembre 2026 compreso" in texts["it"]
    assert "to 1 December 2026 inclusive" in texts["en"]


@pytest.mark.parametrize("language", LANGUAGES)
def test_a_quota_may_be_used_up_exceeded_or_zero(language: Language) -> None:
    assert "1 h 05 min" in render_quota(language, used=605).text
    without_quota = render_quota(language, used=30, quota=0)
    assert "30 min" in without_quota.text
    assert "%" not in without_quota.text
    subjects = {
        without_quota.subject,
        render_quota(language, used=540).subject,
        render_quota(language).subject,
    }
    assert len(subjects) == 3


@pytest.mark.parametrize("language", LANGUAGES)
def test_terms_are_announced_with_their_own_rules(language: Language) -> None:
    text = render_terms(language, OTHER_TERMS).text
    for rule in ("50.5" if language == "en" else "50,5", "48 ", "08:00–12:00"):
        assert rule in text


def test_a_reply_keeps_the_lines_of_its_author_and_says_who_it_is_from() -> None:
    email = render_reply("Hello,\nit works <again>.\n\nBea", "en", "T-000017", "Support")
    assert email.text.startswith("Hello,\nit works <again>.\n\nBea\n\n--\nSupport, ticket T-000017\n")
    assert "Hello,<br>it works &lt;again&gt;." in email.html


class Tags(HTMLParser):
    """The tags of a page, and where its links go."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.found: list[Any] = []
        self.feed(page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.found.append((tag, [value for name, value in attrs if name in ("href", "src")]))


def check_form(text: str) -> None:
    """With `text` as a value, emails have the same tags, links and number of paragraphs as ever."""
    for render, value in (
        (render_quota, "subscription"),
        (render_missed, "ticket"),
        (render_terms, "version"),
    ):
        email, usual = render("fr", **{value: text}), render("fr")  # type: ignore[operator]
        assert Tags(email.html).found == Tags(usual.html).found
        assert email.text.count("\n\n") == usual.text.count("\n\n")
        assert "\n" not in email.subject


@pytest.mark.parametrize(
    "text",
    [
        "x\r\nBcc: everyone@demo.example",
        "=?utf-8?q?x=0D=0ABcc:_everyone@demo.example?=",
        "<script>alert(1)</script><img src=https://evil.example/x>",
        "{{ 7 * 7 }}{% raw %}",
        "a\n\n| Left | everything\n\nhttps://evil.example/",
        "\u2028| Left | everything",
    ],
)
def test_a_hostile_value_adds_no_paragraph_row_link_or_tag(text: str) -> None:
    check_form(text)


def test_numbers_dates_and_lists_are_written_as_the_language_does() -> None:
    assert [format_minutes_nowrap(minutes) for minutes in (0, 60, 135)] == [
        "0\u00a0min",
        "1\u00a0h",
        "2\u00a0h\u00a015\u00a0min",
    ]
    assert translations.format_percent(Decimal("99.50"), "fr") == "99,5\u00a0%"
    assert translations.format_percent(Decimal("99.995"), "en") == "99.995%"
    after_the_clocks_changed = parse_instant("2026-03-29T01:30:00.000Z")
    assert translations.format_instant(after_the_clocks_changed, ZONE, "it").endswith("alle 03:30")


def test_an_italian_email_elides_the_article_before_its_date() -> None:
    event = events.TermsNoticeDue("A-1", "2027", date(2027, 1, 11), JOURNAL)
    email = render_email("terms", "it", COMMON | terms_values(event, BUILT_IN, "it"))
    assert email.subject.endswith("dall’11 gennaio 2027")
