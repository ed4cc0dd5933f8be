"""What people do with customers and invoices, in a real browser: from the sign-in to the event on the log."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path

import pytest
from fastapi import FastAPI, Response
from playwright.sync_api import Browser, Page, Route, expect

from garant.client import BILLING, SUPPORT
from services.billing.api import build_api as build_billing_api
from shared.user_input.words import matches
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock
from tests.kit.waiting import eventually
from tests.services.billing.kit.basics import RULES, billing_database
from tests.services.billing.kit.customer_imports import id_of
from tests.services.console.kit.console import OWN, form_token
from tests.services.console.kit.customers import start_subscription, today, unavailable
from tests.services.console.kit.running import (
    StartConsole,
    find_accessibility_problems,
    follow_main_action,
    pick,
    signed_in,
)
from tests.services.support.kit.basics import FRIDAY


@pytest.fixture
def page(browser: Browser, address: str) -> Iterator[Page]:
    """Bruno's browser."""
    with signed_in(browser, address, "Bruno") as page:
        yield page


def events_of(account: str) -> list[tuple[str, str | None]]:
    """What was recorded about the customer's subscriptions, and by whom."""
    events = BILLING.get("/subscription-events", account=account)
    return [(one["event"]["type"], one["author"]) for one in events]


def test_a_customer_is_added_and_changed_by_mouse(page: Page) -> None:
    id = id_of(name := f"Alpenblick {secrets.token_hex(4)}")
    page.get_by_role("link", name="Customers").click()
    page.get_by_role("link", name="New customer").click()
    page.get_by_label("Company or full name").fill(name)
    page.get_by_label("Price").fill("a lot")
    page.get_by_label("Currency").select_option("CHF")
    page.get_by_role("button", name="Create subscription").click()
    expect(page.get_by_text("An amount such as 1234.50")).to_be_visible()
    expect(page.get_by_label("Company or full name")).not_to_have_value("")
    assert find_accessibility_problems(page) == []
    page.get_by_label("Price").fill("1’200")
    pick(page, "Targets", "Demo application")
    page.get_by_role("button", name="Create subscription").click()

    page.wait_for_url(f"**/customers/{id}/address")
    expect(page.get_by_label("Company or full name")).to_have_value(name)
    company = f"Alpenblick {id[-8:]} AG"
    page.get_by_label("Company or full name").fill(company)
    page.get_by_label("Postcode").fill("3920")
    page.get_by_label("Town").fill("Zermatt")
    page.get_by_label("VAT number").fill("CHE-1")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("Enter a valid VAT number.")).to_be_visible()
    assert find_accessibility_problems(page) == []
    page.get_by_label("VAT number").fill("")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("heading", name=company)).to_be_visible()
    expect(page.get_by_text("CHF 1,200.00 per year")).to_be_visible()
    # Support learns of the subscription from the log.
    assert eventually(lambda: SUPPORT.get("/accounts", search=id))[0]["account"] == id

    page.get_by_role("link", name="Add contact").click()
    page.get_by_label("Name").fill("Regula Ammann")
    page.get_by_label("Email addresses").fill("regula")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("is not an email address")).to_be_visible()
    expect(page.get_by_label("Email addresses")).to_be_focused()
    page.get_by_label("Email addresses").fill(f"regula@{id}.example")
    page.get_by_role("button", name="Save").click()
    page.get_by_role("link", name="Regula Ammann").click()
    page.on("dialog", lambda dialog: dialog.accept())
    page.get_by_role("button", name="Remove").click()
    expect(page.get_by_text("Contact removed.")).to_be_visible()
    assert SUPPORT.get("/contacts", account=id) == []
    assert find_accessibility_problems(page) == []

    page.keyboard.press("Control+k")
    page.keyboard.type(company.lower())
    page.get_by_role("option", name=company).click()
    page.wait_for_url(f"**/customers/{id}")


def test_a_form_is_not_disturbed_by_reloads_or_a_lost_connection(page: Page) -> None:
    page.goto("/tickets")
    search = page.get_by_role("searchbox")
    search.press_sequentially("exp")
    page.evaluate("reload()")
    expect(search).to_have_value("exp")

    id = start_subscription()
    page.goto(f"/customers/{id}/contacts/new")
    page.get_by_label("Email addresses").fill(f"regula@{id}.example")
    page.evaluate("reload()")
    expect(page.get_by_label("Email addresses")).to_be_focused()

    late: list[Route] = []

    def hold_first_reload(route: Route) -> None:
        is_held = "garant-live" in route.request.headers and not late
        late.append(route) if is_held else route.continue_()

    page.route("**/*", hold_first_reload)
    page.evaluate("void reload()")
    page.get_by_label("Name").fill("Regula Ammann")
    page.context.set_offline(True)
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("The server didn’t respond.")).to_be_visible()
    page.context.set_offline(False)
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_role("link", name="Regula Ammann")).to_be_visible()
    late[0].continue_()
    page.wait_for_function("() => !reloading")
    expect(page.get_by_role("link", name="Regula Ammann")).to_be_visible()


