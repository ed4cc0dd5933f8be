"""The form that cancels a subscription says which credit would lapse, and asks before any does."""

import re

import pytest

from garant.terms import CreditTerms
from services.billing.subscriptions.store import find_subscription, read_subscription
from tests.cli.kit.commands import run
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import credit
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.portal.kit.portal_services import portal_services
from tests.services.sla.kit.other_terms import promise

pytestmark = pytest.mark.usefixtures("kafka")
PAGE = "/customers/subscriptions/S-9/cancel"


@pytest.fixture
def services(tmp_path_factory):
    with portal_services(tmp_path_factory.mktemp("services")) as running:
        yield running


@pytest.fixture
def send(services, tmp_path):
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

    send_form.console = console
    return send_form


def test_credit_lapses_only_after_a_confirmation_and_without_a_successor(services, send):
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


def test_a_start_some_days_after_an_end_asks_about_the_credit_that_lapses(services, send):
    services.billing.cancel("2026-12-01", "S-9")
    address = "/customers/subscriptions/new?account=A-1"
    fields = {
        "account": "A-1",
        "subscription": "S-10",
        "deployment": "cloud",
        "price": "1200",
        "term": "year",
    }
    fields |= {"currency": "CHF", "language": "fr", "starts_on": "2026-12-10", "no_targets_confirmed": "yes"}
    asked = send.console.post(
        address, data=fields | {"form": form_token(send.console.get(address).text)}
    ).text
    assert re.search(r"S-9 ended on 1.Dec.*keep this date: CHF\s30\.00", asked, re.DOTALL)
    assert services.billing.read(find_subscription, "S-10") is None
    fields |= {"starts_on": "2026-12-01", "form": form_token(asked)}
    assert send.console.post(address, data=fields).status_code == 303


def test_what_the_running_month_has_earned_is_named_too(services, send):
    store_terms(services.billing.engine, promise(credits=CreditTerms(at_end="forfeited")), "t")
    earned = {"account": "A-1", "credit": "-", "period": "2026-12", "currency": "CHF", "amount": "120.00"}
    both = [earned | {"subscription": id} for id in ("S-1", "S-9")]
    services.apis["status"].add_api_route("/expected-credits", lambda: both)
    page = send().text
    assert re.search(r"up to CHF\s150\.00.*earned another CHF\s120\.00", page, re.DOTALL)
    assert "Another 120.00 is earned so far" in run("subscription cancel S-9 2026-12-01").stderr
