"""What the checks of `garant verify` find in billing's database."""

from types import SimpleNamespace

from cli.audit.checks.billing_credits import compare_billing_credits
from services.billing.credits.holds.store import store_published_histories
from services.billing.credits.search import read_credit
from services.billing.subscriptions.published import HistoryCollector
from tests.services.billing.kit.basics import CREDIT


def differences(billing):
    nothing_published = SimpleNamespace(read_topic=lambda _: (), archived_at=None)
    return compare_billing_credits(nothing_published, billing.engine, 0).differences


def balance(billing):
    return billing.read(read_credit, CREDIT)[0]


def findings(billing):
    nothing_published = SimpleNamespace(read_topic=lambda _: [], archived_at=None)
    return [one.kind for one in compare_billing_credits(nothing_published, billing.engine, 0).differences]


def compare(billing, records):
    histories = HistoryCollector(billing.engine).add(records)
    store_published_histories(billing.engine, histories, billing.clock, are_all=True)
