"""A file is read in the encoding in which it was saved, and a guess that may be wrong is named."""

import io

import pytest
from openpyxl import Workbook

from shared.user_input.text_files import CodePage, decode_text, find_code_page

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
    assert find_code_page(LIST.encode(encoding)) == CodePage(name, "Bäckerei, Müller, Société, Générale")


@pytest.mark.parametrize(
    "data",
    [
        "id;name\r\nS-1;Магазин\r\n".encode("cp1251"),
        "id;name\r\nS-1;Groß\r\n".encode("mac_roman"),
        "id;name\r\nS-1;Müller\r\n".encode() + "S-2;Café\r\n".encode("cp1252"),
    ],
    ids=["another script", "too short to tell", "two files joined"],
)
def test_the_examples_show_a_name_as_it_would_be_imported(data):
    first_name = decode_text(data).splitlines()[1].removeprefix("S-1;")
    assert find_code_page(data).examples.startswith(first_name)