def test_an_abandoned_change_leaves_nothing_behind(page: Page) -> None:
    address = f"/customers/subscriptions/{start_subscription()}/change"
    page.goto(address)
    page.get_by_label("Price").fill("1500")
    page.goto("/customers")
    page.goto(address)
    expect(page.get_by_label("Price")).to_have_value("1200.00")


def test_what_is_so_today_may_be_so_from_an_earlier_day_on(page: Page) -> None:
    id = start_subscription(in_days=-60)
    BILLING.post(f"/subscriptions/{id}/changes", {"price": "1500.00", "effective_on": str(today())})
    page.goto(f"/customers/subscriptions/{id}/change")
    page.get_by_label("Effective date").fill(str(today() - timedelta(days=30)))
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("Subscription updated.")).to_be_visible()
    prices = [
        BILLING.get(f"/subscriptions/{id}", on=str(today() - timedelta(days=n)))["price"] for n in (31, 30)
    ]
    assert prices == ["1200.00", "1500.00"]


def test_a_change_from_another_day_on_leaves_the_price_of_that_day(page: Page) -> None:
    id = start_subscription(in_days=-60)
    for price, days in (("1500.00", -10), ("2000.00", 10)):
        change = {"price": price, "effective_on": str(today() + timedelta(days=days))}
        BILLING.post(f"/subscriptions/{id}/changes", change)
    for deployment, days in (("on-premises", -30), ("cloud", 30)):
        page.goto(f"/customers/subscriptions/{id}/change")
        page.get_by_label("Deployment").select_option(deployment)
        page.get_by_label("Effective date").fill(str(today() + timedelta(days=days)))
        page.get_by_role("button", name="Save").click()
        expect(page.get_by_text("Subscription updated.")).to_be_visible()
    shown = [BILLING.get(f"/subscriptions/{id}", on=str(today() + timedelta(days=n))) for n in (-30, 0, 30)]
    assert [(one["price"], one["deployment"]) for one in shown] == [
        *(("1200.00", "on-premises"), ("1500.00", "on-premises"), ("2000.00", "cloud"))
    ]


def test_who_changes_what_somebody_else_has_changed_is_told(page: Page) -> None:
    id = start_subscription()
    page.goto(f"/customers/{id}")
    page.get_by_role("link", name="Edit", exact=True).click()
    colleague = BILLING._replace(author="anna")
    colleague.post(f"/subscriptions/{id}/cancellation", {"ends_on": str(today() + timedelta(days=90))})
    page.get_by_label("Price").fill("1500")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("Anna updated this subscription")).to_be_visible()
    expect(page.get_by_label("Price")).to_have_value("1500")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("Subscription updated.")).to_be_visible()
    expect(page.get_by_text("Cancelled by Anna")).to_be_visible()
    assert events_of(id)[1:] == [("SubscriptionCancelled", "anna"), ("SubscriptionChanged", "bruno")]


def test_a_subscription_is_cancelled_and_resumed_by_keyboard(page: Page) -> None:
    id, keys = start_subscription(), page.keyboard
    eventually(lambda: SUPPORT.get("/accounts", search=id))
    for key in "gc":
        keys.press(key)
    page.wait_for_url("**/customers")
    keys.press("/")
    keys.type(id)
    expect(page.locator("#results tbody tr")).to_have_count(1)
    keys.press("Enter")
    page.get_by_role("link", name=id).press("Enter")
    page.wait_for_url(f"**/customers/{id}")
    keys.press("x")
    page.wait_for_url("**/cancel")
    page.get_by_label("Cancellation date").press("Enter")
    expect(page.get_by_text("Subscription cancelled.")).to_be_visible()
    page.get_by_role("button", name="Undo cancellation").press("Enter")
    expect(page.get_by_text("Subscription resumed.")).to_be_visible()
    assert events_of(id)[1:] == [("SubscriptionCancelled", "bruno")] * 2


