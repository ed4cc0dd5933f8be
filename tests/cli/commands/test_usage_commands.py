"""`garant usage`, and the sheets that it reads."""

import pytest

from garant.client import BILLING
from garant.client.billing.customers import PUT_CUSTOMER
from tests.cli.kit.commands import garant, garant_json, run
from tests.cli.kit.sold_subscriptions import SOLD, engine  # noqa: F401
from tests.shared.kit.workbooks import untidy_workbook

SHEET = "Customer;Product;Month;Usage fee\nmüller ag;api;Nov-25;CHF 1’200.50\nA-1;Maps;2025-11-01;0\n"


@pytest.fixture(autouse=True)
def two_products(engine):  # noqa: F811
    garant("subscription start S-1 --product API", *SOLD, "0")
    garant("subscription start S-2", *SOLD, "100")
    assert "Maps" in garant("subscription product S-2 Maps")
    BILLING.call(PUT_CUSTOMER, "A-1", body={"name": "Müller AG", "postal_code": "3000", "town": "Bern"})


def amounts():
    return [one["amount"] for one in garant_json("usage list")]


def test_a_usage_fee_replaces_the_earlier_one_and_is_said_not_to_be_charged():
    for amount in ("5", "6,50"):
        assert "do not charge" in run("usage set S-1 11/2025", amount).stderr
    assert (amounts(), garant_json("usage missing")) == (["6.50"], [])


def test_a_sheet_is_previewed_imported_and_repeated():
    assert "1200.50" in garant("usage import - --dry-run", typed=SHEET)
    assert amounts() == []
    garant("usage import -", typed=SHEET)
    assert amounts() == ["1200.50", "0.00"]
    assert garant("usage import - --json", typed=SHEET).count("unchanged") == 2


def test_a_sheet_that_is_not_unicode_is_named_so():
    preview = run("usage import - --dry-run", typed=SHEET.encode("cp1252"))
    assert "not Unicode. Read as Windows-1252, it has: müller, 1’200.50." in preview.stderr
    assert "Unicode" not in run("usage import - --dry-run", typed=SHEET).stderr


def test_each_wrong_row_is_named_and_nothing_is_imported():
    wrong = {
        "A-1;Maps;2025-11;1": "another row",
        "A-1;;2025-10;1": "several subscriptions",
        "A-1;Shop;2025-10;1": "no such subscription",
        ";API;2025-10;1": "no such subscription",
        "A-1;API;2024-12;1": "no day of service",
        "A-1;API;2025-Q3;1": "not a month",
        "A-1;API;2025-09;": "not an amount",
        "A-1;API;2025-08;-1": "negative",
        "A-1;API;2025-07;€1": "is in EUR",
        "A-1;API;2025-06;8.000": "can mean",
    }
    result = run("usage import -", typed=SHEET + "\n".join(wrong))
    for line, reason in zip(result.stderr.splitlines()[1:-1], wrong.values(), strict=True):
        assert reason in line
    assert (result.exit_code, amounts()) == (1, [])


def test_a_quantity_is_not_taken_for_the_fee():
    def send(headers, options=""):
        return run(
            f"usage import - {options}", typed=f"Subscription,Month,{headers}\nS-1,01/11/2025,90000,9\n"
        ).stderr

    assert "several columns" in send("Amount,Cost")
    assert "no column amount" in send("Usage,Total")
    assert "several columns" in send("Amount,Amount")
    assert "several columns" in send("A,B", "--column A=amount --column B=amount")
    assert "--column Usage=FIELD" in send("Usage,Amount (ex VAT)")
    assert "--column 'column 3='" in send(",Amount")
    assert "is in EUR" in send("Fee,Extra(EUR)", "--column Extra(EUR)=amount")
    assert amounts() == []
    assert "not read: Usage" in send("Usage,Amount (ex VAT)", "--column Usage=")
    assert "not read: Fee" in send("Fee,Overage", "--column Overage=amount")
    assert [(one["month"], one["amount"]) for one in garant_json("usage list")] == [("2025-11", "9.00")]


def test_one_figure_or_product_in_an_unknown_column_stops_the_import():
    sheet = "Client;Mois;Montant;Divers\n" + "".join(f"A-1;2025-10;1;note {n}\n" for n in range(900))
    for cell in ("85", "CHF 85.–", "1 085,00 € HT", "5000 GB", "maps"):
        assert "--column Divers=" in run("usage import -", typed=f"{sheet}A-1;2025-11;1;{cell}").stderr


def test_ordinary_headers_are_read_in_any_order_of_words():
    for header in (
        "Kunde;Produkt;Monat;Nettobetrag",
        "Kunde;Service;Abrechnungsmonat;Betrag (netto)",
        "Nom client;Service;Mois;Montant HT (CHF)",
        "Cliente (codice);Servizio;Mese;Importo netto",
    ):
        assert "S-2" in garant("usage import - --dry-run", typed=f"{header}\nA-1;Maps;10/25;85,00")


def test_amounts_are_rounded_visibly_and_a_dash_is_zero():
    cells = "1250.5050", "7.899999999999999", "-", "CHF –"
    rows = "".join(f"S-1;2025-{month};{cell}\n" for month, cell in enumerate(cells, 7))
    result = run("usage import -", typed=f"Subscription;Month;Amount\n{rows}")
    assert "line 2: 1250.5050 is rounded to 1250.51" in result.stderr
    assert amounts() == ["1250.51", "7.90", "0.00", "0.00"]


def test_neither_the_month_nor_the_meaning_of_a_service_is_guessed():
    for header, cell in (("Leistungsmonat", "2025-09"), ("Verbrauch", "Sept. 25"), ("Service", "Overage")):
        sheet = f"Subscription;Abrechnungsmonat;Betrag;{header}\nS-1;2025-10;1;{cell}"
        assert f"'{header}' ['{cell}']" in run("usage import -", typed=sheet).stderr
    half_converted = "Subscription;Month;Amount\nS-1;09/01/2025;1\nS-2;30/09/2025;1"
    assert "2025-01" in run("usage import -", typed=half_converted).stderr
    assert amounts() == []


def test_hidden_rows_stop_the_import_until_the_option_decides():
    rows = [["Subscription", "Month", "Amount"], ["S-1", "2025-10", 5], ["S-1", "2025-11", 6]]
    data = untidy_workbook(rows, hidden=[2])
    assert "(1 in all): 2. Add --hidden-rows" in str(run("usage import -", typed=data).exception)
    garant("usage import - --hidden-rows skip", typed=data)
    assert amounts() == ["6.00"]
