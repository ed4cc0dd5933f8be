"""What billing keeps about subscriptions is always up to date, and a change renews only what it touches."""

import random
import re
from concurrent.futures import ThreadPoolExecutor
from datetime import date, timedelta

import pytest
from msgspec import structs
from sqlalchemy import delete, event, func, insert, select, text, update
from sqlalchemy.exc import OperationalError

from garant.client.billing.customers import Customer
from garant.client.billing.seller import Seller
from garant.events import SubscriptionChanged
from garant.terms import BUILT_IN
from garant.time import DAY, HOUR
from services.billing.backlog import read_backlog
from services.billing.customers.seller.store import store_seller
from services.billing.customers.store import delete_customer, put_customer
from services.billing.invoices.schedule import list_pending_invoices
from services.billing.invoices.write_offs import write_off_credits
from services.billing.runtime import change_cache
from services.billing.runtime.change_cache import ChangeCache
from services.billing.subscriptions.store import list_subscription_ids, record_event, set_invoice_from
from services.billing.summaries import read_summaries, renew_summaries
from services.billing.tables import (
    change_log,
    credit_reviews,
    credit_transfers,
    import_holds,
    invoice_starts,
    ledger_entries,
)
from services.billing.transfers.jobs import plan_transfers
from shared.calendar import local_date
from shared.database import write_transaction
from tests.kit.effort import tries
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit
from tests.services.billing.kit.random_steps import IDS, hold, random_steps
from tests.services.billing.kit.restores import Restorable

TODAY = date(2026, 1, 15)
PLACE = {"name": "Muster AG", "postal_code": "1204", "town": "Genève"}
OF_TODAY = ("/overview", "/drafts?only_final=true", "/held", "/dependents?target=T-1")


def write(billing, action, *arguments):
    with write_transaction(billing.engine) as connection:
        action(connection, *arguments)


def execute(billing, statement):
    write(billing, lambda connection: connection.execute(statement))


class Watcher:
    """A cache whose value for each subscription is its id."""

    def __init__(self, billing):
        self._billing, self._cache = billing, ChangeCache()
        self.renew()

    def renew(self, now=None, meanwhile=lambda: None):
        """Returns the subscriptions that were read, or "all"."""
        asked = []

        def read(connection):
            def reading(among):
                meanwhile()
                asked.append(among)
                return {id: id for id in among or list_subscription_ids(connection)}

            self._cache.read_each(connection, lambda: None, reading, list, now)

        self._billing.read(read)
        return "all" if None in asked else sorted(id for among in asked for id in among)


def further_actions(billing, chance):
    def change_targets(id):
        targets = tuple(chance.sample(("T-1", "T-2", "T-3"), chance.randrange(3)))
        day = TODAY + timedelta(days=chance.randint(-5, 5))
        record_event(billing.engine, SubscriptionChanged("A-1", id, day, targets=targets), billing.clock)

    def change_customer(_):
        if chance.random() < 0.3:
            write(billing, delete_customer, "A-1")
        else:
            customer = Customer(**PLACE, country=chance.choice(("CH", "DE")))
            write(billing, put_customer, "A-1", customer, billing.clock)

    def review(id):
        last = select(func.max(ledger_entries.c.sequence)).filter_by(subscription=id, kind="credit")
        execute(billing, delete(credit_reviews))
        if entry := billing.read(lambda connection: connection.scalar(last)):
            execute(billing, insert(credit_reviews).values(entry=entry, reason="unpromised"))

    def change_seller(_):
        accounts = {chance.choice(("CHF", "CHF", "EUR")): "CH93 0076 2011 6238 5295 7"}
        seller = Seller(**PLACE, vat_number="CHE-107.787.577 MWST", accounts=accounts)
        write(billing, store_seller, seller, billing.clock)

    def change_terms(_):
        terms = chance.choice((BUILT_IN, structs.replace(BUILT_IN, uptime=None, outage=None)))
        store_terms(billing.engine, terms, str(chance.random()), date(2020, 1, 1))

    def pass_day(_):
        billing.clock.now += DAY

    return [
        *(change_targets, change_customer, change_customer, review, change_seller, change_terms, pass_day),
        lambda id: billing.claim(f"{id}/uptime/2025-11", str(chance.random()), reason="asked by phone"),
        lambda id: write_off_credits(billing.engine, [id], RULES, billing.clock),
        lambda id: execute(billing, delete(import_holds).filter_by(subscription=id)),
    ]


