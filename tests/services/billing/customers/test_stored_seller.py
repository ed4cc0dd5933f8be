"""The seller in billing's database, and what is said of the invoices that wait for it."""

from __future__ import annotations

from pathlib import Path

import pytest

from services.billing.api import build_api
from services.billing.app import issue_and_update_gauges
from services.billing.invoices.store import read_document
from services.billing.metrics import REGISTRY
from services.billing.settings import BillingSettings
from tests.cli.kit.commands import TOKEN, garant, garant_json, refusal, run, serve_api
from tests.services.billing.kit.basics import DEFAULT_RULES, ON_BOTH, Billing, credit
from tests.services.billing.kit.seller import (
    IBAN,
    blocked,
    client,
    close_month,
    issue,
    move_to,
    rules_with_seller,
)

PLACE = {"name": "Beispiel AG", "postal_code": "8001", "town": "Zürich"}
SELLER = {**PLACE, "vat_number": "CHE-107.787.577 MWST", "accounts": {"CHF": IBAN}}


@ON_BOTH
def test_invoices_wait_for_the_seller_and_then_follow_as_previewed(billing: Billing) -> None:
    billing.start("S-1")  # two years are due
    billing.start("S-2", account="A-2", starts_on="2026-01-01")
    billing.start("S-3", currency="EUR", starts_on="2026-01-01")
    move_to(billing, "CH", email="a@muster.example")
    http = client(billing)
    assert issue(billing) == []
    assert blocked(http) == [("no-seller", 3, None)]

    follows = http.post("/seller/preview", json=SELLER).json()
    assert follows == {"invoices": 2, "credit_notes": 0, "emails": 2, "blocked": 2}
    assert http.get("/seller").json()["source"] is None
    assert http.put("/seller", json=SELLER, headers={"Garant-Author": "vera"}).json()["author"] == "vera"
    first, _ = [*issue(billing), *issue(billing), *issue(billing)]
    assert blocked(http) == [("no-address", 1, "A-2"), ("no-iban", 1, "A-1")]

    issued = billing.read(read_document, first)
    assert (issued.seller.address.name, issued.total) == ("Beispiel AG", 129_720)
    assert http.put("/seller", json=SELLER | {"name": "Neu AG"}).json()["seller"]["name"] == "Neu AG"
    assert billing.read(read_document, first) == issued


def test_staff_cannot_issue_an_invoice_or_a_final_invoice_without_a_seller(billing: Billing) -> None:
    billing.start("S-1")
    billing.issue_without_seller("2025-01-01")
    billing.change_price("2025-06-01", "2400.00")
    billing.cancel("2025-07-01")
    billing.start("S-2", starts_on="2026-01-01")
    http = client(billing)
    with serve_api(http.app, "billing"):
        assert "not issued: there is no seller yet" in garant("invoice issue --through 2026-01-15")
        assert "`garant seller set`" in refusal("invoice issue --subscription S-1 --final")
    assert (len(http.get("/invoices").json()), blocked(http)) == (1, [("no-seller", 2, "A-1")])
    assert (issue(billing), REGISTRY.get_sample_value("garant_billing_invoices_blocked")) == ([], 2)


def test_nothing_waits_for_a_seller_if_another_system_issues_the_invoices(billing: Billing) -> None:
    billing.start()
    rules = BillingSettings(invoiced_by="api").rules
    http = client(billing, rules)
    assert (blocked(http), http.get("/drafts").json()) == ([], [])
    issue_and_update_gauges(billing.engine, rules, billing.clock)
    assert REGISTRY.get_sample_value("garant_billing_invoices_blocked") == 0


def test_a_new_vat_rate_is_previewed_with_the_invoices_that_keep_the_old_one(billing: Billing) -> None:
    client(billing).put("/seller", json=SELLER)
    move_to(billing, "CH")
    billing.start("S-1")  # only its second year is affected
    billing.start("S-2", starts_on="2026-01-01")
    billing.void(billing.issue("2026-01-01", DEFAULT_RULES)[-1].number, rules=DEFAULT_RULES)
    move_to(billing, "DE")
    billing.start("S-3", starts_on="2026-01-01")
    assert billing.issue("2026-01-01", DEFAULT_RULES)
    with serve_api(build_api(billing.engine, DEFAULT_RULES, TOKEN, billing.clock, list, list), "billing"):
        assert "stay as they are: 1." in run("seller set --vat-rate 2026-07-01=9").stderr
        assert run("seller set --vat-rate 2027-01-01=10").stderr == ""


