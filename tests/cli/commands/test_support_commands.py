"""`garant ticket`, `contact`, `email` and `outbox` against support's API."""

from __future__ import annotations

import re
from collections.abc import Iterator
from getpass import getuser
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace
from sqlalchemy import Engine, event

from garant.terms import BUILT_IN
from services.support.api import build_api
from services.support.mail.sending.outbox import queue_email
from services.support.mail.writing.compose_email import AttachedFile
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from services.support.tickets.without_support import mark_without_support
from tests.cli.kit.commands import TOKEN, garant, garant_json, refusal, run, serve_api
from tests.kit.stored_terms import store_terms
from tests.services.support.kit.basics import (
    FRIDAY,
    SetClock,
    add_quota,
    add_subscription,
    set_deadline,
    store_email,
    support_database,
)
from tests.services.support.kit.outgoing_emails import EMAIL

CONTACT = ("--account", "A-1", "--address", "emilie@example.ch", "--name", "Emilie Dupont")


@pytest.fixture
def engine(tmp_path: Path) -> Iterator[Engine]:
    with (
        support_database("sqlite", tmp_path) as engine,
        serve_api(build_api(engine, SupportSettings(), TOKEN, SetClock(FRIDAY), list, list), "support"),
    ):
        yield engine


def test_a_ticket_from_its_opening_to_its_end(engine: Engine, tmp_path: Path) -> None:
    add_subscription(engine)
    assert "emilie@example.ch" in garant("contact put C-1", *CONTACT)
    assert garant_json("contact list --account A-1")[0]["name"] == "Emilie Dupont"
    opened = garant("ticket open --account A-1 --severity serious --contact C-1 --subject Panne")
    assert "T-000001 of A-1: serious, unclassified" in opened
    assert "down" in garant("ticket severity T-000001 down")
    logged = garant("ticket log T-000001 25")
    assert "as entry 1" in logged
    assert "garant ticket classify T-000001" in logged
    assert "account" in garant("ticket classify T-000001 account")
    (tmp_path / "rapport.pdf").write_bytes(b"%PDF")
    respond = f"ticket respond T-000001 --text - --attach {tmp_path / 'rapport.pdf'}"
    assert "answered" in garant(respond, typed="C'est réparé.\n")
    garant(f"ticket note T-000001 --attach {tmp_path / 'rapport.pdf'}")
    garant("ticket correct T-000001 1 20")
    shown = garant("ticket show T-000001")
    for words in (
        "Panne",
        "C'est réparé.",
        "attached: rapport.pdf",
        "to emilie@example.ch, waiting",
        f"note by {getuser()}",
        "WorkCorrected",
        "20",
    ):
        assert words in shown
    assert "closed" in garant("ticket close T-000001")
    assert [one["ticket"] for one in garant_json("ticket list --status closed")] == ["T-000001"]
    assert "answered" in garant("ticket reopen T-000001")


def test_the_description_of_work_stays_until_it_is_replaced_or_removed(engine: Engine) -> None:
    add_subscription(engine)
    garant("ticket open --account A-1 --severity serious")
    garant("ticket log T-000001 25 --description", "Read [b]the log")
    garant("ticket correct T-000001 1 20")
    assert "Read [b]the log" in garant("ticket show T-000001")
    for typed, stored in (("Called back", "Called back"), ("", None)):
        garant("ticket correct T-000001 1 20 --description", typed)
        assert garant_json("ticket show T-000001")["work"][0]["description"] == stored


def test_a_ticket_whose_terms_promise_nothing_is_not_called_uncovered(engine):
    add_subscription(engine)
    store_terms(engine, replace(BUILT_IN, support=None, quota=None))
    garant("ticket open --account A-1 --severity serious --subject Panne")
    mark_without_support(engine, SupportSettings(), "T-000001", SetClock(FRIDAY))
    assert "classify" not in garant("ticket log T-000001 25")
    for command in ("ticket list", "ticket show T-000001", "ticket worklist"):
        assert "without-support" in garant(command)
    assert "!" not in garant("ticket worklist")


def test_a_pasted_address_and_hours_of_work_are_read(engine: Engine) -> None:
    add_subscription(engine)
    garant("contact put C-1 --account A-1 --address", "Eva M <eva@mueller.example>; em@mueller.example")
    (contact,) = garant_json("contact list")
    assert (contact["name"], contact["addresses"]) == ("Eva M", ["eva@mueller.example", "em@mueller.example"])
    garant("ticket open --account A-1 --severity serious --contact C-1")
    assert "logged: 90 min" in garant("ticket log T-000001", "1,5 h")


def test_an_email_becomes_a_ticket_of_its_own_for_the_right_account(engine: Engine) -> None:
    garant("contact put C-1", *CONTACT)
    garant("ticket open --account A-1 --severity serious")
    number = store_email(engine, state="joined", ticket="T-000001", contact="C-1", subject="Autre chose")
    assert "T-000002 of A-1, down" in garant(f"email split {number} --severity down")
    assert "T-000003 of A-2" in garant("ticket assign T-000002 A-2")
    assert "withdrawn" in garant("ticket withdraw T-000003")


