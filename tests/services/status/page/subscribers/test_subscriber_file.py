"""Lists of subscribers as people save them."""

import io

import pytest
from openpyxl import Workbook

from services.status.page.subscribers.subscriber_file import read_subscribers
from shared.user_input.errors import TableUnreadable
from shared.user_input.sheets.column_choices import ColumnsUndecided
from tests.services.status.kit.subscribers import COMPONENTS

EVA, BOB = "eva@muster.example", "bob@beispiel.example"


def read(text, **columns):
    return read_subscribers(text.encode(), COMPONENTS, {}, columns)


def addresses(text, **columns):
    return [row.address for row in read(text, **columns).rows]


def questions(text, **columns):
    with pytest.raises(ColumnsUndecided) as raised:
        read(text, **columns)
    return list(raised.value.examples)


@pytest.mark.parametrize(
    ("header", "stays", "left"),
    [
        ("E-Mail-Adresse;Sprache;Komponenten;Abgemeldet", "nein", "ja"),
        ("Mailadresse;Sprache;Komponente;Status", "aktiv", "abgemeldet"),
        ("Adresse e-mail;Langue;Composants;Désinscrit le", "", "03.11.2026"),
        ("Courriel;Langue;Composants;Désinscription (date)", "", "03.11.2026"),
        ("Courriel;Langue;Composants;Confirmé", "3.11.26", "non (3.11.2026)"),
        ("Indirizzo email;Lingua;Componenti;Confermato", "Sì", "no"),
        ("email;locale;components;confirmed;verified", "yes;✔️", "yes;no"),
        ("email;locale;components;unsubscribed;unsubscribed", "no;FAUX", "no;x"),
    ],
)
def test_ordinary_headers_and_values_are_read_in_four_languages(header, stays, left):
    table = read(f"{header}\n{EVA};fr;web;{stays}\n{BOB};de;api;{left}\n")
    assert [(row.address, row.language, row.components) for row in table.rows] == [(EVA, "fr", ["web"])]
    assert not table.ignored_columns


@pytest.mark.parametrize("header", ["Note", ""])
@pytest.mark.parametrize(
    "cell",
    ["Oui", "ja (Telefon)", "X", "✔️", "03/04/26", "2026-11-03T10:00Z", "parti le 3 nov.", "s’est désinscrit"],
)
def test_one_deciding_cell_anywhere_stops_the_import(header, cell):
    file = f"email;{header}\n" + "".join(f"{n}{EVA};client {n}\n" for n in range(900))
    assert questions(f"{file}{BOB};{cell}\n") == [header or "column 2"]


@pytest.mark.parametrize("cell", ["ne plus contacter", "a quitté la société", "STOP", "will keine Mails"])
def test_a_remark_about_leaving_stops_the_import(cell):
    assert questions(f"email;Remarque\n{EVA};\n{BOB};{cell}\n") == ["Remarque"]


@pytest.mark.parametrize("zero", ["00.01.1900", "1/0/1900", "0000-00-00 00:00:00", "00:00:00"])
def test_a_date_of_zero_is_no_date(zero):
    rows = f"\n{EVA};{zero}\n{BOB};12.03.2026\n"
    assert (addresses(f"email;Désinscrit le{rows}"), addresses(f"email;Confirmé le{rows}")) == ([EVA], [BOB])


@pytest.mark.parametrize("cell", ["1", "0", "O", "*", "46329", "20261103"])
def test_a_column_of_codes_stops_the_import(cell):
    assert questions(f"email;Parti\n{EVA};\n{BOB};{cell}\n") == ["Parti"]


@pytest.mark.parametrize("header", ["État de l’abonnement", "Abostatus", "Statut client", "Stato utente"])
def test_a_header_that_speaks_of_a_state_stops_the_import_whatever_its_words(header):
    assert questions(f"email;{header}\n{EVA};en cours\n{BOB};terminé\n") == [header]


def test_names_and_numbers_are_ignored_and_named():
    table = read(f"Nr;email;Nom;Tél;\n1;{EVA};Noël;06.12.34.56.78;2000\n12;{BOB};Jan;-;8000\n")
    assert table.ignored_columns == ("Nr", "Nom", "Tél", "column 5")


def test_the_fields_of_statuspage_need_no_answer():
    header = "id,mode,email,phone_country,skip_confirmation_notification,quarantined_at,purge_at"
    rows = f"1,email,{EVA},,true,,\n2,sms,,NO,false,,\n3,email,{BOB},,false,2026-01-01,2026-04-01"
    assert addresses(f"{header}\n{rows}") == [EVA]


def test_an_answer_does_not_switch_off_a_known_column():
    file = f"email;Abgemeldet;Weg\n{EVA};;\n{BOB};ja;\nx{BOB};;x\n"
    assert addresses(file, Weg="unsubscribed_at") == [EVA]
    assert addresses(file, Weg="confirmed_at") == [f"x{BOB}"]


def test_a_second_column_of_components_is_asked_about():
    assert questions(f"email;components;component ids\n{EVA};;web\n") == ["component ids"]


@pytest.mark.parametrize(("columns", "problem"), [({"Wge": ""}, "'Weg'"), ({"Weg": "gone"}, "confirmed_at")])
def test_a_mistyped_answer_is_refused_with_the_choices(columns, problem):
    with pytest.raises(TableUnreadable, match=problem):
        read(f"email;Weg\n{EVA};\n", **columns)


def test_a_bare_list_is_read_from_its_first_line():
    assert [(row.line, row.address) for row in read(f"\n{EVA}\nBob <{BOB}>").rows] == [(2, EVA), (3, BOB)]


def test_a_bare_list_in_a_workbook_is_read_unless_there_is_a_second():
    def read_book():
        book.save(file := io.BytesIO())
        return read_subscribers(file.getvalue(), COMPONENTS, {})

    book = Workbook()
    book.active["B2"] = EVA
    assert [(row.line, row.address) for row in read_book().rows] == [(2, EVA)]
    book.create_sheet().append([BOB])
    with pytest.raises(TableUnreadable, match="several sheets"):
        read_book()


def test_addresses_under_an_unknown_header_are_asked_about():
    assert questions(f"Partis\n{EVA}\n") == ["Partis"]
    assert addresses(f"Lecteurs\n{EVA}\n", Lecteurs="email") == [EVA]


@pytest.mark.parametrize(
    "file", [f"email,{EVA},no\nsms,5550100000,US\n", f"sms,555,US\nemail,{EVA},no", f"{EVA}\n{BOB};ja\n"]
)
def test_several_columns_need_a_header(file):
    with pytest.raises(TableUnreadable, match=r"has no header.*mode,email,skip_confirmation_notification"):
        read(file)


def test_a_row_whose_values_sound_like_headers_is_not_the_header():
    assert questions(f"Courriel;Voie;Situation\n{EVA};email;désinscrit\n") == ["Situation"]


@pytest.mark.parametrize(
    ("header", "first", "second"),
    [("Left", "unknown", "Y"), ("Weg", "k.A.", "1"), ("Stato", "Italia", "Svizzera"), ("Kanal", "Messe", "")],
)
def test_marks_beside_text_and_headers_with_another_meaning_are_asked_about(header, first, second):
    file = f"email;{header}\n{EVA};{first}\n{BOB};{second}\n"
    assert (questions(file), addresses(file, **{header: ""})) == ([header], [EVA, BOB])


@pytest.mark.parametrize("header", ["Contact,Email", "Adresse, email", '"Address","Email"'])
def test_two_headers_are_not_taken_for_one_of_two_words(header):
    assert addresses(f"{header}\nAcme Interactive,{EVA}\n") == [EVA]
