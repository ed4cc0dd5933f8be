"""Billing looks only at what is open or due, and finds what a plain reading of everything finds."""

from datetime import date

import pytest
from msgspec import structs
from sqlalchemy import delete, insert, select, text, update

from garant.time import DAY, HOUR, parse_instant
from services.billing.app import issue_and_update_gauges
from services.billing.backlog import read_backlog
from services.billing.credits.balances import compute_balances
from services.billing.credits.holds.release import list_held_credits
from services.billing.credits.ledger import read_entries
from services.billing.credits.search import find_credits, find_unlisted_credits
from services.billing.gauges import read_ledger_figures
from services.billing.invoices.final_invoices import find_final_invoice
from services.billing.invoices.import_holds import read_holds
from services.billing.invoices.price_settlement import read_price_changes
from services.billing.invoices.schedule import find_pending_places, list_pending_invoices, next_term
from services.billing.invoices.store import list_invoices
from services.billing.invoices.unsettled import Unsettled, _unsettled_credits, list_unsettled
from services.billing.runtime.change_cache import COUNTED, MUTABLE, ChangeCache
from services.billing.subscriptions.store import read_subscriptions
from services.billing.summaries import read_summaries
from services.billing.tables import APPEND_ONLY, credit_transfers, import_holds, ledger_entries, metadata
from services.billing.transfers.jobs import plan_transfers
from shared.database import write_transaction
from tests.kit.databases import recorded_statements
from tests.kit.effort import tries
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit, gauge
from tests.services.billing.kit.random_steps import IDS, hold, random_steps
from tests.services.billing.kit.seller import close_month, move_to, rules_with_seller

pytestmark = ON_BOTH

TODAY = date(2026, 1, 15)


def plain_unsettled(connection, credits_only):
    declared = read_subscriptions(connection)
    for id in IDS:
        one, ledger, ended, changes, late = declared.get(id), read_entries(connection, id), False, [], []
        if one is not None:
            ended = next_term(connection, one) is None
            hold = read_holds(connection, [id]).get(id)
            ended = ended and (credits_only or hold is None or not hold.waiting_terms(one))
            changes = read_price_changes(connection, one, ledger)
            valid = list_invoices(connection, id, voided=False)
            late = [each for each in valid if not each.is_final and not one.runs_on(each.term_start)]
        credits = _unsettled_credits(connection, one, ledger, ended, changes, credits_only)
        if credits or late:
            yield Unsettled(id, credits, late)


def plain_pending(connection, through):
    for id, one in read_subscriptions(connection).items():
        term = next_term(connection, one)
        if term is not None and term[0] <= through:
            yield id, term
        elif one.ends_on and one.ends_on <= through and (final := find_final_invoice(connection, one, RULES)):
            yield id, final.term


def compare_with_plain_reading(connection, through):
    balances = sorted(compute_balances(read_entries(connection, *IDS)), key=lambda one: -one.number)
    unlisted = find_unlisted_credits(connection, IDS)
    assert not any(one.granted or one.uses or one.incomplete for one in balances if one.credit in unlisted)
    listed = [one for one in balances if one.credit not in unlisted]
    for status in (None, "held", "open", "deducted", "written-off"):
        expected = [one for one in listed if status in (None, one.status)]
        assert find_credits(connection, status) == expected
        for first in expected[:1]:
            assert find_credits(connection, status, before=first.number, limit=2) == expected[1:3]
    assert find_credits(connection, account="A-2") == [one for one in listed if one.account == "A-2"]

    held = list_held_credits(connection)
    assert {one.credit: one.amount for one in held} == {one.credit: one.open for one in balances if one.held}
    for first in held[:1]:
        assert list_held_credits(connection, first.entry, 1) == held[1:2]

    for credits_only in (True, False):
        unsettled = list(list_unsettled(connection, credits_only=credits_only))
        assert unsettled == list(plain_unsettled(connection, credits_only))

    granted = {}
    for one in (one for one in balances if one.granted):
        number, amount = granted.get(one.currency, (0, 0))
        granted[one.currency] = number + 1, amount + one.granted
    assert read_ledger_figures(connection, unsettled).granted == granted

    pending = list_pending_invoices(connection, RULES, parse_instant(f"{through}T12:00:00.000Z"))
    assert {one.subscription.id: one.term for one in pending} == dict(plain_pending(connection, through))
    assert find_pending_places(connection, RULES, through) == {
        one.subscription.id: one.place for one in pending
    }
    return {one.reason for each in unsettled for one in each.credits}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(tries(2)))
def test_random_ledgers_give_what_a_plain_reading_gives(billing, kind, seed):
    reasons = set()
    for day in random_steps(billing, f"{kind}{seed}", 150):
        reasons |= billing.read(compare_with_plain_reading, day)
    assert len(reasons) >= 4


def test_what_is_planned_for_another_system_follows_a_random_ledger(billing, kind):
    cache, c = ChangeCache(), credit_transfers.c
    planned = select(c.credit, c.amount).where(c.next_attempt_at.is_not(None), c.amount > 0)
    for _ in random_steps(billing, kind, 90):
        for damage in (None, None, update(credit_transfers).values(amount=1)):
            if damage is not None:
                with write_transaction(billing.engine) as connection:
                    connection.execute(damage)
            plan_transfers(billing.engine, billing.clock, cache)
            balances = {one.credit: one for one in compute_balances(billing.read(read_entries, *IDS))}
            found = billing.read(lambda connection: connection.execute(planned).all())
            assert {id: amount for id, amount in found if not balances[id].incomplete} == {
                id: one.open
                for id, one in balances.items()
                if one.open > 0 and not one.held and not one.incomplete
            }
    plan_transfers(billing.engine, billing.clock, cache)
    plan_transfers(billing.engine, billing.clock, cache)
    with recorded_statements(billing.engine) as at_rest:
        plan_transfers(billing.engine, billing.clock, cache)
    assert len(at_rest) <= 4


