"""Builds the translated sections of a statement, which are tables with notes below them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import timedelta

from msgspec import Struct

from garant.client.billing.statements import CreditPart, StatementCredit
from garant.client.status.account_month import (
    CorrectedTime,
    FirstResponse,
    Outage,
    Quota,
    Resolution,
    SubscriptionMonth,
    TerminationRight,
    Uptime,
)
from garant.client.status.late_facts import LateFact
from garant.money import format_amount
from services.billing.statements.statement import Statement
from services.billing.statements.wording import name_credit
from shared.calendar import local_date
from shared.figures.late_wording import is_harmless, late_locale, word_late_fact
from shared.figures.month_wording import (
    name_period,
    word_awaited_usage,
    word_deciding_target,
    word_early_claim,
    word_exclusion_cost,
    word_termination,
    word_ticket_changes,
)
from shared.locales.durations import format_minutes
from shared.locales.locale import Locale
from shared.terms.credit_periods import split_credit_id

_LONGEST_SUBJECT = 120
_MOST_TARGETS = 10


class Cell(Struct, frozen=True):
    """A table cell on a statement. `detail` is printed in small type below `text`."""

    text: str
    detail: str = ""
    is_strong: bool = False


class Column(Struct, frozen=True):
    """A table column on a statement. `width` is relative to the widths of the table's other columns."""

    head: str
    width: int
    is_number: bool = False


class Part(Struct):
    """One table of a statement's section, with the notes below it. A table without rows is not printed."""

    title: str = ""
    columns: Sequence[Column] = ()
    rows: Sequence[Sequence[Cell]] = ()
    notes: Sequence[str] = ()


class Section(Struct, frozen=True):
    title: str
    parts: Sequence[Part]


def write_sections(statement: Statement, locale: Locale) -> list[Section]:
    """Returns a statement's sections. Uptime and credits come first, so that they fit on the first page
    however many outages and tickets follow."""
    return _Writer(statement, locale).write()


