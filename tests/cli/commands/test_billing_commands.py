"""`garant subscription`, `credit` and `invoice` against billing's API."""

from __future__ import annotations

from pathlib import Path

import pytest
from msgspec import structs
from sqlalchemy import Engine

from garant.client import SUPPORT
from services.billing.api import build_api
from services.billing.subscriptions.quota_warnings import store_warning
from services.support.api import build_api as build_support_api
from services.support.settings import SupportSettings
from tests.cli.kit.commands import TOKEN, garant, garant_json, refusal, run, serve_api
from tests.cli.kit.sold_subscriptions import CLOCK, SOLD, engine
from tests.services.billing.kit.basics import RULES, billing_database, book, credit, quota_warning
from tests.services.support.kit.basics import support_database

__all__ = ["engine"]

CREDIT = "S-1/uptime/2025-11"


@pytest.fixture
def address(engine: Engine) -> None:
    garant("customer put A-1 --name Muster --postal-code 1204 --town Genf")


def test_a_subscription_is_started_changed_and_ended(engine: Engine) -> None:
    assert "1200.00" in garant("subscription start S-1", *SOLD, "1200.00")
    for _ in range(2):
        assert "900.00" in garant("subscription change S-1 2026-01-01 --price 900.00 --key K-1")
    assert "2027-06-01" in garant("subscription cancel S-1 2027-06-01")
    assert garant_json("subscription show S-1")["ends_on"] == "2027-06-01"
    assert "2027-06-01" not in garant("subscription cancel S-1 --withdraw")
    assert [one["targets"] for one in garant_json("subscription list --account A-1")] == [["T-1"]]


@pytest.mark.usefixtures("address")
def test_an_invoice_deducts_a_credit_and_can_be_voided(engine: Engine) -> None:
    garant("subscription start S-1", *SOLD, "1200.00")
    book(engine, credit("33.27"), CLOCK)
    assert "1166.73" in garant("invoice next S-1")
    assert "issued: 2026-000001" in garant("invoice issue --through 2025-01-01")
    assert "nothing to issue" in garant("invoice issue --through 2025-01-01")
    assert "-33.27" in garant("invoice show 2026-000001")
    assert "deduction" in garant("credit ledger S-1")
    assert "replaced by 2026-000002" in garant("invoice void 2026-000001 --reason wrong --replace")
    assert [one["number"] for one in garant_json("invoice list S-1 --valid")] == ["2026-000002"]
    assert [one["number"] for one in garant_json("invoice list --void")] == ["2026-000001"]


@pytest.mark.usefixtures("address")
def test_a_final_invoice_is_shown_issued_voided_and_waived(engine: Engine) -> None:
    garant("subscription start S-1", *SOLD, "1200.00")
    garant("invoice issue --through 2025-01-01")
    garant("subscription change S-1 2025-06-01 --price 1800.00")
    garant("subscription cancel S-1 2025-07-01")
    assert "final invoice" in garant("invoice drafts")
    assert "garant invoice waive S-1" in garant("invoice next S-1")
    assert "needs --subscription" in run("invoice issue --final").output
    assert "issued: 2026-000002" in garant("invoice issue --subscription S-1 --final")
    assert "open again" in garant("invoice void 2026-000002 --reason goodwill")
    assert "voided before" in garant("invoice drafts")
    assert "is 49.32" in refusal("invoice waive S-1 --reason goodwill --amount 50.00")
    assert "waived: 49.32" in garant("invoice waive S-1 --reason goodwill --by anna")
    assert "anna" in garant("invoice waive S-1 --reason goodwill --by bruno")
    assert "no next invoice" in garant("invoice next S-1")


