"""Staff decline a credit on its page, and the customer reads why in the portal and behind a shared link."""

import re

import pytest

from garant.client import BILLING
from garant.client.billing.customer_emails import SWITCH_CUSTOMER_EMAILS
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.portal.kit.pages import read, services, unexplained  # noqa: F401
from tests.services.portal.kit.portal_services import CLAIMABLE

pytestmark = pytest.mark.usefixtures("kafka", "unexplained")
PAGE = f"/credits/{CLAIMABLE}"


def test_a_decline_is_previewed_explained_and_taken_back(services, read, tmp_path):  # noqa: F811
    console = new_console(tmp_path, services.clock)

    def send(action, **fields):
        return console.post(f"{PAGE}/{action}", data={"form": form_token(console.get(PAGE).text), **fields})

    sign_in(console, "anna")
    assert [send(action).status_code for action in ("decline", "reinstate")] == [403, 403]
    sign_in(console, "bruno")
    assert "The customer will not get CHF" in console.get(PAGE).text
    for is_on, words in ((False, "No email is sent"), (True, "gets an email")):
        BILLING.call(SWITCH_CUSTOMER_EMAILS, body={"credits": is_on})
        assert words in console.get(PAGE).text
    assert "This field is required." in send("decline").text
    assert "is unpaid now" in send("decline", decline_reason="Overdue", seen="0.01").text
    assert send("decline", decline_reason="Invoices <overdue>").status_code == 303

    send("link", link="on")
    link = re.search(r'href="([^"]+)" target="_blank" rel="noreferrer" class="long"', console.get(PAGE).text)[
        1
    ]
    shared = new_console(tmp_path, services.clock).get(link).text
    for words in (read(PAGE), read("/credits"), read("/months/2026-11"), shared):
        assert "We have declined CHF" in words
        assert "Invoices &lt;overdue&gt;" in words
        assert not re.search("(?i)bruno|forfeited", words)
    assert "Declined" in console.get("/credits?status=written-off").text

    assert "The customer can then get CHF" in console.get(PAGE).text
    assert send("reinstate").status_code == 303
    assert "Ready to claim" in read(PAGE)
    assert "taken back" in read(PAGE)
