"""A file is read in the encoding in which it was saved, and a guess that may be wrong is named."""

import io

import pytest
from openpyxl import Workbook

from shared.user_input.text_files import CodePage, TextUnreadable, decode_text, find_code_page

LIST = "id;name\r\nS-1;Bäckerei Müller\r\nS-2;Société Générale\r\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("text", [LIST, "id;name\r\nS-1;Магазин 上\r\n", "id;name\r\nS-1;Acme\r\n\x1a"])
def test_unicode_is_read_exactly_and_needs_no_note(text, encoding):
    assert decode_text(text.encode(encoding)) == text
    assert find_code_page(text.encode(encoding)) is None


@pytest.mark.parametrize("text", ["", "GIF89a;für", '<meta charset="windows-1252"> für'])
def test_utf8_stays_utf8_whatever_it_begins_with(text):
    assert decode_text(text.encode()) == text


def test_a_workbook_has_no_code_page():
    Workbook().save(file := io.BytesIO())
    assert find_code_page(file.getvalue()) is None


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252"])
def test_the_first_accent_may_be_in_the_last_row(encoding):
    text = "S-1;Acme Limited;100.00\r\n" * 40_000 + LIST
    assert decode_text(text.encode(encoding)) == text


@pytest.mark.parametrize(("encoding", "name"), [("cp1252", "Windows-1252"), ("mac_roman", "Mac OS Roman")])
def test_a_code_page_is_named_with_the_words_that_depend_on_it(encoding, name):
    assert find_code_page(LIST.encode(encoding)) == CodePage(name, "Bäckerei, Müller, Société")


def test_the_examples_show_a_rare_accent_from_the_last_row():
    text = LIST * 100 + "S-3;Księgarnia Wiśniewski\r\n"
    assert find_code_page(text.encode("cp1250")).examples.endswith("Ksiêgarnia, Wiœniewski")


@pytest.mark.parametrize(
    "row", ["S-3;Магазин".encode("cp1251"), "S-3;Wałęsa".encode("cp1250"), "S-3;Café".encode()]
)
def test_a_row_in_another_encoding_is_refused(row):
    with pytest.raises(TextUnreadable, match="unknown encoding on line 4; save it as UTF-8"):
        decode_text(LIST.encode("cp1252") + row)