def test_an_invoice_is_issued_voided_and_replaced(page: Page) -> None:
    id, keys = start_subscription(in_days=10), page.keyboard
    page.get_by_role("link", name="Credits and invoices").click()
    page.get_by_role("link", name="Invoices", exact=True).click()
    page.get_by_role("link", name="Upcoming", exact=True).click()
    page.get_by_role("link", name=id).click()
    expect(page.get_by_text("can’t be issued yet: The billing address is missing")).to_be_visible()
    page.get_by_role("link", name="Complete billing address").click()
    page.get_by_label("Company or full name").fill(f"{id} AG")
    page.get_by_label("Postcode").fill("3920")
    page.get_by_label("Town").fill("Zermatt")
    page.get_by_role("button", name="Save").click()
    expect(page.get_by_text("Zermatt")).to_be_visible()
    page.goto(f"/invoices/next/{id}")
    follow_main_action(page, "Issue now")
    page.get_by_role("button", name="Issue now").click()
    expect(page.get_by_text("Invoice issued.")).to_be_visible()
    expect(page.get_by_text("the customer has no email address")).to_be_visible()
    (first,) = BILLING.get("/invoices", subscription=id)
    assert first["author"] == "bruno"

    page.get_by_role("link", name="Credits and invoices").click()
    page.get_by_role("link", name="Invoices", exact=True).click()
    page.get_by_role("searchbox", name="number, customer or subscription").fill(id)
    page.get_by_role("link", name=first["number"]).click()
    page.wait_for_url(f"**/invoices/{first['number']}")
    keys.press("v")
    expect(page.get_by_label("Reason")).to_be_focused()
    page.get_by_role("button", name="Void invoice").click()
    expect(page.get_by_label("Reason")).to_be_focused()  # it must be filled in
    keys.type("Wrong address")
    keys.press("Enter")
    expect(page.get_by_text("was voided and replaced by this one.")).to_be_visible()
    assert find_accessibility_problems(page) == []

    voided = BILLING.get(f"/invoices/{first['number']}")
    assert (voided["voided_by"], voided["void_reason"]) == ("bruno", "Wrong address")
    page.goto(f"/invoices/{first['number']}")
    page.get_by_role("link", name=f"replaced by {voided['replaced_by']}").click()
    address = page.get_by_role("link", name="PDF").get_attribute("href")
    assert page.request.get(address or "").body().startswith(b"%PDF")

    BILLING.post(f"/invoices/{voided['replaced_by']}/void", {"reason": "No longer wanted"})
    page.goto(f"/invoices/{voided['replaced_by']}")
    expect(page.get_by_role("link", name="credit note")).to_be_visible()
    page.goto("/invoices/credit-notes")
    expect(page.get_by_role("link", name=f"for invoice {voided['replaced_by']}")).to_be_visible()


def fill_new_customer(page: Page, price: str = "1200") -> str:
    """Fills in the form for a new customer, and returns its id."""
    id = f"customer-{secrets.token_hex(4)}"
    page.goto("/customers/subscriptions/new")
    page.get_by_text("Choose the IDs yourself").click()
    for name, typed in (("account", id), ("subscription", id), ("price", price)):
        page.locator(f"#field-{name}").fill(typed)
    page.locator("#field-currency").select_option("CHF")
    page.locator("#field-targets").fill("demo-app")  # other tests may have made more targets public
    return id


def send(page: Page) -> None:
    """Sends the page's form, and waits until the answer is shown."""
    answers = page.evaluate("answers")
    page.locator("[data-key='Control+enter']").click()
    page.wait_for_function("before => answers > before", arg=answers)


@pytest.mark.parametrize(
    ("price", "targets", "stored"),
    [("1'200.–", "Demo application", "1200.00"), ("28,800.00", "Demo-App", "28800.00")],
)
def test_price_and_target_are_read_as_people_write_them(
    page: Page, price: str, targets: str, stored: str
) -> None:
    id = fill_new_customer(page, price)
    page.locator("#field-targets").fill(targets)
    send(page)
    started = BILLING.get(f"/subscriptions/{id}")
    assert (started["price"], started["targets"]) == (stored, ["demo-app"])


