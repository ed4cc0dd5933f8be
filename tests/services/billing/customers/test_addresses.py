"""Names and addresses from anywhere are stored and invoiced; only the QR code restricts their letters."""

import pytest

from garant.client import BILLING, RequestRefused
from garant.client.billing.customers import Customer
from services.billing.invoices.documents.pdf import render_factur_x, render_pdf
from services.billing.invoices.documents.qr_bill import Address, fit_address
from services.billing.invoices.store import read_document
from tests.cli.kit.commands import garant, run
from tests.services.billing.kit.customer_imports import SOLD, codes, open_vendor
from tests.services.billing.kit.invoice_documents import scan_qr_code, text_of
from tests.services.billing.kit.seller import move_to

HEADER, ROW = f"{SOLD},invoice_from", "S-1,A-1,100,year,2026-01-01,2026-01-01"


@pytest.fixture
def vendor(billing, kind, tmp_path):
    with open_vendor(billing, kind, tmp_path) as vendor:
        yield vendor


@pytest.mark.parametrize(
    ("address", "printed", "debtor"),
    [
        ("Hotel „Krone“,8000,Zürich,CH", "Hotel „Krone“ 8000 Zürich", 'S,Hotel "Krone",,,8000,Zürich,CH'),
        ("Δέλτα,10557,Αθήνα,GR", "έλτα GR-10557 Αθήνα", "S,Delta,,,10557,Athina,GR"),
        ("Harbour Ltd,,Hong Kong,HK", "Harbour Ltd Hong Kong (HK)", ",,,,,,"),
        ("海港,200000,上海,CN", "HaiGang CN-200000 ShangHai", "S,HaiGang,,,200000,ShangHai,CN"),
    ],
)
def test_an_address_is_stored_and_invoiced(vendor, address, printed, debtor):
    name = address.split(",")[0]
    vendor.apply(f"{HEADER},name,postal_code,town,country,reference", f"{ROW},{address},{name}")
    assert BILLING.get("/customers", search=name) == [{"account": "A-1", "name": name}]
    (invoice,) = vendor.issue_due()
    document = vendor.billing.read(read_document, invoice.number)
    pdf = render_pdf(document)
    assert printed in text_of(pdf)
    assert ",".join(scan_qr_code(pdf)[0][20:27]) == debtor
    assert ("(name/address)" in text_of(pdf)) == debtor.startswith(",")
    assert f"<ram:Name>{name}<" in render_factur_x(document).decode()


def test_latin_letters_do_not_overrun_a_field_of_the_qr_code():
    fitted = fit_address(Address("щ" * 70, "", "", "1", "щ" * 35, "BG"))
    assert (len(fitted.name), len(fitted.town)) == (70, 35)


def test_what_comes_with_pasting_is_tidied():
    assert Customer(name="\ufeffBa\u0308cke\u00adrei\u202f&\u2009Co\t\nAG\u200b ").name == "Bäckerei & Co AG"


def test_a_name_alone_is_kept_and_its_invoice_waits_for_the_address(vendor):
    lines = f"{HEADER},Company,Email", f"{ROW},Lakeshore Inc,ap@lake.example"
    assert [one.code for one in vendor.apply(*lines).warnings] == ["no_targets", "address_needed"]
    assert vendor.apply(*lines).counts == {"unchanged": 1}
    assert "Lakeshore Inc" in garant("customer list --search lakesh")
    vendor.apply("subscription,town", "S-1,Hong Kong")
    assert vendor.issue_due() == []  # it would have Swiss VAT
    assert "'no-address'" in str(BILLING.get("/overview"))
    vendor.apply("subscription,country", "S-1,HK")
    assert [one.total for one in vendor.issue_due()] == [100_00]
    assert BILLING.get("/customers/A-1")["email"] == "ap@lake.example"


def test_details_without_a_name_are_not_dropped_in_silence(vendor):
    assert codes(vendor.apply(f"{HEADER},town", f"{ROW},Bern")) == [["incomplete_address"]]


def test_a_name_alone_does_not_erase_an_address(vendor):
    garant("customer put A-1 --name Harbour")
    garant("customer put A-1 --name Harbour --town Kowloon --country HK")
    with pytest.raises(RequestRefused, match="give its town too"):
        BILLING.put("/customers/A-1", {"name": "Harbour Ltd"})
    assert BILLING.put("/customers/A-1", {"name": "Harbour Ltd", "town": ""})["town"] == ""


def test_only_a_real_country_is_imported_but_a_stored_one_opens(vendor):
    move_to(vendor.billing, "SW")
    assert vendor.apply(f"{HEADER},reference", f"{ROW},PO-1").counts == {"started": 1}
    assert BILLING.get("/customers/A-1")["country"] == "SW"
    answer = BILLING.post("/imports", {"rows": [{"subscription": "S-1", "customer": {"country": "SW"}}]})
    assert [one["column"] for one in answer["rows"][0]["problems"]] == ["country"]


def test_a_missing_address_has_a_code_that_released_clients_know(vendor, monkeypatch):
    monkeypatch.setattr("shared.imports.customers.run_import._COUNTED", ())
    _, warning = vendor.apply(f"{HEADER},name", f"{ROW},Lakeshore").rows[0].warnings
    assert (warning.code, warning.message) == ("invalid", "postal_code: invoices wait for a complete address")


@pytest.mark.parametrize(
    ("cells", "column", "names"),
    [("Kranich,DE136695976", "vat_number", ["Kranich"]), ("K" * 71 + ",", "name", [])],
)
def test_a_wrong_field_of_an_incomplete_address_is_left_out(vendor, cells, column, names):
    (row,) = vendor.apply(f"{HEADER},name,vat_number", f"{ROW},{cells}").rows
    assert (row.is_new, row.problems) == (True, [])
    assert row.warnings[0].message.startswith(f"{column}: it is not stored")
    assert [one["name"] for one in BILLING.get("/customers")] == names


def test_whoever_enters_a_name_learns_how_it_is_printed(vendor):
    (row,) = vendor.apply(f"{HEADER},name,town,country", f"{ROW},東京,Αθήνα,GR").rows
    assert [(one.code, one.column, one.values["printed"]) for one in row.warnings] == [
        ("invalid", "name", "DongJing")
    ]
    assert (
        "town: PDFs print it as 'DongJing'"
        in run("customer put A-1 --name Sato --town 東京 --country JP").stderr
    )
    assert "printed_as" not in BILLING.put("/customers/A-2", {"name": "Müller"})


def test_a_state_is_invoiced_and_outlives_a_client_that_does_not_know_it(vendor):
    columns = "name,street,building_number,ZIP,City,State,country"
    vendor.apply(f"{HEADER},{columns}", f"{ROW},Lone Inc,Main St,12,78701,Austin,TX,US")
    (invoice,) = vendor.issue_due()
    document = vendor.billing.read(read_document, invoice.number)
    assert "Lone Inc 12 Main St Austin, TX 78701 United States" in text_of(render_pdf(document))
    assert "<ram:CountrySubDivisionName>TX<" in render_factur_x(document).decode()
    put = "customer put A-1 --name Star --postal-code 78701 --country US --town"
    assert "TX" in garant(f"{put} Austin")
    assert "TX" not in garant(f"{put} Boston")
    assert "MA" in garant(f"{put} Boston --state MA")
    assert "state" not in BILLING.put("/customers/A-1", BILLING.get("/customers/A-1") | {"state": ""})
