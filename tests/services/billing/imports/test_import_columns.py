"""Two columns that could mean one field are never chosen between in silence."""

import pytest

from shared.imports.customers.mapping import SheetColumns
from shared.imports.customers.sheet import Sheet, SheetOptions, read_mapped_sheet


def read(header: str, row: str) -> Sheet:
    columns = SheetColumns(f"subscription,{header}\nS-1,{row}".encode(), lambda: False)
    return read_mapped_sheet(columns, SheetOptions())


@pytest.mark.parametrize(
    ("header", "row", "term", "warnings"),
    [
        ("Term,Billing cycle", "12 months,monthly", "month", ["contract_length"]),
        ("Billing frequency,Term", "monthly,3 years", "month", ["contract_length"]),
        ("Term,Billing", "12 months,monthly", "month", ["contract_length"]),
        ("Term,Frequency", "1 year,quarterly", "quarter", ["contract_length"]),
        ("Billing period", "12 months", "year", []),
        ("Term,Billing cycle", "12 months,", None, ["contract_length"]),
        ("Laufzeit,Abrechnung", "24 Monate,jährlich", "year", ["contract_length"]),
        ("Laufzeit,Abrechnung", "unbefristet,monatlich", "month", ["contract_length"]),
        ("Laufzeit", "1 Jahr", "year", ["length_as_period"]),
        ("Term,Billed", "year,annually", "year", ["second_column"]),
        ("Billing period,Reports", "year,monthly", "year", ["ignored_column"]),
        ("Term,Remarks", "year,monthly\nS-2,year,call first", "year", ["ignored_column"]),
        ("Durée", "1 mois", "month", []),
        ("Laufzeit", "jährlich", "year", []),
        ("Term", "12 months", "year", ["length_as_period"]),
        ("Term,Interval", "year,annually", "year", ["second_column"]),
    ],
)
def test_a_contracts_length_is_not_its_billing_period(header, row, term, warnings):
    sheet = read(header, row)
    assert (sheet.rows[0].values.get("term"), sheet.rows[0].problems) == (term, ())
    assert [one.code for one in sheet.warnings] == warnings


@pytest.mark.parametrize(
    ("header", "row"),
    [
        ("Term,Billing cycle", "annual,monthly"),
        ("Term,Billing cycle", "year,quarterly"),
        ("Term,Billed", "annual,monthly"),
        ("Laufzeit,Zahlweise", "jährlich,monatlich"),
        ("Amount,Price", "1225.00,49.00"),
        ("Start,Start date", "2026-01-01,2026-02-01"),
        ("End date,End", ",2027-01-01"),
    ],
)
def test_two_readings_of_what_is_invoiced_refuse_the_row_and_are_both_named(header, row):
    (problem,) = read(header, row).rows[0].problems
    for name, cell in zip(header.split(","), row.split(","), strict=True):
        assert f"{cell!r} (column {name!r})" in problem.message


def test_any_other_choice_between_columns_is_named():
    sheet = read("Customer,Customer ID", "muster,A-1")
    assert sheet.rows[0].values["account"] == "A-1"
    assert "account is read from the column 'Customer ID', so 'Customer' is not" in sheet.warnings[0].message


@pytest.mark.parametrize(
    ("typed", "code"),
    [
        ("8000.0", "8000"),
        ("8’000", "8000"),
        ("20.095", "20095"),
        ("20 095", "20095"),
        ("110 001", "110 001"),
        ("01067", "01067"),
        ("114 55", "114 55"),
    ],
)
def test_a_postal_code_is_no_number(typed, code):
    assert read("PLZ", typed).rows[0].values["postal_code"] == code
