"""Today: what needs somebody now, the most urgent first."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from fastapi.responses import Response

from services.console.lookups.budgets import TIGHT, BudgetWording, address_of_cause, read_budgets
from services.console.lookups.service_health import SERVICES, ServiceHealth, read_health
from services.console.screens.status_page.screen import pick
from services.console.screens.system.system import certificate_tasks
from services.console.screens.today.rejections import ROLES, read_rejections
from services.console.screens.today.setup_steps import SKIPPING_ROLES, has_demo_terms, list_steps
from services.console.screens.today.subscription_tasks import (
    blocked_tasks,
    find_unmeasured,
    imported_tasks,
    unmeasured_tasks,
)
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen
from services.console.staff.task import Task as Task
from services.console.staff.task import get_if_offered
from shared.calendar import local_date
from shared.contracts.client import quote_path
from shared.contracts.status.budgets import BudgetCause
from shared.time import parse_instant

SCREEN = Screen("today", position=0, shortcut="d")

_SHOWN_MOST = 30
"""How many tasks of a kind are listed; the others are behind a link."""
_REJECTIONS_MOST = 10
_STUCK_MOST = 10
"""Only the oldest stuck replies are listed, so that they leave room for targets that are down."""


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    """What is late or broken, what is due next, and what waits for a decision."""
    found = request.call_all(
        {
            "tickets": partial(request.support.get, "/worklist/tickets"),
            "emails": partial(request.support.get, "/quarantine", automatic=False),
            "undelivered": partial(request.support.get, "/worklist/emails"),
            "held": partial(request.billing.get, "/held", limit=_SHOWN_MOST),
            "transfers": partial(_read_transfer_problems, request),
            "finals": partial(_read_final_invoices, request),
            "targets": partial(_read_targets_down, request),
            "budgets": partial(
                read_budgets, request.status, BudgetCause, "/budget-causes", **TIGHT, limit=_SHOWN_MOST
            ),
            "incidents": partial(request.status.get, "/incidents", open=True),
            "rejections": partial(read_rejections, request, _REJECTIONS_MOST + 1),
            "health": lambda: [read_health(service) for service in SERVICES],
            "overview": partial(get_if_offered, request.billing, "/overview"),
            "seller": partial(get_if_offered, request.billing, "/seller"),
            "measuring": partial(get_if_offered, request.status, "/measuring"),
            "terms": partial(get_if_offered, request.status, "/terms"),
            "setup": partial(get_if_offered, request.support, "/setup"),
        }
    )
    worklist = found["tickets"] or {"waiting": (), "answered": ()}
    tickets = worklist["waiting"]
    written = [ticket for ticket in worklist["answered"] if not ticket["waiting_for_customer"]]
    undelivered, held = found["undelivered"] or (), found["held"] or ()
    rejections = found["rejections"] or ()
    finals, transfers = found["finals"] or (), found["transfers"] or ()
    rows = (*tickets, *written, *undelivered, *held, *finals, *(one for one in rejections if one["account"]))
    overview, measuring = found["overview"], found["measuring"]
    is_all_known = not request.away and None not in (overview, measuring, found["budgets"])
    unmeasured = find_unmeasured(overview["targets"], measuring) if overview and measuring is not None else []
    blocked = overview["blocked"] if overview else []
    named = (*rows, *transfers, *unmeasured[:_SHOWN_MOST], *blocked)
    request.customers.read_names(one["account"] for one in named if one["account"])
    late = [ticket for ticket in tickets if ticket["sla_status"] == "overdue"]
    late.sort(key=lambda ticket: ticket["severity"] != "down")
    in_time = [ticket for ticket in tickets if ticket["sla_status"] != "overdue"]
    coming = [ticket for ticket in in_time if ticket["severity"] != "down"]
    urgent = [_ticket(request, ticket, "down") for ticket in in_time if ticket["severity"] == "down"]
    troubles = [
        *_open_incidents(request, found["incidents"] or ()),
        *_services_not_well(request, found["health"]),
        *certificate_tasks(request, found["health"]),
        *_undelivered(
            request, [email for email in undelivered if email["state"] == "waiting"][-_STUCK_MOST:]
        ),
    ]
    down, down_count = found["targets"] or ((), 0)
    down = down[: max(_SHOWN_MOST - len(urgent) - len(troubles), 0)]  # a wide outage must not hide the rest
    wording = BudgetWording(request.locale.language)
    causes = {one.target: one for one in found["budgets"] or ()}
    down_names = {target["target"] for target in down}
    groups = {
        "late": [_ticket(request, ticket, "down") for ticket in late],
        "now": [*urgent, *_targets_down(request, down, causes, wording), *troubles],
        "budgets": [_budget(one, wording) for one in causes.values() if one.target not in down_names],
        "unmeasured": list(unmeasured_tasks(request, unmeasured[:_SHOWN_MOST])),
        "next": [
            *(
                _ticket(request, ticket, "warn" if ticket["sla_status"] == "at-risk" else "")
                for ticket in coming
            ),
            *(_ticket(request, ticket, "blue") for ticket in written),
        ],
        "decide": [
            *imported_tasks(request, overview and overview["imported"]),
            *blocked_tasks(request, blocked),
            *_held_credits(request, held),
            *_transfer_problems(request, transfers),
            *_final_invoices(request, finals),
            *_undelivered(request, [email for email in undelivered if email["state"] != "waiting"]),
            *_emails_over_budget(request, found["setup"] or {}),
            *_emails(request, found["emails"] or ()),
        ],
    }
    today = request.locale.weekday_and_day(local_date(request.now, request.zone))
    return request.render(
        "today.html",
        groups=groups,
        counts={name: len(tasks) for name, tasks in groups.items()}
        | {"now": len(urgent) + down_count + len(troubles), "unmeasured": len(unmeasured)},
        steps=list_steps(
            **{name: found[name] for name in ("terms", "seller", "measuring", "overview", "setup")}
        ),
        may_skip=request.person.has(*SKIPPING_ROLES),
        is_demo=has_demo_terms(found["terms"]),
        is_all_known=is_all_known,
        is_all_up=bool(measuring) and "silent" not in measuring.values(),
        has_budgets=found["budgets"] is not None,
        wording=wording,
        most=_SHOWN_MOST,
        today=today,
        rejections=rejections,
        rejections_most=_REJECTIONS_MOST,
    )


@SCREEN.post("/rejections/{rejection}/resolve", *ROLES)
def resolve_rejection(request: StaffRequest, rejection: int) -> Response:
    """Takes a rejection off everybody's Today."""
    request.support.post("/rejections/resolve", {"rejections": [rejection]})
    request.announce("rejections")
    return request.redirect("/today", request.locale.text("resolved"))


