"""An agent works through tickets in French, in a real browser, and the customers read the replies by IMAP."""

import smtplib
import time
from email.message import EmailMessage

import pytest
from playwright.sync_api import expect

from cli.local.demo.settings import DemoSettings
from cli.local.mail_server import AUTHSERV_ID, CUSTOMER, PASSWORD
from cli.local.mail_server import SUPPORT as SUPPORT_ADDRESS
from garant.client import SUPPORT
from garant.home import home_folder
from shared.security.tokens import caller_token
from tests.kit.waiting import eventually
from tests.services.console.kit.incidents import add_customer, read_emails
from tests.services.console.kit.running import find_accessibility_problems, signed_in
from tests.services.console.kit.tickets import BRING_FILE, find_ticket, read_ticket

CLAIRE, LUC, NORA = "cave@customers.example", "luc.cave@customers.example", "nora.cave@customers.example"


@pytest.fixture(scope="module")
def customer(installation):
    with pytest.MonkeyPatch.context() as patch:
        for name, value in installation.items():
            patch.setenv(name, value)
        add_customer("cave", "cave-shop", "fr")


@pytest.fixture
def page(browser, address, customer):
    with signed_in(browser, address, locale="fr-CH") as page:
        yield page


def write_email(subject, text, sender=CLAIRE, **headers):
    email = EmailMessage()
    email["Authentication-Results"] = f"{AUTHSERV_ID}; auth=pass smtp.auth={sender}"
    email["From"], email["To"], email["Subject"] = sender, SUPPORT_ADDRESS, subject
    email["Message-ID"] = f"<{time.time_ns()}@customers.example>"
    for name, value in headers.items():
        email[name.replace("_", "-")] = value
    email.set_content(text)
    with smtplib.SMTP("127.0.0.1", DemoSettings().smtp_port, timeout=60) as client:
        client.login(CUSTOMER, caller_token(PASSWORD, DemoSettings().mail_password, home_folder()))
        client.send_message(email, to_addrs=[SUPPORT_ADDRESS])
    return email["Message-ID"]


def open_ticket(text="La caisse se bloque."):
    subject = f"Caisse {time.time_ns()}"
    message_id = write_email(subject, text)
    return find_ticket(subject)["ticket"], subject, message_id


def read_reply(address, subject):
    replies = eventually(
        lambda: [one for one in read_emails(address, subject) if "<reply." in one["Message-ID"]]
    )
    return replies[-1]


def set_reminder(page):
    page.get_by_role("button", name="Programmer un rappel").click()
    page.get_by_role("dialog", name="Programmer un rappel").get_by_role(
        "button", name="Programmer un rappel"
    ).click()
    expect(page.get_by_text("ou jusqu’à ce que le client écrive")).to_be_visible()


def test_a_reply_stops_for_new_mail_reaches_everybody_and_leads_to_the_next_ticket(page):
    ticket, subject, message_id = open_ticket()
    _, other_subject, _ = open_ticket()
    page.goto(f"/tickets/{ticket}")
    facts = page.get_by_role("complementary")
    expect(facts).to_contain_text("Cloud")
    expect(facts.get_by_role("link", name=other_subject)).to_be_visible()
    page.get_by_role("link", name="Ajouter une signature").click()
    page.get_by_label("Votre signature").fill("Anna\nÉquipe support")
    page.get_by_role("button", name="Enregistrer").click()
    expect(page.get_by_text("Enregistré.")).to_be_visible()

    page.goto(f"/tickets/{ticket}")
    expect(page.locator("#reply")).to_contain_text("Équipe support")
    page.get_by_label("Note interne").evaluate(BRING_FILE, ["drop", "interne.txt", 1])
    page.get_by_label("Réponse à").fill("Voir https://aide.example/caisse")
    page.get_by_label("Ajouter en copie").fill("nora")
    send = page.get_by_role("button", name="Envoyer et attendre le client")
    send.click()
    expect(page.get_by_label("Ajouter en copie")).to_have_attribute("aria-invalid", "true")
    page.get_by_label("Ajouter en copie").fill(f"Nora <{NORA}>")
    write_email(f"Re: {subject}", "Seulement le matin.", In_Reply_To=message_id, Cc=f"{LUC}, {NORA}")
    expect(page.get_by_text("Seulement le matin.")).to_be_visible()
    send.click()
    expect(page.get_by_text("vient d’écrire")).to_be_visible()
    expect(page.get_by_label(f"Copie à {LUC}")).to_be_checked()
    assert find_accessibility_problems(page) == []
    send.click()

    expect(page.get_by_text("Voici le ticket suivant.")).to_be_visible()
    assert page.url.rpartition("/")[2].startswith("T-")
    assert not page.url.endswith(ticket)
    expect(page.get_by_text("interne.txt")).to_have_count(0)
    page.keyboard.press("w")
    expect(page.get_by_label("Minutes")).to_be_focused()
    page.get_by_role("status").get_by_role("link", name=ticket).click()
    expect(page.get_by_text("interne.txt")).to_be_visible()
    expect(page.get_by_label("Réponse à")).to_have_value("")

    for address in (CLAIRE, LUC, NORA):
        reply = read_reply(address, subject)
        assert (reply["To"].addresses[0].addr_spec, reply["Cc"]) == (CLAIRE, f"{LUC}, {NORA}")
        text = " ".join(reply.get_body(("plain",)).get_content().split())
        assert text.startswith("Voir https://aide.example/caisse Anna Équipe support --")
        assert text.endswith("a écrit : > Seulement le matin.")
    SUPPORT.request("PUT", "/signatures/anna", {"text": ""})


def test_work_gets_a_description_and_a_reminder_hides_the_ticket_until_the_customer_writes(page):
    ticket, subject, message_id = open_ticket()
    open_ticket()
    page.goto(f"/tickets/{ticket}")
    page.get_by_label("Réponse à").fill("Nous regardons.")
    page.get_by_role("button", name="Envoyer et garder ouvert").click()
    expect(page.get_by_role("article").filter(has_text="Nous regardons.")).to_be_visible()
    page.get_by_label("Minutes").fill("20")
    page.get_by_label("Description (visible").fill("Analyse des journaux")
    page.locator("#log-work").get_by_label("Type de ticket").select_option("account")
    page.get_by_label("Réponse à").fill("Nous avons trouvé.")
    page.get_by_role("button", name="Envoyer et attendre le client").click()
    expect(page.get_by_text("Il reste à enregistrer")).to_be_visible()
    page.get_by_role("button", name="Enregistrer le temps").click()
    page.get_by_role("listitem").filter(has_text="Analyse des journaux").get_by_role("link").click()
    page.wait_for_url("**/work/1")
    page.get_by_label("Description (visible").fill("")
    page.get_by_role("button", name="Enregistrer").click()
    expect(page.get_by_text("Temps corrigé.")).to_be_visible()
    assert read_ticket(ticket)["work"][0]["description"] is None

    set_reminder(page)
    page.get_by_role("button", name="Supprimer le rappel").click()
    expect(page.locator("#reminder")).to_have_count(0)
    set_reminder(page)
    assert find_accessibility_problems(page) == []
    page.goto("/tickets")
    expect(page.get_by_role("link", name=subject)).to_have_count(0)
    page.get_by_role("link", name="Rappels").click()
    expect(page.get_by_role("link", name=subject)).to_be_visible()
    page.goto("/tickets")
    write_email(f"Re: {subject}", "Du nouveau ?", In_Reply_To=message_id)
    expect(page.get_by_role("link", name=subject)).to_be_visible()
