"""Follows "End a customer who was entered twice" of docs/how-to/billing.md, with that page's commands.

Every subscription costs 100 a month. The shop is down for two hours in November and again in December, which
earns 10 % each time. Staff end the duplicates on 10 December.
"""

import re
from decimal import Decimal
from typing import NamedTuple

import pytest
import yaml

from garant.client import BILLING
from tests.kit.waiting import eventually
from tests.repository.kit.manual import ROOT, section
from tests.system.year.installation import contact_address, local_time, running_installation

TASK = section(ROOT / "docs/how-to/billing.md", "End a customer who was entered twice")
COMMANDS = re.findall(r"^ {4,}garant (.*)", TASK, re.M)
OUTAGES = {
    "shop": [("2026-11-10 09:00", "2026-11-10 11:00"), ("2026-12-03 09:00", "2026-12-03 11:00")],
    "api": [],
}


class Customer(NamedTuple):
    """The duplicate has covered the shop since 1 November. `target` and `starts_on` are those of the
    subscription that stays, and `earns` is all the credit that the customer must receive."""

    name: str
    plan: str
    earns: str
    target: str = "shop"
    starts_on: str = "2026-11-01"


CUSTOMERS = (
    Customer("both", "lenient", "20.00"),
    Customer("ticket", "lenient", "22.00", target="api"),  # 2 % for a late response
    Customer("claimed", "strict", "20.00", target="api"),
    Customer("paid", "strict", "20.00", target="api"),  # November's credit was paid out by hand
    Customer("later", "lenient", "20.00", starts_on="2026-12-01"),
    Customer("forfeits", "strict", "12.90", starts_on="2026-12-10"),  # 10 % of nine days in December
)


def credits_of(subscription):
    return BILLING.get(f"/subscriptions/{subscription}/credits")


def granted(subscription):
    return sum(Decimal(credit["granted"]) for credit in credits_of(subscription))


def documents_of(path, name):
    return [document for document in BILLING.get_all(path) if document["account"].startswith(name)]


class Vendor:
    """`given` has the amounts that customers have received outside Garant, by credit and document."""

    def __init__(self, installation, issuer):
        self.installation, self.garant, self.issuer = installation, installation.garant, issuer
        self.given = {}

    def set_up(self, folder):
        file = yaml.safe_load(self.garant("terms template plans --yaml --effective-on 2026-11-01"))
        file["terms"]["support"]["late_credit"] = {"percent_of_fee": 2}
        strict = {"fee": "price", "claim": {"within_days": 5}, "at_end": "forfeited"}
        file["terms"]["plans"] = {"lenient": {"credits": {"fee": "price"}}, "strict": {"credits": strict}}
        (folder / "terms.yaml").write_text(yaml.safe_dump(file))
        self.garant(f"terms publish {folder}/terms.yaml --built-in-applied no")
        if self.issuer == "other":
            self.garant("seller issuer other")
        else:
            self.garant(
                "seller set --name Vendor --postal-code 3000 --town Bern --country CH --no-tax "
                "--iban CH9300762011623852957"
            )
        for name, plan, _, target, starts_on in CUSTOMERS:
            for number, covered, start in ((1, target, starts_on), (2, "shop", "2026-11-01")):
                self.garant(
                    f"subscription start {name}-S-{number} --account {name}-A-{number} --plan {plan} "
                    f"--price 100 --currency CHF --term month --starts-on {start} --target {covered} "
                    "--allow-unknown-targets"
                )
                self.garant(f"customer put {name}-A-{number} --name Muster --postal-code 3000 --town Bern")
            self.garant(f"contact put {name}-C-2 --account {name}-A-2 --address {contact_address(name)}")

    def close_month(self, next_day, credits):
        """Moves to the first day of a month, and waits until there are this many credits."""
        self.installation.move_to(local_time(f"{next_day} 00:30"))
        self.installation.move_to(local_time(f"{next_day} 09:00"))
        eventually(lambda: len(BILLING.get_all("/credits")) >= credits)

    def claim_on_duplicates(self, month):
        for name in (customer.name for customer in CUSTOMERS if customer.plan == "strict"):
            self.garant(f"credit claim {name}-S-2/uptime/{month} --key {month}")

    def invoice(self, day):
        self.installation.wait(minutes=30)  # the quiet period
        if self.issuer == "garant":
            self.garant(f"invoice issue --through {day}")
            return
        for credit in BILLING.get_all("/credits"):
            id, has_ended = credit["credit"], day > "2026-12-10" and credit["subscription"].endswith("S-2")
            if credit["status"] == "open" and not has_ended:
                self.garant(f"credit settle {id} {credit['open']} --key {id}/{day} --document {day}")
                self.given[id, day] = credit["open"]

    def follow(self, name, words, values=()):
        """Runs the page's command that contains `words`, with the customer's ids and other `values`."""
        (command,) = (command for command in COMMANDS if words in command)
        command = re.sub(r"\b[SAC]-\d", rf"{name}-\g<0>", command)
        for example, value in dict(values).items():
            assert example in command
            command = command.replace(example, value)
        return self.garant(command)

    def settle(self, name, key, credit, amount, values=()):
        """Runs the page's settlement with this key, for the cause and period of `credit`."""
        of = credit.partition("/")[2]
        self.follow(name, key, {"uptime/2026-11": of, "10.00": amount, key: f"{key}/{of}", **dict(values)})

    def end_duplicate(self, customer):
        name, ends_on = customer.name, customer.starts_on
        stays, duplicate = f"{name}-S-1", f"{name}-S-2"
        self.follow(name, "contact remove")
        self.follow(name, "contact put", {"eva@muster.example": contact_address(name)})
        if customer.target != "shop":
            self.follow(name, "subscription change")
        if name == "ticket":
            self.follow(name, "ticket assign")
        self.follow(name, "subscription cancel", {"2026-11-01": ends_on})
        if ends_on == "2026-11-01":
            eventually(lambda: (granted(stays), granted(duplicate)) == (Decimal(customer.earns) - 10, 0))
        for invoice in documents_of("/invoices", f"{name}-A-2"):
            if invoice["term_start"] >= ends_on:
                self.follow(name, "invoice void", {"2026-000002": invoice["number"]})
        for credit, day in list(self.given):
            if credit.startswith(duplicate) and day and day >= ends_on:
                self.settle(name, "D-1", credit, self.given.pop((credit, day)), {"INV-815": day})
        claims = self.follow(name, "credit claims")
        for month, day in (("2026-11", "2026-12-01"), ("2026-12", "2026-12-10")):
            if f"uptime/{month}" in claims and month >= ends_on[:7]:
                self.follow(name, "D-2", {"2026-11": month, "2026-12-01": day, "D-2": month})
        for credit in BILLING.get("/unsettled")["credits"]:
            if (credit["subscription"], credit["reason"]) == (duplicate, "cannot-be-taken-back"):
                for key in ("D-3", "D-4"):
                    self.settle(name, key, credit["credit"], credit["amount"].removeprefix("-"))

    def pay_what_is_left(self, name):
        listed = self.follow(name, "credit list")
        for credit in credits_of(f"{name}-S-2"):
            if left := Decimal(credit["open"]) + Decimal(credit["written_off"]):
                assert str(left) in listed
                self.settle(name, "D-5", credit["credit"], str(left))
                self.given[credit["credit"], None] = left

    def received(self, name):
        """How much less than the fees the customer has paid. Everybody owes three fees by 1 January."""
        given = sum(Decimal(amount) for (credit, _), amount in self.given.items() if credit.startswith(name))
        charged, refunded = (
            sum(Decimal(document["total"]) for document in documents_of(path, name))
            for path in ("/invoices", "/credit-notes")
        )
        return given + (300 - charged + refunded if self.issuer == "garant" else 0)


