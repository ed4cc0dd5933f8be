"""Billing with a seller's file, so that invoices have VAT and documents."""

from __future__ import annotations

from datetime import date
from pathlib import Path

import yaml
from fastapi.testclient import TestClient
from msgspec import structs

from garant.client.billing.customers import Customer
from garant.client.billing.seller import Seller
from garant.money import format_amount
from services.billing.api import build_api
from services.billing.app import issue_and_update_gauges
from services.billing.credits.holds.store import store_closed_months
from services.billing.customers.parties import InvoicingRules
from services.billing.customers.store import put_customer
from services.billing.invoices.credit_notes import issue_credit_notes
from services.billing.invoices.documents.document import InvoiceDocument
from services.billing.invoices.store import Invoice, read_document
from shared.database import write_transaction
from tests.cli.kit.commands import TOKEN
from tests.services.billing.kit.basics import DEFAULT_RULES, RULES, Billing, month_closed
from tests.services.billing.kit.invoice_kinds import SELLER


def rules_with_seller(folder: Path, seller: str = SELLER) -> InvoicingRules:
    """Writes the seller's file, or writes it anew."""
    (folder / "seller.yaml").write_text(seller)
    return structs.replace(RULES, seller_file=folder / "seller.yaml")


def move_to(billing: Billing, country: str, **details: str) -> None:
    """Gives A-1 an address in `country`."""
    customer = Customer(name="Muster AG", postal_code="1204", town="Ville", country=country, **details)
    with write_transaction(billing.engine) as connection:
        put_customer(connection, "A-1", customer, billing.clock)


def close_month(billing: Billing, month: str) -> None:
    store_closed_months(billing.engine, [month_closed(month)], "sla.credits/0", -1)


def issue_credit_note(billing: Billing, rules: InvoicingRules, last_month: str) -> InvoiceDocument:
    """The credit note for what is left of S-1."""
    close_month(billing, last_month)
    (number,) = issue_credit_notes(billing.engine, rules, billing.clock)
    return billing.read(read_document, number)


def taxed(document: Invoice | InvoiceDocument) -> list[tuple[str, str | None]]:
    """The amount and rate of VAT of each line, without the rounding."""
    kept = [one for one in document.lines if getattr(one, "kind", "") != "rounding"]
    return [(format_amount(one.amount), one.vat_percent) for one in kept]


IBAN = "CH93 0076 2011 6238 5295 7"


def client(billing: Billing, rules: InvoicingRules = DEFAULT_RULES) -> TestClient:
    api = build_api(billing.engine, rules, TOKEN, billing.clock, list, list)
    return TestClient(api, headers={"Authorization": f"Bearer {TOKEN}"})


def issue(billing: Billing) -> list[str]:
    return issue_and_update_gauges(billing.engine, DEFAULT_RULES, billing.clock)


def blocked(http: TestClient) -> list[tuple[str, int, str | None]]:
    return [
        (one["reason"], one["invoices"], one["account"]) for one in http.get("/overview").json()["blocked"]
    ]


QR_IBAN, DAY = "CH4431999123000889012", date(2026, 12, 23)


def seller(**other):
    return Seller.model_validate(yaml.safe_load(SELLER) | other)