def test_an_unclear_price_and_an_unknown_target_are_questioned(page: Page) -> None:
    id = fill_new_customer(page, "1,000")
    page.locator("#field-targets").fill("Demo aplication")
    send(page)
    expect(page.locator("#field-price-error")).to_contain_text("1000 or 1.00")
    expect(page.locator("#field-targets-error")).to_contain_text("Select it from the list")
    expect(page.get_by_label("anyway")).to_have_count(0)
    expect(page.locator(".picker [role=option]")).to_have_text("Demo application")

    page.locator("#field-price").fill("CHF 1000")
    page.locator("#field-targets").fill("next-year")
    send(page)
    assert find_accessibility_problems(page) == []
    expect(page.locator("#field-targets-error")).to_have_text("Not a monitored target: next-year.")
    expect(page.get_by_label("anyway")).to_have_count(0)
    page.locator("#field-targets").fill("demo-app")
    send(page)
    BILLING.post(f"/subscriptions/{id}/changes", {"effective_on": str(today()), "targets": ["last-year"]})

    page.goto(f"/customers/subscriptions/{id}/change")
    expect(page.get_by_role("button", name="last-year Not monitored")).to_be_visible()
    page.locator("#field-price").fill("10000")
    send(page)
    expect(page.locator("#field-price-error")).to_contain_text("from CHF 1,000.00 to CHF 10,000.00")
    page.locator("#field-effective_on").fill(str(today()))
    page.get_by_label("10,000.00 is correct").check()
    send(page)
    changed = BILLING.get(f"/subscriptions/{id}", on=str(today() + timedelta(days=1)))
    assert (changed["price"], changed["targets"]) == ("10000.00", ["last-year"])


def test_a_new_customer_cannot_take_an_id_that_is_used(page: Page) -> None:
    used, of_support = start_subscription(), f"callers-{secrets.token_hex(4)}"
    SUPPORT.put(f"/contacts/{of_support}", {"account": of_support, "name": "Eva", "language": "de"})
    id = fill_new_customer(page)
    for account, subscription, wrong in (
        (of_support.upper(), id, ["account"]),
        (id, used.upper(), ["subscription"]),
        (used, used, ["account", "subscription"]),
        (used, id, ["account"]),
        (used.upper(), id, ["account"]),
    ):
        page.locator("#field-account").fill(account)
        page.locator("#field-subscription").fill(subscription)
        send(page)
        expect(page.get_by_text("id is taken")).to_have_count(len(wrong))
        assert [one.get_attribute("name") for one in page.locator("[aria-invalid]").all()] == wrong
    assert len(events_of(used)) == 1
    page.get_by_role("button", name=f"Add to {used} instead").click()
    page.wait_for_url(f"**/customers/{used}/address")
    assert BILLING.get(f"/subscriptions/{id}")["account"] == used


def test_a_country_is_picked_and_shows_its_vat(page: Page) -> None:
    id = start_subscription()
    page.goto(f"/customers/{id}/address")
    expect(page.locator("#vat")).to_contain_text("Switzerland: 8.1")
    page.locator("#field-name").fill("A very long name " * 5)
    page.get_by_label("Country").select_option(label="Seychelles")
    expect(page.locator("#vat")).to_contain_text("Seychelles: no VAT")
    send(page)
    expect(page.locator("#field-name-error")).to_contain_text("70")
    expect(page.get_by_label("Country")).to_have_value("SC")

    typed = {"name": "Müller AG", "postal_code": "3920", "town": "Zermatt", "country": "Schweiz"}
    more = {"email": "Eva M <eva@mueller.example>", "form": form_token(page.content())}
    saved = page.request.post(f"/customers/{id}/address", form={**typed, **more}, headers=OWN)
    assert "Switzerland: 8.1" in saved.text()
    stored = BILLING.get(f"/customers/{id}")
    assert (stored["country"], stored["email"]) == ("CH", "eva@mueller.example")


def test_the_address_form_says_how_another_script_is_printed(page: Page) -> None:
    id = start_subscription()
    page.goto(f"/customers/{id}/address")
    page.locator("#field-name").fill("東京")
    send(page)
    expect(page.get_by_text("print ‘DongJing’ instead")).to_be_visible()
    page.locator("#field-name").fill("Tokyo")
    send(page)
    page.wait_for_url(f"**/customers/{id}")
    assert BILLING.get(f"/customers/{id}")["name"] == "Tokyo"


def test_a_contact_is_pasted_from_a_mail_program(page: Page) -> None:
    id = start_subscription()
    page.goto(f"/customers/{id}/contacts/new")
    page.locator("#field-addresses").fill(f"Eva M <eva@{id}.example>")
    send(page)
    (contact,) = SUPPORT.get("/contacts", account=id)
    assert (contact["name"], contact["addresses"]) == ("Eva M", [f"eva@{id}.example"])


