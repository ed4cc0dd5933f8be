"""What a bookkeeper does in Tryton, over its API."""

from __future__ import annotations

import itertools
from datetime import date
from decimal import Decimal
from typing import Any

from services.billing.transfers.connectors.tryton.client import TrytonClient, encode_amount, encode_date
from services.billing.transfers.connectors.tryton.connector import TrytonSettings

_CODES = itertools.count(100)


class Books:
    """The administrator's session in the database of `tryton_data.py`."""

    def __init__(self, settings: TrytonSettings) -> None:
        self.client = TrytonClient(settings.url, "admin", settings.password.get_secret_value())
        (self.first, *_) = self.client.search(
            "account.invoice", [], ["company", "journal", "account", "lines"], [["id", "ASC"]]
        )
        self.revenue = self.read("account.invoice.line", self.first["lines"][0], "account")

    def call(self, method: str, *arguments: Any) -> Any:
        return self.client.call(
            f"model.{method}", *arguments, company=self.first["company"], _skip_warnings=True
        )

    def create(self, model: str, **values: Any) -> int:
        return self.call(f"{model}.create", [values])[0]

    def read(self, model: str, record: int, field: str) -> Any:
        return self.client.search(model, [["id", "=", record]], [field])[0][field]

    def find(self, model: str, **values: Any) -> list[int]:
        domain = [[name, "=", value] for name, value in values.items()]
        return [one["id"] for one in self.client.search(model, domain, ["id"], [["id", "ASC"]])]

    def add_product(self, code: str) -> dict[str, int]:
        """Returns what a line needs to have it."""
        (unit,) = self.find("product.uom", symbol="u")
        taxes = [["add", self.find("account.tax", name="VAT")]]
        category = self.create(
            "product.category", name=code, accounting=True, account_revenue=self.revenue, customer_taxes=taxes
        )
        template = self.create(
            "product.template", name=code, type="service", default_uom=unit, account_category=category
        )
        return {"product": self.create("product.product", template=template, suffix_code=code), "unit": unit}


class Customer:
    """A new party."""

    def __init__(self, books: Books) -> None:
        self.books, self.code = books, f"A-{next(_CODES)}"
        self.party = books.create("party.party", name="Muster AG", code=self.code)
        self.address = books.create("party.address", party=self.party, city="Bern")

    def draft(self, day: str, *lines: dict[str, Any], currency: str = "CHF", **values: Any) -> int:
        """A line has a `price` in hundredths, maybe the name of a `tax`, and other fields of Tryton's."""
        books = self.books
        common = {
            "company": books.first["company"],
            "currency": books.find("currency.currency", code=currency)[0],
        }

        def to_line(price: int, tax: str | None = "VAT", **more: Any) -> dict[str, Any]:
            taxes = [["add", books.find("account.tax", name=tax) if tax else []]]
            line = {"quantity": 1, "unit_price": encode_amount(price), "account": books.revenue}
            return {**common, **line, "taxes": taxes, **more}

        return books.create(
            "account.invoice",
            **common,
            type="out",
            party=self.party,
            invoice_address=self.address,
            journal=books.first["journal"],
            account=books.first["account"],
            invoice_date=encode_date(date.fromisoformat(day)),
            lines=[["create", [to_line(**one) for one in lines]]],
            **values,
        )

    def post(self, invoice: int) -> int:
        self.books.call("account.invoice.post", [invoice])
        return invoice

    def drafts(self) -> list[int]:
        return self.books.find("account.invoice", party=self.party, state="draft")

    def totals(self, invoice: int) -> tuple[Decimal, ...]:
        """Net and tax."""
        fields = ("untaxed_amount", "tax_amount")
        return tuple(Decimal(self.books.read("account.invoice", invoice, one)["decimal"]) for one in fields)
