"""The sections of a statement in words: tables with notes below them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import timedelta

from msgspec import Struct

from services.billing.statements.statement import Statement
from services.billing.statements.wording import name_credit
from shared.contracts.billing.statements import CreditPart, StatementCredit
from shared.contracts.status.account_month import FirstResponse, Outage, Quota, SubscriptionMonth, Uptime
from shared.figures.late_wording import late_locale, word_late_fact
from shared.locales.durations import format_minutes
from shared.locales.locale import Locale
from shared.money import format_amount

_LONGEST_SUBJECT = 120
_MOST_TARGETS = 10


class Cell(Struct, frozen=True):
    """`detail` stands in small print below the text."""

    text: str
    detail: str = ""
    is_strong: bool = False


class Column(Struct, frozen=True):
    """`width` is its share of the table."""

    head: str
    width: int
    is_number: bool = False


class Part(Struct):
    """A table, which is left out if it has no rows, and the notes below it."""

    title: str = ""
    columns: Sequence[Column] = ()
    rows: Sequence[Sequence[Cell]] = ()
    notes: Sequence[str] = ()


class Section(Struct, frozen=True):
    title: str
    parts: Sequence[Part]


def write_sections(statement: Statement, locale: Locale) -> list[Section]:
    """Uptime and credits first: they fit on the first page, however many outages and tickets follow."""
    return _Writer(statement, locale).write()


class _Writer:
    def __init__(self, statement: Statement, locale: Locale) -> None:
        self._statement, self._locale, self._text = statement, locale, locale.text

    def write(self) -> list[Section]:
        subscriptions = self._statement.subscriptions
        parts = {
            "uptime": [self._uptime()],
            "credits": list(self._credits()),
            "outages": [part for one in subscriptions for part in self._outages(one)],
            "responses": [self._responses()],
            "quota": [self._quota(one, quota) for one in subscriptions for quota in one.quotas],
        }
        sections = [Section(self._text(name), its) for name, its in parts.items() if its]
        return [*sections[:2], self._late_facts(), *sections[2:]] if self._statement.late_facts else sections

    def _late_facts(self) -> Section:
        language, rows = self._locale.language, []
        for one in self._statement.late_facts:
            what, about, effect = word_late_fact(one, language, self._statement.zone)
            rows.append(
                [
                    Cell(self._instant(one.recorded_at)),
                    Cell(what, f"{one.subscription} · {about}"),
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
        """Those with a width below zero hold numbers."""
        return [Column(self._text(f"head_{name}"), abs(width), width < 0) for name, width in widths.items()]

    def _instant(self, ms: int | None) -> str:
        return "–" if ms is None else self._locale.instant(ms, self._statement.zone)

    def _targets(self, names: Sequence[str]) -> str:
        return ", ".join(names[:_MOST_TARGETS]) + (", …" if len(names) > _MOST_TARGETS else "")

    def _ticket(self, ticket: str) -> Cell:
        subject = (self._statement.subjects or {}).get(ticket, "")
        return Cell(ticket, subject if len(subject) <= _LONGEST_SUBJECT else f"{subject[:_LONGEST_SUBJECT]}…")

    def _uptime(self) -> Part:
        rows, notes, locale, month = [], [], self._locale, self._statement.first_day
        for one in self._statement.subscriptions:
            if one.uptime is None:
                notes.append(self._text("no_promise", subscription=one.subscription))
                continue
            name = Cell(one.subscription, " · ".join(filter(None, (one.plan, self._targets(one.targets)))))
            if one.quarter is None:
                rows.append([name, Cell(locale.month(month)), *self._figures(one.uptime)])
            else:
                percent, _, down, _ = self._figures(one.uptime)
                rows.append([name, Cell(locale.month(month)), percent, Cell(""), down, Cell("")])
                is_partial = one.quarter.met is None and not self._statement.provisional
                quarter = Cell(locale.quarter(month), self._text("until_month_end") if is_partial else "")
                rows.append([Cell(one.subscription), quarter, *self._figures(one.quarter)])
            notes += [
                self._text(key, subscription=one.subscription, time=locale.duration(ms))
                for key, ms in (
                    ("excluded", one.uptime.excluded_ms),
                    ("unmeasured", one.uptime.unmeasured_ms),
                )
                if ms
            ]
            notes += [self._text("restated", subscription=one.subscription)] if one.revision > 1 else []
        columns = self._columns(subscription=37, period=29, uptime=-22, promise=-20, downtime=-33, result=29)
        return Part("", columns, rows, notes)

    def _figures(self, uptime: Uptime) -> list[Cell]:
        results = {True: "met", False: "missed", None: "open" if uptime.uptime_percent else "unmeasured"}
        return [
            Cell(self._locale.percent(uptime.uptime_percent), is_strong=True),
            Cell(self._locale.percent(uptime.target_percent)),
            Cell(self._locale.duration(uptime.down_ms)),
            Cell(self._text(f"result_{results[uptime.met]}"), is_strong=uptime.met is False),
        ]

    def _credits(self) -> Iterator[Part]:
        statement, columns = self._statement, self._columns(credit=72, amount=-30, state=68)
        own = [self._credit(one) for one in statement.credits if one.is_of_month]
        others = [self._credit(one) for one in statement.credits if not one.is_of_month]
        outcomes = {part.outcome for one in statement.credits for part in one.parts}
        notes = [self._text("unbooked")] if statement.has_unbooked_credit else []
        if not own and not notes:
            notes.append(self._text("no_credits_yet" if statement.provisional else "no_credits"))
        parts = [Part("", columns, own, notes)]
        parts += [Part(self._text("other_credits"), columns, others)] if others else []
        last_notes = {
            "how_to_claim": "claimable" in outcomes,
            "review": any(one.is_under_review for one in statement.credits),
            "without_vat": bool(statement.credits),
        }
        parts[-1].notes = [*parts[-1].notes, *(self._text(key) for key, holds in last_notes.items() if holds)]
        yield from parts

    def _credit(self, credit: StatementCredit) -> list[Cell]:
        locale, currency = self._locale, credit.currency
        name, how = name_credit(credit.credit, credit.calculation, currency, locale, self._statement.zone)
        states = [self._outcome(one, credit) for one in credit.parts] or [self._text("outcome_withdrawn")]
        revisions = [
            self._text(
                "revised" if one.revision > 1 else "booked",
                day=locale.short_day(one.booked_on),
                amount=locale.money(format_amount(one.amount), currency),
            )
            for one in credit.revisions
        ]
        return [
            Cell(name, " · ".join(filter(None, (credit.subscription, how)))),
            Cell(
                locale.money(format_amount(credit.total), currency),
                self._text("not_approved") if credit.is_under_review else "",
                is_strong=not credit.is_under_review,
            ),
            Cell(
                "; ".join(states),
                "; ".join(revisions) if len(revisions) > 1 else "",
                is_strong=any(one.outcome == "claimable" for one in credit.parts),
            ),
        ]

    def _outcome(self, part: CreditPart, credit: StatementCredit) -> str:
        key = part.outcome.replace("-", "_")
        if part.amount < 0:
            key = {"deducted": "taken_back", "settled": "offset"}.get(key, key)
        elif part.outcome == "claimable" and part.claim_until is None:
            key = "claimable_any_time"
        day = self._locale.day(part.claim_until) if part.claim_until else ""
        text = self._text(f"outcome_{key}", document=part.document, day=day)
        amount = self._locale.money(format_amount(abs(part.amount)), credit.currency)
        return text if part.amount == credit.total else f"{text}{self._text('colon')}{amount}"

    def _outages(self, one: SubscriptionMonth) -> Iterator[Part]:
        if one.uptime is None and not one.outages:
            return
        title = one.subscription if len(self._statement.subscriptions) > 1 else ""
        notes = [] if one.outages else [self._text("no_outages")]
        if one.uptime is None or any(each.counted_ms != each.down_ms for each in one.outages):
            notes.append(self._text("counted" if one.uptime else "not_counted"))
        if any(each.is_corrected for each in one.outages):
            notes.append(self._text("corrected"))
        columns = self._columns(start=40, end=40, targets=34, duration=-28, counted=-28)
        yield Part(
            title, columns, [self._outage(each, one.uptime is not None) for each in one.outages], notes
        )
        if one.corrections:
            rows = [
                [
                    Cell(self._instant(each.starts_at)),
                    Cell(self._instant(each.ends_at)),
                    Cell(each.target),
                    Cell(self._text(f"stated_{each.state}")),
                ]
                for each in one.corrections
            ]
            title = " · ".join(filter(None, (title, self._text("corrections"))))
            yield Part(title, self._columns(start=40, end=40, targets=34, stated=-56), rows)

    def _outage(self, outage: Outage, counts: bool) -> list[Cell]:
        return [
            Cell(self._instant(outage.starts_at) + ("\u00a0*" if outage.is_corrected else "")),
            Cell(self._text("ongoing") if outage.is_ongoing else self._instant(outage.ends_at)),
            Cell(self._targets(outage.targets)),
            Cell(self._locale.duration(outage.down_ms)),
            Cell(self._locale.duration(outage.counted_ms if counts else 0)),
        ]

    def _responses(self) -> Part:
        responses = self._statement.responses
        judged = [one.outcome for one in responses if one.outcome in ("met", "late", "missed")]
        notes = [self._text("in_time", met=judged.count("met"), all=len(judged))] if judged else []
        columns = self._columns(ticket=52, received=40, responded=42, result=36)
        rows = [self._response(one) for one in responses]
        return Part("", columns, rows, notes if responses else [self._text("no_tickets")])

    def _response(self, one: FirstResponse) -> list[Cell]:
        due = "" if one.due_at is None else self._text("due_at", time=self._instant(one.due_at))
        taken = None if one.responded_at is None else one.responded_at - one.received_at
        return [
            self._ticket(one.ticket),
            Cell(self._instant(one.received_at), self._text(f"severity_{one.severity}")),
            Cell(self._instant(one.responded_at), due),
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
        return Part(f"{subscription.subscription} · {year}", columns, rows, [" ".join(sums)])