@pytest.fixture
def run_round(billing):
    cache = ChangeCache()
    return lambda rules=RULES: issue_and_update_gauges(billing.engine, rules, billing.clock, cache=cache)


def test_a_round_at_rest_reads_no_subscription_and_no_ledger_entry(billing, run_round):
    for id in IDS:
        billing.start(id, starts_on="2026-01-01")
        billing.book(credit("10.00", subscription=id))
    billing.add_addresses()
    assert len(run_round()) == len(IDS)
    billing.book(credit("20000.00", period="2025-12"))
    run_round()
    billing.clock.now += 30_000
    with recorded_statements(billing.engine) as seen:
        assert run_round() == []
    assert len(seen) <= 11
    assert [one for one in seen if "ledger_entries." in one or "subscription_events." in one] == []
    assert (gauge("held"), gauge("held_oldest_seconds")) == (1, 30)


def test_what_becomes_due_without_a_new_row_is_issued(billing, run_round, tmp_path):
    rules = rules_with_seller(tmp_path)
    billing.start(term="month", starts_on="2025-12-16")
    billing.book(credit("5000.00"))
    assert (run_round(rules), gauge("invoices_blocked")) == ([], 1)
    move_to(billing, "CH")
    assert (len(run_round(rules)), gauge("invoices_blocked")) == (1, 0)
    billing.cancel("2026-02-16")
    billing.clock.now += DAY
    assert run_round(rules) == []  # it waits for December
    close_month(billing, "2025-12")
    assert len(run_round(rules)) == 1
    assert (run_round(rules), gauge("unsettled")) == ([], 1)
    close_month(billing, "2026-02")
    assert (len(run_round(rules)), gauge("unsettled")) == (1, 0)


def test_a_term_is_invoiced_at_a_midnight_that_is_no_full_hour(billing, run_round):
    rules = structs.replace(RULES, zone="Asia/Kolkata", issue_after_hours=0)
    billing.start(starts_on="2026-01-16")
    billing.add_addresses()
    billing.clock.now = parse_instant("2026-01-15T18:29:59.000Z")
    assert run_round(rules) == []
    billing.clock.now += 1_000
    assert len(run_round(rules)) == 1


def test_a_hold_that_somebody_deletes_is_noticed(billing, run_round):
    billing.start(starts_on="2026-01-01")
    billing.add_addresses()
    hold(billing, "S-1", TODAY)
    assert run_round() == []
    with write_transaction(billing.engine) as connection:
        connection.execute(delete(import_holds))
    assert len(run_round()) == 1


def test_an_entry_that_is_committed_after_one_with_a_higher_number_is_noticed(billing, run_round):
    billing.book(credit("10.00"))
    first = billing.read(lambda connection: dict(connection.execute(select(ledger_entries)).one()._mapping))
    for place, sequence in enumerate((9, 5), start=2):
        own = {"sequence": sequence, "journal_offset": sequence, "period": sequence, "credit": sequence}
        with write_transaction(billing.engine) as connection:
            connection.execute(insert(ledger_entries).values(first | own))
        run_round()
        assert gauge("credits", currency="CHF") == place


def test_a_change_past_the_triggers_is_noticed(billing, kind, run_round):
    def execute(*statements):
        with write_transaction(billing.engine) as connection:
            for one in statements:
                connection.execute(text(one))

    def after_change_to(amount, before=(), after=()):
        execute(*before, f"UPDATE ledger_entries SET amount = {amount}", *after)  # noqa: S608
        run_round()
        return gauge("credits_hundredths", currency="CHF")

    off, on = (f"ALTER TABLE ledger_entries {one} TRIGGER USER" for one in ("DISABLE", "ENABLE"))
    if kind == "sqlite":
        off = "DROP TRIGGER ledger_entries_no_update"
        definition = text("SELECT sql FROM sqlite_master WHERE name = 'ledger_entries_no_update'")
        on = billing.read(lambda connection: connection.scalar(definition))
    billing.book(credit("10.00"))
    run_round()
    assert after_change_to(1, [off], [on]) == 1
    assert after_change_to(2, [off]) == 2
    assert after_change_to(3) == 3
    assert after_change_to(4, after=[on]) == 4
    if kind == "postgresql":
        billing.clock.now += HOUR
        assert after_change_to(5, ["SET LOCAL session_replication_role = replica"]) == 5


def test_what_is_kept_comes_only_from_tables_whose_changes_are_noticed(billing, kind):
    list(random_steps(billing, 1, 60))
    with recorded_statements(billing.engine) as seen:
        billing.read(read_backlog, RULES, billing.clock(), ChangeCache())
        billing.read(read_summaries, RULES, billing.clock())
    read = {name for name in metadata.tables if any(f"{name}." in one for one in seen)}
    assert {one.name for one in COUNTED} <= set(APPEND_ONLY)
    assert "import_holds" in read
    assert read - {one.name for one in (*COUNTED, *MUTABLE)} <= {
        *("change_log", "terms_records", "sellers"),  # they are in the key
        *("credit_notes", "invoice_emails"),  # invoices after an end are read with them, but only counted
        *("closed_months", "positions"),  # the month that an invoice waits for is not kept
    }