@ON_BOTH
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(tries(1)))
def test_after_each_random_step_what_is_kept_equals_a_fresh_reading(billing, kind, http, seed):
    chance, backlog = random.Random(f"{kind}{seed}"), ChangeCache()
    restrictions = [{}, {}, {"claim": {"until": "2026-01-17"}}, {"at_end": "forfeited"}]
    more, seen = further_actions(billing, chance), []
    for _ in random_steps(billing, f"{kind}{seed}", 80, 1, more, lambda: chance.choice(restrictions)):
        now = billing.clock()
        kept = billing.read(read_summaries, RULES, now).by_id, billing.read(read_backlog, RULES, now, backlog)
        assert kept[0] == billing.read(read_summaries, RULES, now, ChangeCache()).by_id
        assert kept[1] == billing.read(read_backlog, RULES, now, ChangeCache())
        assert [one["credit"] for one in http.get("/held").json()] == list(billing.held_amounts())
        pending = billing.read(list_pending_invoices, RULES, now)
        assert kept[1].to_invoice == [one.subscription.id for one in pending]
        through = local_date(now, RULES.zone) + timedelta(days=31)
        coming = [one.place for one in billing.read(list_pending_invoices, RULES, now, through)]
        page = http.get("/drafts", params={"through": through, "after": min(coming, default=""), "limit": 2})
        assert [f"{one['term_start']}/{one['subscription']}" for one in page.json()] == coming[1:3]
        blocked = sum(one["invoices"] for one in http.get("/overview").json()["blocked"])
        assert blocked == sum(one.blocked_by is not None for one in pending)
        seen += [kept] * (kept not in seen)
    assert len(seen) > 25


@ON_BOTH
def test_requests_and_a_round_read_only_the_subscription_that_has_changed(billing, http):
    for id in IDS:
        billing.start(id, starts_on="2026-01-01")
        billing.book(credit("10.00", subscription=id))
    backlog, named = ChangeCache(), []

    def note(_connection, _cursor, statement, parameters, *_):
        is_of_one_account = re.search(r"customers.account IN \([^,]*\)|subscriptions_1.account IN", statement)
        if ("subscription_events." in statement or "customers." in statement) and not is_of_one_account:
            named.append([id for id in IDS if id in str(parameters)] or statement)

    def read_all():
        named.clear()
        answers = [http.get(path).json() for path in OF_TODAY]
        billing.read(read_backlog, RULES, billing.clock(), backlog)
        return answers[0]["targets"][0]["subscriptions"]

    assert read_all() == 10
    event.listen(billing.engine, "before_cursor_execute", note)
    assert (read_all(), named) == (10, [])
    billing.cancel("2026-01-01", "S-3")
    assert read_all() == 9
    assert named == [["S-3"]] * len(named) != []

    billing.clock.now += HOUR
    named.clear()
    assert ([http.get(path).status_code for path in OF_TODAY], named) == ([200] * 4, [])
    billing.clock.now += DAY
    renew_summaries(billing.engine, RULES, billing.clock)
    named.clear()
    assert ([http.get(path).status_code for path in OF_TODAY], named) == ([200] * 4, [])


@ON_BOTH
def test_each_kind_of_write_touches_its_subscription(billing):
    billing.start("S-2")
    watcher, transfers = Watcher(billing), update(credit_transfers)
    for action in (
        billing.start,
        lambda: billing.book(credit("20000.00", claim={"until": None})),
        billing.claim,
        billing.release,
        lambda: plan_transfers(billing.engine, billing.clock),
        lambda: execute(billing, transfers.values(amount=1)),
        lambda: execute(billing, transfers.values(next_attempt_at=None)),
        lambda: execute(billing, insert(credit_reviews).values(entry=1, reason="unpromised")),
        lambda: execute(billing, delete(credit_reviews)),
        lambda: hold(billing, "S-1", TODAY),
        lambda: set_invoice_from(billing.engine, "S-1", date(2025, 1, 1), billing.clock),
    ):
        action()
        assert watcher.renew() == ["S-1"]
    execute(billing, transfers.values(checked_at=1))
    assert watcher.renew() == []
    invoice = next(one for one in billing.issue("2025-01-01") if one.subscription == "S-2")
    assert "S-2" in watcher.renew()
    billing.void(invoice.number)
    assert watcher.renew() == ["S-2"]


