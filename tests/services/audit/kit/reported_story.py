"""A story whose journal a replica follows, with the report of it."""

from __future__ import annotations

from datetime import date
from decimal import Decimal

from msgspec.structs import replace

from garant import events
from garant.client.status.report import Report
from garant.terms import BUILT_IN, Cap, CreditTerms, LateCredit, Termination
from services.audit.replay.replica import JournalReplica
from services.audit.reports.api import report_routes
from services.audit.reports.past_reports import PastReports
from services.audit.reports.report import CustomerPage, encode_report
from services.audit.reports.report_store import ReportStore
from tests.services.audit.kit.example_journal import JournalInMemory
from tests.services.sla.kit.other_terms import promise, subscribed, uptime
from tests.services.sla.kit.story import Story, instant, state
from tests.services.sla.kit.support_story import answered, opened


class Reported:
    def __init__(self, story: Story):
        self.story, self.replica, self._applied = story, JournalReplica(), 0
        self.store = ReportStore(self.replica)
        self.replica.problem = None

    def follow(self):
        """Applies the story's new entries, and does the background's work."""
        for offset in range(self._applied, len(self.story.entries)):
            self.replica.apply(0, offset, self.story.entries[offset])
        self._applied = len(self.story.entries)
        self.store.refresh(self.story.now, 600)
        return self

    def routes(self):
        past = PastReports(JournalInMemory([self.story.entries]), self.replica)
        return report_routes(self.follow().store, past, lambda: self.story.now)

    def report(self, first=None, last=None, account=None, **page):
        first, last = (month and date.fromisoformat(f"{month}-01") for month in (first, last))
        stored = self.follow().store.read()
        data = encode_report(stored, self.story.now, first, last, account, CustomerPage(**page))
        return Report.model_validate_json(data)


def strict_november():
    """Failed requests breach October and November, when a late response has already used the cap."""
    support = replace(
        BUILT_IN.support, late_credit=LateCredit(Decimal(10)), resolution=BUILT_IN.support.first_response
    )
    promised = uptime(measure="requests", whole_period=True, termination=(Termination(2, 3),))
    credits = CreditTerms("price", caps=(Cap("period", Decimal(10)),))
    story = subscribed(promise(promised, support=support, credits=credits), "2026-10-05")
    story.record(state(story.now, "up"))
    story.at("2026-11-02 09:00").record(opened(story.now))
    story.at("2026-11-03 09:00").record(
        answered(story.now), events.TicketClosed("A-1", "T-1", instant(story.now))
    )
    story.record(
        events.RequestsCounted("app", instant("2026-10-31 20:00"), instant("2026-11-01 04:00"), 8, 2)
    )
    story.observe("2026-11-03 09:00", "2026-12-01 06:00")
    return story
