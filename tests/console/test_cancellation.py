"""The form that cancels a subscription says which credit would lapse, and asks before any does."""

import re

import pytest

from services.billing.subscriptions.store import read_subscription
from tests.billing.helper import credit
from tests.console.console import form_token, new_console, sign_in
from tests.console.test_portal_pages import services  # noqa: F401

pytestmark = pytest.mark.usefixtures("kafka")
PAGE = "/customers/subscriptions/S-9/cancel"


@pytest.fixture
def send(services, tmp_path):  # noqa: F811
    """Sends the form for a subscription whose last month has a credit."""
    services.billing.start("S-9", term="month", price="100.00", starts_on="2026-10-01")
    services.billing.book(
        credit("30.00", subscription="S-9", period="2026-11", rule="none", at_end="forfeited")
    )
    console = new_console(tmp_path, services.clock)
    sign_in(console, "bruno")

    def send_form(**fields):
        page = console.get(PAGE).text
        last_event = re.search(r'name="last_event" value="(\d+)"', page)[1]
        data = {"form": form_token(page), "last_event": last_event, "ends_on": "2026-12-01"}
        return console.post(PAGE, data=data | fields)

    return send_form


def test_credit_lapses_only_after_a_confirmation_and_without_a_successor(services, send):  # noqa: F811
    assert "No credit that is booked so far would lapse" in send(preview="credits", ends_on="2027-01-01").text
    for page in (send(preview="credits").text, asked := send().text):
        assert re.search(r"Credit that would lapse.*CHF\s30\.00.*stays owed if", page, re.DOTALL)
    assert services.billing.read(read_subscription, "S-9").ends_on is None
    confirmed = re.search(r'name="ends_on_confirmed" value="([^"]+)"', asked)[1]
    assert send(ends_on_confirmed=confirmed).status_code == 303

    services.billing.cancel(None, "S-9")
    services.billing.start("S-10", starts_on="2026-12-01")
    assert "the subscription S-10 takes over" in send(preview="credits").text
    assert send().status_code == 303