@ON_BOTH
def test_a_customer_s_address_touches_the_subscriptions_of_its_account(billing):
    for id, account in (("S-1", "A-1"), ("S-2", "A-2"), ("S-3", "A-1")):
        billing.start(id, account=account)
    watcher = Watcher(billing)
    write(billing, put_customer, "A-1", Customer(**PLACE), billing.clock)
    assert (watcher.renew(), watcher.renew()) == (["S-1", "S-3"], [])


@pytest.mark.parametrize("kind", ["postgresql"])
def test_a_transaction_that_writes_first_and_commits_last_is_noticed(billing):
    billing.start("S-1")
    billing.start("S-2")
    watcher, start = Watcher(billing), insert(invoice_starts).values(invoice_from=TODAY, set_at=0)
    with write_transaction(billing.engine) as slow:
        slow.execute(start.values(subscription="S-1"))
        execute(billing, start.values(subscription="S-2"))
        assert watcher.renew() == ["S-2"]
    assert watcher.renew() == ["S-1"]


@pytest.mark.parametrize("kind", ["postgresql"])
def test_nothing_is_logged_between_a_transaction_s_log_rows_and_its_commit(billing):
    billing.start("S-1")
    start = insert(invoice_starts).values(subscription="S-1", invoice_from=TODAY, set_at=0)
    with write_transaction(billing.engine) as committing:
        committing.execute(start)
        committing.execute(text("SET CONSTRAINTS ALL IMMEDIATE"))  # runs the triggers, as a commit does
        with billing.engine.connect() as other:
            other.execute(text("SET LOCAL lock_timeout = 50"))
            other.execute(start)
            with pytest.raises(OperationalError, match="lock timeout"):
                other.commit()


def test_the_overview_follows_a_database_that_is_replaced_by_its_dump(billing, http):
    billing = Restorable(billing.engine, billing.clock)
    billing.dump()
    billing.start("S-1")
    assert http.get("/overview").json()["targets"][0]["account"] == "A-1"
    billing.load_dump()
    billing.start("S-2", account="A-2")
    assert http.get("/overview").json()["targets"] == [
        {"target": "T-1", "subscriptions": 1, "account": "A-2"}
    ]


@ON_BOTH
def test_a_restored_database_is_read_again_even_if_its_log_has_grown_as_long(billing):
    billing.start("S-1")
    watcher = Watcher(billing)
    last = billing.read(lambda connection: connection.scalar(select(func.max(change_log.c.sequence))))
    execute(billing, delete(change_log).filter_by(sequence=last))
    execute(billing, insert(change_log).values(sequence=last, subscription="S-2", nonce=1))
    assert (watcher.renew(), watcher.renew()) == ("all", [])
    execute(billing, delete(change_log).filter_by(sequence=last))
    assert watcher.renew() == "all"


@ON_BOTH
def test_the_log_drops_old_rows_and_a_reader_that_needs_them_reads_everything(billing):
    billing.start("S-1")
    behind = Watcher(billing)
    execute(billing, insert(change_log).values(sequence=51_000, subscription="S-1", nonce=1))
    assert billing.read(lambda connection: connection.scalars(select(change_log.c.sequence)).all()) == [
        51_000
    ]
    assert behind.renew() == "all"


@pytest.mark.parametrize(("changed", "expected"), [(3, ["S-0", "S-1", "S-2"]), (4, "all")])
def test_changes_are_read_in_pages_unless_they_touch_over_a_third(billing, monkeypatch, changed, expected):
    monkeypatch.setattr(change_cache, "MAX_IN_QUERY", 2)
    for id in IDS:
        billing.start(id)
    watcher = Watcher(billing)
    for id in IDS[:changed]:
        billing.cancel("2026-01-01", id)
    assert watcher.renew() == expected


def test_a_request_does_not_wait_for_the_hourly_reading(billing):
    billing.start("S-1")
    watcher, answered = Watcher(billing), []
    billing.start("S-2")
    with ThreadPoolExecutor() as pool:

        def ask():
            answered.append(pool.submit(watcher.renew).result(timeout=30))

        assert (watcher.renew(HOUR, ask), answered) == ("all", [["S-2"]])
    assert (watcher.renew(2 * HOUR - 1), watcher.renew(2 * HOUR)) == ([], "all")
