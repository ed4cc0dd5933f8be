"""Fetches error budgets and puts them into words, for the Today page and the customer and target pages."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import urlencode

from garant.choices import Language
from garant.client import ServiceClient
from garant.client.endpoint import Endpoint
from garant.client.status.budgets import Budget, BudgetCause
from garant.money import format_amount
from garant.time import MINUTE
from services.console.rendering import read_locale
from shared.figures.late_wording import late_locale
from shared.figures.month_wording import name_period
from shared.locales.durations import format_downtime_nowrap
from shared.web.refusals import ignore_refusal

TIGHT: dict[str, Any] = {"used_percent": 50, "or_down": True}
"""The query for the budgets that need attention."""
NO_BUDGETS = (404, 503)
"""The status service's HTTP statuses for an unknown account, and while it is still reading the journal."""
_NEARLY_GONE_PERCENT = 90


def fetch_budgets[Found](
    status: ServiceClient, endpoint: Endpoint[Found], *ids: str, **query: Any
) -> Found | None:
    """Calls a budget endpoint. Returns None if the account is unknown or the service is catching up."""
    with ignore_refusal(*NO_BUDGETS):
        return status.call(endpoint, *ids, **query)
    return None


def address_of_cause(cause: BudgetCause) -> str:
    return f"/budgets?{urlencode({'cause': cause.target or ''})}"


class BudgetWording:
    """Describes error budgets in a page's language. `names` maps the ids of targets to their names."""

    def __init__(self, language: Language, names: Mapping[str, str] | None = None) -> None:
        self._locale, self._names = read_locale(language, "budgets"), names or {}
        self.text = self._locale.text

    def _name(self, targets: Iterable[str]) -> str:
        return self._locale.listing([self._names.get(one, one) for one in targets])

    def time(self, ms: int) -> str:
        return format_downtime_nowrap(ms)

    def money(self, hundredths: int, currency: str) -> str:
        return self._locale.money(format_amount(hundredths), currency)

    def period(self, period: str) -> str:
        return name_period(period, self._locale)

    def tone(self, one: Budget | BudgetCause) -> str:
        is_down = one.is_down if isinstance(one, Budget) else one.down_since is not None
        if is_down or one.used_percent >= _NEARLY_GONE_PERCENT:
            return "down"
        return "warn" if one.unmeasured_targets or one.used_percent >= TIGHT["used_percent"] else ""

    def left(self, budget: Budget) -> str:
        allowed, name = (
            self.time(budget.allowed_ms),
            f"{self._name([budget.target])} · " if budget.target else "",
        )
        if budget.is_missed:
            return name + self.text("over", used=self.time(budget.used_ms), allowed=allowed)
        return name + self.text("left_of", left=self.time(budget.left_ms), allowed=allowed)

    def costs(self, budget: Budget) -> Iterator[str]:
        """Yields sentences about the expected credit, and about what more downtime would cost."""
        currency, further = budget.currency, budget.next_credit
        if budget.expected_credit:
            yield self.text("credit_expected", amount=self.money(budget.expected_credit, currency))
        elif budget.is_missed:
            yield self.text("no_credit_yet")
        if budget.breach_credit:
            yield self.text("breach_costs", amount=self.money(budget.breach_credit, currency))
        elif budget.breach_credit is not None:
            yield self.text("breach_is_free")
        elif not budget.is_missed:
            yield self.text("out_of_reach")
        if further is not None:
            amount = self.money(further.credit, currency)
            yield self.text("next_costs", time=self.time(further.after_ms), amount=amount)
        if budget.awaits_usage:
            yield late_locale(self._locale.language).text("awaits_usage")

    def downtime(self, budget: Budget) -> Iterator[str]:
        """Yields sentences about what used the budget, and the longest outage that still meets the SLA."""
        if budget.used_by:
            parts = [f"{self._name([each.target])} ({self.time(each.down_ms)})" for each in budget.used_by]
            yield self.text("used_by", targets=self._locale.listing(parts))
        if failed_ms := budget.failed_requests_ms:
            yield late_locale(self._locale.language).text("failed_requests", time=self.time(failed_ms))
        if not budget.down_targets and (longest := budget.longest_outage_ms or 0) >= budget.left_ms + MINUTE:
            yield self.text("longest_outage", time=self.time(longest))

    def outage(self, budget: Budget) -> Iterator[str]:
        """Sentences about the targets that are down."""
        key = "down_now" if budget.is_down else "down_excluded" if budget.is_excluded else "in_maintenance"
        yield self.text(key, targets=self._name(budget.down_targets))
        if budget.runs_out_at is not None:
            yield self.text("runs_out_in", time=self.time(budget.runs_out_at - budget.as_of))
        if (outage := budget.outage) and outage.earns_credit_at and outage.credit:
            yield self.text(
                "outage_has_earned" if outage.earns_credit_at <= budget.as_of else "outage_will_earn",
                length=self.time(outage.down_ms),
                threshold=self.time(outage.threshold_ms or 0),
                amount=self.money(outage.credit, budget.currency),
            )

    def unmeasured(self, budget: Budget) -> str:
        """Names the budget's targets that are not being measured, and says what that means."""
        return self.text("unmeasured", targets=self._name(budget.unmeasured_targets))

    def cause_title(self, cause: BudgetCause) -> str:
        if cause.target is None:
            return self.text("unused", left=self.time(cause.left_ms or 0))
        name = cause.target_name or cause.target
        if cause.left_ms is None:
            return self.text("cause_gone", target=name)
        return self.text("cause_left", target=name, left=self.time(cause.left_ms))

    def cause_detail(self, cause: BudgetCause, *, with_left: bool = False) -> str:
        """Describes the effect of one target's downtime (`cause`): the customers affected and the credits at
        stake. `with_left` adds the remaining error budget, for use where no title shows it."""
        parts = [self._locale.count("affected", cause.customers)]
        if cause.left_ms is None:
            parts += [self.text("gone")] * with_left
        else:
            parts += [self.text("budget_left", left=self.time(cause.left_ms))] * with_left
            parts += [self._locale.count("breached", cause.missed)] * bool(cause.missed)
        if at_stake := self._sums([(each.first_credit, each.currency) for each in cause.stakes]):
            parts.append(self.text("at_stake", amount=at_stake))
        if expected := self._sums([(each.expected_credit, each.currency) for each in cause.stakes]):
            parts.append(self.text("credits_expected", amount=expected))
        if cause.unmeasured_targets:
            parts.append(self.text("cause_unmeasured", targets=self._name(cause.unmeasured_targets)))
        return " · ".join(parts)

    def _sums(self, amounts: Sequence[tuple[int, str]]) -> str:
        return " + ".join(self.money(amount, currency) for amount, currency in amounts if amount)