@pytest.mark.usefixtures("address")
def test_lists_are_whole_however_many_pages_they_have(
    engine: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    for number in range(5):
        garant(f"subscription start S-{number}", *SOLD, "1200.00")
    monkeypatch.setattr("garant.client._PAGE", 2)
    garant("invoice issue --through 2025-01-01")
    assert len(garant_json("invoice list")) == 5
    assert len(garant("subscription list").splitlines()) == 1 + 5


@pytest.mark.usefixtures("address")
def test_terms_of_years_at_once_wait_for_a_person(engine: Engine) -> None:
    garant("subscription start S-1", *SOLD, "1200.00", "--starts-on", "2018-03-15")
    assert "approval: 8 terms at once" in garant("invoice drafts")
    assert "S-1" in garant("invoice issue --through 2026-01-15")
    garant("subscription invoice-from S-1 2026-01-01")
    assert garant_json("invoice drafts") == []
    assert "2026-000001" in garant("invoice issue --through 2026-03-15 --subscription S-1")


def test_a_credit_beyond_a_limit_waits_until_it_is_released(engine: Engine) -> None:
    garant("subscription start S-1", *SOLD, "50000.00")
    book(engine, credit("5.00", subscription="S-0", at=(0, 0, 0)), CLOCK)
    book(engine, credit("20000.00"), CLOCK)
    assert "S-1/uptime/2025-11  20000.00  CHF       account-day" in garant("credit held")
    assert "beyond a limit" in garant("credit list S-1")
    assert "beyond a limit" in garant("credit list")
    head, row = (line.split() for line in garant("credit list S-1").splitlines())
    assert (head[1:3], row[1], "invoices" in head) == (["for", "booked"], "2025-11", True)
    assert "held, not deducted: 20000.00" in garant("invoice next S-1")
    held, unknown = garant("credit unsettled").splitlines()[1:]
    assert "over-limit" in held
    assert "unknown-subscription" in unknown
    release = (f"credit release {CREDIT} --key R-1 --by anna --reason", "looked at it")
    assert "20000.00 of S-1/uptime/2025-11 is now on hold" in refusal(*release, "--amount", "5.00")
    for _ in range(2):
        assert garant(*release) == "released: S-1/uptime/2025-11 (open: 20000.00)\n"
    assert garant_json("credit held") == []
    assert "-20000.00" in garant("invoice next S-1")


def test_many_held_credits_are_released_by_their_total(engine: Engine, monkeypatch) -> None:
    monkeypatch.setattr("cli.commands.credit.MAX_CREDITS_AT_ONCE", 2)
    for number in range(3):
        book(engine, credit("20000.00", subscription=f"S-{number}"), CLOCK)
    book(engine, credit("30000.00", period="2025-10"), CLOCK)
    book(engine, credit("40000.00", subscription="S-9", currency="EUR"), CLOCK)
    release = "credit release-all --match uptime/2025-11 --key R-1 --by anna --reason outage"
    assert "CHF, EUR are held; choose one with --currency" in refusal(release)
    release += " --currency chf"
    for seen in ("", " --amount 20000.00"):
        assert "on hold: 3, in total CHF 60000.00" in refusal(release + seen)
    assert garant(f"{release} --amount 60000.00") == "released: 3 of 3\n"
    assert "nothing to release" in garant(f"{release} --amount 60000.00")
    assert [one["amount"] for one in garant_json("credit held")] == ["30000.00", "40000.00"]


@pytest.mark.usefixtures("address")
def test_what_no_invoice_settles_is_settled_by_hand(engine: Engine) -> None:
    garant("subscription start S-1", *SOLD, "1200.00")
    garant("subscription cancel S-1 2026-01-01")
    garant("invoice issue --through 2025-01-01")
    assert "no next invoice" in garant("invoice next S-1")
    book(engine, credit("5.00"), CLOCK)
    assert "subscription-ended" in garant("credit unsettled")
    garant(f"credit settle {CREDIT} 5.00 --key P-1 --reason transfer")
    assert garant_json("credit unsettled")["credits"] == []
    book(engine, credit("-5.00", total="0.00", revision=2), CLOCK)
    assert "cannot-be-taken-back" in garant("credit unsettled")
    garant(f"credit settle {CREDIT} --key W-1 --reason goodwill -- -5.00")
    assert garant_json("credit unsettled")["credits"] == []
    garant("subscription cancel S-1 2025-01-01")
    assert "after the end of the subscription" in garant("credit unsettled")


def test_a_conflicting_credit_is_resolved(engine: Engine) -> None:
    book(engine, credit("33.27"), CLOCK)
    book(engine, credit("99.00"), CLOCK)
    assert "other content" in garant("credit quarantine")
    garant("credit resolve 1 --resolution", "the operators know")
    assert garant_json("credit quarantine") == []


def test_warnings_about_the_quota_are_listed(engine: Engine) -> None:
    store_warning(engine, quota_warning(90), CLOCK)
    store_warning(engine, quota_warning(90, at=1, restored=True), CLOCK)
    lines = garant("subscription quota-warnings S-1").splitlines()[1:]
    assert [line.split()[1] for line in lines] == ["warned", "restored"]


@pytest.mark.parametrize(
    "command",
    [
        "subscription show S-9",
        "subscription list --account A-9",
        "subscription change S-9 2026-01-01 --price 1.00",
        "subscription cancel S-9 2026-01-01",
        "subscription quota-warnings S-9",
        "credit list S-9",
        "credit ledger S-9",
        "invoice list S-9",
        "invoice list --account A-9",
        "invoice show 2026-000009",
        "invoice next S-9",
    ],
)
def test_what_does_not_exist_is_an_error_that_says_where_to_look(engine: Engine, command: str) -> None:
    assert "see `garant " in refusal(command)


def test_what_billing_refuses_is_said_in_its_words(engine: Engine) -> None:
    assert "subscription: " in refusal("invoice issue --through 2026-01-01 --subscription S/1")
    assert run("subscription cancel S-1").exit_code == 2


def test_a_vendor_sees_a_sample_and_customers_get_an_invoice_with_their_address(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    seller, sample, invoice = (tmp_path / name for name in ("seller.yaml", "sample.pdf", "invoice.pdf"))
    seller.write_text(
        "{name: Beispiel AG, postal_code: 8001, town: Zürich, vat_number: '',"
        " accounts: {CHF: CH93 0076 2011 6238 5295 7}}"
    )
    garant("invoice preview", str(sample), "--seller", str(seller), "--language", "it")
    assert sample.read_bytes().startswith(b"%PDF")
    rules = structs.replace(RULES, seller_file=seller)
    with (
        billing_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, rules, TOKEN, CLOCK, list, list), "billing"),
    ):
        garant("subscription start S-1", *SOLD, "1200.00")
        assert "not issued: A-1 has no billing address" in garant("invoice issue --through 2025-01-01")
        assert "no billing address" in garant("invoice drafts")
        garant("customer put A-1 --name Muster --postal-code 8002 --town Thun --email a@b.example")
        assert "town: Thun" in garant("customer show A-1")
        assert "issued: 2026-000001" in garant("invoice issue --through 2025-01-01")
        assert "due on 2026-02-14" in garant("invoice show 2026-000001")
        garant("invoice show 2026-000001 --pdf", str(invoice))
        assert invoice.read_bytes().startswith(b"%PDF")
        garant("invoice void 2026-000001 --reason wrong")
        assert [one["invoice"] for one in garant_json("invoice credit-notes")] == ["2026-000001"]
        with (
            support_database("sqlite", tmp_path_factory.mktemp("support")) as support,
            serve_api(build_support_api(support, SupportSettings(), TOKEN, CLOCK, list, list), "support"),
        ):
            SUPPORT.post("/accounts/A-1/domains", {"domain": "muster.example"})
            garant("customer forget A-1")
            assert SUPPORT.get("/accounts/A-1/domains")["added"] == []
        assert "no billing details of A-1" in refusal("customer show A-1")
