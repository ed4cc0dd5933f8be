"""Turns conditions (problems that need a person) into tasks for Today, System and the linked pages."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from urllib.parse import unquote, urlsplit

from garant.client.conditions import ActiveCondition
from garant.time import MINUTE, SECOND
from services.console.staff.task import Task
from shared.conditions.collect import SERVICES, collect_conditions, drop_pending
from shared.conditions.declarations import group_findings, read_declarations
from shared.conditions.watch import find_expiring_certificates
from shared.conditions.wording import link_case, word_advice, word_case
from shared.pages.context import PageContext

_FRESH_MS, _USABLE_MS = 10 * SECOND, 2 * MINUTE
_WAIT_S = 0.1
_MAX_CASES = 5
_LINKED_PAGES = {
    urlsplit(kind.page).path
    for service in ("probe", *(service.name for service in SERVICES))
    for kind in read_declarations(f"services.{service}").values()
    if not kind.is_listed
} - {"/today", "/system"}  # these two read the conditions themselves


def read_conditions(now: int) -> list[ActiveCondition]:
    """The conditions of all services, together with the console's own expiring certificates."""
    own = group_findings(read_declarations(), find_expiring_certificates(now))
    return drop_pending(collect_conditions(known=own))


def condition_tasks(request: PageContext, conditions: Iterable[ActiveCondition], most: int) -> Iterator[Task]:
    """Yields a task for each of the first `most` occurrences of each condition. Only the last shows how to
    fix it. Skips a condition if the Today page already lists its tickets, credits or targets one by one."""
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


class PageConditions:
    """Provides the warnings above a page: the operational problems ("conditions") that link to that page. All
    pages share a cache of them. Only the request that refreshes the cache waits, and only briefly."""

    def __init__(self, calls: ThreadPoolExecutor) -> None:
        self._calls, self._asked_at = calls, 0
        self._answer: Future[list[ActiveCondition]] = Future()
        self._known: list[ActiveCondition] = []

    def forget(self) -> None:
        """Makes the next page ask the services again, because a form may have ended a condition."""
        self._asked_at = 0

    def read(self, request: PageContext, skipped: Collection[str]) -> tuple[list[Task], bool]:
        """Returns (the page's warnings, whether the cache is being refreshed). Omits `skipped` conditions."""
        path = request.request.scope["path"]
        is_linked = any(re.fullmatch(page.format(subject=".+"), path) for page in _LINKED_PAGES)
        if request.request.method != "GET" or not is_linked:
            return [], False
        if (age := abs(request.now - self._asked_at)) >= _FRESH_MS:
            self._answer, self._asked_at = self._calls.submit(read_conditions, request.now), request.now
            self._known = self._known if age < _USABLE_MS else []
            wait([self._answer], _WAIT_S)
        answer, linking = self._answer, []
        if (is_done := answer.done()) and not answer.exception():
            self._known = answer.result()
        for kind in self._known:
            if not kind.is_listed and kind.name not in skipped:
                cases = [case for case in kind.cases if unquote(urlsplit(link_case(kind, case)).path) == path]
                linking.append(kind.model_copy(update={"cases": cases}))
        return [*condition_tasks(request, linking, _MAX_CASES)], not is_done
