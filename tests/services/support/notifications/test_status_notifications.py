"""Emails to subscribers of the status page: once each, in four languages, and one click ends them."""

from __future__ import annotations

from email import message_from_bytes
from email.policy import default
from typing import Any

import httpx2 as httpx
import pytest
from sqlalchemy import Engine, update

from garant.choices import LANGUAGES, Language
from services.support.mail.writing.compose_email import compose_email
from services.support.notifications.paused_addresses import MOST_BOUNCES
from services.support.notifications.status_page import write_status_email
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from shared.database import write_transaction
from shared.requests.support.status_notifications import StatusNotification
from tests.services.support.kit.status_emails import ABOUT, AT, NOW, UNSUBSCRIBE, notification


def compose(**values: Any) -> bytes:
    wanted = StatusNotification.model_validate(notification(**values))
    return compose_email(write_status_email(SupportSettings(), wanted, NOW))


def read(**values: Any) -> Any:
    """The email as Python's library reads it."""
    return message_from_bytes(compose(**values), policy=default)


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("kind", ABOUT)
def test_text_and_html_say_what_they_must(kind: str, language: Language) -> None:
    email = read(kind=kind, language=language)
    text = email.get_body(("plain",)).get_content()
    html = email.get_body(("html",)).get_content().replace("\u00a0", " ").replace("&#39;", "'")
    expected = {
        "confirm": ("https://status.acme.example/fr/confirm/x", "48", "API"),
        "change": ("API", "Web", "16:21", "2 h 15 min", f"https://status.acme.example/{language}/"),
        "incident": ("Slow answers", "We found it.", "A fix is on its way.", "incidents/i1/", "16:21"),
        "maintenance": ("API", "16:21", "24"),
        "corrected": ("API", "2026"),
    }[kind]
    for value in expected:
        assert value in text
        assert value in html
    assert ("Europe/Zurich" in text) == (kind not in ("confirm", "corrected"))
    assert f'lang="{language}"' in html
    assert "Acme Suite" in email["Subject"]
    assert "{" not in text + email["Subject"]
    assert "None" not in text
    assert max(len(line) for line in text.splitlines() if "http" not in line) <= 76


def test_maintenance_that_is_prolonged_does_not_begin_again() -> None:
    prolonged = {"kind": "maintenance", **ABOUT["maintenance"], "phase": "running", "moved": True}
    assert "maintenance window changed" in read(language="en", about=prolonged)["Subject"]


def test_an_overrun_and_a_gap_in_an_outage_are_named() -> None:
    overrun = {"kind": "maintenance", **ABOUT["maintenance"], "phase": "overrunning"}
    assert "maintenance overrunning" in read(language="en", about=overrun)["Subject"]
    back = {"name": "API", "at": AT, "lasted_ms": 600_000, "gap_ms": 120_000}
    email = read(language="en", about={"kind": "change", "condition": "up", "components": [back]})
    assert "(no monitoring data for 2 min)" in " ".join(email.get_body(("plain",)).get_content().split())


def test_one_click_ends_a_subscription_that_was_confirmed() -> None:
    email = read()
    assert email["List-Unsubscribe"] == f"<{UNSUBSCRIBE}>"
    assert email["List-Unsubscribe-Post"] == "List-Unsubscribe=One-Click"
    assert (
        f"\r\nList-Unsubscribe: <{UNSUBSCRIBE}>\r\n".encode() in compose()
    )  # in one piece: machines read it
    assert UNSUBSCRIBE in email.get_body(("plain",)).get_content()
    unconfirmed = read(kind="confirm")
    assert unconfirmed["List-Unsubscribe"] is unconfirmed["List-Unsubscribe-Post"] is None
    plain = read(unsubscribe_url="http://status.acme.example/fr/unsubscribe/x")
    assert plain["List-Unsubscribe-Post"] is None  # RFC 8058 wants https
    assert email["Auto-Submitted"] == "auto-generated"


