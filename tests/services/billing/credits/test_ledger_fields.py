"""The ledger says in fields what earlier releases said in notes and keys, and no figure changes by that."""

from contextlib import contextmanager
from datetime import date

import pytest
from msgspec.structs import replace
from sqlalchemy import column, insert, inspect, select, table, update
from sqlalchemy.exc import DBAPIError

from garant.money import Amount
from services.billing.credits.balances import compute_balances
from services.billing.credits.ledger import read_entries
from services.billing.credits.purposes import OFFSET_NOTE
from services.billing.credits.roll_forward.rows import sum_rows
from services.billing.credits.roll_forward.store import read_rows
from services.billing.invoices.settlements import list_undoable, settle_credit
from services.billing.tables import BILLING_DATABASE, ledger_entries, metadata
from shared.database import migrate, open_engine, read_transaction, write_transaction
from shared.database.schema import apply_migrations
from tests.kit.databases import empty_url
from tests.services.billing.kit.basics import CREDIT, ON_BOTH, RULES, credit
from tests.services.billing.kit.random_credits import SUBSCRIPTIONS, History
from tests.system.upgrade.releases import load_dump, unpack_database

FIELDS = ("purpose", "credit_note", "declined_revision", "document_date")
EVER = date(2020, 1, 1), date(2030, 1, 1), RULES.zone, 1_900_000_000_000
_SINCE_0_2 = {"granted": 58413, "revised": -5373, "deducted": -7322, "expired": -1644, "closing": 40786}
FIGURES_BY_0_5 = {
    "0.1.0": {"granted": 66632, "revised": -7017, "deducted": -7322, "closing": 49005},
    **dict.fromkeys(("0.2.0", "0.3.0", "0.4.0"), _SINCE_0_2),
    "0.5.0": {"granted": 61687, "revised": -4447, "deducted": -14514, "expired": -1644, "closing": 46294}
    | {"goodwill": 10500, "declined": -2000},
}
"""What the code of release 0.5.0 computes for the SQLite database of each release."""


@contextmanager
def opened(url):
    engine = open_engine(url, BILLING_DATABASE)
    try:
        yield engine
    finally:
        engine.dispose()


def read_all(engine):
    with read_transaction(engine) as connection:
        ids = connection.scalars(select(ledger_entries.c.subscription).distinct()).all()
        return read_entries(connection, *ids), sorted(read_rows(connection, *EVER), key=repr)


def from_texts(entry):
    """The entry as a program of release 0.5.0 would build it."""
    return type(entry)(
        **{name: getattr(entry, name) for name in entry.__struct_fields__ if name not in FIELDS}
    )


@ON_BOTH
@pytest.mark.parametrize("release", FIGURES_BY_0_5)
@pytest.mark.slow
def test_the_ledger_of_each_release_keeps_its_balances_and_figures(release, kind, tmp_path):
    with empty_url(kind, tmp_path) as url:
        if kind == "sqlite":
            url = unpack_database(release, "billing", tmp_path)
        else:
            load_dump(release, "billing", url)
        with opened(url) as engine:
            migrate(engine, BILLING_DATABASE)
            entries, rows = read_all(engine)
    assert [replace(one, document_date=None) for one in entries] == [from_texts(one) for one in entries]
    assert "credit-note" in {one.purpose for one in entries}
    dated = {one.document_date for one in entries if one.document and one.document.startswith("SLA-")}
    assert dated == ({date(2027, 1, 2)} if release == "0.5.0" else set())
    if kind == "sqlite":
        expected = FIGURES_BY_0_5[release] | {"paid_out": -3288, "held": 15781}
        assert sum_rows(rows)["CHF"].items() >= expected.items()


def copy_without_fields(source, target):
    """Copies the rows into a database of release 0.5.0, except those that its migrations write."""
    with read_transaction(source) as old, target.begin() as new:
        apply_migrations(new, BILLING_DATABASE, "20270113_products_and_usage")
        known = inspect(new)
        for one in metadata.sorted_tables:
            if known.has_table(one.name) and one.name not in ("change_log", "email_switches"):
                columns = [one.c[each["name"]] for each in known.get_columns(one.name)]
                copy = table(one.name, *(column(each.name, each.type) for each in columns))
                if rows := [row._asdict() for row in old.execute(select(*columns))]:
                    new.execute(insert(copy), rows)


@pytest.mark.parametrize(("target", "seed"), [("sqlite", 1), ("sqlite", 2), ("postgresql", 1)])
def test_the_migration_finds_the_fields_of_a_random_history(billing, target, seed, tmp_path):
    history = History(billing, seed)
    for _ in range(120):
        history.step(history.pay, history.pay, history.undo_payout)
    history.cover_debts()
    history.vendor.work()
    (tmp_path / "old").mkdir()
    with empty_url(target, tmp_path / "old") as url, opened(url) as engine:
        copy_without_fields(billing.engine, engine)
        migrate(engine, BILLING_DATABASE)
        entries, rows = read_all(engine)
        with pytest.raises(DBAPIError, match="append-only"), write_transaction(engine) as connection:
            connection.execute(update(ledger_entries).values(amount=0))
    written, figures = read_all(billing.engine)
    assert {"payment", "offset", "decline"} <= {one.purpose for one in written}
    assert entries == [
        replace(one, purpose="earlier-forfeit") if one.purpose == "forfeit" else one for one in written
    ]
    assert (compute_balances(entries), rows) == (compute_balances(written), figures)
    assert compute_balances(map(from_texts, written)) == compute_balances(written)
    assert {one.subscription for one in entries} == set(SUBSCRIPTIONS)


@pytest.mark.parametrize("kind", ["postgresql"])
def test_an_older_instance_that_still_books_gets_the_fields_too(billing):
    billing.book(credit("50.00"))
    of_credit = {"account": "A-1", "subscription": "S-1", "credit": CREDIT, "currency": "CHF"}
    old = insert(ledger_entries).values(**of_credit, cause="uptime", period="2025-11", kind="settlement")
    with write_transaction(billing.engine) as connection:
        for key, note in (
            ("offset/1", OFFSET_NOTE),
            ("7/1", "credit note 7"),
            ("write-off/decline/a/12", "No"),
        ):
            connection.execute(old.values(amount=-1, booked_at=0, settlement_key=key, note=note))
        charged = {"cause": "price", "settlement_key": "P-1", "note": "credit note 77"}
        connection.execute(old.values(amount=1, booked_at=0, **charged))
        assert connection.execute(select(*ledger_entries.c[FIELDS[:3]]).order_by("sequence")).all()[1:] == [
            ("offset", None, None),
            ("credit-note", "7", None),
            ("decline", None, 12),
            ("credit-note", "77", None),
        ]


@ON_BOTH
@pytest.mark.parametrize(
    ("key", "reason"), [("K", OFFSET_NOTE), ("17/1", "credit note 17"), ("write-off/1", "-")]
)
def test_no_words_of_staff_turn_a_payout_into_something_else(billing, key, reason):
    billing.book(credit("50.00"))
    settle_credit(billing.engine, "S-1", CREDIT, Amount(20_00), key, reason, billing.clock)
    (payout,) = list_undoable(billing.read(read_entries, "S-1"))
    assert (payout.purpose, payout.is_offset, payout.credit_note) == ("payment", False, None)
