"""Puts credits on Tryton's invoices."""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from pydantic import Field, SecretStr
from pydantic_settings import SettingsConfigDict

from garant.money import Amount
from services.billing.transfers.connectors.connector import CreditLine, CreditWaits, PlacedCredit
from services.billing.transfers.connectors.tryton.charge import (
    LINE,
    Charge,
    booking_date,
    find_charge,
    line_amount,
)
from services.billing.transfers.connectors.tryton.client import (
    Record,
    TrytonClient,
    decode_amount,
    encode_amount,
    encode_date,
    encode_instant,
)
from shared.settings import Settings

INVOICE = "account.invoice"
_ISSUED = ("posted", "paid")
_UNISSUED = ("draft", "validated")
_INVOICE_FIELDS = ["state", "company", "invoice_date", "accounting_date", "reference", "_timestamp"]
_OF_CREDIT_NOTE = ["company", "party", "invoice_address", "journal", "account", "currency", "payment_term"]


class TrytonSettings(Settings):
    model_config = SettingsConfigDict(env_prefix="GARANT_BILLING_TRYTON_", extra="ignore")

    url: str = Field(default="", min_length=1, validate_default=True)
    """The server and its database, like https://tryton.example.com/accounting."""
    user: str = "garant"
    password: SecretStr = Field(default=SecretStr(""), min_length=1, validate_default=True)
    products: str = ""
    """The codes of the products with which subscriptions are charged, with commas between them."""

    def product_codes(self) -> list[str]:
        return [code.strip() for code in self.products.split(",") if code.strip()]


