"""A stranger's ticket is assigned in one step, and the stranger's colleagues are then known."""

from __future__ import annotations

import secrets
import smtplib
from email.message import EmailMessage
from typing import Any

from playwright.sync_api import Browser, expect

from cli.local.demo.settings import DemoSettings
from cli.local.mail_server import AUTHSERV_ID, CUSTOMER, PASSWORD
from cli.local.mail_server import SUPPORT as MAILBOX
from garant.client import BILLING, SUPPORT
from garant.home import home_folder
from shared.security.tokens import caller_token
from tests.kit.waiting import eventually
from tests.services.console.kit.customers import start_subscription
from tests.services.console.kit.running import find_accessibility_problems, signed_in


def _write_email(sender: str) -> Any:
    """Writes to support from a verified address, and returns the ticket."""
    word, email = f"w{secrets.token_hex(6)}", EmailMessage()
    email["Authentication-Results"] = f"{AUTHSERV_ID}; dmarc=pass header.from={sender.partition('@')[2]}"
    email["From"], email["To"], email["Subject"] = f"Ugo Meier <{sender}>", MAILBOX, f"Export {word}"
    email["Message-ID"] = f"<{word}@muster.example>"
    email.set_content("Der Export bricht ab.")
    with smtplib.SMTP("127.0.0.1", DemoSettings().smtp_port, timeout=60) as client:
        client.login(CUSTOMER, caller_token(PASSWORD, DemoSettings().mail_password, home_folder()))
        client.send_message(email, CUSTOMER, [MAILBOX])
    return eventually(lambda: SUPPORT.get("/tickets", q=word))[0]


def _wait_for_acknowledgement(ticket: str) -> str:
    def find() -> list[str]:
        emails = SUPPORT.get(f"/tickets/{ticket}")["emails"]
        return [one["text"] for one in emails if one["purpose"] == "acknowledgement"]

    return str(eventually(find)[0])


def test_one_step_assigns_a_ticket_and_adds_the_senders_domain(browser: Browser, address: str) -> None:
    account = start_subscription(in_days=-2)
    domain, name = f"{account}.example", f"Muster & <b>Fils</b> {account}"
    BILLING.put(f"/customers/{account}", {"name": name, "postal_code": "3920", "town": "Zermatt"})
    eventually(lambda: SUPPORT.get("/accounts", account=account))
    SUPPORT.put(
        f"/contacts/{account}", {"account": account, "addresses": [f"eva@{domain}"], "language": "de"}
    )
    old = _write_email(f"ugo@{domain}")["ticket"]
    with signed_in(browser, address, locale="fr-CH") as page:
        page.goto(f"/tickets/{old}")
        expect(page.get_by_role("complementary", name="Détails")).to_contain_text("Sans client")
        assert "unknown" not in page.locator("main").inner_html()
        assert find_accessibility_problems(page) == []
        page.get_by_label(f"Ajouter le domaine {domain}").check()
        page.get_by_label("Autre client").fill("nobody at all")
        page.keyboard.press("Enter")
        expect(page.get_by_text("Aucun résultat")).to_be_visible()
        page.get_by_role("button", name=f"Attribuer à {name}").click()
        expect(page.get_by_text(f"Le ticket {old} a été attribué à {name}")).to_be_visible()
        new = SUPPORT.get(f"/tickets/{old}")["moved_to"]
        assert "Erste Antwort" in _wait_for_acknowledgement(new)

        colleague = _write_email(f"zoe@{domain}")
        assert (colleague["account"], colleague["contact"]) == (account, None)
        assert "Erste Antwort" in _wait_for_acknowledgement(colleague["ticket"])

        page.get_by_text("Ajouter l’expéditeur au client").click()
        page.get_by_label(f"Ajouter ugo@{domain} aux contacts").check()
        page.get_by_role("button", name="Ajouter", exact=True).click()
        expect(page.get_by_text("Ajouté à la fiche du client")).to_be_visible()

        page.goto(f"/customers/{account}")
        expect(page.get_by_role("link", name="Ugo Meier")).to_be_visible()
        assert find_accessibility_problems(page) == []
        page.get_by_role("button", name=f"Retirer {domain}").click()
        expect(page.get_by_text(f"Le domaine {domain} a été retiré")).to_be_visible()
        page.get_by_label("Nouveau domaine").fill("@gmail.com")
        page.keyboard.press("Enter")
        expect(page.get_by_text("Ce domaine est le vôtre ou")).to_be_visible()
        page.get_by_role("button", name=f"Ajouter {domain}").click()
        expect(page.get_by_text(f"Le domaine {domain} a été ajouté")).to_be_visible()
