"""Writes the text of alerts to staff. Emails, chat messages and the command line all use this text."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from urllib.parse import quote

from msgspec import Struct

from garant.choices import Language
from garant.client.support.help_desks import NO_SLA
from garant.client.support.staff_alerts import (
    SETTLED_MINUTES,
    AlertedTarget,
    AlertedTicket,
    BudgetsUsed,
    ConditionChanged,
    CreditSum,
    EmailsQuarantined,
    IbanChanged,
    OutagesNearCredit,
    StaffAlert,
    TargetsChanged,
    TerminationRightsGained,
    TrialAlert,
    UrgentTickets,
)
from garant.errors import InvalidRequest
from garant.money import format_amount
from garant.time import MINUTE
from shared.calendar import UnknownZone
from shared.conditions.wording import link_case, word_advice, word_case
from shared.figures.month_wording import word_termination
from shared.locales.durations import format_downtime_nowrap
from shared.locales.locale import Locale, read_translations
from shared.terms.wording.locale import terms_locale

UNUSABLE_VALUE = (
    "the alert has a value that cannot be used; send times and periods in the years 1970 to 2099, "
    "finite numbers, and texts in valid Unicode"
)
_IN_TITLE = 3
_CHECKS_MOST = 4
_NAME_LENGTH = 60

Row = tuple[str, str]


class AlertText(Struct, frozen=True):
    """An alert as plain text. Each row is a label and a value. `path` is the console page to link to."""

    title: str
    rows: Sequence[Row]
    path: str
    link_label: str

    def lines(self, language: Language) -> list[str]:
        """Returns each row as a line of the form "label: value"."""
        return [f"{label}{alert_locale(language).text('colon')}{value}" for label, value in self.rows]


@cache
def alert_locale(language: Language) -> Locale:
    """Returns the locale for `language` with the translations for alerts."""
    return Locale(language, read_translations("shared.alerts", "translations", language))


def describe_alert(alert: StaffAlert, language: Language) -> AlertText:
    """Puts an alert into words, with times in the alert's zone. Raises InvalidRequest if the alert has a
    value that cannot be written, such as a time in the year 300,000: alerts also arrive through the APIs."""
    try:
        return _write_alert(alert, language)
    except InvalidRequest:
        raise
    except UnknownZone as error:
        raise InvalidRequest(f"zone: {error}") from None
    except (ValueError, OverflowError, OSError) as error:  # `datetime` raises all three for distant times
        raise InvalidRequest(UNUSABLE_VALUE) from error


def _write_alert(alert: StaffAlert, language: Language) -> AlertText:
    writer, about = _Writer(alert_locale(language), alert), alert.about
    match about:
        case TargetsChanged():
            title, rows = writer.targets_title(about), writer.targets_rows(about)
            path = _page("targets", about.targets[0].target) if about.count == 1 else "/targets"
            if (
                overrun := about.targets[0].overruns
                if len({x.overruns for x in about.targets}) == 1
                else None
            ):
                path = _page("status-page/maintenance", overrun)
        case UrgentTickets():
            title, rows = writer.tickets_title(about), writer.tickets_rows(about)
            path = _page("tickets", about.tickets[0].ticket) if about.count == 1 else "/"
        case EmailsQuarantined():
            names = writer.names([writer.customer(one.account) for one in about.accounts], about.count)
            title, path = writer.text("quarantined", names=names), "/tickets/quarantine"
            times = ((writer.customer(one.account), writer.time(one.at)) for one in about.accounts)
            rows = ((account, writer.text("quarantined_at", at=at)) for account, at in times)
        case BudgetsUsed():
            if about.missed != about.count and about.percent not in (50, 90):
                raise InvalidRequest("percent: send 50 or 90, unless every budget is missed")
            key = "budget_missed" if about.missed == about.count else f"budget_{about.percent}"
            title, rows = writer.text(key, who=writer.customers(about)), writer.budgets_rows(about)
            path = _page("customers", about.subscriptions[0].account) if about.customers == 1 else "/budgets"
        case OutagesNearCredit():
            key = "outage_near" if about.subscriptions[0].earns_credit_at > alert.at else "outage_beyond"
            title, rows = writer.text(key, who=writer.customers(about)), writer.outages_rows(about)
            path = _page("customers", about.subscriptions[0].account) if about.customers == 1 else "/budgets"
        case TerminationRightsGained():
            title, rows = writer.text("may_terminate", who=writer.customers(about)), writer.rights_rows(about)
            path = _page("customers", about.subscriptions[0].account) if about.customers == 1 else "/reports"
        case IbanChanged():
            what = "iban" if about.currency else "instructions"
            key = f"{what}_changed" if about.old else f"{what}_added"
            title, path = writer.text(key, currency=about.currency), "/system/seller"
            by = about.author or writer.text(f"iban_in_{about.source}")
            values = {
                f"{what}_old": (about.old or "").replace("\n", " · "),
                f"{what}_new": (about.new or "").replace("\n", " · "),
                "iban_by": by,
                "iban_at": writer.time(about.at),
            }
            rows = ((writer.text(key), value or "–") for key, value in values.items())
        case ConditionChanged():
            title, rows = writer.condition_title(about), writer.condition_rows(about)
            path = link_case(about.condition, about.cases[0])
        case TrialAlert():
            title, path = writer.text("test"), "/"
            rows = iter([(writer.text("test_sent"), writer.time(alert.at))])
    return AlertText(title, list(rows), path, writer.text("console"))


def name_customer(account: str, names: Mapping[str, str], locale: Locale) -> str:
    """Returns the customer's name, or else the account id. The `NO_SLA` account reads "no customer"."""
    return locale.text("no_customer") if account == NO_SLA else _short(names.get(account, account))