@pytest.mark.scenario
@pytest.mark.needs("cc")
@pytest.mark.parametrize("issuer", ["garant", "other"])
def test_a_customer_who_was_entered_twice_gets_each_credit_once(issuer, relay, tmp_path, clean_environment):
    starts_at = local_time("2026-11-01 10:00")
    with running_installation(tmp_path, relay, clean_environment, starts_at, OUTAGES) as installation:
        vendor, garant = Vendor(installation, issuer), installation.garant
        vendor.set_up(tmp_path)
        garant("ticket open --ticket T-7 --account ticket-A-2 --contact ticket-C-2 --severity down")
        vendor.invoice("2026-11-01")
        vendor.close_month("2026-12-01", credits=8)
        garant("ticket respond T-7")
        garant("ticket close T-7")
        vendor.claim_on_duplicates("2026-11")
        garant("credit settle paid-S-2/uptime/2026-11 10.00 --key PAY --reason transfer")
        vendor.given["paid-S-2/uptime/2026-11", None] = "10.00"
        vendor.invoice("2026-12-01")

        installation.move_to(local_time("2026-12-10 09:00"))
        vendor.claim_on_duplicates("2026-12")
        for customer in CUSTOMERS:
            vendor.end_duplicate(customer)

        vendor.close_month("2027-01-01", credits=18)
        vendor.invoice("2027-01-01")
        eventually(lambda: credits_of("forfeits-S-2")[-1]["status"] == "written-off")
        if issuer == "garant":  # a credit note pays what the terms do not forfeit
            eventually(lambda: credits_of("later-S-2")[0]["status"] == "deducted")
        for name in ("later", "forfeits"):
            vendor.pay_what_is_left(name)

        received = {customer.name: str(vendor.received(customer.name)) for customer in CUSTOMERS}
        assert received == {customer.name: customer.earns for customer in CUSTOMERS}
        assert {credit["status"] for credit in BILLING.get_all("/credits")} == {"deducted"}
        assert not any(BILLING.get("/unsettled").values())
        assert "ticket-S-1" in installation.portal("ticket").get("/credits", follow_redirects=True).text
        garant("verify")