def queue(http: httpx.Client, *notifications: dict[str, Any]) -> Any:
    """What support answers to the status page."""
    return http.post("/notifications", json={"notifications": notifications}).json()


def set_state(engine: Engine, state: str) -> None:
    with write_transaction(engine) as connection:
        connection.execute(update(outgoing_emails).values(state=state))


def test_a_notification_that_is_submitted_again_is_sent_once(engine: Engine, http: httpx.Client) -> None:
    both = [notification(), notification(id="news/1/s2", contact="status-s2", to="beat@demo.example")]
    assert queue(http, *both) == [{"id": f"news/1/s{number}", "state": "waiting"} for number in (1, 2)]
    set_state(engine, "accepted")
    assert [answer["state"] for answer in queue(http, *both)] == ["accepted", "accepted"]
    listed = http.get("/outbox").json()
    assert sorted((email["id"], email["purpose"]) for email in listed) == [
        ("news/1/s1", "status-change"),
        ("news/1/s2", "status-change"),
    ]


def test_an_erased_subscriber_leaves_no_address_and_gets_nothing_again(http: httpx.Client) -> None:
    queue(http, notification())
    assert http.delete("/contacts/status-s1").json() == {"contact": "status-s1", "emails": 1}
    assert queue(http, notification()) == [{"id": "news/1/s1", "state": "cancelled"}]
    email = http.get("/outbox/news/1/s1").json()
    assert (email["recipient"], email["text"], email["state"]) == (None, None, "cancelled")


def test_a_subscriber_whose_emails_keep_bouncing_gets_no_more(engine: Engine, http: httpx.Client) -> None:
    for number in range(MOST_BOUNCES):
        queue(http, notification(id=f"news/{number}/s1"))
    with write_transaction(engine) as connection:
        connection.execute(update(outgoing_emails).values(state="bounced", reason="5.1.1 no such user"))
    assert queue(http, notification(id="news/9/s1")) == [{"id": "news/9/s1", "state": "bouncing"}]
    assert len(http.get("/outbox").json()) == MOST_BOUNCES


@pytest.mark.parametrize(
    "wrong",
    [
        {"to": "anna@demo.example, eve@evil.example"},
        {"to": "anna@demo.example\r\nBcc: eve@evil.example"},
        {"contact": "C-1"},
        {"id": "quota/S-1\n"},
        {"language": "rm"},
        {"page_url": "javascript:alert(1)"},
        {"unsubscribe_url": "https://a.example/\r\nBcc: eve@evil.example"},
        {"about": {"kind": "change", "condition": "down", "components": [{"name": "x", "at": "today"}]}},
        {"about": {"kind": "other"}},
    ],
    ids=lambda wrong: next(iter(wrong)),
)
def test_a_wrong_notification_is_refused_with_all_others_and_no_address_is_repeated(
    http: httpx.Client, wrong: dict[str, Any]
) -> None:
    both = [notification(id="news/0/s1"), notification(**wrong)]
    answer = http.post("/notifications", json={"notifications": both})
    assert answer.status_code == 422
    assert "eve@" not in answer.text
    assert http.get("/outbox").json() == []


@pytest.mark.parametrize("language", LANGUAGES)
def test_an_email_about_a_mass_outage_counts_the_components_that_it_does_not_list(language: Language) -> None:
    listed = [{"name": name, "at": AT} for name in "ABCD"]
    email = read(
        language=language, about={"kind": "change", "condition": "down", "components": listed, "unlisted": 96}
    )
    assert "(A, B, C, +97)" in email["Subject"]
    assert {"+96", "30"} <= set(email.get_body(("plain",)).get_content().split())


def test_an_email_replaces_nothing_of_another_subscriber(http: httpx.Client) -> None:
    queue(http, notification(), notification(id="news/2/s2", contact="status-s2", replaces=["news/1/s1"]))
    assert http.get("/outbox/news/1/s1").json()["state"] == "waiting"