def name_origin(account: str, names: Mapping[str, str], locale: Locale) -> str:
    """Returns the phrase after a ticket's id that names its customer: "from Acme" or "with no customer"."""
    if account == NO_SLA:
        return locale.text("from_no_customer")
    return locale.text("from_customer", name=name_customer(account, names, locale))


def _page(screen: str, id: str) -> str:
    return f"/{screen}/{quote(id, safe='')}"


def _short(name: str) -> str:
    return name if len(name) <= _NAME_LENGTH else name[: _NAME_LENGTH - 1] + "…"


class _Writer:
    def __init__(self, locale: Locale, alert: StaffAlert) -> None:
        self._locale, self._alert, self.text = locale, alert, locale.text

    def time(self, at: int) -> str:
        """Formats an instant to the minute. It includes the date, because an alert may be read days later."""
        return self._locale.instant(at - at % MINUTE, self._alert.zone)

    def duration(self, ms: int) -> str:
        return self._locale.duration(ms - ms % MINUTE if ms >= 10 * MINUTE else max(ms, 1))

    def names(self, names: Sequence[str], count: int, most: int = _IN_TITLE) -> str:
        shown = [_short(name) for name in names[:most]]
        more = [self.text("more", n=self._locale.number(count - len(shown)))] if count > len(shown) else []
        return self._locale.listing([*shown, *more])

    def customer(self, account: str, subscription: str = "") -> str:
        name = name_customer(account, self._alert.customer_names, self._locale)
        return name if subscription in ("", account) else f"{name} ({_short(subscription)})"

    def customers(self, about: BudgetsUsed | OutagesNearCredit | TerminationRightsGained) -> str:
        if about.customers == 1:
            return self.customer(about.subscriptions[0].account)
        return self.text("customers", n=self._locale.number(about.customers))

    def targets_title(self, about: TargetsChanged) -> str:
        if about.type == "target.up":
            key = "up"
        elif all(one.overruns for one in about.targets):
            key = "overrunning"
        elif about.count > len(about.targets):
            key = "down"
        elif all(one.maintenance_until for one in about.targets):
            key = "down_in_maintenance"
        else:
            key = "flapping" if all(one.is_flapping for one in about.targets) else "down"
        return self.text(key, names=self.names([one.name for one in about.targets], about.count))

    def targets_rows(self, about: TargetsChanged) -> Iterator[Row]:
        for one in about.targets:
            yield _short(one.name), " ".join(self._target(one))
        yield from self._others(about.count, about.targets)
        if about.dependents is not None:
            yield self.text("dependents"), self._locale.number(about.dependents.customers)
            if (left_ms := about.dependents.least_left_ms) is not None:
                yield self.text("least_left"), self.duration(left_ms) if left_ms else self.text("nothing")
        if not all(one.maintenance_until or one.up_at for one in about.targets):
            yield self.text("what_to_do"), self.text("down_advice")

    def _target(self, one: AlertedTarget) -> Iterator[str]:
        since, length = self.time(one.down_at), self.duration(one.down_ms)
        if one.up_at is not None:
            key = "was_down" if one.outages == 1 else "was_down_often"
            yield self.text(key, length=length, since=since, until=self.time(one.up_at), n=one.outages)
        elif one.is_flapping:
            yield self.text("keeps_failing", since=since, minutes=SETTLED_MINUTES)
        else:
            yield self.text("down_since", since=since)
        if one.gap_ms:
            yield self.text("outage_gap", length=self.duration(one.gap_ms))
        if one.maintenance_until is not None:
            yield self.text("in_maintenance", until=self.time(one.maintenance_until))
        elif one.up_at is None:
            yield self.text("outlasts_maintenance" if one.outlasts_maintenance else "no_maintenance")
        places: dict[tuple[str, str | None], list[str]] = {}
        for failed in one.failed_checks:
            places.setdefault((failed.check, failed.error), []).append(failed.location)
        checks = [
            self.text("check_from", check=_short(check), locations=self.names(locations, len(locations)))
            + (f" ({_short(error)})" if error else "")
            for (check, error), locations in places.items()
        ]
        if checks:
            yield self.text(
                "failed", checks="; ".join(checks[:_CHECKS_MOST] + ["…"] * (len(checks) > _CHECKS_MOST))
            )

    def tickets_title(self, about: UrgentTickets) -> str:
        severity, first = terms_locale(self._locale.language).severity_names["down"], about.tickets[0]
        if about.count > 1:
            return self.text("tickets", n=self._locale.number(about.count), severity=severity)
        origin = name_origin(first.account, self._alert.customer_names, self._locale)
        return self.text("ticket", about=severity, ticket=_short(first.ticket), origin=origin)

    def tickets_rows(self, about: UrgentTickets) -> Iterator[Row]:
        for one in about.tickets:
            key = "ticket_raised" if one.was_raised else "ticket_received"
            origin = name_origin(one.account, self._alert.customer_names, self._locale)
            how = self.text(key, origin=origin[0].upper() + origin[1:], at=self.time(one.at))
            yield _short(one.ticket), f"{how} {self._deadline(one)}"
        yield from self._others(about.count, about.tickets)

    def _deadline(self, ticket: AlertedTicket) -> str:
        if ticket.is_answered:
            return self.text("answered")
        if ticket.due_at is None:
            return self.text("no_deadline")
        return self.text("respond_by", due=self.time(ticket.due_at))

    def budgets_rows(self, about: BudgetsUsed) -> Iterator[Row]:
        yield from self._causes(about.targets)
        if about.unmeasured_targets:
            yield self.text("unmeasured"), ", ".join(map(_short, about.unmeasured_targets))
        if about.runs_out_at is not None:
            yield self.text("runs_out"), self.text("if_down", at=self.time(about.runs_out_at))
        yield from self._money("earned", about.earned)
        yield from self._money("outage_costs" if about.missed else "breach_costs", about.at_stake)
        for one in about.subscriptions:
            left, allowed = self.duration(one.left_ms), self.duration(one.allowed_ms)
            key = "missed" if one.is_missed else "left"
            name = self.customer(one.account, one.subscription)
            yield name, self.text(key, left=left, allowed=allowed, period=one.period)
        yield from self._others(about.count, about.subscriptions)

    def outages_rows(self, about: OutagesNearCredit) -> Iterator[Row]:
        yield from self._causes(about.targets)
        yield from self._money("outage_costs", about.at_stake)
        for one in about.subscriptions:
            times = {"since": self.time(one.starts_at), "at": self.time(one.earns_credit_at)}
            key = "earns_at" if one.threshold_ms else "earns_at_once"
            threshold = format_downtime_nowrap(one.threshold_ms)
            yield self.customer(one.account, one.subscription), self.text(key, threshold=threshold, **times)
        yield from self._others(about.count, about.subscriptions)

    def rights_rows(self, about: TerminationRightsGained) -> Iterator[Row]:
        for one in about.subscriptions:
            name = self.customer(one.account, one.subscription)
            yield name, word_termination(one.right, self._locale.language)
        yield from self._others(about.count, about.subscriptions)

    def condition_title(self, about: ConditionChanged) -> str:
        first = word_case(about.condition, about.cases[0], self._locale, self._alert.zone)
        more = (
            f" ({self.text('and_more', n=self._locale.number(about.count - 1))})" if about.count > 1 else ""
        )
        key = "resolved" if about.type == "condition.ended" else about.condition.urgency
        return self.text(f"condition_{key}", sentence=first + more)

    def condition_rows(self, about: ConditionChanged) -> Iterator[Row]:
        has_ended = about.type == "condition.ended"
        for case in about.cases:
            if about.count > 1:
                sentence = word_case(about.condition, case, self._locale, self._alert.zone)
                yield self.text("problem"), sentence
            if case.detail and not has_ended:
                yield self.text("reason"), case.detail
        yield from self._others(about.count, about.cases)
        if has_ended:
            yield self.text("what_to_do"), self.text("nothing_to_do")
        else:
            yield self.text("what_to_do"), word_advice(about.condition, self._locale)

    def _causes(self, targets: Sequence[str]) -> Iterator[Row]:
        if targets:
            yield self.text("cause"), ", ".join(map(_short, targets))

    def _money(self, key: str, sums: Sequence[CreditSum]) -> Iterator[Row]:
        amounts = [self._locale.money(format_amount(one.amount), one.currency) for one in sums if one.amount]
        if amounts:
            yield self.text(key), self._locale.listing(amounts)

    def _others(self, count: int, listed: Sequence[object]) -> Iterator[Row]:
        if count > len(listed):
            yield self.text("not_listed"), self._locale.number(count - len(listed))
