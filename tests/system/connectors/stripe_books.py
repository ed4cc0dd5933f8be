"""What an account at Stripe does with invoice items, invoices and credit notes, by Stripe's documents: the
descriptions in its API, and its pages on currencies, tax rates, credit notes and the customer's balance.

Amounts are in Stripe's units. There is one customer's balance for each currency, above zero where the
customer has credit.
"""

from collections import Counter
from fractions import Fraction
from itertools import count
from math import floor

MONTH_S = 30 * 86_400
DIVISIBLE_BY = {"isk": 100, "ugx": 100, "kwd": 10, "bhd": 10}
STRIPE_TAX = {None: "txr_auto_preset", "txcd_saas": "txr_auto_saas"}
"""The rate that Stripe Tax finds for a tax code."""


class Refusal(Exception):
    def __init__(self, message, status=400, **more):
        self.status, self.error = status, {"type": "invalid_request_error", "message": message, **more}


def rounded(exact):
    return floor(abs(exact) + Fraction(1, 2)) * (1 if exact > 0 else -1)


class StripeBooks:
    """`stored` has the objects by kind and id, the oldest first. `now` returns the Unix time."""

    def __init__(self):
        kinds = ("invoices", "invoiceitems", "credit_notes", "tax_rates", "products", "refunds")
        self.stored = {kind: {} for kind in (*kinds, "invoice_payments")}
        self.balances, self.deleted, self.numbers = Counter(), set(), count(1)
        self.now = lambda: 1_700_000_000
        for id, percentage in (
            ("txr_77", 7.7),
            ("txr_81", 8.1),
            ("txr_auto_preset", 10),
            ("txr_auto_saas", 20),
        ):
            self.add_rate(id, percentage)
        self.stored["products"]["prod_1"] = {"id": "prod_1", "object": "product", "tax_code": "txcd_saas"}
        self.stored["products"]["prod_1"] |= {"name": "Service", "active": True, "metadata": {}}

    def add_rate(self, id, percentage, inclusive=False, country=None):
        rate = {"percentage": percentage, "inclusive": inclusive, "country": country, "active": True}
        self.stored["tax_rates"][id] = {"id": id, "object": "tax_rate", **rate}

    def _rates(self, ids):
        return [self.stored["tax_rates"][id] for id in ids]

    def _usable_rates(self, ids):
        if not all(self.stored["tax_rates"].get(id, {}).get("active") for id in ids):
            raise Refusal("no such tax rate, or it is archived")
        return self._rates(ids)

    def issue_invoice(self, number, fee=100_00, **details):
        """Does what Stripe does when a term begins, and an hour later."""
        return self.finalize(self.draft_invoice(number, fee, **details))

    def draft_invoice(
        self,
        number,
        fee=100_00,
        *,
        customer="A-1",
        subscription="sub_1",
        currency="chf",
        rates=(),
        default_rates=(),
        stripe_tax=False,
        inclusive=False,
        discount=0,
        exempt=False,
        country="CH",
        term_s=MONTH_S,
    ):
        """`rates` are those of the subscription's item, and `discount` is a percentage. Only the invoice of a
        subscription collects pending items."""
        now, id = self.now(), f"in_{number}"
        line = {
            "id": f"il_{number}",
            "object": "line_item",
            "amount": fee,
            "discount": Fraction(discount, 100),
            "tax_rates": self._rates(rates),
            "tax_code": "txcd_saas",
            "tax_behavior": "inclusive" if inclusive else "exclusive",
            "parent": {"type": "subscription_item_details" if subscription else "invoice_item_details"},
            "period": {"start": now, "end": now + term_s},
            "pricing": {"price_details": {"product": "prod_1"}},
        }
        invoice = self.stored["invoices"][id] = {
            "id": id,
            "object": "invoice",
            "status": "draft",
            "number": None,
            "created": now,
            "customer": customer,
            "currency": currency,
            "parent": subscription and {"subscription_details": {"subscription": subscription}},
            "automatically_finalizes_at": now + 3600,
            "automatic_tax": {"enabled": stripe_tax},
            "default_tax_rates": self._rates(default_rates),
            "customer_address": {"country": country},
            "customer_tax_exempt": "reverse" if exempt else "none",
            "lines": {"data": [line]},
            "amount_paid": 0,
            "amount_paid_off_stripe": 0,
            "pre_payment_credit_notes_amount": 0,
            "post_payment_credit_notes_amount": 0,
        }
        for item in self.stored["invoiceitems"].values():
            is_ours = (item["customer"], item["currency"]) == (customer, currency)
            if subscription and is_ours and item.get("subscription") in (None, subscription):
                item["invoice"] = item["invoice"] or invoice
        return self._add_up(invoice)

    def _add_up(self, invoice):
        items = [one for one in self.stored["invoiceitems"].values() if one["invoice"] is invoice]
        lines = [{**one, "invoice": invoice["id"], "object": "line_item"} for one in items]
        lines += [one for one in invoice["lines"]["data"] if "parent" in one]
        sums = [self._tax_line(invoice, line, invoice["default_tax_rates"]) for line in lines]
        invoice["lines"] = {"data": lines}
        invoice["subtotal"] = sum(one["amount"] for one in lines)
        invoice["total_excluding_tax"], invoice["total"] = map(sum, zip(*sums, strict=True))
        invoice["total_taxes"] = [tax for line in lines for tax in line["taxes"]]
        return invoice

    def _tax_line(self, invoice, line, default_rates):
        """Gives a line its taxes, and returns what it comes to without and with them."""
        rates = line.get("tax_rates") or default_rates
        if invoice["automatic_tax"]["enabled"]:
            assert not line.get("tax_rates"), "Stripe Tax allows no tax rates"
            assert line.get("tax_behavior"), "Stripe Tax needs tax_behavior, unless the account has a default"
            (rate,) = self._rates([STRIPE_TAX[line.get("tax_code")]])
            rates = [{**rate, "inclusive": line["tax_behavior"] == "inclusive"}]
        shares = [Fraction(str(one["percentage"])) / 100 for one in rates]
        included = sum(share for share, one in zip(shares, rates, strict=True) if one["inclusive"])
        net = Fraction(line["amount"]) * (1 - line.get("discount", 0)) / (1 + included)
        line["taxes"] = [
            {
                "amount": rounded(net * share) if invoice["customer_tax_exempt"] == "none" else 0,
                "tax_behavior": "inclusive" if one["inclusive"] else "exclusive",
                "tax_rate_details": {"tax_rate": one["id"]},
                "taxable_amount": rounded(net),
            }
            for share, one in zip(shares, rates, strict=True)
        ]
        return rounded(net), rounded(net) + sum(one["amount"] for one in line["taxes"])

    def finalize(self, invoice):
        """The balance pays what it can, and a total below zero goes into it."""
        self._add_up(invoice)
        of = invoice["customer"], invoice["currency"]
        used = min(self.balances[of], invoice["total"])
        self.balances[of] -= used
        due = invoice["total"] - used
        invoice |= {"number": invoice["id"].removeprefix("in_"), "automatically_finalizes_at": None}
        invoice |= {"status": "open" if due else "paid", "amount_remaining": due}
        invoice["status_transitions"] = {"finalized_at": self.now()}
        return invoice

    def pay(self, invoice, off_stripe=False, by="payment_intent"):
        paid = invoice["amount_remaining"]
        invoice |= {"status": "paid", "amount_remaining": 0, "amount_paid": paid}
        invoice["amount_paid_off_stripe"] = paid if off_stripe else 0
        id, by = invoice["id"], "payment_record" if off_stripe else by
        self.stored["invoice_payments"][id] = {
            "id": f"inpay_{id}",
            "object": "invoice_payment",
            "invoice": id,
            "status": "paid",
            "amount_paid": paid,
            "payment": {"type": by, by: f"pay_{id}"},
        }
        return invoice

    def refund(self, invoice, amount, status="succeeded", number=None):
        """Refunds some of an invoice's payment, which the invoice itself does not show."""
        if self._refunded(invoice) + amount > invoice["amount_paid"] - invoice["amount_paid_off_stripe"]:
            raise Refusal("more than is left of the charge")
        id = f"re_{number or next(self.numbers)}"
        of = {self.stored["invoice_payments"][invoice["id"]]["payment"]["type"]: f"pay_{invoice['id']}"}
        self.stored["refunds"][id] = {"id": id, "object": "refund", "amount": amount, "status": status, **of}
        return id

    def _refunded(self, invoice, without=()):
        return sum(
            one["amount"]
            for id, one in self.stored["refunds"].items()
            if f"pay_{invoice['id']}" in one.values() and id not in without
            if one["status"] not in ("failed", "canceled")
        )

    def write_item(self, id, sent):
        item = self.stored["invoiceitems"].get(id) or {"id": f"ii_{next(self.numbers)}", "invoice": None}
        invoice = self.stored["invoices"].get(sent.pop("invoice", None)) or item["invoice"]
        if invoice and invoice["status"] != "draft":
            raise Refusal("the invoice is no longer a draft")
        if "tax_behavior" in sent and item.get("tax_behavior", sent["tax_behavior"]) != sent["tax_behavior"]:
            raise Refusal("tax_behavior cannot be changed")
        if "discountable" in sent:
            sent["discountable"] = sent["discountable"].lower() == "true"
        if "period" in sent:
            sent["period"] = {name: int(at) for name, at in sent["period"].items()}
        if "tax_rates" in sent:
            sent["tax_rates"] = self._usable_rates((sent["tax_rates"] or {}).values())
        item = {**item, **sent, "object": "invoiceitem", "amount": int(sent["amount"]), "invoice": invoice}
        if item["amount"] % DIVISIBLE_BY.get(item["currency"], 1):
            raise Refusal("invalid amount")
        self.stored["invoiceitems"][item["id"]] = item
        return item

    def preview_credit_note(self, sent):
        invoice, (line,) = self.stored["invoices"][sent["invoice"]], sent["lines"].values()
        if line["type"] == "custom_line_item":
            if invoice["automatic_tax"]["enabled"]:
                raise Refusal("custom_line_item is not valid with automatic_tax")
            rates = self._usable_rates(line.get("tax_rates", {}).values())
            line = {"amount": int(line["unit_amount"]), "tax_rates": rates}
        else:
            (of,) = [one for one in invoice["lines"]["data"] if one["id"] == line["invoice_line_item"]]
            line = {**of, "amount": int(line["amount"]), "tax_behavior": "exclusive"}
            if line["amount"] > of["amount"]:
                raise Refusal("more than the line's amount")
        net, total = self._tax_line(invoice, line, [])
        credited = invoice["pre_payment_credit_notes_amount"] + invoice["post_payment_credit_notes_amount"]
        linked = [one["refund"] for note in self.stored["credit_notes"].values() for one in note["refunds"]]
        credited += self._refunded(invoice, without=linked)
        if invoice["status"] not in ("open", "paid") or credited + total > invoice["total"]:
            raise Refusal("credit notes and refunds cannot exceed the invoice's total")
        before = min(total, invoice["amount_remaining"])
        sums = {"subtotal": line["amount"], "total_excluding_tax": net, "total": total}
        parts = {"pre_payment_amount": before, "post_payment_amount": total - before}
        return {"object": "credit_note", "customer": invoice["customer"], **sums, **parts}

    def write_credit_note(self, sent):
        note, invoice = self.preview_credit_note(sent), self.stored["invoices"][sent["invoice"]]
        refund, to_balance = (int(sent.get(name, 0)) for name in ("refund_amount", "credit_amount"))
        if refund + to_balance != note["post_payment_amount"]:
            raise Refusal("refund and credit must add up to post_payment_amount")
        number = next(self.numbers)
        note |= {"id": f"cn_{number}", "number": f"CN-{number}", "status": "issued", "invoice": invoice["id"]}
        note |= {"metadata": sent.get("metadata"), "created": self.now(), "refunds": []}
        note["customer_balance_transaction"] = "cbtxn_1" if to_balance else None
        if refund:
            id = self.refund(invoice, refund, "pending", number)
            note["refunds"] = [{"refund": id, "amount_refunded": refund}]
        self.balances[invoice["customer"], invoice["currency"]] += to_balance
        invoice["amount_remaining"] -= note["pre_payment_amount"]
        for when in ("pre", "post"):
            invoice[f"{when}_payment_credit_notes_amount"] += note[f"{when}_payment_amount"]
        self.stored["credit_notes"][note["id"]] = note
        return note

    def customer(self, id):
        if id in self.deleted:
            return {"id": id, "object": "customer", "deleted": True}
        balances = {currency: amount for (of, currency), amount in self.balances.items() if of == id}
        return {"id": id, "object": "customer", "invoice_credit_balance": balances}
