"""Billing with a seller and support behind their real APIs, and a list of targets, for tests of imports."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from click.testing import Result
from fastapi import FastAPI
from sqlalchemy import Engine

from garant.client import BILLING, STATUS, SUPPORT
from garant.client.support.profile import Brand
from garant.time import DAY
from services.billing.api import build_api
from services.billing.app import issue_and_update_gauges
from services.billing.customers.parties import InvoicingRules
from services.billing.invoices.store import Invoice, read_invoice
from services.billing.tables import BRANDS
from services.support.api import build_api as build_support_api
from services.support.settings import SupportSettings
from shared.imports.customers.customer_names import generate_id
from shared.imports.customers.mapping import SheetColumns
from shared.imports.customers.report import Report
from shared.imports.customers.run_import import ImportChoices, Services, apply_import, preview_import
from shared.imports.customers.sheet import SheetOptions, read_mapped_sheet
from shared.terms.plan_names import fetch_plans
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, run, serve_api
from tests.kit.plans import with_plans
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import Billing
from tests.services.billing.kit.seller import rules_with_seller
from tests.services.support.kit.basics import support_database

SERVICES = Services(BILLING, SUPPORT, STATUS)
TARGETS = {"shop": "Online store", "api": "API", "db-1": "Database", "db-2": "Database"}
SOLD = "subscription,account,price,term,starts_on"
ADDRESS = "name,postal_code,town,email"
MUSTER = "Muster AG,8000,Zürich,billing@muster.example"
ANSWERS = ImportChoices(default_currency="CHF", confirmed=["no-targets"])
"""The answers that most tests take for granted. `Vendor.run_unanswered` gives none."""


def _read(lines):
    columns = SheetColumns("\n".join(lines).encode(), lambda: bool(fetch_plans(BILLING)))
    return read_mapped_sheet(columns, SheetOptions())


class Vendor:
    """An installation on 15 January 2026."""

    def __init__(self, billing: Billing, support: Engine, rules: InvoicingRules, folder: Path) -> None:
        self.billing, self.support, self.rules, self._folder = billing, support, rules, folder

    def preview(self, *lines: str, choices=ANSWERS, **options) -> Report:
        return preview_import(_read(lines), SERVICES, choices=choices, **options)

    def apply(self, *lines: str, services: Services = SERVICES, choices=ANSWERS, **options) -> Report:
        return apply_import(_read(lines), services, choices=choices, **options)

    def run(self, data: str | bytes, *options: str) -> Result:
        return self.run_unanswered(data, "--currency", "CHF", "--confirm", "no-targets", *options)

    def run_unanswered(self, data: str | bytes, *options: str) -> Result:
        file = self._folder / "customers"
        file.write_bytes(data if isinstance(data, bytes) else data.encode())
        return run("subscription import", str(file), *options)

    def issue_due(self, days_later: int = 1) -> list[Invoice]:
        """Lets time pass, and the invoice run issue all that it will. Returns the invoices."""
        billing, numbers = self.billing, []
        billing.clock.now += days_later * DAY
        while issued := issue_and_update_gauges(billing.engine, self.rules, billing.clock):
            numbers += issued
        notes = {one["number"] for one in BILLING.get("/credit-notes")}
        return [billing.read(read_invoice, number) for number in numbers if number not in notes]


def reach_support() -> PeerClient:
    return PeerClient(SUPPORT.url, lambda: TOKEN, "GARANT_BILLING_SUPPORT")


def build_status() -> FastAPI:
    """A made-up status service that has the `TARGETS`."""
    status = FastAPI()
    status.get("/removed-targets")(lambda: {"legacy": "Old server"})
    status.get("/measuring")(lambda: dict.fromkeys(TARGETS, "measured"))
    status.get("/targets")(
        lambda: [
            *(
                {"target": id, "name": name, "source": "console", "components": [id]}
                for id, name in TARGETS.items()
            ),
        ]
    )
    return status


@contextmanager
def open_vendor(billing: Billing, kind: str, folder: Path) -> Iterator[Vendor]:
    rules, status = rules_with_seller(folder), build_status()
    with (
        support_database(kind, folder) as support,
        serve_api(build_support_api(support, SupportSettings(), TOKEN, billing.clock, list, list), "support"),
        serve_api(
            build_api(billing.engine, rules, TOKEN, billing.clock, list, list, support=reach_support()),
            "billing",
        ),
        serve_api(status, "status"),
    ):
        yield Vendor(billing, support, rules, folder)


def id_of(name: str) -> str:
    """The ID that this installation generates for a new customer."""
    return generate_id(name, BILLING.get("/import-settings")["id_key"])


def codes(report: Report) -> list[list[str]]:
    """The codes of each row's problems and warnings."""
    return [[one.code for one in (*row.problems, *row.warnings)] for row in report.rows]


SHEETS = Path(__file__).parents[1] / "imports" / "sheets"


def read(text, zone="Europe/Zurich", **options):
    return read_mapped_sheet(SheetColumns(text.encode(), lambda: True), SheetOptions(zone, **options))


def stored(*fields):
    return {one["subscription"]: tuple(map(one.get, fields)) for one in BILLING.get_all("/subscriptions")}


NAMED = "Company,Price,Billing period,Start date"


def address(account, *fields):
    return tuple(map(BILLING.get(f"/customers/{account}").get, fields))


BRITISH = (SHEETS / "british-list.csv").read_text(encoding="utf-8")


def settle_in_britain(vendor):
    store_terms(vendor.billing.engine, with_plans("Gold", "Custom SLA for acme"))
    BRANDS.save(vendor.billing.engine, Brand(country="GB", currency="GBP"))
