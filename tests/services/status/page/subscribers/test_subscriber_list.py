"""Subscribers are listed, removed, exported and imported."""

from __future__ import annotations

from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path

import pytest
from sqlalchemy import Engine

from garant.client import STATUS
from services.status.api import build_api
from services.status.page.content.config import load
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.subscriber_file import read_subscribers
from services.status.page.subscribers.subscriptions import import_subscribers, unsubscribe
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.settings import DATABASE
from services.status.tables import former_subscribers, notifications, subscribers
from shared.database import write_transaction
from shared.user_input.errors import TableUnreadable
from tests.cli.kit.commands import TOKEN, garant, garant_json, refusal, run, serve_api
from tests.kit.databases import migrated_database
from tests.services.status.kit.basics import (
    NOW,
    clock,
    component,
    incident,
    queued_emails,
    rows,
    site,
    subscribe,
    update,
)
from tests.services.status.kit.subscribers import COMPONENTS

STATUSPAGE = """\
id,mode,email,phone_number,endpoint,workspace_name,state,quarantined_at,components,created_at
1,email,all@example.ch,,,,active,,,2021-03-04T05:06:07Z
2,email,Two@Example.CH,,,,active,,"API, public; website",
3,sms,,791234567,,,active,,,
4,webhook,hook@example.ch,,https://example.ch/secret,,active,,,
5,slack,,,,Acme,active,,,
6,email,full@example.ch,,,,active,2024-01-01T00:00:00Z,,
7,email,new@example.ch,,,,unconfirmed,,,
8,email,ids@example.ch,,,,active,,"[""k2j4h5g6f7d8"", ""web""]",
9,email,db@example.ch,,,,active,,Database,
10,email,gone@example.ch,,,,purged,,,
11,email,not an address,,,,active,,,
"""
ON_BOTH = pytest.mark.parametrize("engine", ["sqlite", "postgresql"], indirect=True)


@pytest.fixture
def engine(request: pytest.FixtureRequest, tmp_path: Path, clean_environment: object) -> Iterator[Engine]:
    """The database behind the API of a page whose only component is `app`."""
    with migrated_database(getattr(request, "param", "sqlite"), tmp_path, DATABASE) as engine:
        api = build_api(engine, TOKEN, clock(), lambda: load(None), AddressRules(), list, list)
        with serve_api(api, "status"):
            yield engine


def test_only_people_who_get_emails_today_are_read() -> None:
    table = read_subscribers(STATUSPAGE.encode(), COMPONENTS, {})
    assert [(row.address, row.components, row.subscribed_at) for row in table.rows] == [
        ("all@example.ch", None, 1_614_834_367_000),
        ("Two@example.ch", ["api", "web"], None),
    ]
    assert [(row.line, row.reason, row.detail) for row in table.skipped] == [
        (4, "channel", "sms"),
        (5, "channel", "webhook"),
        (6, "channel", "slack"),
        (7, "quarantined", "2024-01-01T00:00:00Z"),
        (8, "unconfirmed", "unconfirmed"),
        (9, "components", '["k2j4h5g6f7d8", "web"]'),
        (10, "components", "Database"),
        (11, "inactive", "purged"),
        (12, "unreadable", ""),
    ]
    assert table.unknown_components == {"k2j4h5g6f7d8", "Database"}


@pytest.mark.parametrize(
    ("choice", "expected"), [("eu", [["eu", "web"], ["eu"]]), ("*", [None, None]), ("-", [["web"]])]
)
def test_staff_say_what_unknown_components_mean(choice: str, expected: list[list[str] | None]) -> None:
    choices = dict.fromkeys(("k2j4h5g6f7d8", "Database"), choice)
    table = read_subscribers(STATUSPAGE.encode(), COMPONENTS, choices)
    assert [row.components for row in table.rows[2:]] == expected


@pytest.mark.parametrize(
    ("header", "cell", "reason"),
    [
        ("Endpoint", "https://example.ch/secret", "channel"),
        ("Confirmed", "", "unconfirmed"),
        ("Confirmed", "pending", "unconfirmed"),
        ("Confirmed", "TRUE", None),
        ("Quarantined", "yes", "quarantined"),
        ("Quarantined", "false", None),
        ("Unsubscribed at", "2024-01-01", "inactive"),
        ("deleted_at", "2024-01-01", "inactive"),
        ("cancelled_at", "2024-01-01", "inactive"),
        ("skip_confirmation_notification", "false", None),
    ],
)
def test_other_columns_can_keep_a_row_out(header: str, cell: str, reason: str | None) -> None:
    table = read_subscribers(f"E-Mail;{header}\neva@example.ch;{cell}\n".encode(), COMPONENTS, {})
    assert [row.reason for row in table.skipped] == ([reason] if reason else [])
    assert "secret" not in str(table.skipped)


def test_an_unknown_column_that_may_decide_is_not_ignored() -> None:
    with pytest.raises(TableUnreadable, match="'Opted out'"):
        read_subscribers(b"email,Opted out\neva@example.ch,yes\n", COMPONENTS, {})
    with pytest.raises(TableUnreadable, match="'Delivery'"):
        read_subscribers(b"email,Delivery\neva@example.ch,Quarantined\n", COMPONENTS, {})


@pytest.mark.parametrize(
    ("header", "cell"),
    [("subscribed", "no"), ("enabled", "0"), ("removed_on", "2024-01-01"), ("news", "FALSE")],
)
def test_a_column_in_which_somebody_may_say_no_is_not_ignored(header: str, cell: str) -> None:
    with pytest.raises(TableUnreadable, match=header):
        read_subscribers(f"email,{header}\neva@example.ch,{cell}\n".encode(), COMPONENTS, {})