def test_a_merge_and_spam_are_previewed(engine: Engine) -> None:
    for ticket in ("T-000001", "T-000002"):
        garant("ticket open --account A-1 --severity serious")
        set_deadline(engine, ticket, "2020-01-01T09:00:00Z", None)
    preview = garant("ticket merge T-000002 T-000001 --dry-run")
    assert "T-000001 stays" in preview
    assert "T-000002 loses its missed response deadline" in preview
    assert "T-000001 of A-1" in garant("ticket merge T-000002 T-000001")
    assert "loses" not in garant("ticket withdraw T-000001 --dry-run")
    assert "T-000001 loses its missed response deadline" in garant(
        "ticket withdraw T-000001 --spam --dry-run"
    )
    assert "withdrawn" in garant("ticket withdraw T-000001 --spam")


def test_the_quarantine_is_emptied(engine: Engine) -> None:
    garant("contact put C-1", *CONTACT)
    first, second = store_email(engine), store_email(engine, subject="[red]shoes[/red]\x1b[2J")
    listed = garant("email quarantine")
    assert "Serveur en panne" in listed
    assert "[red]shoes[/red]" in listed
    assert "\x1b[2J" not in listed
    assert "belongs to T-000001" in garant(f"email release {first}")
    garant(f"email discard {second} --reason", "sells shoes")
    assert garant_json("email quarantine") == []
    news = [store_email(engine, sender="news@shop.example", automatic="list") for _ in range(2)]
    assert garant_json("email quarantine --by-people") == []
    assert len(garant_json("email quarantine --automatic")) == 2
    assert "2 emails" in garant("email discard --reason advertising --sender news@shop.example")
    listed = garant("email list --limit 2")
    assert "discarded" in listed
    assert f"add --before {news[0]}" in listed
    assert "Rien ne va plus." in garant(f"email show {news[0]}")
    assert run("email discard --reason advertising").exit_code == 2
    garant("contact remove C-1")
    assert garant_json("contact list") == []


def test_an_email_that_was_refused_is_sent_again(engine: Engine) -> None:
    garant("contact put C-1", *CONTACT)
    garant(f"email release {store_email(engine)}")
    garant("ticket respond T-000001 --text Bonjour")
    with engine.begin() as connection:
        connection.execute(outgoing_emails.update().values(state="refused"))
    sent = re.search(r"ticket/T-000001/reply/\w+", garant("outbox list --state refused"))
    assert sent is not None
    shown = garant(f"outbox show {sent[0]}")
    assert "Bonjour" in shown
    assert "attachments" not in shown
    assert "waiting" in garant(f"outbox resend {sent[0]}")
    assert garant_json("outbox pending") == []


def test_an_attachment_is_saved_as_it_was_sent(engine: Engine, tmp_path: Path) -> None:
    files = (AttachedFile("1.pdf", b"%PDF-1"), AttachedFile("2.pdf", b"%PDF-2"))
    with engine.begin() as connection:
        queue_email(connection, "invoice/2026-000001", "invoice", replace(EMAIL, attachments=files))
    command, file = "outbox attachment invoice/2026-000001", tmp_path / "saved.pdf"
    garant(command, str(file))
    assert file.read_bytes() == b"%PDF-1"
    assert "no attachment 3" in refusal(command, str(file), "--number", "3")


def test_the_work_list_shows_what_is_due_and_what_waits(engine: Engine) -> None:
    add_quota(engine, "S-1", 46, 60, 75)
    garant("ticket open --account A-1 --severity down --subject", "[bold]Panne[/bold]")
    set_deadline(engine, "T-000001", "2026-11-27T09:10:00.000Z", "2026-11-27T08:55:00.000Z")
    store_email(engine)
    shown = " ".join(garant("ticket worklist").split())
    for words in (
        "at-risk in 10 min T-000001",
        "[bold]Panne[/bold]",
        "in quarantine: 1",
        "75 % reached",
        "14 min",
    ):
        assert words in shown


def test_the_work_list_is_renewed_until_it_is_interrupted(
    engine: Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    garant("ticket open --account A-1 --severity down")
    requests, pauses = list[object](), list[float]()
    event.listen(engine, "begin", requests.append)

    def sleep(seconds: float) -> None:
        pauses.append(seconds)
        if len(pauses) == 3:
            raise KeyboardInterrupt

    monkeypatch.setattr("cli.commands.ticket.time", SimpleNamespace(sleep=sleep))
    assert "T-000001" in garant("ticket worklist --watch")
    assert len(requests) == 3


def test_one_email_is_erased(engine: Engine) -> None:
    number = store_email(engine)
    assert f"erased: email {number}" in garant(f"email erase {number}")
    assert garant_json(f"email show {number}")["text"] is None


@pytest.mark.parametrize(
    "command",
    [
        "ticket show T-9",
        "ticket close T-9",
        "email show 9",
        "email release 9",
        "email erase 9",
        "outbox show ticket/T-9/ack",
        "outbox resend ticket/T-9/ack",
        "contact erase C-9",
    ],
)
def test_what_does_not_exist_is_an_error_that_says_where_to_look(engine: Engine, command: str) -> None:
    assert "`garant " in refusal(command)


def test_time_is_logged_with_its_kind_and_a_colleague_takes_over(engine: Engine) -> None:
    add_subscription(engine)
    garant("contact put C-1", *CONTACT)
    garant("ticket open --account A-1 --severity serious")
    assert "classify" not in garant("ticket log T-000001 25 --kind account")
    assert "garant ticket requester T-000001 emilie@example.ch" in garant("ticket show T-000001")
    assert "replies go to: emilie@example.ch" in garant("ticket requester T-000001 emilie@example.ch")