@SCREEN.post("/steps/{step}/skip", *SKIPPING_ROLES)
def skip_step(request: StaffRequest, step: str) -> Response:
    """Takes a step of the setup off everybody's Today."""
    request.support.request("PUT", f"/setup/skipped/{quote_path(step)}")
    request.announce("system")
    return request.redirect("/today", request.locale.text("step_skipped"))


def _ticket(request: StaffRequest, ticket: dict[str, Any], tone: str) -> Task:
    severity = request.locale.text(f"severity_{ticket['severity']}")
    due = ticket["due_at"]
    return Task(
        "tickets",
        ticket["subject"] or request.locale.text("no_subject", ticket=ticket["ticket"]),
        f"/tickets/{quote_path(ticket['ticket'])}",
        f"{request.customers.name(ticket['account'])} · {severity}",
        None if due is None else parse_instant(due),
        tone,
    )


def _read_targets_down(request: StaffRequest) -> tuple[list[dict[str, Any]], int]:
    """The first ones, and how many there are. An older status service does not say."""
    answer = request.status.request("GET", "/targets", query={"state": "down", "limit": _SHOWN_MOST})
    targets = answer.json()
    return targets, int(answer.headers.get("Garant-Total", len(targets)))


def _targets_down(
    request: StaffRequest,
    targets: Sequence[dict[str, Any]],
    causes: Mapping[str | None, BudgetCause],
    wording: BudgetWording,
) -> Iterator[Task]:
    for target in targets:
        since = None if target["since"] is None else parse_instant(target["since"])
        title = request.locale.text("target_down", target=target["name"])
        cause = causes.get(target["target"])
        detail = "" if cause is None else wording.cause_detail(cause, with_left=True)
        yield Task("targets", title, f"/targets/{quote_path(target['target'])}", detail, since, "down")


def _budget(cause: BudgetCause, wording: BudgetWording) -> Task:
    """Nobody can save a budget that is gone, so it does not call for attention."""
    tone = "" if cause.left_ms is None and cause.down_since is None else wording.tone(cause)
    title, detail = wording.cause_title(cause), wording.cause_detail(cause)
    return Task("budgets", title, f"{address_of_cause(cause)}&tight=true", detail, tone=tone)


