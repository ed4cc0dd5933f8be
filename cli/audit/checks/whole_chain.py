"""Runs the checks of `garant verify`, one for each link from a probe result to a deduction."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial

from msgspec import Struct
from sqlalchemy import Engine

from cli.archive.topic_source import KafkaTopics, TopicSource
from cli.audit.checks.billing_credits import compare_billing_credits
from cli.audit.checks.deductions import check_deductions
from cli.audit.checks.findings import Findings
from cli.audit.checks.input_events import compare_input_events
from cli.audit.checks.invoice_totals import compare_invoice_totals
from cli.audit.checks.published_subscriptions import compare_published_subscriptions
from cli.audit.checks.state_changes import compare_states
from cli.audit.checks.verification import compare_replay
from cli.audit.replay_progress import ReplayProgress
from cli.local.find_broker import connect_kafka
from garant.time import DAY
from services.billing.settings import BillingSettings
from services.billing.tables import BILLING_DATABASE
from services.sla.runtime.journal_routing import INPUT_TOPICS
from shared.database import DatabaseUnusable, open_read_only, wall_clock
from shared.kafka.open_transactions import find_open_transactions
from shared.kafka.permissions import PermissionMissing
from shared.locales.plurals import counted
from shared.settings import HomeSettings
from shared.topics import PROBE_RESULTS, UPTIME_CHANGES, Topic

_INPUTS = "The input topics with the journal"
_STATES = "Changes of state with the probe results"
_TRANSACTION_WAIT_S = 5.0


class ChainOptions(Struct, frozen=True):
    settle_s: float
    archive: str | None = None
    from_snapshot: bool = False
    probe_days: int | None = None
    processes: int | None = None


def check_chain(options: ChainOptions, progress: ReplayProgress) -> Findings:
    """Runs every check that can be run, and lists the others in the findings. Raises OperatorError if the
    journal or the SLA service's events cannot be read, or if a topic is damaged. Errors of Kafka's client and
    of the database propagate."""
    findings = Findings()
    with ExitStack() as stack:
        billing = _open_billing(findings, is_needed=options.archive is None)
        if billing is not None:
            stack.callback(billing.dispose)
        source = _open_source(options.archive)
        now_ms = time.time_ns() // 1_000_000 if source.archived_at is None else source.archived_at
        settled_ms = now_ms - int(options.settle_s * 1000)
        blocked = set() if options.from_snapshot else _note_open_transactions(findings, source)
        findings.add(
            compare_replay(source, billing, settled_ms, progress, options.from_snapshot, options.processes)
        )
        if options.from_snapshot:
            findings.left_out.append(
                "Everything before the last snapshots, the input topics and the probe results: "
                "--from-snapshot leaves them out."
            )
        else:
            since_ms = None if options.probe_days is None else max(now_ms - options.probe_days * DAY, 0)
            findings.add(_if_allowed(_INPUTS, lambda: compare_input_events(source, settled_ms)))
            if UPTIME_CHANGES in blocked:  # what the transaction hides would seem to be missing
                findings.left_out.append(f"{_STATES}: {UPTIME_CHANGES.name} cannot be read to its end.")
            else:
                compare = partial(compare_states, source, settled_ms, since_ms, options.processes)
                findings.add(_if_allowed(_STATES, compare))
        if billing is not None:
            findings.add(
                _if_allowed(
                    "billing.credits with the ledger",
                    lambda: compare_billing_credits(source, billing, settled_ms),
                )
            )
            findings.differences += compare_invoice_totals(billing, BillingSettings())
            if not BillingSettings().rules.credits_only:  # otherwise billing stores every producer's events
                compare = partial(compare_published_subscriptions, source, billing)
                findings.add(_if_allowed("Billing's subscriptions with their topic", compare))
            findings.add(_compare_deductions(billing))
            findings.add(_compare_subscriptions(billing))
    return findings


def _open_source(archive: str | None) -> TopicSource:
    if archive is None:
        return KafkaTopics(connect_kafka())
    from cli.archive.archived_topics import ArchivedTopics  # only the archive needs pyarrow

    return ArchivedTopics(archive)


def _note_open_transactions(findings: Findings, source: TopicSource) -> set[Topic]:
    """Notes in `findings` each partition in which an open transaction hides records. Returns their topics."""
    blocked: dict[tuple[Topic, int], int] = {}
    if isinstance(source, KafkaTopics):
        for topics in (INPUT_TOPICS, (PROBE_RESULTS,)):
            with suppress(PermissionMissing):  # the check that reads them says so
                blocked |= find_open_transactions(source.settings, topics, _TRANSACTION_WAIT_S)
    findings.left_out += [
        f"{topic.name}/{partition} from offset {offset} on: a producer has a transaction open there. "
        "Verify again when it has ended."
        for (topic, partition), offset in blocked.items()
    ]
    return {topic for topic, _ in blocked}


def _open_billing(findings: Findings, is_needed: bool) -> Engine | None:
    """Opens billing's database. If that fails and it is not needed (archive audits), returns None."""
    try:
        return open_read_only(BillingSettings().engine_url(HomeSettings().home), BILLING_DATABASE)
    except DatabaseUnusable as error:
        if is_needed:
            raise
        findings.left_out.append(f"The ledger, billing.credits and deductions: {error}")
        return None


def _if_allowed(what: str, check: Callable[[], Findings]) -> Findings:
    """Runs a check, unless this Kafka user may not read its topics."""
    try:
        return check()
    except PermissionMissing as error:
        return Findings(left_out=[f"{what}: {error}"])


def _compare_subscriptions(billing: Engine) -> Findings:
    if BillingSettings().invoiced_by != "stripe":
        return Findings()
    from cli.audit.checks.stripe_prices import compare_with_stripe  # only its users load Stripe's library

    return compare_with_stripe(billing, wall_clock)


def _compare_deductions(billing: Engine) -> Findings:
    checked = check_deductions(billing, BillingSettings().invoiced_by)
    compared = [
        f"{counted(count, 'deduction')} in the ledger with {system}"
        for system, count in checked.compared.items()
    ]
    return Findings(list(checked.differences), compared, list(checked.unchecked))
