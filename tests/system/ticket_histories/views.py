"""What console, portal, statement and report show of a customer's tickets, and the check that they agree."""

from __future__ import annotations

import re
from collections import Counter
from typing import NamedTuple

from garant.client import BILLING, STATUS
from garant.client.billing.statements import GET_STATEMENT
from garant.client.status.account_month import GET_ACCOUNT_MONTH
from garant.money import parse_amount
from shared.calendar import local_date
from shared.web.refusals import ignore_refusal
from tests.services.console.kit.console import sign_in
from tests.system.ticket_histories.installation import FIRST_DAY, TERMS

MISSES = ("late", "missed")
_TAGS = {
    "met": "On time",
    "late": "Late",
    "missed": "Overdue",
    "waiting": "Awaiting our response",
    "no-deadline": "No response time promised",
}
_IN_CONSOLE = {
    "met": "resolved on time",
    "late": "resolved late",
    "missed": "resolution was due",
    "waiting": "resolution due",
}
_IN_REPORT = {"met": "in_time", "late": "late", "missed": "unanswered", "waiting": "waiting"}


class Figures(NamedTuple):
    """A customer's figures in all months. A request is known by its time of receipt, which a move keeps."""

    requests: dict
    """The `FirstResponse` of each request."""
    credits: dict
    """The total of each request's credit, unless it is 0."""
    quota_minutes: int
    used_minutes: int
    late_facts: list
    months: list
    """The months that have a statement."""

    def count_misses(self):
        """How many first responses and how many resolutions were not in time."""
        resolutions = [one.resolution for one in self.requests.values() if one.resolution]
        return Counter(type(one) for one in (*self.requests.values(), *resolutions) if one.outcome in MISSES)


def read_figures(it, account, tickets, on_record):
    """Reads the customer's statements, and asserts that they agree with the report and with support's
    `tickets`. `on_record` has the ids of the withdrawn tickets that must still count."""
    today = local_date(it.clock(), TERMS.zone)
    first, last = f"{FIRST_DAY:%Y-%m}", f"{today:%Y-%m}"
    statements = []
    for month in sorted({first, last}):
        with ignore_refusal(404):
            statements.append(BILLING.call(GET_STATEMENT, account, month))
    months = [one.month for one in statements]
    responses = [one for statement in statements for one in statement.responses]
    if last not in months:  # a month without service has no statement, but its tickets are in the overview
        responses += STATUS.call(GET_ACCOUNT_MONTH, account, last).responses
    counted = [one for one in tickets if one.status != "withdrawn" or one.ticket in on_record]
    assert sorted(one.ticket for one in responses) == sorted(one.ticket for one in counted), "the statement"
    for ticket in counted:
        _check_outcomes(ticket, next(one for one in responses if one.ticket == ticket.ticket))

    totals = {one.credit: one.total for statement in statements for one in statement.credits}
    earned = {credit.rpartition("/")[2]: total for credit, total in totals.items() if total}
    assert len(earned) == sum(map(bool, totals.values())), "a ticket has two credits"
    late = {one.ticket for one in responses if one.outcome == "late"}
    missed = {one.ticket for one in responses if one.outcome == "missed"}
    assert late <= earned.keys() <= late | missed, "the credits"

    quotas = [quota for one in statements for each in one.subscriptions for quota in each.quotas]
    figures = Figures(
        {one.received_at: one for one in responses},
        {one.received_at: earned[one.ticket] for one in responses if one.ticket in earned},
        quotas[-1].quota_minutes if quotas else 0,
        quotas[-1].used_minutes if quotas else 0,
        [fact for one in statements for fact in one.late_facts],
        months,
    )
    assert len(figures.requests) == len(responses), "a request counts twice"
    _check_report(it.reported.report(first, last, account).total, figures)
    return figures


def check_pages(it, account, tickets, figures):
    """Asserts that the pages of console and portal show these tickets and figures. Returns the HTML of the
    portal's overviews of all months."""
    _check_lists(it, account, tickets)
    present = f"{local_date(it.clock(), TERMS.zone):%Y-%m}"
    pages = [f"/months/{month}" for month in figures.months if month != present] + ["/"]
    overview = "".join(_read_page(it.portals[account], page) for page in pages)
    shown = dict(re.findall(r'<li id="response-([^"]+)">.*?<span class="tag [^"]*">([^<]*)', overview, re.S))
    requests = figures.requests.values()
    assert shown == {one.ticket: _TAGS[one.outcome] for one in requests if one.outcome != "withdrawn"}
    return overview


def _read_page(browser, address):
    answer = browser.get(address)
    assert answer.status_code == 200, address
    return answer.text


def _check_lists(it, account, tickets):
    sign_in(it.console)  # days may have passed
    page = _read_page(it.console, f"/tickets?view=all&account={account}")
    rows = dict(re.findall(r'<li id="ticket-([^"]+)">.*?<p class="when">(.*?)</p>', page, re.S))
    present = [one for one in tickets if one.moved_to is None]
    assert sorted(rows) == sorted(one.ticket for one in present), "the console's list"
    for ticket in present:
        response, resolution = _outcomes(ticket)
        row = rows[ticket.ticket]
        assert (">was due" in row) == (ticket.status == "open" and response == "missed"), row
        assert _IN_CONSOLE[resolution] in row if resolution else "resol" not in row, row

    page = _read_page(it.portals[account], "/tickets")
    tags = re.findall(r'"title"><a href="/tickets/([^"]+)">.*?<span class="tag [^"]*">([^<]*)', page, re.S)
    shown = {ticket: "closed" if tag == "Closed" else "open" for ticket, tag in tags}
    assert shown == {one.ticket: one.status for one in tickets if one.status != "withdrawn"}, "the portal"


def _outcomes(ticket):
    """The outcomes of response and resolution that the console has, in the words of the statement."""
    response = "no-deadline" if ticket.due_at is None else ticket.response.replace("at-risk", "waiting")
    if (ticket.resolution, ticket.status) == ("missed", "closed"):
        return response, "late"
    return response, ticket.resolution and ticket.resolution.replace("at-risk", "waiting")


def _check_outcomes(ticket, stated):
    response, resolution = _outcomes(ticket)
    if ticket.status == "withdrawn":  # the console no longer shows its resolution
        assert stated.outcome == response.replace("waiting", "withdrawn"), ticket.ticket
        return
    assert (stated.outcome, stated.due_at) == (response, ticket.due_at), ticket.ticket
    assert ticket.due_at is None or stated.responded_at == ticket.responded_at, ticket.ticket
    in_statement = (
        (stated.resolution.outcome, stated.resolution.due_at) if stated.resolution else (None, None)
    )
    assert in_statement == (resolution, ticket.resolution_due_at), ticket.ticket


def _check_report(report, figures):
    def count(found):
        return +Counter({outcome: getattr(found, field, 0) for outcome, field in _IN_REPORT.items()})

    requests = figures.requests.values()
    by_severity = {
        (severity, outcome): number
        for severity, found in report.responses_by_severity.items()
        for outcome, number in count(found).items()
    }
    assert by_severity == Counter(
        (one.severity, one.outcome) for one in requests if one.outcome in _IN_REPORT
    )
    resolutions = [one.resolution.outcome for one in requests if one.resolution]
    assert count(report.resolutions) == Counter(one for one in resolutions if one in _IN_REPORT)
    assert sum(parse_amount(one.credits) for one in report.credits) == sum(figures.credits.values())
    assert report.quota.used_minutes == figures.used_minutes