def _open_incidents(request: StaffRequest, incidents: Sequence[dict[str, Any]]) -> Iterator[Task]:
    for one in incidents:
        yield Task(
            "status-page",
            pick(request, one["title"]),
            f"/status-page/incidents/{quote_path(one['incident'])}",
            request.locale.text("incident_open"),
            parse_instant(one["updates"][0]["at"]),
            "down",
        )


def _services_not_well(request: StaffRequest, services: list[ServiceHealth]) -> Iterator[Task]:
    for service in services:
        if service.state != "ready":
            title = request.locale.text(service.state, service=request.name_services([service.name]))
            yield Task("system", title, "/system", "; ".join(service.problems), None, "down")


def _held_credits(request: StaffRequest, credits: Sequence[dict[str, Any]]) -> Iterator[Task]:
    for credit in credits:
        amount = request.locale.money(credit["amount"], credit["currency"])
        url, details = f"/credits/{quote_path(credit['credit'])}", [request.customers.name(credit["account"])]
        if review := credit.get("review"):
            details.append(request.locale.text(f"review_{review}"))
        yield Task(
            "credits",
            request.locale.text(
                "credit_held_gaps" if review == "unmeasured" else "credit_held", amount=amount
            ),
            f"{url}/gaps" if review == "unmeasured" else url,
            " · ".join(details),
            parse_instant(credit["held_at"]),
        )


def _read_transfer_problems(request: StaffRequest) -> list[dict[str, Any]]:
    """An older billing refuses the filter, or ignores it."""
    query = {"waiting": True, "only_problems": True, "limit": _SHOWN_MOST}
    return [one for one in get_if_offered(request.billing, "/transfers", **query) or () if one["problem"]]


def _transfer_problems(request: StaffRequest, transfers: Sequence[dict[str, Any]]) -> Iterator[Task]:
    for one in transfers:
        yield Task(
            "credits",
            request.locale.text(
                "transfer_problem", amount=request.locale.money(one["amount"], one["currency"])
            ),
            f"/credits/{quote_path(one['credit'])}",
            request.customers.name(one["account"]),
            parse_instant(one["changed_at"]),
            id=f"transfer-{one['number']}",
        )


def _read_final_invoices(request: StaffRequest) -> list[dict[str, Any]]:
    """A billing that does not know final invoices yet takes nothing else off the screen: it refuses the
    request, or ignores its filter."""
    drafts = get_if_offered(request.billing, "/drafts", only_final=True, limit=_SHOWN_MOST)
    return [one for one in drafts or () if one.get("is_final")]


def _final_invoices(request: StaffRequest, drafts: Sequence[dict[str, Any]]) -> Iterator[Task]:
    for draft in drafts:
        amount = request.locale.money(draft["total"], draft["currency"])
        yield Task(
            "invoices",
            request.locale.text("final_invoice", amount=amount),
            f"/invoices/next/{quote_path(draft['subscription'])}",
            request.customers.name(draft["account"]),
            parse_instant(draft["not_before"]),
        )


def _undelivered(request: StaffRequest, emails: Sequence[dict[str, Any]]) -> Iterator[Task]:
    for email in emails:
        is_stuck = email["state"] == "waiting"
        yield Task(
            "email",
            request.locale.text(
                "reply_stuck" if is_stuck else "email_undelivered", recipient=email["recipient"] or "?"
            ),
            f"/tickets/emails/sent/{quote_path(email['id'])}",
            request.customers.name(email["account"]),
            parse_instant(email["bounced_at"] or email["created_at"]),
            "down" if is_stuck else "",
        )


def _emails_over_budget(request: StaffRequest, setup: dict[str, Any]) -> Iterator[Task]:
    if count := setup.get("over_budget"):
        yield Task("email", request.locale.text("emails_over_budget", n=count), "/system/mailbox")


def _emails(request: StaffRequest, emails: Sequence[dict[str, Any]]) -> Iterator[Task]:
    for email in emails:
        yield Task(
            "email",
            email["subject"] or request.locale.text("email_without_subject"),
            f"/tickets/quarantine/{email['message']}",
            request.locale.text("email_waits", sender=email["sender"] or "?"),
            parse_instant(email["received_at"]),
        )
