"""PDFs are written in bounded memory, and the metadata that is added to Typst's leaves them whole."""

from __future__ import annotations

import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from io import BytesIO

import pytest
from lxml import etree
from msgspec import structs
from pypdf import PdfReader

from garant.errors import InvalidRequest
from services.billing.customers.parties import read_seller
from services.billing.invoices.documents.document import encode_document
from services.billing.invoices.documents.factur_x_metadata import declare_factur_x
from services.billing.invoices.documents.pdf import render_factur_x, render_pdf
from tests.services.billing.kit.invoice_kinds import SELLER, write_every_kind

_RENDER_MANY = """
import re, sys
from pathlib import Path
from msgspec import structs
from services.billing.invoices.documents.document import decode_document
from services.billing.invoices.documents.pdf import render_pdf

document = decode_document(sys.stdin.read())
for n in range(12):
    lines = tuple(structs.replace(one, text=f"{one.text} {n}") for one in document.lines)
    render_pdf(structs.replace(document, lines=lines))
    print(re.search(r"RssAnon:\\s*(\\d+)", Path("/proc/self/status").read_text())[1])
assert not {"facturx", "pypdf", "lxml"} & sys.modules.keys()
"""


@pytest.fixture(scope="module")
def kinds(tmp_path_factory):
    file = tmp_path_factory.mktemp("seller") / "seller.yaml"
    file.write_text(SELLER)
    return write_every_kind(read_seller(file))


@pytest.mark.slow
def test_documents_that_were_written_do_not_stay_in_memory(kinds):
    """Typst's cache would keep about 4 MiB of each."""
    document = encode_document(kinds["thirty-credits"])
    command = [sys.executable, "-c", _RENDER_MANY]
    kib = subprocess.run(
        command, input=document, stdout=subprocess.PIPE, text=True, check=True
    ).stdout.split()
    assert int(kib[-1]) - int(kib[1]) < 8 * 1024


def test_documents_that_are_asked_for_at_once_are_not_mixed_up(kinds):
    documents = [structs.replace(kinds["without-qr-bill"], number=f"2026-00000{n}") for n in range(6)]
    with ThreadPoolExecutor(len(documents)) as threads:
        pdfs = [PdfReader(BytesIO(one)) for one in threads.map(render_pdf, documents)]
    for document, pdf in zip(documents, pdfs, strict=True):
        assert document.number in pdf.pages[0].extract_text()
        assert pdf.attachments["factur-x.xml"] == [render_factur_x(document)]


@pytest.mark.parametrize(
    "name",
    [
        "Beispiel AG",
        "1 0 obj <</Type/Catalog </rdf:RDF> 0000000009 00000 n trailer %%EOF",
        "Söhne & <Co> \"A\" 'B' &amp; ]]> <!-- (\\ endstream",
    ],
)
def test_the_metadata_names_the_attachment_and_every_object_is_where_the_table_says(kinds, name):
    seller = kinds["credits"].seller
    seller = structs.replace(seller, address=structs.replace(seller.address, name=name))
    pdf = render_pdf(structs.replace(kinds["credits"], seller=seller))
    reader = PdfReader(BytesIO(pdf), strict=True)
    xmp = etree.fromstring(reader.root_object["/Metadata"].get_data())
    assert [one.text for one in xmp.iter("{urn:factur-x:pdfa:CrossIndustryDocument:invoice:1p0#}*")] == [
        *("factur-x.xml", "INVOICE", "1.0", "EN 16931")
    ]
    assert xmp.findtext(".//{*}creator//{*}li") == name
    assert (reader.metadata.author, reader.page_mode) == (name, "/UseAttachments")
    table = pdf[int(pdf.split()[-2]) :]
    offsets = re.findall(rb"^(\d{10}) 00000 n", table, re.MULTILINE)
    assert table.startswith(b"xref")
    assert len(offsets) == reader.trailer["/Size"] - 1
    for number, offset in enumerate(offsets, 1):
        assert pdf.startswith(b"%d 0 obj" % number, int(offset))


@pytest.mark.parametrize("pdf", [b"", b"%PDF-1.7\nxref\ntrailer\n<<>>\nstartxref\n9\n%%EOF"])
def test_a_pdf_of_another_structure_is_refused(pdf):
    with pytest.raises(ValueError, match="unknown structure"):
        declare_factur_x(pdf)


def test_only_a_long_document_is_compressed(kinds):
    document = kinds["thirty-credits"]
    assert b"/FlateDecode" not in render_pdf(document)
    long = render_pdf(structs.replace(document, lines=document.lines * 8))
    assert b"/FlateDecode" in long
    assert document.number in PdfReader(BytesIO(long), strict=True).pages[-1].extract_text()


def test_the_usual_glyphs_are_in_the_font_and_not_on_the_page(kinds):
    pdf = render_pdf(kinds["one-line"])
    assert b"> <0058>" in pdf  # the font's map to Unicode has an X
    assert "X" not in PdfReader(BytesIO(pdf)).pages[0].extract_text()
    assert b"/Pattern" not in pdf


def test_a_letter_that_only_the_fonts_of_typst_have_is_printed(kinds):
    pdf = render_pdf(structs.replace(kinds["without-qr-bill"], account="A-∀"))
    assert "∀" in PdfReader(BytesIO(pdf)).pages[0].extract_text()


def test_a_document_that_cannot_be_set_does_not_hold_up_the_next(kinds):
    with pytest.raises(InvalidRequest, match="cannot be a PDF"):
        render_pdf(structs.replace(kinds["without-qr-bill"], account="顧客-1"))
    pdf = render_pdf(structs.replace(kinds["without-qr-bill"], customer_reference="PO 2"))
    assert "PO 2" in PdfReader(BytesIO(pdf)).pages[0].extract_text()
