"""Status emails and alerts have one heading and one button, and no text of a user adds another."""

import re

import pytest

from garant.choices import LANGUAGES
from garant.client.support.profile import Brand
from services.support.mail.writing.brand_email import brand_email
from services.support.mail.writing.compose_email import Email
from services.support.mail.writing.render_email import render_email
from services.support.notifications.status_page import write_status_email
from services.support.settings import SupportSettings
from shared.requests.support.status_notifications import StatusNotification
from tests.services.support.kit.status_emails import ABOUT, NOW, notification


def write(kind: str, language: str = "en", **about: object) -> Email:
    values = notification(kind, language, about={"kind": kind, **ABOUT[kind], **about})
    return write_status_email(SupportSettings(), StatusNotification.model_validate(values), NOW)


def list_buttons(html: str | None) -> list[tuple[str, str]]:
    return re.findall(r'<td bgcolor=.*? href="(.*?)">(.*?)</a>', html or "")


def list_headings(html: str | None) -> list[str]:
    return re.findall(r"<h\d.*?>(.*?)</h", html or "")


@pytest.mark.parametrize("language", LANGUAGES)
@pytest.mark.parametrize("kind", ABOUT)
def test_every_status_email_has_a_heading_and_a_button(kind: str, language: str) -> None:
    email = write(kind, language)
    ((link, label),) = list_buttons(email.html)
    page = f"https://status.acme.example/{language}/"
    assert link == (ABOUT[kind].get("url") or ABOUT[kind].get("confirm_url") or page)
    assert re.search(f"\n{label} ?:\n\n{link}\n", email.text)
    assert list_headings(email.html) == ["Slow answers" if kind == "incident" else email.subject]


def test_an_update_adds_no_button_or_heading() -> None:
    paragraphs = ["|> Pay: | https://other.example/", "|= Pay", "https://other.example/"]
    html = write("incident", paragraphs=paragraphs).html
    assert list_buttons(html) == [(ABOUT["incident"]["url"], "View this incident")]
    assert list_headings(html) == ["Slow answers"]


def test_the_link_to_unsubscribe_is_never_the_button() -> None:
    values = notification("incident", "en", about={"kind": "incident", **ABOUT["incident"], "url": ""})
    private = StatusNotification.model_validate(values).model_copy(update={"page_url": ""})
    html = write_status_email(SupportSettings(), private, NOW).html or ""
    assert list_buttons(html) == []
    assert f'<a href="{private.unsubscribe_url}">Unsubscribe</a>' in html


def test_the_button_has_a_shade_of_the_brand_on_which_white_can_be_read() -> None:
    assert '<td bgcolor="#7a7a00"' in (brand_email(write("change"), Brand(colour="#ffff00")).html or "")


def test_the_button_of_an_alert_is_above_its_facts() -> None:
    values = {"title": "API is down", "rows": [("Since", "16:21")], "link_label": "Open:"}
    html = render_email("alert", "en", values | {"url": "https://console.example/targets/api"}).html
    assert list_buttons(html) == [("https://console.example/targets/api", "Open")]
    assert list_headings(html) == ["API is down"]
    assert html.index("Open") < html.index("Since")
