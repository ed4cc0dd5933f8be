"""Names are found however people type them, on each kind of database."""

import pytest
from sqlalchemy import literal, select, update

from services.support.tables import ticket_words
from shared.database import read_transaction, write_transaction
from shared.database.text_search import contains_text
from tests.services.support.kit.basics import PERSON, open_ticket
from tests.services.support.kit.tickets import found

TYPED = {
    "Bäckerei": ("backerei", "baeckerei", "BÄCKEREI", "Ba\u0308ckerei", "aecker"),
    "MÜLLER": ("MULLER", "mueller", "müller"),
    "Zu\u0308rich": ("zurich", "zuerich", "Zürich"),
    "Société Générale": ("societe", "SOCIÉTÉ", "societe  generale"),
    "Mueller": ("Müller",),
    "Steuerbüro": ("steuerbuero", "steuerburo"),
    "Flußstraße": ("flussstrasse", "stras"),
    "Sacré-Cœur": ("sacre-coeur", "cœur", "sacre coeur"),
    "Saint-Gall": ("saint gall",),
    "Søren Łukasz": ("soren lukasz", "søren"),
    "L’Oréal": ("l'oreal",),
    "Ελλάδα Москва": ("ελλαδα", "МОСКВА"),
    "東京ガス": ("東京ガス",),
    "A+B (Bern) [1] 5%": ("a+b (bern) [1] 5%",),
}


def test_a_text_is_found_by_each_way_to_type_it_and_by_nothing_else(engine):
    with read_transaction(engine) as connection:

        def finds(query, text):
            return connection.execute(select(contains_text(query, literal(text)))).scalar_one()

        for text, queries in TYPED.items():
            assert [query for query in queries if not finds(query, text)] == []
        for query in (
            "beckerei",
            "b.ckerei",
            "b_ck",
            "%",
            ".*",
            "[",
            "\\",
            "(?",
            "\u0308x",
            "ae" * 100,
            "x" * 900,
        ):
            assert not finds(query, "Bäckerei"), query


@pytest.mark.slow
@pytest.mark.parametrize("name", TYPED)
def test_contacts_and_tickets_are_found_by_each_way_to_type_them(http, name):
    http.put("/contacts/C-1", json={**PERSON, "name": name})
    open_ticket(http, subject=name, account="B-7")
    for query in TYPED[name]:
        assert [one["contacts"] for one in http.get("/accounts", params={"search": query}).json()] == [[name]]
        assert found(http, q=query) == [name], query


def test_tickets_that_an_earlier_release_indexed_are_found_too(engine, http):
    open_ticket(http, subject="Old")
    with write_transaction(engine) as connection:
        connection.execute(update(ticket_words).values(words=" backerei muller cœur blu "))
    for query in ("baeckerei", "Bäckerei", "mueller backerei", "coeur"):
        assert found(http, q=query) == ["Old"], query
    assert found(http, q="blue") == []