def test_credit_that_is_left_at_the_end_is_previewed_and_gets_its_credit_note(billing: Billing) -> None:
    billing.start()
    billing.issue_without_seller("2025-01-01")
    billing.cancel("2026-01-01")
    billing.book(credit("10.00"))
    close_month(billing, "2025-12")
    move_to(billing, "CH")
    http = client(billing)
    assert issue(billing) == []
    follows = http.post("/seller/preview", json=SELLER).json()
    assert follows == {"invoices": 0, "credit_notes": 1, "emails": 0, "blocked": 0}
    http.put("/seller", json=SELLER)
    assert [billing.read(read_document, one).kind for one in issue(billing)] == ["credit-note"]


@pytest.mark.parametrize(
    ("wrong", "field"),
    [
        ({"accounts": {"CHF": IBAN.replace("5295", "5296")}}, "CHF"),
        ({"accounts": {"CHF": IBAN, "EUR": "DE89 3704 0044 0532 0130 01"}}, "EUR"),
        ({"vat_number": "CHE-107.787.578"}, "vat_number"),
        ({"country": "Schweiz"}, "country"),
        ({"country": "SW"}, "country"),
    ],
)
def test_a_seller_with_a_mistake_is_not_stored(
    billing: Billing, wrong: dict[str, object], field: str
) -> None:
    http = client(billing)
    answer = http.put("/seller", json=SELLER | wrong)
    assert (answer.status_code, answer.json()["detail"][0]["loc"][-1]) == (422, field)
    assert http.get("/seller").json()["seller"] is None


@pytest.mark.slow
def test_the_file_wins_and_says_so(billing: Billing, tmp_path: Path) -> None:
    client(billing).put("/seller", json=SELLER | {"name": "Stored AG"})
    http = client(billing, rules_with_seller(tmp_path))
    found = http.get("/seller").json()
    assert found["source"] == "file"
    assert found["seller"]["name"] != "Stored AG"
    refused = http.put("/seller", json=SELLER)
    assert refused.status_code == 409
    assert "GARANT_BILLING_SELLER_FILE" in refused.text


def test_the_command_takes_options_or_a_file(billing: Billing, tmp_path: Path) -> None:
    options = ("--name", "Beispiel AG", "--postal-code", "8001", "--town", "Zürich", "--iban", IBAN)
    with serve_api(build_api(billing.engine, DEFAULT_RULES, TOKEN, billing.clock, list, list), "billing"):
        assert "Also give --vat-number" in run("seller set", *options).output
        assert "nothing is stored" in garant("seller set --dry-run", *options, "--vat-number", "")
        assert "no seller yet" in run("seller show").output
        sample = tmp_path / "sample.pdf"
        assert "no seller yet" in run("invoice preview", str(sample)).output
        garant("seller set", *options, "--vat-number", "", "--country", "Schweiz")
        garant("invoice preview", str(sample))
        assert sample.read_bytes().startswith(b"%PDF")
        garant("seller set --town Bern --iban", f"eur={IBAN}")
        seller = garant_json("seller show")["seller"]
        assert (seller["name"], seller["town"], seller["country"]) == ("Beispiel AG", "Bern", "CH")
        assert list(seller["accounts"]) == ["CHF", "EUR"]
        assert "not an IBAN" in refusal("seller set --iban CH00")
        rules_with_seller(
            tmp_path,
            f"name: A\npostal_code: 0800\ntown: B\nvat_number: ''\naccounts: {{CHF: {IBAN}}}\n"
            "reference_prefix: 012345\nphone: +41310000000\n",
        )
        garant("seller set", str(tmp_path / "seller.yaml"))
        shown = garant("seller show")
        assert all(text in shown for text in ("0800", "012345", "+41310000000"))
        assert "EUR" not in shown
        file = tmp_path / "seller.yaml"
        file.write_bytes(file.read_text().replace("town: B", "town: Zürich").encode("cp1252"))
        assert "Read as Windows-1252, it has: Zürich." in run("seller set --dry-run", str(file)).stderr


def test_the_overview_counts_what_runs_today(billing: Billing) -> None:
    http = client(billing)
    for subscription in ("S-1", "S-2", "S-3"):
        billing.start(subscription)
    billing.cancel("2025-06-01", "S-3")
    billing.start("S-4", starts_on="2026-02-01")
    assert http.get("/overview").json()["targets"] == [
        {"target": "T-1", "subscriptions": 2, "account": "A-1"}
    ]

    billing.start("S-5")
    assert http.get("/overview").json()["subscriptions"] == 5
