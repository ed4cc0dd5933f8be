"""Invoices, credit notes and voids are exported with net, VAT and total."""

import csv
import io
from datetime import date

from garant.time import DAY
from services.billing.credits.ledger import read_entries
from services.billing.invoices.export import list_export_rows
from services.billing.invoices.store import read_document
from tests.cli.kit.commands import run
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit
from tests.services.billing.kit.credits_only import program  # noqa: F401
from tests.services.billing.kit.seller import issue_credit_note, move_to, rules_with_seller

JANUARY, FEBRUARY = ("2026-01-01", "2026-01-31"), ("2026-02-01", "2026-02-28")
SUMS = "kind", "fees", "credits_deducted", "net", "vat", "rounding", "total", "cancels", "replaces"


def export(http, days, *columns):
    text = http.get("/invoice-export", params={"from": days[0], "through": days[1]}).content.decode(
        "utf-8-sig"
    )
    return [
        " ".join(row[name] or "." for name in columns or SUMS) for row in csv.DictReader(io.StringIO(text))
    ]


def ties_to_ledger(billing):
    rows = billing.read(list_export_rows, date(2020, 1, 1), date(2030, 1, 1), RULES.zone)
    uses = [one for one in billing.read(read_entries, "S-1") if one.kind != "credit" and one.cause != "price"]
    return sum(row["credits_deducted"] for row in rows) == sum(one.amount for one in uses)


@ON_BOTH
def test_a_void_belongs_to_the_day_on_which_it_was_booked(billing, http, tmp_path):
    rules = rules_with_seller(tmp_path)
    billing.start(starts_on="2026-01-01")
    move_to(billing, "CH")
    billing.book(credit("33.27"))
    (invoice,) = billing.issue("2026-01-01", rules)
    january = ["invoice 1200.00 -33.27 1166.73 94.51 0.01 1261.25 . ."]
    assert export(http, JANUARY) == january
    assert billing.read(read_document, invoice.number).vat[0].vat == 9451

    billing.clock.now += 16 * DAY + 11 * DAY // 24  # midnight in Zurich, on 1 February
    billing.void(billing.void(invoice.number, replace=True, rules=rules).number, rules=rules)
    assert export(http, JANUARY) == january
    assert export(http, FEBRUARY) == [
        "void -1200.00 33.27 -1166.73 -94.51 -0.01 -1261.25 '2026-000001 .",
        "invoice 1200.00 -33.27 1166.73 94.51 0.01 1261.25 . '2026-000001",
        "credit-note -1200.00 33.27 -1166.73 -94.51 -0.01 -1261.25 '2026-000002 .",
    ]
    assert set(export(http, FEBRUARY, "date", "customer", "subscription")) == {"2026-02-01 Muster AG S-1"}
    assert ties_to_ledger(billing)


def test_credits_that_were_taken_back_or_left_at_the_end_tie_to_the_ledger(billing, http, tmp_path):
    rules = rules_with_seller(tmp_path)
    billing.start(starts_on="2025-11-01", term="month", price="100.00")
    move_to(billing, "CH")
    billing.book(credit("30.00"))
    billing.issue("2025-11-01", rules)
    billing.book(credit("-10.00", total="20.00", revision=2))
    billing.book(credit("50.00", period="2025-12"))
    (second,) = billing.issue("2025-12-01", rules)
    billing.void(second.number, rules=rules)
    billing.cancel("2026-01-01")
    issue_credit_note(billing, rules, "2025-12")
    assert export(http, JANUARY, "kind", "fees", "credits_deducted", "vat", "total") == [
        "invoice 100.00 -30.00 5.67 75.65",
        "invoice 100.00 -40.00 4.86 64.85",
        "credit-note -100.00 40.00 -4.86 -64.85",
        "credit-note 0.00 -40.00 -3.24 -43.24",
    ]
    assert ties_to_ledger(billing)


def test_each_vat_rate_has_its_columns(billing, http, tmp_path):
    billing.start(starts_on="2023-07-01", price="3660.00")
    move_to(billing, "CH")
    billing.issue("2023-07-01", rules_with_seller(tmp_path))
    columns = "net", "vat", "net_at_7.7", "vat_at_7.7", "net_at_8.1", "vat_at_8.1"
    assert export(http, JANUARY, *columns) == ["3660.00 289.10 1840.00 141.68 1820.00 147.42"]


def test_the_command_exports_last_month_even_without_documents(billing, http, program):  # noqa: F811
    billing.start(starts_on="2026-01-01")
    move_to(billing, "CH")
    http.put(
        "/customers/A-1", json={"name": "=Müller; AG", "postal_code": "1204", "town": "Genf", "country": "CH"}
    )
    (invoice,) = billing.issue_without_seller("2026-01-01")
    billing.void(invoice.number)
    assert len(run("invoice export").stdout.splitlines()) == 1
    billing.clock.now += 20 * DAY
    assert run("invoice export --csv-format decimal-comma").stdout_bytes.decode().splitlines() == [
        "\ufeffdate;number;kind;account;customer;subscription;currency;cancels;replaces;"
        "fees;credits_deducted;net;vat;rounding;total",
        "2026-01-15;'2026-000001;invoice;A-1;\"'=Müller; AG\";S-1;CHF;;;"
        "1200,00;0,00;1200,00;0,00;0,00;1200,00",
        "2026-01-15;'2026-000001;void;A-1;\"'=Müller; AG\";S-1;CHF;'2026-000001;;"
        "-1200,00;0,00;-1200,00;0,00;0,00;-1200,00",
    ]
    assert "give a later end" in str(run("invoice export --from 2026-03-01").exception)