def test_one_row_that_says_no_outweighs_the_others_of_that_address() -> None:
    file = b"email,state\neva@example.ch,active\nEva@example.ch,unsubscribed\nmax@example.ch,active\n"
    table = read_subscribers(file, COMPONENTS, {})
    assert [row.address for row in table.rows] == ["max@example.ch"]
    assert [row.detail for row in table.skipped] == ["unsubscribed"] * 2


def test_our_own_headers_do_not_make_an_unknown_component_known() -> None:
    file = b"email,language,components,subscribed_at\neva@example.ch,en,nonsense,\n"
    assert [row.reason for row in read_subscribers(file, COMPONENTS, {}).skipped] == ["components"]


@ON_BOTH
def test_an_import_is_previewed_can_be_repeated_and_emails_nobody(engine: Engine) -> None:
    file = "email,locale\neva@example.ch,de-CH\nEVA@example.ch,fr\nmax@example.ch,es\n"
    assert "New: 2, subscribed already: 0, skipped: 1" in garant("subscriber import - --dry-run", typed=file)
    assert rows(engine, subscribers) == []
    assert "Added 2" in garant("subscriber import - --language it", typed=file)
    assert "New: 0, subscribed already: 3" in garant("subscriber import -", typed=file)
    assert sorted(row.language for row in rows(engine, subscribers)) == ["de", "it"]
    assert rows(engine, notifications) == []
    assert [one["action"] for one in STATUS.get("/activity")] == ["subscriber.imported"]


def test_imported_subscribers_hear_only_of_what_happens_after_the_import(engine: Engine) -> None:
    dispatcher, old = Dispatcher(engine, clock()), update("u1", NOW - 1)
    dispatcher.dispatch(site(component()))
    garant("subscriber import -", typed="email,created_at\neva@example.ch,2020-01-01\n")
    dispatcher.dispatch(site(component(), incidents=(incident(old),)))
    assert queued_emails(engine) == []
    dispatcher.dispatch(site(component(), incidents=(incident(old, update("u2", NOW + 1)),)))
    assert len(queued_emails(engine)) == 1


@ON_BOTH
def test_nobody_who_left_is_imported_but_the_form_still_works(engine: Engine) -> None:
    subscribe(engine, "Eva@example.ch", None, NOW)
    bouncing = subscribe(engine, "max@example.ch", None, NOW)
    file = garant("subscriber export")
    garant("subscriber remove eva@example.ch")
    assert "nobody subscribes" in refusal("subscriber remove eva@example.ch")
    with write_transaction(engine) as connection:
        unsubscribe(connection, NOW, subscriber=bouncing)
    assert garant("subscriber import -", typed=file.lower()).count("has left") == 2
    assert rows(engine, subscribers) == []
    digests = {row.digest for row in rows(engine, former_subscribers)}
    assert len(digests - {sha256(b"max@example.ch").hexdigest()}) == 2
    subscribe(engine, "max@example.ch", None, NOW)
    assert [one["address"] for one in garant_json("subscriber list")] == ["max@example.ch"]
    assert "example.ch" not in str(STATUS.get("/activity"))


def test_an_export_is_safe_in_a_spreadsheet_and_is_read_back_without_loss(engine: Engine) -> None:
    subscribe(engine, "=1+1@example.ch", ["app"], NOW - 5_001, "it")
    subscribe(engine, "'eva@example.ch", None, NOW - 123, "de")
    file = garant("subscriber export")
    assert "\n'=1+1@example.ch,it" in file
    with write_transaction(engine) as connection:
        connection.execute(subscribers.delete())
    assert "Added 2" in garant("subscriber import -", typed=file)
    assert sorted(garant("subscriber export").splitlines()) == sorted(file.splitlines())


@ON_BOTH
def test_the_list_comes_in_pages_and_is_searched(engine: Engine) -> None:
    for number, name in enumerate(("a_b", "axb", "c")):
        subscribe(engine, f"{name}@example.ch", None, NOW + number)
    pages = [[one["address"][0] for one in page] for page in STATUS.get_pages("/subscribers", limit=2)]
    assert pages == [["c", "a"], ["a"]]
    assert [one["address"] for one in garant_json("subscriber list --search A_B")] == ["a_b@example.ch"]


def test_rows_with_the_same_address_get_all_their_components(engine: Engine) -> None:
    file = b"email,components\neva@example.ch,web\neva@example.ch,api\nmax@example.ch,web\nmax@example.ch,\n"
    with write_transaction(engine) as connection:
        import_subscribers(connection, read_subscribers(file, COMPONENTS, {}), "en", False, NOW)
    chosen = {row.address: row.components for row in rows(engine, subscribers)}
    assert chosen == {"eva@example.ch": ["api", "web"], "max@example.ch": None}


def test_a_name_that_was_explained_is_not_asked_about_again(engine: Engine) -> None:
    file = "email,components\neva@example.ch,Shop\nmax@example.ch,Docs\n"
    assert "Not on the page: Docs." in garant("subscriber import - --component Shop=app", typed=file)


def test_the_command_names_the_option_that_explains_a_column(engine: Engine) -> None:
    file = "Courriel;Parti le;VIP\neva@example.ch;;x\nbob@example.ch;3.11.26;\n"
    stopped = str(run("subscriber import - --column vip=", typed=file).exception)
    assert "--column 'Parti le=FIELD'" in stopped
    assert rows(engine, subscribers) == []
    done = garant("subscriber import - --column vip= --column", "Parti le=unsubscribed_at", typed=file)
    assert "not read: VIP" in done
    assert [row.address for row in rows(engine, subscribers)] == ["eva@example.ch"]
