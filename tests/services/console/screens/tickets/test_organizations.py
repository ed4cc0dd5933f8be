"""Staff match a help desk's organizations to customers."""

from types import SimpleNamespace

from playwright.sync_api import expect

from garant.client import SUPPORT
from garant.home import home_folder
from services.console.screens.tickets.organizations import suggest_accounts
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE
from services.support.tickets.help_desks.apply_ticket import apply_ticket
from services.support.tickets.help_desks.desk_ticket import DeskOrganization, DeskTicket
from shared.database import open_engine, wall_clock, write_transaction
from tests.kit.waiting import eventually
from tests.services.console.kit.running import find_accessibility_problems, signed_in


def test_the_external_id_suggests_first_then_a_name_that_one_customer_has_then_contacts():
    cases = [("Zoé", "B", None), ("ZOE, Inc.", "X", None), ("Twin", "", None), ("Zoé", "B", "A")]
    rows = [
        SimpleNamespace(
            organization=id, name=name, external_id=external, account=account, contacts_account="D"
        )
        for id, (name, external, account) in enumerate(cases)
    ]
    suggested = suggest_accounts(rows, {"A": "Zoé Inc", "B": "Twin", "C": "Twin"})
    assert suggested == {0: ("B", "id"), 1: ("A", "name"), 2: ("D", "contacts")}


def test_a_ticket_waits_on_today_and_is_judged_by_its_own_times_once_matched(browser, address):
    at, settings = wall_clock() - 60_000, SupportSettings()
    engine = open_engine(settings.engine_url(home_folder()), SUPPORT_DATABASE)
    with write_transaction(engine) as connection:
        for id, name, external_id in (("1", "<b>Paying</b>", "demo"), ("2", "Free", "")):
            history = {"received_at": at, "updated_at": at, "responses": [at], "closings": [(at, True)]}
            organization = DeskOrganization(f"zendesk-{id}", name, external_id)
            ticket = DeskTicket(desk="zendesk", id=id, number=id, organization=organization, **history)
            apply_ticket(connection, settings, ticket, wall_clock)
    engine.dispose()
    with signed_in(browser, address) as page:
        page.goto("/today")
        page.get_by_role("link", name="Organizations with tickets but no customer: 2").click()
        page.get_by_label("Customer: Free").fill("no such company")
        page.locator("#zendesk-2").get_by_role("button", name="Match").dispatch_event("click")
        expect(page.get_by_role("alert").filter(has_text="no such company")).to_be_visible()
        expect(page.get_by_text("<b>Paying</b>", exact=True)).to_be_visible()
        assert find_accessibility_problems(page) == []
        page.locator("#zendesk-2").get_by_role("button", name="No SLA").click()
        expect(page.get_by_text("Tickets waiting")).to_have_count(1)
        page.get_by_role("button", name="Accept the suggestions").click()
        expect(page.get_by_text("Tickets waiting")).to_have_count(0)
        page.goto("/tickets/zendesk-1.2")
        expect(page.get_by_text("answer this ticket in Zendesk")).to_be_visible()
    eventually(lambda: SUPPORT.get("/tickets/zendesk-1.2")["response"] == "met")