class _Writer:
    def __init__(self, statement: Statement, locale: Locale) -> None:
        self._statement, self._locale, self._text = statement, locale, locale.text
        self._shared_text = late_locale(locale.language).text
        self._severities = statement.severity_names.get(locale.language, {})
        self._zero_credits = {
            f"{one.subscription}/{each.cause}/{each.name}": each.reason
            for one in statement.subscriptions
            for each in one.zero_credits
        }

    def write(self) -> list[Section]:
        subscriptions = self._statement.subscriptions
        parts = {
            "uptime": [self._uptime()],
            "credits": list(self._credits()),
            "outages": [part for one in subscriptions for part in self._outages(one)],
            "responses": [self._responses(), *self._resolutions(), *self._ticket_changes()],
            "quota": [self._quota(one, quota) for one in subscriptions for quota in one.quotas],
        }
        if not self._statement.responses and not any(one.promises_support for one in subscriptions):
            del parts["responses"]
        sections = [Section(self._text(name), its) for name, its in parts.items() if its]
        if costly := [one for one in self._statement.late_facts if not is_harmless(one)]:
            sections.insert(2, self._late_facts(costly))
        if rights := [
            self._termination(one.subscription, one.termination) for one in subscriptions if one.termination
        ]:
            sections.insert(1, Section(self._text("termination"), [Part(notes=rights)]))
        return sections

    def _termination(self, subscription: str, right: TerminationRight) -> str:
        why = word_termination(right, self._locale.language)
        if right.is_under_review:
            return f"{self._name(subscription)}{self._text('colon')}{why}"
        text = self._text("may_terminate", subscription=self._name(subscription), why=why)
        return text if subscription in self._statement.ending else f"{text} {self._text('continues')}"

    def _reserve(self, result: Uptime | Outage) -> str:
        return self._text("outcome_under_review") if result.is_under_review else ""

    def _late_facts(self, facts: Sequence[LateFact]) -> Section:
        language, rows = self._locale.language, []
        for one in facts:
            what, about, effect = word_late_fact(one, language, self._statement.zone)
            rows.append(
                [
                    Cell(self._instant(one.recorded_at)),
                    Cell(what, f"{self._name(one.subscription)} · {about}"),
                    Cell(effect),
                ]
            )
        text = late_locale(language).text
        columns = [
            Column(text(f"head_{name}"), width)
            for name, width in (("recorded", 40), ("entry", 62), ("effect", 68))
        ]
        return Section(text("title"), [Part("", columns, rows, [text("text")])])

    def _columns(self, **widths: int) -> list[Column]:
        """Builds columns from their names and relative widths. A negative width marks a column of numbers."""
        return [Column(self._text(f"head_{name}"), abs(width), width < 0) for name, width in widths.items()]

    def _instant(self, ms: int | None) -> str:
        return "–" if ms is None else self._locale.instant(ms, self._statement.zone)

    def _name(self, subscription: str) -> str:
        return self._statement.subscription_names.get(subscription, subscription)

    def _targets(self, targets: Sequence[str]) -> str:
        names = [self._statement.target_names.get(one, one) for one in targets]
        return ", ".join(names[:_MOST_TARGETS]) + (", …" if len(names) > _MOST_TARGETS else "")

    def _ticket(self, ticket: str) -> Cell:
        subject = (self._statement.subjects or {}).get(ticket, "")
        return Cell(ticket, subject if len(subject) <= _LONGEST_SUBJECT else f"{subject[:_LONGEST_SUBJECT]}…")

    def _uptime(self) -> Part:
        rows, notes, locale, month = [], [], self._locale, self._statement.first_day
        for one in self._statement.subscriptions:
            title = self._name(one.subscription)
            if one.uptime is None:
                notes.append(self._text("no_promise", subscription=title))
                continue
            targets = self._targets(one.targets)
            name = Cell(title, "" if targets == title or one.by_target else targets)
            if (longer := one.year or one.quarter) is None:
                rows.append([name, Cell(locale.month(month)), *self._figures(one.uptime)])
            else:
                percent, _, down, _ = self._figures(one.uptime)
                rows.append([name, Cell(locale.month(month)), percent, Cell(""), down, Cell("")])
                is_partial = longer.met is None and not self._statement.provisional
                period = Cell(
                    name_period(longer.period, locale), self._text("until_month_end") if is_partial else ""
                )
                rows.append([Cell(title), period, *self._figures(longer)])
            explained = [] if one.by_target else [(title, longer or one.uptime)]
            for target, uptime in one.by_target.items():
                name = Cell(f"– {self._targets([target])}")
                rows.append([name, Cell(name_period(uptime.period, locale)), *self._figures(uptime)])
                explained.append((f"{title}, {self._targets([target])}", uptime))
            if one.by_target:
                rule = word_deciding_target(one, self._statement.target_names, locale.language)
                notes.append(f"{title}{self._text('colon')}{rule}")
            when = f", {name_period(longer.period, locale)}" if longer else ""
            notes += [
                self._text(key, subscription=whose + when, time=locale.duration(ms))
                for whose, judged in explained
                for key, ms in (
                    ("excluded", judged.excluded_ms - judged.exclusions_ms),
                    ("exclusions", judged.exclusions_ms),
                    ("unmeasured", judged.unmeasured_ms),
                    ("failed_requests", judged.failed_requests_ms),
                    ("out_of_service", judged.out_of_service_ms),
                )
                if ms
            ]
            keys = ("imported", "imported_later") if one.is_imported else ("", "restated")
            notes += [self._text(key, subscription=title)] if (key := keys[one.revision > 1]) else []
        if any(result.detail for *_, result in rows):
            notes.append(late_locale(locale.language).text("uptime_review"))
        if harmless := sum(map(is_harmless, self._statement.late_facts)):
            notes.append(late_locale(locale.language).count("harmless", harmless))
        columns = self._columns(subscription=37, period=29, uptime=-22, promise=-20, downtime=-33, result=29)
        return Part("", columns, rows, notes)

    def _figures(self, uptime: Uptime) -> list[Cell]:
        pending = "open" if uptime.uptime_percent else "excluded" if uptime.exclusions_ms else "unmeasured"
        results = {True: "met", False: "missed", None: pending}
        return [
            Cell(self._locale.percent(uptime.uptime_percent), is_strong=True),
            Cell(self._locale.percent(uptime.target_percent)),
            Cell(self._locale.duration(uptime.down_ms)),
            Cell(
                self._text(f"result_{results[uptime.met]}"),
                self._reserve(uptime),
                is_strong=uptime.met is False and not uptime.is_under_review,
            ),
        ]

    def _credits(self) -> Iterator[Part]:
        statement, columns = self._statement, self._columns(credit=72, amount=-30, state=68)
        booked = {one.credit for one in statement.credits}
        own = [self._credit(one) for one in statement.credits if one.is_of_month]
        own += [self._zero_credit(one) for one in self._zero_credits if one not in booked]
        others = [self._credit(one) for one in statement.credits if not one.is_of_month]
        outcomes = {part.outcome for one in statement.credits for part in one.parts}
        notes = [self._text("unbooked")] if statement.has_unbooked_credit else []
        if not own and not notes:
            notes.append(self._text("no_credits_yet" if statement.provisional else "no_credits"))
        granted, can_claim = {one.credit for one in statement.credits if one.total}, "claimable" in outcomes
        today, language = local_date(statement.as_of, statement.zone), self._locale.language
        for month in statement.subscriptions:
            whose = f"{self._name(month.subscription)}{self._text('colon')}"
            if claim := word_early_claim(month, statement.early_claims, granted, today, language):
                notes.append(whose + claim.text)
                can_claim |= claim.can_claim
            remarks = word_awaited_usage(month, language), word_exclusion_cost(month, language)
            notes += [whose + one for one in remarks if one]
        parts = [Part("", columns, own, notes)]
        parts += [Part(self._text("other_credits"), columns, others)] if others else []
        last_notes = {
            "how_to_claim": can_claim,
            "review": any(one.is_under_review for one in statement.credits),
            f"without_{statement.tax}": bool(statement.credits) and statement.tax != "none",
        }
        parts[-1].notes = [*parts[-1].notes, *(self._text(key) for key, holds in last_notes.items() if holds)]
        yield from parts

    def _credit(self, credit: StatementCredit) -> list[Cell]:
        locale, currency = self._locale, credit.currency
        name, how = name_credit(credit.credit, credit.calculation, currency, locale, self._statement.zone)
        states = [self._outcome(one, credit) for one in credit.parts]
        if not credit.total and (reason := self._zero_credits.get(credit.credit)):
            how = self._text(f"zero_{reason}")
        revisions = [
            self._text(
                "lowered" if one.amount < 0 else "revised" if one.revision > 1 else "booked",
                day=locale.short_day(one.booked_on),
                amount=locale.money(format_amount(abs(one.amount)), currency),
            )
            for one in credit.revisions
            if one.amount  # a revision of 0 only changes restrictions, such as the claim deadline
        ]
        return [
            Cell(name, " · ".join(filter(None, (self._name(credit.subscription), how)))),
            Cell(
                locale.money(format_amount(credit.total), currency),
                self._text("not_approved") if credit.is_under_review else "",
                is_strong=not credit.is_under_review,
            ),
            Cell(
                ". ".join(states)
                or self._text("outcome_revoked" if credit.cause == "goodwill" else "outcome_withdrawn"),
                "; ".join(revisions) if len(revisions) > 1 else "",
                is_strong=any(one.outcome == "claimable" for one in credit.parts),
            ),
        ]

    def _zero_credit(self, credit: str) -> list[Cell]:
        name, _ = name_credit(credit, {}, "", self._locale, self._statement.zone)
        reason = self._text(f"zero_{self._zero_credits[credit]}")
        return [Cell(name, self._name(split_credit_id(credit)[0])), Cell("–"), Cell(reason)]

    def _outcome(self, part: CreditPart, credit: StatementCredit) -> str:
        key = "declined" if part.decline_reason else (part.settled_as or part.outcome).replace("-", "_")
        if part.amount < 0:
            key = {"deducted": "taken_back", "credit_note": "taken_back", "offset": "excess_offset"}.get(
                key, key
            )
        elif part.outcome == "claimable" and part.claim_until is None:
            key = "claimable_any_time"
        elif part.outcome == "under-review" and credit.awaits_approval:
            key = "awaits_approval"
        if key == "open" and credit.subscription in self._statement.ending:
            key = "open_at_end"
        day = self._locale.day(part.claim_until) if part.claim_until else ""
        document = part.document or part.credit_note
        text = self._text(f"outcome_{key}", document=document, day=day, reason=part.decline_reason)
        amount = self._locale.money(format_amount(abs(part.amount)), credit.currency)
        return text if part.amount == credit.total else f"{text}{self._text('colon')}{amount}"

    def _outages(self, one: SubscriptionMonth) -> Iterator[Part]:
        if one.uptime is None and not one.outages:
            return
        title = self._name(one.subscription) if len(self._statement.subscriptions) > 1 else ""
        notes = [] if one.outages else [self._text("no_outages")]
        if one.uptime is None or any(each.counted_ms != each.down_ms for each in one.outages):
            notes.append(self._text("counted" if one.uptime else "not_counted"))
        columns = self._columns(start=44, end=41, targets=33, duration=-26, counted=-26)
        yield Part(
            title, columns, [self._outage(each, one.uptime is not None) for each in one.outages], notes
        )
        if one.exclusions:
            rows = [
                [
                    *(Cell(self._instant(at)) for at in (each.starts_at, each.ends_at)),
                    Cell(self._targets([each.target]), self._shared_text("cause", cause=each.cause)),
                    Cell(self._locale.duration(each.down_ms)),
                ]
                for each in one.exclusions
            ]
            columns = self._columns(start=44, end=41, targets=59, downtime=-26)
            yield Part(" · ".join(filter(None, (title, self._shared_text("exclusions")))), columns, rows)
        if corrections := one.notable_corrections:
            rows = [
                [
                    Cell(self._instant(each.starts_at), self._source(each)),
                    Cell(self._instant(each.ends_at)),
                    Cell(self._targets([each.target])),
                    Cell(self._text(f"stated_{each.state}")),
                ]
                for each in corrections
            ]
            title = " · ".join(filter(None, (title, self._text("corrections"))))
            yield Part(title, self._columns(start=44, end=41, targets=45, stated=-40), rows)

    def _source(self, time: Outage | CorrectedTime) -> str:
        return late_locale(self._locale.language).text("imported" if time.is_imported else "corrected")

    def _outage(self, outage: Outage, counts: bool) -> list[Cell]:
        marks = [self._source(outage) if outage.is_corrected else "", self._reserve(outage)]
        if outage.gap_ms:
            marks.append(self._shared_text("outage_gap", time=self._locale.duration(outage.gap_ms)))
        if outage.maintenance:
            marks.append(self._shared_text(f"outage_{outage.maintenance}"))
        if outage.excluded_ms:
            marks.append(self._shared_text("excluded_part", time=self._locale.duration(outage.excluded_ms)))
        return [
            Cell(self._instant(outage.starts_at), " · ".join(filter(None, marks))),
            Cell(self._text("ongoing") if outage.is_ongoing else self._instant(outage.ends_at)),
            Cell(self._targets(outage.targets)),
            Cell(self._locale.duration(outage.down_ms)),
            Cell(self._locale.duration(outage.counted_ms if counts else 0)),
        ]

    def _responses(self) -> Part:
        responses = self._statement.responses
        notes = self._count_in_time("in_time", [one.outcome for one in responses])
        columns = self._columns(ticket=52, received=40, responded=42, result=36)
        rows = [self._deadline(one, one, one.responded_at) for one in responses]
        return Part("", columns, rows, notes if responses else [self._text("no_tickets")])

    def _resolutions(self) -> Iterator[Part]:
        """Yields the table of the tickets that have a resolution deadline, if there are any."""
        tickets = [(one, one.resolution) for one in self._statement.responses if one.resolution]
        if tickets:
            columns = self._columns(ticket=52, received=40, resolved=42, result=36)
            rows = [self._deadline(one, its, its.resolved_at) for one, its in tickets]
            notes = self._count_in_time("resolved_in_time", [its.outcome for _, its in tickets])
            yield Part(self._text("resolutions"), columns, rows, notes)

    def _ticket_changes(self) -> Iterator[Part]:
        rows = [
            [Cell(one.ticket), Cell(line)]
            for one in self._statement.responses
            for line in word_ticket_changes(
                one.changes, self._locale.language, self._statement.zone, self._severities
            )
        ]
        if rows:
            yield Part(self._text("ticket_changes"), self._columns(ticket=30, change=140), rows)

    def _count_in_time(self, key: str, outcomes: Sequence[str]) -> list[str]:
        judged = [one for one in outcomes if one in ("met", "late", "missed")]
        return [self._text(key, met=judged.count("met"), all=len(judged))] if judged else []

    def _deadline(
        self, ticket: FirstResponse, one: FirstResponse | Resolution, done_at: int | None
    ) -> list[Cell]:
        due = "" if one.due_at is None else self._text("due_at", time=self._instant(one.due_at))
        kind = "response" if one is ticket else "resolution"
        if ticket.changes and (first := ticket.changes.first_deadlines.get(kind)):
            due = "; ".join(filter(None, (due, self._text("first_due_at", time=self._instant(first)))))
        taken = None if done_at is None else done_at - ticket.received_at
        severity = self._severities.get(ticket.severity) or self._text(f"severity_{ticket.severity}")
        return [
            self._ticket(ticket.ticket),
            Cell(self._instant(ticket.received_at), severity),
            Cell(self._instant(done_at), due),
            Cell(
                self._text(f"response_{one.outcome.replace('-', '_')}"),
                self._locale.duration(taken) if taken else "",
                is_strong=one.outcome in ("late", "missed"),
            ),
        ]

    def _quota(self, subscription: SubscriptionMonth, quota: Quota) -> Part:
        locale = self._locale
        work = [one for one in quota.work if one.done_on >= self._statement.first_day]
        rows = [
            [Cell(locale.short_day(one.done_on)), self._ticket(one.ticket), Cell(locale.number(one.minutes))]
            for one in work
        ]
        left = quota.quota_minutes - quota.used_minutes
        used, included = format_minutes(quota.used_minutes), format_minutes(quota.quota_minutes)
        sums = (
            self._text("quota_in_month", time=format_minutes(sum(one.minutes for one in work))),
            self._text("quota_in_year", used=used, included=included),
            self._text("quota_left" if left >= 0 else "quota_exceeded", time=format_minutes(abs(left))),
        )
        year = f"{locale.day(quota.starts_on)} – {locale.day(quota.ends_on - timedelta(days=1))}"
        columns = self._columns(date=28, ticket=120, minutes=-22)
        return Part(f"{self._name(subscription.subscription)} · {year}", columns, rows, [" ".join(sums)])
