"""A story whose journal a replica follows, with the report of it."""

from __future__ import annotations

from datetime import date

from services.sla.figures.replica import JournalReplica
from services.sla.figures.report import CustomerPage, read_report
from services.sla.figures.report_store import ReportStore
from tests.sla.story import Story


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

    def report(self, first=None, last=None, account=None, **page):
        first, last = (month and date.fromisoformat(f"{month}-01") for month in (first, last))
        return read_report(self.follow().store, self.story.now, first, last, account, CustomerPage(**page))
