"""Verifies an installation: everything on its topics and in billing's tables must follow from what was
published.

    dump = read_dump("127.0.0.1:29092", "postgresql://...")
    report = verify(dump, Published(acknowledged, uncertain, declared, poison))
    assert report.ok, str(report)

- `published`: each acknowledged event is on its topic, each accepted declaration in billing's table and on
  its topic.
- `journal`: it has each usable record once, in the right partitions and in order. The rest are dead letters.
- `uptime`: `uptime.changes` has the states of each probed target that follow from its results.
- `sla`: the SLA service has emitted what follows from the journal by the model of tests/system/oracle, and
  the digests are right.
- `billing`: the ledger has each credit once, with its amount, and there is each quota warning.

No code of the product is used: only kafka-python-ng, plain SQL and the model.
"""

from __future__ import annotations

from tests.system.faults.verifier.billing import check_billing
from tests.system.faults.verifier.dump import JOURNAL, Dump, Record, read_dump
from tests.system.faults.verifier.emitted_events import read_emitted_events
from tests.system.faults.verifier.journal import check_journal, read_journal
from tests.system.faults.verifier.published import check_published
from tests.system.faults.verifier.report import Problem, Published, Report
from tests.system.faults.verifier.sla import check_sla
from tests.system.faults.verifier.uptime import check_uptime

__all__ = ["Dump", "Problem", "Published", "Record", "Report", "read_dump", "verify"]


def verify(dump: Dump, published: Published, accounts: str | None = None) -> Report:
    """Everything that is lost, doubled or wrong. With `accounts`, the model is only run for ids that begin
    so; everything else is checked for all."""
    report = Report()
    check_published(dump, published, report)
    journal = read_journal(dump, report)
    partitions = [partition for topic, partition in dump.first_offsets if topic == JOURNAL]
    count = len(partitions) or max((record.partition + 1 for record in dump.of(JOURNAL)), default=0)
    check_journal(dump, published, journal, count, report)
    check_uptime(dump, published, report)
    emitted = read_emitted_events(dump, published, report)
    check_sla(dump, journal, emitted, accounts, report)
    check_billing(dump, emitted, published, report)
    report.counts["credits"] = report.counts["CreditGranted"] + report.counts["CreditAdjusted"]
    report.counts["warnings"] = report.counts["QuotaWarned"]
    return report