def test_a_date_is_pasted_and_half_a_date_is_not_sent(page: Page) -> None:
    id, year = start_subscription(), today().year + 2
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    page.goto(f"/customers/subscriptions/{id}/cancel")
    field = page.locator("#field-ends_on")
    field.press("Backspace")
    page.locator("#content form").evaluate("form => form.requestSubmit()")
    assert page.locator("form.htmx-request").count() + page.evaluate("answers") == 0

    page.evaluate("text => navigator.clipboard.writeText(text)", f"03/04/{year}")
    field.press("Control+v")
    send(page)
    expect(page.locator("#field-ends_on-error")).to_contain_text(f"{year}-03-04 or {year}-04-03")
    expect(field).to_have_value(f"03/04/{year}")
    field.fill(f"31.12.{year}")
    send(page)
    assert BILLING.get(f"/subscriptions/{id}")["ends_on"] == f"{year}-12-31"


def test_targets_are_picked_among_a_thousand_and_kept_while_their_list_is_away(
    browser: Browser, start_console: StartConsole, tmp_path: Path
) -> None:
    targets = [
        {"target": f"t-{n}", "name": f"Bäckerei {n}", "source": "file", "promised_percent": None}
        for n in range(1_000)
    ]
    status, clock, listed = FastAPI(), SetClock(FRIDAY), list[dict]()

    @status.get("/targets")
    def list_targets(q: str = ""):
        return [one for one in listed if matches(q, one["name"])] if listed else Response(status_code=503)

    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_billing_api(engine, RULES, TOKEN, clock, list, list), "billing"),
        serve_api(unavailable(status), "status"),
        serve_api(unavailable(FastAPI()), "support"),
        serve_api(unavailable(FastAPI()), "sla"),
        signed_in(browser, start_console(), "Bruno", viewport={"width": 360, "height": 740}) as page,
    ):
        id, keys = start_subscription(), page.keyboard
        listed += targets
        page.goto(f"/customers/subscriptions/{id}/change")
        assert "Bäckerei" not in page.content()
        page.locator("#field-targets").fill("backerei 734")
        keys.press("Enter")
        expect(page.locator(".chip")).to_have_count(1)
        keys.type("baeckerei 99")
        expect(page.locator(".picker [role=option]").first).to_have_text("Bäckerei 99")
        for key in ("ArrowDown", "ArrowDown"):
            keys.press(key)
        assert find_accessibility_problems(page) == []
        keys.press("Enter")
        pick(page, "Targets", "Bäckerei 0")
        picked = ["t-734", "t-990", "t-0"]
        expect(page.locator("[name=picked]")).to_have_value(" ".join(picked))
        assert page.evaluate("document.documentElement.scrollWidth") <= 360

        listed.clear()
        page.locator("#field-effective_on").fill(BILLING.get(f"/subscriptions/{id}")["starts_on"])
        page.locator("#field-price").fill("1300")
        page.locator("#field-targets").fill("Bäckerei 5")
        send(page)
        expect(page.locator("#field-targets-error")).to_contain_text("is unreachable")
        expect(page.locator(".chip")).to_have_count(3)
        listed += targets
        send(page)
        changed = BILLING.get("/subscription-events", account=id)[-1]["event"]
        assert (changed["price"], changed["targets"]) == ("1300.00", [*picked, "t-5"])


def test_a_customer_may_have_a_name_alone_and_an_address_in_any_script(page: Page) -> None:
    id, name = fill_new_customer(page), f"Δέλτα {secrets.token_hex(4)}"
    send(page)
    page.get_by_label("Company or full name").fill(name)
    page.get_by_role("button", name="Save").click()
    expect(page.locator("address")).to_have_text(name)
    expect(page.get_by_text("Invoices wait for a complete address")).to_be_visible()
    eventually(lambda: SUPPORT.get("/accounts", search=id))
    page.goto(f"/customers?q={name}")
    expect(page.get_by_role("link", name=name)).to_be_visible()

    page.goto(f"/customers/{id}/address")
    page.get_by_label("Town").fill("Αθήνα")
    page.get_by_label("Country").select_option("GR")
    page.get_by_role("button", name="Save").click()
    expect(page.locator("address")).to_have_text(f"{name} Αθήνα Greece", use_inner_text=True)


def test_a_quarterly_subscription_reaches_every_service(page):
    id = fill_new_customer(page, "300")
    page.get_by_label("Billing period").select_option("Quarterly")
    send(page)
    assert events_of(id) == [("SubscriptionStartedV2", "bruno")]
    eventually(lambda: [one["quota_minutes"] for one in SUPPORT.get(f"/accounts/{id}/quotas")] == [60])
    page.goto(f"/customers/{id}")
    expect(page.get_by_text("300.00 per quarter").first).to_be_visible()
