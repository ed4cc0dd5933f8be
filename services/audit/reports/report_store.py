"""Caches every customer's monthly figures and their totals. Only accounts that changed are read again."""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from datetime import date
from itertools import accumulate
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from garant.errors import Unavailable
from garant.events import DecodedEntry, EmittedEvent, TermsPublished
from garant.terms import BUILT_IN
from services.audit.replay.replica import JournalReplica
from services.audit.reports.report_months import Months, tally_account
from services.audit.reports.report_tally import Tally
from services.sla.projections.engine.history import History
from shared import calendar

_decoder = msgspec.json.Decoder(Months)


def month_number(month: date) -> int:
    return month.year * 12 + month.month


class StoredAccount(NamedTuple):
    """An account's monthly tallies, kept encoded to save memory because few of them are ever shown."""

    encoded: bytes
    first: int
    """The `month_number` of the account's first month."""
    urgency_before: tuple[int, ...]
    """Prefix sums of `_urgency`: item n is the sum over the account's first n months."""

    @property
    def months(self) -> Months:
        return _decoder.decode(self.encoded)

    def urgency(self, start: int, end: int) -> int:
        """Sums the problem scores (`_urgency`) of the `month_number`s in [start, end). 0 means no figures."""
        _, first, sums = self
        start, end = start - first, end - first
        if end <= 0 or start >= len(sums):
            return 0
        return sums[end if end < len(sums) else -1] - (sums[start] if start > 0 else 0)


class StoredReport(NamedTuple):
    """A snapshot of the `ReportStore`. In `totals`, a month's `percents` is cut down to its lowest uptime."""

    accounts: dict[str, StoredAccount]
    totals: Months
    present: date
    zone: str
    is_updating: bool
    is_past: bool = False


class ReportStore:
    """A thread-safe cache of every account's monthly figures for the report, and of their totals."""

    def __init__(self, replica: JournalReplica) -> None:
        self._replica = replica
        self._refreshing, self._changing = threading.Lock(), threading.Lock()
        self._accounts: dict[str, StoredAccount] = {}
        self._totals: Months = {}
        self._outdated: set[str] = set()
        self._terms_changed = self._is_complete = False
        self._generation = -1
        self._present, self._zone = date.min, BUILT_IN.zone
        replica.listen(self._note_entry)

    def _note_entry(
        self, history: History, entry: DecodedEntry | None, emitted: Sequence[EmittedEvent]
    ) -> None:
        """Marks as outdated the accounts that the entry or its emitted events concern. An entry about a
        target matters only if it causes events about months or credits, which name their account."""
        if entry is not None and isinstance(entry.event, TermsPublished):
            self._terms_changed = True
        if entry is not None and (ticket := history.tickets.get(getattr(entry.event, "ticket", ""))):
            # The withdrawal and the opening that make up a ticket's move can come in either order.
            self._outdated.update(self._replica.accounts_sharing(ticket.received_at))
        for event in (entry and entry.event, *emitted):
            if (account := getattr(event, "account", None)) is not None:
                self._outdated.add(account)

    def has_work(self, now: int) -> bool:
        """Whether `refresh` would do anything at `now` (ms). This check never blocks."""
        return self._replica.problem is None and (bool(self._outdated) or self._is_all_outdated(now))

    def refresh(self, now: int, seconds: float) -> None:
        """Reads outdated accounts again, for about `seconds` at most. Raises Unavailable."""
        ends = time.monotonic() + seconds
        if not self._refreshing.acquire(timeout=seconds):
            return
        try:
            with self._replica.reading() as histories:
                if self._is_all_outdated(now):
                    self._outdate_all(list(histories.values()), now)
            while self._outdated:
                self._refresh_account(self._outdated.pop())
                if time.monotonic() >= ends:
                    break
            self._is_complete = self._is_complete or not self._outdated
        finally:
            self._refreshing.release()

    def read(self) -> StoredReport:
        """Returns a snapshot of the store. Raises Unavailable until every account has been read once."""
        with self._changing:
            if not self._is_complete or self._generation != self._replica.generation:
                raise Unavailable("The report is still being prepared. Try again in a minute.")
            totals = {month: _copy_total(total) for month, total in self._totals.items()}
            is_updating = bool(self._outdated) or self._terms_changed
            return StoredReport(dict(self._accounts), totals, self._present, self._zone, is_updating)

    def _is_all_outdated(self, now: int) -> bool:
        present = calendar.month_of(calendar.local_date(now, self._zone))
        return self._terms_changed or (self._generation, self._present) != (self._replica.generation, present)

    def _outdate_all(self, histories: list[History], now: int) -> None:
        with self._changing:
            if self._generation != self._replica.generation:
                self._accounts, self._totals, self._is_complete = {}, {}, False
            self._outdated.update(one.account for each in histories for one in each.subscriptions.values())
            self._generation, self._terms_changed = self._replica.generation, False
            self._zone = histories[0].terms.zone if histories else BUILT_IN.zone
            self._present = calendar.month_of(calendar.local_date(now, self._zone))

    def _refresh_account(self, account: str) -> None:
        try:
            months = tally_account(self._replica, account, self._present)
        except BaseException:
            self._outdated.add(account)
            raise
        stored, before = _store_account(months) if months else None, self._accounts.get(account)
        if stored == before:
            return
        with self._changing:
            for sign, tallies in ((1, months), (-1, before.months if before else {})):
                for month, tally in tallies.items():
                    self._totals.setdefault(month, Tally()).add(tally, sign)
                    if not self._totals[month].customer_months:
                        del self._totals[month]
            if stored is None:
                del self._accounts[account]
            else:
                self._accounts[account] = stored


def _store_account(months: Months) -> StoredAccount:
    urgencies = {month_number(month): _urgency(tally) for month, tally in months.items()}
    numbers = range(min(urgencies), max(urgencies) + 1)
    sums = accumulate((urgencies.get(number, 0) for number in numbers), initial=0)
    return StoredAccount(msgspec.json.encode(months), numbers[0], tuple(sums))


def _urgency(tally: Tally) -> int:
    """Returns a month's problem score, which is never 0. Rights to terminate weigh most, then missed periods,
    late tickets, exceeded quotas and downtime. Scores can be added up without upsetting these priorities.
    That makes it possible to rank 10,000 customers for any period within milliseconds."""
    late = tally.count_responses("late") + tally.count_responses("missed")
    late += tally.resolutions.get("late", 0) + tally.resolutions.get("missed", 0)
    urgency = 0
    for count in (tally.termination_rights, tally.periods_missed, late, tally.years_exceeded, tally.down_ms):
        urgency = (urgency + count) << 64
    return urgency + 1


def _copy_total(total: Tally) -> Tally:
    # All have three decimals, so the shorter one is the lower one.
    lowest = min(total.percents, key=lambda percent: (len(percent), percent), default=None)
    copy = Tally()
    copy.add(replace(total, percents={} if lowest is None else {lowest: 1}))
    return copy
