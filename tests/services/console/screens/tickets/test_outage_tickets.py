"""From an outage and five emails to five responses in time: through all services, the mail server and a
browser."""

import smtplib
from email.message import EmailMessage

from playwright.sync_api import expect

from cli.local.demo.settings import DemoSettings
from cli.local.mail_server import AUTHSERV_ID, CUSTOMER, PASSWORD, STAFF
from cli.local.mail_server import SUPPORT as SUPPORT_ADDRESS
from garant.client import BILLING, STATUS, SUPPORT
from garant.home import home_folder
from shared.security.tokens import caller_token
from tests.kit.waiting import eventually
from tests.services.console.kit.incidents import add_customer, read_emails, shop
from tests.services.console.kit.running import find_accessibility_problems, signed_in

__all__ = ["shop"]

COLLEAGUE, QUESTION = "luc@fromagerie.example", "tailor@customers.example"
ABOUT_THE_OUTAGE = {
    "fromager@customers.example": "Plus rien ne marche",
    COLLEAGUE: "Impossible de se connecter",
    "metzger@customers.example": "Anmeldung geht nicht",
    "cobbler@customers.example": "Nobody can sign in",
}
FRENCH, GERMAN = "Nous réparons la caisse.", "Wir reparieren die Kasse."


def write_email(sender, subject):
    email = EmailMessage()
    email["Authentication-Results"] = f"{AUTHSERV_ID}; auth=pass smtp.auth={sender}"
    email["From"], email["To"], email["Subject"] = sender, SUPPORT_ADDRESS, subject
    email["Message-ID"] = f"<outage.{sender}>"
    email.set_content(f"The first lines of {sender}.")
    with smtplib.SMTP("127.0.0.1", DemoSettings().smtp_port, timeout=60) as client:
        client.login(CUSTOMER, caller_token(PASSWORD, DemoSettings().mail_password, home_folder()))
        client.send_message(email)


def read_texts(address, subject):
    return [" ".join(one.get_body(("plain",)).get_content().split()) for one in read_emails(address, subject)]


def list_tickets():
    accounts = ("fromager", "metzger", "cobbler", "tailor")
    return [ticket for account in accounts for ticket in SUPPORT.get("/tickets", account=account)]


def test_five_customers_write_during_an_outage_and_are_answered_in_time_with_two_replies(
    browser, address, installation, shop
):
    probing = {
        "checks": [{"check": f"http:{shop.server_port}/"}],
        "locations": ["zurich", "geneva", "lugano"],
    }
    STATUS.post(
        "/targets", {"name": "Till", "host": "127.0.0.1", "interval_s": 1, "page_group": "demo", **probing}
    )
    for account, language in {"fromager": "fr", "metzger": "de", "cobbler": "en", "tailor": "en"}.items():
        add_customer(account, "till", language)
    company = {"name": "Fromagerie du Bourg", "street": "Rue", "postal_code": "1000", "town": "Lausanne"}
    BILLING.request("PUT", "/customers/fromager", company | {"building_number": "1", "country": "CH"})
    eventually(lambda: STATUS.get("/targets/till")["state"] == "up")

    with signed_in(browser, address) as page:
        page.goto("/customers/fromager")
        page.get_by_label("New domain").fill("fromagerie.example")
        page.get_by_role("button", name="Add", exact=True).click()
        expect(page.get_by_text("Added fromagerie.example.")).to_be_visible()

        shop.status = 503
        eventually(lambda: STATUS.get("/targets/till")["state"] == "down")
        opening = {"title": {"en": "The till is down"}, "text": {"en": "We are on it."}, "impact": "critical"}
        incident = STATUS.post("/incidents", opening | {"components": ["till"]})["incident"]
        write_email(QUESTION, "A copy of my invoice")
        # Once a ticket shows the incident, support has heard of both the outage and the incident.
        (question,) = eventually(list_tickets)
        eventually(lambda: SUPPORT.get(f"/tickets/{question['ticket']}")["incident"])
        for sender, subject in ABOUT_THE_OUTAGE.items():
            write_email(sender, subject)

        (acknowledgement,) = eventually(lambda: read_texts(COLLEAGUE, ABOUT_THE_OUTAGE[COLLEAGUE]))
        assert "Nous savons qu’une panne" in acknowledgement
        assert f"/fr/incidents/{incident}/" in acknowledgement
        assert "Première réponse au plus tard le" in acknowledgement
        eventually(
            lambda: [(one["severity"], one["covered"]) for one in list_tickets()] == [("down", True)] * 5
        )
        told = ("Fromagerie du Bourg", *ABOUT_THE_OUTAGE.values())
        eventually(lambda: all(words in " ".join(read_texts(STAFF, "")) for words in told))

        page.goto(f"/status-page/incidents/{incident}")
        listed = page.locator("#tickets")
        expect(listed.locator("li :checked")).to_have_count(5)
        expect(listed).to_contain_text(f"The first lines of {COLLEAGUE}.")
        assert find_accessibility_problems(page) == []
        listed.get_by_label(f"Reply to {question['ticket']}").uncheck()
        listed.get_by_label("Reply to the ticked tickets").fill("We are repairing the till.")
        listed.get_by_label("Translation: Français").fill(FRENCH)
        listed.get_by_label("Translation: Deutsch").fill(GERMAN)
        listed.get_by_role("button", name="Send and close").dblclick()
        expect(page.get_by_text("4 tickets answered.")).to_be_visible()

        listed.get_by_role("link", name="A copy of my invoice").click()
        expect(page.locator("#during-outage")).to_contain_text("Till")
        expect(page.get_by_role("link", name="The till is down")).to_be_visible()
        page.get_by_label("Reply to Tailor").fill("Here is your invoice.")
        page.get_by_label("Severity after this reply").select_option("limited")
        page.get_by_role("button", name="Send and wait for customer").click()
        expect(page.get_by_text("Your reply is being sent")).to_be_visible()

    shop.status = 200
    STATUS.post(f"/incidents/{incident}/updates", {"text": {"en": "It works."}, "status": "resolved"})
    eventually(lambda: [one["response"] for one in list_tickets()] == ["met"] * 5)
    assert [(one["severity"], one["kind"], one["status"]) for one in list_tickets()] == [
        *[("down", "global", "closed")] * 4,
        ("limited", "unclassified", "open"),
    ]
    answered = SUPPORT.get(f"/tickets/{question['ticket']}")
    assert [one["event"]["type"] for one in answered["events"][-2:]] == [
        "FirstResponseSent",
        "SeverityChanged",
    ]
    replies = (FRENCH, FRENCH, GERMAN, "We are repairing the till.")
    for (sender, subject), reply in zip(ABOUT_THE_OUTAGE.items(), replies, strict=True):
        emails = eventually(lambda sender=sender, subject=subject: read_emails(sender, subject)[1:])
        assert [one["In-Reply-To"] for one in emails] == [f"<outage.{sender}>"]
        assert sum(reply in text for text in read_texts(sender, subject)) == 1
    assert [one["addresses"] for one in SUPPORT.get("/contacts", account="fromager")] == [
        ["fromager@customers.example"]
    ]
    eventually(lambda: STATUS.get("/targets/till")["state"] == "up")