class TrytonConnector:
    """The `Connector` to Tryton. It also implements `WatchesInvoices`."""

    name = "tryton"

    def __init__(self, settings: TrytonSettings) -> None:
        self._client = TrytonClient(settings.url, settings.user, settings.password.get_secret_value())
        self._products = settings.product_codes()
        # These fields only decide when to check again, so losing them in a restart is harmless.
        self._unissued: set[tuple[str, int, str, str]] = set()
        self._newest_invoice = 0
        self._party_codes: dict[str, str] = {}

    def list_changed(self, accounts: Collection[str]) -> set[str]:
        """Returns the accounts whose invoices have changed since the last call: an invoice was created, or a
        draft invoice was edited, posted or deleted. It makes one request."""
        codes = {account: self._party_codes.get(account, account) for account in accounts}
        is_news = ["OR", ["state", "in", _UNISSUED], ["id", ">", self._newest_invoice]]
        domain = [["type", "=", "out"], ["party.code", "in", list(codes.values())], is_news]
        invoices = self._client.search(INVOICE, domain, ["state", "party.code", "_timestamp"])
        seen = {(one["party."]["code"], one["id"], one["_timestamp"], one["state"]) for one in invoices}
        changed = {code for code, *_ in self._unissued ^ seen}
        self._unissued = {one for one in seen if one[-1] in _UNISSUED}
        self._newest_invoice = max([self._newest_invoice, *(one["id"] for one in invoices)])
        return {account for account, code in codes.items() if code in changed}

    def find(self, credit: CreditLine) -> list[PlacedCredit]:
        fields = ["quantity", "unit_price", "amount", "origin", "invoice.state", "invoice.number"]
        fields += ["invoice.invoice_date", "invoice.accounting_date"]
        of_credit = [["note", "=", credit.reference], ["invoice.state", "!=", "cancelled"]]
        return [self._to_placed(line) for line in self._client.search(LINE, of_credit, fields)]

    def _to_placed(self, line: Record) -> PlacedCredit:
        # Tryton rounds `amount` to the currency's precision. Use the unit price, which keeps the hundredths,
        # or a fraction of a yen would stay open for ever.
        exact = line_amount(line)
        amount = Amount(-int(exact if exact % 1 == 0 else decode_amount(line["amount"])))
        if (invoice := line["invoice."])["state"] in _ISSUED:
            day = invoice["invoice_date"] and booking_date(invoice)
            return PlacedCredit(str(line["id"]), amount, invoice["number"], document_date=day)
        if (missed := self._read_missed(line)) is None:
            return PlacedCredit(str(line["id"]), amount)
        problem = (
            f"invoice {missed['number']} was posted without this credit; post the draft credit note for it "
            "in Tryton"
        )
        return PlacedCredit(str(line["id"]), amount, problem=problem)

    def put_on_next_invoice(self, credit: CreditLine, placed: PlacedCredit | None) -> None:
        if placed is not None:
            self._change_line(credit, placed)
            return
        party = self._find_party(credit.account)
        invoices = self._list_invoices(party, credit)
        charge = find_charge(self._client, credit, invoices, self._products)
        invoices = [one for one in invoices if one["company"] == charge.company]
        for draft in (one for one in invoices if one["state"] == "draft"):
            if (amount := min(credit.amount, _sum_amounts(self._list_lines(draft["id"])))) > 0:
                self._write_lines(draft, ["create", [_new_line(credit, charge, amount)]])
                return
        for missed in self._list_posted_since(credit, invoices):
            lines = self._list_lines(missed["id"])
            if (amount := min(credit.amount, self._left_to_credit(lines))) > 0:
                origin = {"origin": f"{LINE},{lines[0]['id']}"}
                self._create_credit_note(missed["id"], _new_line(credit, charge, amount) | origin)
                return
        if not party["active"]:
            raise CreditWaits(
                f"the party {party['code']} is inactive in Tryton, so no invoice follows; activate it, or "
                f"cancel {credit.subscription} here, and the credit becomes a credit note"
            )

    def issue_credit_note(self, credit: CreditLine) -> None:
        """Creates the credit note as a draft, and leaves it to the bookkeeper to post it."""
        invoices = self._list_invoices(self._find_party(credit.account), credit)
        charge = find_charge(self._client, credit, invoices, self._products)
        self._create_credit_note(charge.invoice, _new_line(credit, charge, credit.amount))

    def _change_line(self, credit: CreditLine, placed: PlacedCredit) -> None:
        """Updates the credit's invoice line in Tryton, or removes the line if the amount is 0. The amount is
        capped at what the invoice charges. The credit note at a subscription's end is not capped, because it
        charges nothing."""
        line_id = int(placed.id)
        lines = self._client.search(LINE, [["id", "=", line_id]], ["invoice", "origin", "description"])
        if not lines:
            return  # somebody deleted it a moment ago
        (line,) = lines
        (invoice,) = self._client.search(INVOICE, [["id", "=", line["invoice"]]], _INVOICE_FIELDS)
        others = [one for one in self._list_lines(invoice["id"]) if one["id"] != line_id]
        amount: int = credit.amount
        if any(line_amount(one) > 0 for one in others):
            amount = min(amount, _sum_amounts(others))
        elif (missed := self._read_missed(line)) is not None:
            amount = min(amount, self._left_to_credit(self._list_lines(missed["id"])) + placed.amount)
        if invoice["state"] in _ISSUED:
            return
        if (amount, credit.text) == (placed.amount, line["description"]):
            # Raise the problem here, as billing reports it only if the line has the whole credit.
            if placed.problem:
                raise CreditWaits(placed.problem)
            return
        if invoice["state"] != "draft":  # Tryton would change the line, and leave the taxes as they are
            raise CreditWaits(
                f"the credit has changed, but its invoice of {credit.account} is {invoice['state']} in "
                "Tryton; set it back to draft, or post it, and a later invoice has the difference"
            )
        if amount > 0:
            values = {"quantity": -1, "unit_price": encode_amount(amount), "description": credit.text}
            self._write_lines(invoice, ["write", [line_id], values])
        else:
            self._write_lines(invoice, ["delete", [line_id]])

    def _find_party(self, account: str) -> Record:
        """Returns the account's party (customer) in Tryton. If it was merged, returns the surviving party."""
        fields = ["code", "active", "replaced_by"]
        found = self._client.search("party.party", [["code", "=", account]], fields)
        if not found:
            raise CreditWaits(
                f"Tryton has no party with the code {account}; give the customer's party this code there, "
                "or settle the credit by hand and start the subscription anew under the party's code"
            )
        party, passed = found[0], set()
        while party["replaced_by"] is not None and party["id"] not in passed:
            passed.add(party["id"])
            (party,) = self._client.search("party.party", [["id", "=", party["replaced_by"]]], fields)
        self._party_codes[account] = party["code"]
        return party

    def _list_invoices(self, party: Record, credit: CreditLine) -> list[Record]:
        """The customer's invoices and credit notes in the credit's currency, the earliest first."""
        domain = [
            ["type", "=", "out"],
            ["party", "=", party["id"]],
            ["currency.code", "=", credit.currency],
            ["state", "!=", "cancelled"],
        ]
        return self._client.search(INVOICE, domain, _INVOICE_FIELDS, [["invoice_date", "ASC"], ["id", "ASC"]])

    def _list_posted_since(self, credit: CreditLine, invoices: list[Record]) -> list[Record]:
        """Returns the `invoices` that missed the credit: they were posted after `credit.waiting_since`.
        Posting creates an invoice's `move`, so the move's creation time is the time of posting."""
        if credit.waiting_since is None:
            return []
        issued = [one["id"] for one in invoices if one["state"] in _ISSUED]
        domain = [["id", "in", issued], ["move.create_date", ">=", encode_instant(credit.waiting_since)]]
        return self._client.search(INVOICE, domain, ["id"], [["id", "ASC"]])

    def _read_missed(self, line: Record) -> Record | None:
        """If `line` is on a credit note for an invoice that missed the credit, returns that invoice."""
        model, _, origin = (line["origin"] or "").partition(",")
        if model != LINE:
            return None
        return next(iter(self._client.search(INVOICE, [["lines", "in", [int(origin)]]], ["number"])), None)

    def _list_lines(self, invoice: int) -> list[Record]:
        domain = [["invoice", "=", invoice], ["type", "=", "line"]]
        return self._client.search(LINE, domain, ["quantity", "unit_price", "amount"])

    def _left_to_credit(self, lines: list[Record]) -> int:
        """Returns the total of an invoice's `lines` in hundredths, minus the credit notes against them."""
        origins = [f"{LINE},{one['id']}" for one in lines]
        domain = [["origin", "in", origins], ["type", "=", "line"], ["invoice.state", "!=", "cancelled"]]
        return _sum_amounts([*lines, *self._client.search(LINE, domain, ["amount"])])

    def _write_lines(self, invoice: Record, change: list[Any]) -> None:
        """Changes a draft's lines through the invoice, so that Tryton recomputes its taxes. `_timestamp` is
        an optimistic lock: Tryton refuses if the draft was changed, validated or posted since we read it."""
        self._client.call(
            f"model.{INVOICE}.write",
            [invoice["id"]],
            {"lines": [change]},
            company=invoice["company"],
            _timestamp={f"{INVOICE},{invoice['id']}": invoice["_timestamp"]},
        )

    def _create_credit_note(self, invoice: int, line: Record) -> None:
        (like,) = self._client.search(INVOICE, [["id", "=", invoice]], _OF_CREDIT_NOTE)
        values = {name: like[name] for name in _OF_CREDIT_NOTE} | {
            "type": "out",
            "lines": [["create", [line]]],
        }
        created = self._client.call(f"model.{INVOICE}.create", [values], company=like["company"])
        # Tryton 6.0 computes the taxes only when an invoice is changed.
        self._client.call(
            f"model.{INVOICE}.write", created, {"party": like["party"]}, company=like["company"]
        )


def _new_line(credit: CreditLine, charge: Charge, amount: int) -> Record:
    return {
        "type": "line",
        "company": charge.company,
        "currency": charge.currency,
        "account": charge.account,
        "taxes": [["add", charge.taxes]],
        "taxes_date": encode_date(charge.taxes_date),
        "quantity": -1,
        "unit_price": encode_amount(amount),
        "description": credit.text,
        "note": credit.reference,
    }


def _sum_amounts(lines: list[Record]) -> int:
    return int(sum(decode_amount(line["amount"]) for line in lines))
