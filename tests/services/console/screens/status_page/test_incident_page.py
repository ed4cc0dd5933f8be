"""From an alert's email to the credits, on a phone: through all services, the mail server and a browser."""

from playwright.sync_api import expect

from cli.local.mail_server import STAFF
from garant.client import BILLING, STATUS
from tests.kit.waiting import eventually
from tests.services.console.kit.incidents import add_customer, read_emails, shop
from tests.services.console.kit.running import find_accessibility_problems, public_page, signed_in

__all__ = ["shop"]

AFFECTED = ("florist", "libraire")
PHONE = {"viewport": {"width": 375, "height": 667}, "is_mobile": True, "has_touch": True}


def test_from_the_alert_to_told_customers_a_post_mortem_an_exclusion_and_goodwill(
    browser, address, installation, shop
):
    checks = [{"check": f"http:{shop.server_port}/"}]
    probing = {"host": "127.0.0.1", "checks": checks, "locations": ["zurich", "geneva", "lugano"]}
    STATUS.post("/targets", {"name": "Checkout", "interval_s": 1, "page_group": "demo", **probing})
    for account, target, language in (
        ("florist", "checkout", "en"),
        ("libraire", "checkout", "fr"),
        ("miller", "mill", "en"),
    ):
        add_customer(account, target, language)
    eventually(lambda: STATUS.get("/targets/checkout")["state"] == "up")
    shop.status = 503
    (alert,) = eventually(lambda: read_emails(STAFF, "Checkout"))

    with signed_in(browser, address, "Olga", **PHONE) as phone:
        mail_app = browser.new_context(**PHONE).new_page()
        mail_app.set_content(alert.get_body(("html",)).get_content())
        button = mail_app.get_by_role("link").first
        expect(button).to_be_in_viewport(ratio=0.99)
        phone.goto(button.get_attribute("href"))  # the first tap
        mail_app.context.close()

        outage = phone.locator("#outage")
        expect(outage).to_contain_text("Down: Checkout")
        expect(outage).to_contain_text("2 customers affected")
        expect(outage).to_be_in_viewport(ratio=0.99)
        expect(phone.get_by_text("The target reports an error of its own")).to_be_visible()
        outage.get_by_role("link", name="Create incident").tap()  # the second

        expect(phone.locator("[data-language=en]").get_by_label("Title")).to_have_value("Checkout outage")
        # The demonstration's mail server keeps all emails, and the form says so.
        expect(phone.locator("#audience-incident")).to_contain_text("people would get an email")
        assert find_accessibility_problems(phone) == []
        phone.get_by_role("button", name="Publish").tap()  # the third

        expect(phone.locator("#summary div", has_text="Customers told")).to_contain_text("2")
        expect(phone.locator("#customer-florist")).to_contain_text(": Sent")
        (english,) = read_emails("florist@customers.example", "Checkout outage")
        assert "We are investigating this incident" in english.get_body(("plain",)).get_content()
        assert read_emails("libraire@customers.example", "en panne")
        assert read_emails("miller@customers.example", "") == []
        page = phone.url

        shop.status = 200
        eventually(lambda: STATUS.get("/targets/checkout")["state"] == "up")
        phone.locator("[data-language=en]").get_by_label("Message").fill("Paying works again at Florist.")
        phone.get_by_label("Subscribers of the status page").uncheck()
        expect(phone.locator("#audience-update")).to_contain_text("2 people")
        phone.get_by_role("checkbox", name="Affected customers").uncheck()
        expect(phone.locator("#audience-update")).to_contain_text("Nobody gets an email.")
        phone.reload()  # the draft is back, and still goes to nobody
        expect(phone.locator("#audience-update")).to_contain_text("Nobody gets an email.")
        expect(phone.get_by_label("Subscribers of the status page")).not_to_be_checked()
        phone.get_by_role("button", name="Publish and resolve").tap()
        phone.locator("article", has_text="at Florist").get_by_role("link", name="Edit").tap()
        phone.get_by_role("textbox", name="Message").fill("Paying works again.")
        phone.get_by_role("button", name="Save").tap()
        expect(phone.locator("article", has_text="Paying works again.")).to_contain_text("edited")
        expect(phone.get_by_text("Posted without notifying anybody.")).to_be_visible()
        assert "Florist" not in str(STATUS.get(f"/incidents/{page.rpartition('/')[2]}"))

        phone.get_by_role("link", name="Write post-mortem").tap()
        phone.get_by_role("textbox", name="Message").fill("# Cause\nA **flood** at our provider. <b>")
        preview = phone.frame_locator("#preview-edit iframe")
        expect(preview.locator("strong", has_text="flood")).to_be_attached()
        phone.get_by_role("checkbox", name="Affected customers").check()
        phone.get_by_role("button", name="Publish").tap()
        expect(phone.locator("#post-mortem")).to_contain_text("A flood at our provider. <b>")
        (post_mortem,) = eventually(lambda: read_emails("florist@customers.example", "post-mortem"))
        assert "A <strong>flood</strong> at our provider." in post_mortem.get_body(("html",)).get_content()

        # The demonstration's terms credit every outage.
        cost = phone.locator("#summary div", has_text="ost").locator("dd")
        credits = eventually(
            lambda: [one for name in AFFECTED for one in BILLING.get("/credits", account=name)][1:]
        )
        expect(phone.locator("#customer-libraire b")).to_contain_text(credits[0]["granted"])
        assert find_accessibility_problems(phone) == []
        assert phone.evaluate("document.documentElement.scrollWidth") <= PHONE["viewport"]["width"]
        phone.get_by_role("link", name="Exclude").tap()
        phone.get_by_label("Cause", exact=True).fill("Flood")
        phone.get_by_role("button", name="Preview credits").tap()
        phone.get_by_role("button", name="Exclude downtime").tap()
        phone.wait_for_url(page)
        expect(phone.get_by_text("Has an exclusion")).to_be_visible()
        expect(cost).to_have_text("None")

    with signed_in(browser, address, "Bruno", **PHONE) as phone:
        phone.goto(page)
        phone.get_by_role("link", name="Give goodwill").tap()
        phone.locator("#field-amount").fill("20")
        phone.get_by_role("button", name="Preview").tap()
        phone.get_by_role("button", name="Give goodwill").tap()
        phone.wait_for_url(page)
        expect(phone.locator("#customer-florist small", has_text="Goodwill")).to_contain_text("20.00")
    given = [
        one
        for name in AFFECTED
        for one in BILLING.get("/credits", account=name)
        if one["cause"] == "goodwill"
    ]
    assert [one["granted"] for one in given] == ["20.00", "20.00"]

    with signed_in(browser, address, "Olga", **PHONE) as phone:
        phone.goto(page)
        phone.get_by_role("button", name="Remove from incident").tap()
        phone.get_by_text("Other outages around this time").tap()
        phone.locator("#nearby li", has_text="Checkout").get_by_role("button", name="Add to incident").tap()
        expect(phone.get_by_role("link", name="Exclude")).to_be_visible()
        eventually(lambda: "Checkout outage" in public_page(installation))
        phone.get_by_role("button", name="Withdraw incident").tap()
        phone.locator("#withdraw-it").get_by_role("button").tap()
        expect(phone.get_by_text("Only staff can see this incident.")).to_be_visible()
        eventually(lambda: "Checkout outage" not in public_page(installation))
    assert len(STATUS.get("/targets/checkout")["outages"]) == 1
    STATUS.request("DELETE", "/targets/checkout?force=true")
