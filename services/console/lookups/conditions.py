"""The conditions that need a person, as lines for Today and System."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from garant.client.conditions import ActiveCondition
from services.console.pages.context import PageContext
from services.console.staff.task import Task
from shared.conditions.collect import collect_conditions, drop_pending
from shared.conditions.declarations import group_findings, read_declarations
from shared.conditions.watch import find_expiring_certificates
from shared.conditions.wording import link_case, word_advice, word_case


def read_conditions(now: int) -> list[ActiveCondition]:
    """The conditions of all services, together with the console's own expiring certificates."""
    own = group_findings(read_declarations(), find_expiring_certificates(now))
    return drop_pending(collect_conditions(known=own))


def condition_tasks(request: PageContext, conditions: Iterable[ActiveCondition], most: int) -> Iterator[Task]:
    """A line for each of the first `most` cases of a condition. The last line has the advice. Conditions
    whose tickets, credits or targets Today lists one by one are left out."""
    locale = request.locale
    for one in conditions:
        shown = [] if one.is_listed else one.cases[:most]
        for case in shown:
            hidden = len(one.cases) - len(shown) if case is shown[-1] else 0
            more = locale.text("more_cases", n=hidden) if hidden else ""
            yield Task(
                "alert",
                word_case(one, case, locale, request.zone),
                link_case(one, case),
                " · ".join(filter(None, [case.detail, more])),
                tone="down" if one.urgency == "urgent" else "warn",
                id=f"-{one.name}-{case.subject}",
                advice=word_advice(one, locale) if case is shown[-1] else "",
                runbook=one.rules[0] if one.rules else "",
            )
