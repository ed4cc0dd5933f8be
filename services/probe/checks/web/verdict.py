"""Applies a check's rules to the page that was loaded."""

from __future__ import annotations

from services.probe.checks.web.config import Http
from services.probe.checks.web.page import Page, accepts_status, has_text_rules, needs_no_body
from services.probe.checks.web.redirects import leads_to_maintenance
from services.probe.checks.web.response import CheckFailed
from services.probe.checks.web.text import BodyText


def judge_page(config: Http, page: Page) -> str | None:
    """Raises CheckFailed unless `page` passes the check's rules. Returns a warning, if there is one."""
    status, ending = page.response.status, page.body.ending
    is_accepted = accepts_status(config, status)
    if page.challenge:
        if status >= 400 and is_accepted and not has_text_rules(config):  # the check expects this status
            return page.challenge
        raise CheckFailed(page.challenge, "unknown")
    if not is_accepted:
        raise CheckFailed(f"status {status}" + (" after a redirect" if len(page.visited) > 1 else ""))
    # A required text is better evidence of maintenance than the wording of the URL.
    is_judged_by_name = page.leads_away or not config.contains
    if is_judged_by_name and leads_to_maintenance(page.visited[0], page.destination or page.visited[-1]):
        raise CheckFailed("redirect to a maintenance page")
    if ending == "stalled" and not needs_no_body(page.response) and not _is_whole_document(page):
        raise CheckFailed("body stalled")
    if has_text_rules(config):
        _apply_text_rules(config, page)
    if page.leads_away:
        return "redirect not followed"
    return "body not finished" if ending in ("arriving", "stalled") else None


def _is_whole_document(page: Page) -> bool:
    """Whether the body ends with `</html>`. A browser then shows the page, even while it waits for more."""
    return (page.body.data or b"")[-100:].rstrip().lower().endswith(b"</html>")


def _apply_text_rules(config: Http, page: Page) -> None:
    if page.body.data is None:
        raise CheckFailed("agent: body encoding not supported", "unknown")
    text = BodyText(page.body.data, page.response.header("content-type"))
    if any(forbidden in text for forbidden in config.not_contains):
        raise CheckFailed("forbidden text found")
    if not all(required in text for required in config.contains):
        if page.body.ending == "too long":
            raise CheckFailed("agent: body too long to search", "unknown")
        raise CheckFailed("required text missing")
