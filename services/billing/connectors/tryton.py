"""Tryton: a credit becomes a negative line on the customer's next draft invoice.

Accounts have the codes of Tryton's parties. The line gets the revenue account and the taxes of what the
customer was last invoiced before the date of the service, and that date, so that Tryton applies the rate of
VAT that was charged then.
"""

from __future__ import annotations

from datetime import date
from decimal import Decimal
from typing import Any

import requests
from pydantic import Field, SecretStr
from pydantic_settings import SettingsConfigDict

from services.billing.connectors.connector import (
    CreditLine,
    CreditWaits,
    PlacedCredit,
    SystemFailed,
    SystemUnreachable,
)
from shared.money import Amount
from shared.settings import Settings

_TIMEOUT_S = 30
_LINE = "account.invoice.line"
_ISSUED = ("posted", "paid")


class TrytonSettings(Settings):
    model_config = SettingsConfigDict(env_prefix="GARANT_BILLING_TRYTON_", extra="ignore")

    url: str = Field(default="", min_length=1, validate_default=True)
    """The server and its database, like https://tryton.example.com/accounting."""
    user: str = "garant"
    password: SecretStr = Field(default=SecretStr(""), min_length=1, validate_default=True)


class TrytonConnector:
    """See `Connector`."""

    name = "tryton"

    def __init__(self, settings: TrytonSettings) -> None:
        self._url = f"{settings.url.rstrip('/')}/rpc/"
        self._session = requests.Session()
        self._session.auth = (settings.user, settings.password.get_secret_value())

    def find(self, credit: CreditLine) -> list[PlacedCredit]:
        fields = ["amount", "invoice.state", "invoice.number"]
        of_credit = [["note", "=", credit.reference], ["invoice.state", "!=", "cancelled"]]
        return [
            PlacedCredit(
                str(line["id"]),
                Amount(-_hundredths(line["amount"])),
                line["invoice."]["number"] if line["invoice."]["state"] in _ISSUED else None,
            )
            for line in self._search(_LINE, of_credit, fields)
        ]

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None) -> None:
        if placed is not None:
            (line,) = self._search(_LINE, [["id", "=", int(placed.id)]], ["invoice"])
            self._change_line(credit, int(placed.id), line["invoice"])
            return
        draft = self._search(
            "account.invoice",
            [*_invoices_of(credit), ["state", "=", "draft"], ["untaxed_amount", ">", _decimal(0)]],
            ["id"],
            limit=1,
            order=[["invoice_date", "ASC"], ["id", "ASC"]],
        )
        for invoice in draft:
            amount = min(credit.amount, sum(self._amounts(invoice["id"])))
            if amount > 0:
                self._write_invoice(invoice["id"], ["create", [self._new_line(credit, amount)]])

    def _change_line(self, credit: CreditLine, line: int, invoice: int) -> None:
        """Deducts the new amount, or as much as the invoice has room for, and removes the line for 0. A
        credit note has no other lines, and needs no room."""
        others = self._amounts(invoice, line)
        amount = min(credit.amount, sum(others)) if others else credit.amount
        if amount <= 0:
            self._write_invoice(invoice, ["delete", [line]])
        else:
            self._write_invoice(
                invoice, ["write", [line], {"unit_price": _decimal(amount), "description": credit.text}]
            )

    def issue_credit_note(self, credit: CreditLine) -> None:
        """Creates the credit note as a draft: posting it is the business of whoever does the bookkeeping."""
        like = self._last_line(credit)
        (invoice,) = self._search(
            "account.invoice",
            [["id", "=", like["invoice"]]],
            ["company", "party", "invoice_address", "journal", "account", "currency", "payment_term"],
        )
        values = {name: value for name, value in invoice.items() if name != "id"}
        lines = [["create", [self._new_line(credit, credit.amount)]]]
        self._call("model.account.invoice.create", [{**values, "type": "out", "lines": lines}])

    def _new_line(self, credit: CreditLine, amount: int) -> dict[str, Any]:
        like = self._last_line(credit)
        return {
            "type": "line",
            "company": like["company"],
            "currency": like["currency"],
            "account": like["account"],
            "taxes": [["add", like["taxes"]]],
            "taxes_date": _encode_date(credit.service_date),
            "quantity": -1,
            "unit_price": _decimal(amount),
            "description": credit.text,
            "note": credit.reference,
        }

    def _last_line(self, credit: CreditLine) -> dict[str, Any]:
        """What the customer was last invoiced before the service date; else the first thing after it."""
        of_customer = [
            *((f"invoice.{name}", operator, value) for name, operator, value in _invoices_of(credit)),
            ["type", "=", "line"],
            ["quantity", ">", 0],
        ]
        fields = ["account", "taxes", "company", "currency", "invoice"]
        day = _encode_date(credit.service_date)
        for when, order in (([["invoice.invoice_date", "<=", day]], "DESC"), ([], "ASC")):
            by_date = [["invoice.invoice_date", order], ["id", order]]
            if found := self._search(_LINE, [*of_customer, *when], fields, limit=1, order=by_date):
                return found[0]
        raise CreditWaits(
            f"Tryton has no invoice of {credit.account} in {credit.currency} to learn taxes from"
        )

    def _amounts(self, invoice: int, without_line: int | None = None) -> list[int]:
        """The amounts (hundredths) of an invoice's lines, without one of them."""
        lines = self._search(_LINE, [["invoice", "=", invoice], ["type", "=", "line"]], ["amount"])
        return [_hundredths(line["amount"]) for line in lines if line["id"] != without_line]

    def _write_invoice(self, invoice: int, change: list[Any]) -> None:
        """Changes the lines of an invoice through it, so that Tryton computes its taxes anew."""
        self._call("model.account.invoice.write", [invoice], {"lines": [change]})

    def _search(
        self,
        model: str,
        domain: list[Any],
        fields: list[str],
        limit: int | None = None,
        order: list[Any] | None = None,
    ) -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = self._call(
            f"model.{model}.search_read", domain, 0, limit, order, fields
        )
        return found

    def _call(self, method: str, *arguments: Any) -> Any:
        body: Any = {"id": 0, "method": method, "params": [*arguments, {}]}
        try:
            response = self._session.post(self._url, json=body, timeout=_TIMEOUT_S)
            answer = response.json() if response.ok else None
        except requests.RequestException as error:
            raise SystemUnreachable(f"Tryton does not answer ({type(error).__name__})") from error
        if response.status_code in (401, 403):
            raise SystemUnreachable("Tryton refuses GARANT_BILLING_TRYTON_USER or its password")
        if answer is None:
            failure = SystemFailed if response.status_code >= 500 else SystemUnreachable
            raise failure(f"Tryton has a problem: it answered {response.status_code}")
        if "error" in answer:
            reason = " ".join(str(part) for part in answer["error"][:2] if part)
            raise CreditWaits(f"Tryton refuses it: {reason[:500]}")
        return answer["result"]


def _invoices_of(credit: CreditLine) -> list[Any]:
    """The condition for the customer's invoices in the credit's currency."""
    return [
        ["type", "=", "out"],
        ["party.code", "=", credit.account],
        ["currency.code", "=", credit.currency],
    ]


def _decimal(hundredths: int) -> dict[str, str]:
    return {"__class__": "Decimal", "decimal": str(Decimal(hundredths) / 100)}


def _hundredths(value: Any) -> int:
    """The amount in a response, which is a Decimal in JSON."""
    return int(Decimal(value["decimal"]) * 100)


def _encode_date(day: date) -> dict[str, Any]:
    return {"__class__": "date", "year": day.year, "month": day.month, "day": day.day}
