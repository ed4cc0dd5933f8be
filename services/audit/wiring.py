"""Puts together the routes and tasks with which the status service's process answers from the journal."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from fastapi import APIRouter

from services.audit.budgets.api import account_budget_routes, budget_routes, keep_budgets
from services.audit.budgets.budget_book import BudgetBook
from services.audit.changes.api import change_routes
from services.audit.changes.recent_changes import RecentChanges
from services.audit.events.api import event_routes
from services.audit.evidence.api import Sign, evidence_routes, portal_evidence_routes
from services.audit.evidence.builder import EvidenceBuilder
from services.audit.explanations.api import explanation_routes, portal_explanation_routes
from services.audit.explanations.credit_explanations import CreditExplanations
from services.audit.figures.api import account_routes, consequence_routes, gap_routes, late_fact_routes
from services.audit.figures.expected_api import expected_credit_routes
from services.audit.figures.reported_spans import ReportedSpan
from services.audit.previews.api import credit_preview_routes
from services.audit.replay.follow_journal import follow_journal
from services.audit.replay.replica import JournalReplica
from services.audit.reports.api import keep_report_ready, report_routes
from services.audit.reports.past_reports import PastReports
from services.audit.reports.report_store import ReportStore
from services.audit.verdicts.api import verdict_routes
from services.audit.what_if.api import what_if_routes
from services.sla.runtime.journal import KafkaJournal
from shared.database import Clock
from shared.service.service_runner import Task
from shared.settings import KafkaSettings


@dataclass(frozen=True)
class TargetFacts:
    """What the figures need to know about targets, but the journal does not have: each target's `name`,
    whether it `is_gone`, and the downtime that only other monitors have reported."""

    name: Callable[[str], str]
    is_gone: Callable[[str], bool]
    read_spans: Callable[..., Awaitable[Sequence[ReportedSpan]]]


class Audit:
    """The replica of the SLA projection, and everything that answers from it or from a replay."""

    def __init__(self, kafka: KafkaSettings, clock: Clock) -> None:
        self._kafka, self._clock = kafka, clock
        self.replica = JournalReplica()
        self._report = ReportStore(self.replica)
        self.budgets = BudgetBook(self.replica)
        self._evidence = EvidenceBuilder(kafka, self.replica)
        self.changes = RecentChanges(kafka, clock)

    def list_tasks(self) -> dict[str, Task]:
        return {
            "figures": follow_journal(self.replica, self._kafka, self._clock),
            "budgets": keep_budgets(self.budgets, self.replica, self._clock),
            "report": keep_report_ready(self._report, self._clock),
        }

    def list_routes(self, targets: TargetFacts, sign: Sign, page_url: str) -> list[APIRouter]:
        """The routes for staff and their programs. The page at `page_url` has the keys behind `sign`."""
        replica, clock = self.replica, self._clock
        return [
            account_routes(replica, clock, sign, targets.name, targets.read_spans, targets.is_gone),
            late_fact_routes(replica),
            change_routes(self.changes),
            consequence_routes(replica, clock, targets.read_spans),
            expected_credit_routes(replica, clock),
            credit_preview_routes(self._kafka, clock),
            what_if_routes(self._kafka),
            report_routes(self._report, PastReports(KafkaJournal(self._kafka), replica), clock),
            account_budget_routes(replica, clock),
            budget_routes(self.budgets, targets.name),
            evidence_routes(self._evidence, sign, page_url),
            explanation_routes(CreditExplanations(self._kafka, replica)),
            verdict_routes(replica, self._kafka, clock),
            event_routes(replica),
            gap_routes(self._kafka, clock),
        ]

    def list_portal_routes(self, targets: TargetFacts, sign: Sign, page_url: str) -> list[APIRouter]:
        """The routes that answer with one customer's own data."""
        replica, clock = self.replica, self._clock
        return [  # with explanations of their own, so that staff never wait for customers
            account_routes(replica, clock, None, targets.name, targets.read_spans, targets.is_gone),
            account_budget_routes(replica, clock),
            portal_evidence_routes(self._evidence, sign, page_url),
            portal_explanation_routes(CreditExplanations(self._kafka, replica)),
        ]
