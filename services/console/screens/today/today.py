"""Today: what needs somebody now, the most urgent first."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from fastapi.responses import Response

from services.console.access.people import Role
from services.console.lookups.budgets import TIGHT, BudgetWording, address_of_cause, fetch_budgets
from services.console.lookups.service_health import SERVICES, ServiceHealth, read_health
from services.console.screens.status_page.screen import pick
from services.console.screens.system.system import certificate_tasks
from services.console.screens.tickets.organizations import help_desk_tasks
from services.console.screens.today import first_start, restore
from services.console.screens.today.rejections import ROLES, read_rejections
from services.console.screens.today.setup_steps import SKIPPING_ROLES, has_demo_terms, list_steps
from services.console.screens.today.subscription_tasks import (
    blocked_tasks,
    find_unmeasured,
    imported_tasks,
    stripe_tasks,
    unmeasured_tasks,
)
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen
from services.console.staff.task import Task, call_if_offered
from shared.calendar import local_date
from shared.contracts.billing.credits import LIST_HELD_CREDITS, HeldCreditResponse
from shared.contracts.billing.invoices import GET_HOLD, LIST_DRAFTS, PendingInvoiceResponse
from shared.contracts.billing.overview import GET_OVERVIEW
from shared.contracts.billing.seller import GET_SELLER
from shared.contracts.billing.transfers import LIST_TRANSFERS, TransferResponse
from shared.contracts.client import quote_path
from shared.contracts.status.budgets import LIST_BUDGET_CAUSES, BudgetCause
from shared.contracts.status.incidents import LIST_INCIDENTS, IncidentResponse
from shared.contracts.status.targets import GET_MEASURING, LIST_TARGETS, TargetResponse
from shared.contracts.status.terms import LIST_TERMS
from shared.contracts.support.backups import GET_BACKUPS
from shared.contracts.support.help_desks import GET_HELP_DESKS
from shared.contracts.support.inbox import LIST_QUARANTINE, MessageWithText
from shared.contracts.support.outbox import ListedEmail
from shared.contracts.support.profile import GET_PROFILE
from shared.contracts.support.rejections import RESOLVE_REJECTIONS
from shared.contracts.support.setup import GET_SETUP, SKIP_SETUP_STEP, SetupResponse
from shared.contracts.support.tickets import Ticket
from shared.contracts.support.worklist import GET_OPEN_TICKETS, LIST_UNDELIVERED_EMAILS
from shared.profile.region import needs_own_terms
from shared.time import parse_instant

SCREEN = Screen("today", position=0, shortcut="d")
SCREEN.get("/restore")(restore.show_review)
SCREEN.post("/restore", Role.ADMIN)(restore.confirm_review)
SCREEN.get("/invoicing")(restore.show_hold)
SCREEN.post("/invoicing", Role.BILLING)(restore.resume_invoicing)
SCREEN.post("/invoicing/sent", Role.BILLING)(restore.enter_sent_invoice)

_SHOWN_MOST = 30
"""How many tasks of a kind are listed; the others are behind a link."""
_RESOLUTION_TONES = {"at-risk": "warn", "missed": "down"}
_REJECTIONS_MOST = 10
_STUCK_MOST = 10
"""Only the oldest stuck replies are listed, so that they leave room for targets that are down."""


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    """What is late or broken, what is due next, and what waits for a decision."""
    start, support, billing, status = request.start, request.support, request.billing, request.status
    open_tickets = start(lambda: support.call(GET_OPEN_TICKETS))
    quarantine = start(lambda: support.call(LIST_QUARANTINE, automatic=False))
    undelivered_emails = start(lambda: support.call(LIST_UNDELIVERED_EMAILS))
    held_credits = start(lambda: billing.call(LIST_HELD_CREDITS, limit=_SHOWN_MOST))
    transfer_problems = start(lambda: _read_transfer_problems(request))
    final_invoices = start(lambda: _read_final_invoices(request))
    targets_down = start(lambda: _read_targets_down(request))
    budget_causes = start(lambda: fetch_budgets(status, LIST_BUDGET_CAUSES, **TIGHT, limit=_SHOWN_MOST))
    open_incidents = start(lambda: status.call(LIST_INCIDENTS, open=True))
    open_rejections = start(lambda: read_rejections(request, _REJECTIONS_MOST + 1))
    service_health = start(lambda: [read_health(service) for service in SERVICES])
    billing_overview = start(lambda: call_if_offered(billing, GET_OVERVIEW))
    seller = start(lambda: call_if_offered(billing, GET_SELLER))
    measured_targets = start(lambda: call_if_offered(status, GET_MEASURING))
    backups = start(lambda: call_if_offered(support, GET_BACKUPS))
    hold = start(lambda: call_if_offered(billing, GET_HOLD))
    terms = start(lambda: call_if_offered(status, LIST_TERMS))
    setup = start(lambda: call_if_offered(support, GET_SETUP))
    profile = start(lambda: call_if_offered(support, GET_PROFILE))
    help_desks = start(lambda: call_if_offered(support, GET_HELP_DESKS))

    worklist, emails, undelivered = open_tickets(), quarantine() or [], undelivered_emails() or []
    held, transfers, finals = held_credits() or [], transfer_problems() or [], final_invoices() or []
    down, down_count = targets_down() or ([], 0)
    budgets, rejections, health = budget_causes(), open_rejections() or [], service_health() or []
    overview, measuring = billing_overview(), measured_targets()
    is_new = overview is not None and not overview.subscriptions and bool(terms())
    fixed_zone = next((one.zone for one in terms() or () if one.effective_on is not None), "")
    region, abroad = None, False
    if own := profile():
        request.console.profile.keep(own)
        abroad = is_new and not fixed_zone and needs_own_terms(own.country, own.zone)
        if request.form.errors or (is_new and not (own.country and own.currency and own.zone)):
            region = first_start.prepare_form(request, dict(own) | {"zone": fixed_zone or own.zone})
    steps = list_steps(
        terms=terms(), seller=seller(), measuring=measuring, overview=overview, setup=setup(), abroad=abroad
    )
    tickets = worklist.waiting if worklist else []
    answered = worklist.answered if worklist else []
    tickets = [*tickets, *(ticket for ticket in answered if ticket.resolution in _RESOLUTION_TONES)]
    tickets.sort(key=lambda one: one.sla_status not in ("overdue", "at-risk") and one.resolution != "at-risk")
    written = [
        one for one in answered if not (one.waiting_for_customer or one.resolution in _RESOLUTION_TONES)
    ]
    unmeasured = find_unmeasured(overview.targets, measuring) if overview and measuring is not None else []
    blocked = overview.blocked if overview and not hold() else []
    named = (
        tickets,
        written,
        undelivered,
        held,
        finals,
        rejections,
        transfers,
        unmeasured[:_SHOWN_MOST],
        blocked,
    )
    request.customers.read_names(one.account for rows in named for one in rows if one.account)
    late = [ticket for ticket in tickets if _is_overdue(ticket)]
    late.sort(key=lambda ticket: ticket.severity != "down")
    in_time = [ticket for ticket in tickets if not _is_overdue(ticket)]
    coming = [ticket for ticket in in_time if ticket.severity != "down"]
    urgent = [ticket for ticket in in_time if ticket.severity == "down"]
    # Colleagues' tickets stay in view: their assignee may be away, or have left.
    mine = [ticket for ticket in coming + written if ticket.assignee == request.person.id]
    others = [ticket for ticket in coming + written if ticket.assignee != request.person.id]
    troubles = [
        *restore.restore_tasks(request, backups(), is_held=hold() is not None),
        *_open_incidents(request, open_incidents() or ()),
        *_services_not_well(request, health),
        *certificate_tasks(request, health),
        *help_desk_tasks(request, help_desks()),
        *_undelivered(request, [email for email in undelivered if email.state == "waiting"][-_STUCK_MOST:]),
    ]
    down = down[: max(_SHOWN_MOST - len(urgent) - len(troubles), 0)]  # a wide outage must not hide the rest
    wording = BudgetWording(request.locale.language)
    causes = {one.target: one for one in budgets or ()}
    down_names = {target.target for target in down}
    groups = {
        "late": [_ticket(request, ticket) for ticket in late[:_SHOWN_MOST]],
        "now": [
            *(_ticket(request, ticket) for ticket in urgent[:_SHOWN_MOST]),
            *_targets_down(request, down, causes, wording),
            *troubles,
        ],
        "mine": [_ticket(request, ticket) for ticket in mine],
        "budgets": [_budget(one, wording) for one in causes.values() if one.target not in down_names],
        "unmeasured": list(unmeasured_tasks(request, unmeasured[:_SHOWN_MOST])),
        "next": [_ticket(request, ticket) for ticket in others[:_SHOWN_MOST]],
        "decide": [
            *imported_tasks(request, overview.imported if overview else None),
            *stripe_tasks(request, overview.stripe if overview else None),
            *blocked_tasks(request, blocked),
            *_held_credits(request, held),
            *_transfer_problems(request, transfers),
            *_final_invoices(request, finals),
            *_undelivered(request, [email for email in undelivered if email.state != "waiting"]),
            *_emails_over_budget(request, setup()),
            *_emails(request, emails),
        ],
    }
    today = request.locale.weekday_and_day(local_date(request.now, request.zone))
    return request.render(
        "today.html",
        groups=groups,
        counts={name: len(tasks) for name, tasks in groups.items()}
        | {"late": len(late), "next": len(others)}
        | {"now": len(urgent) + down_count + len(troubles), "unmeasured": len(unmeasured)},
        steps=steps,
        region=region,
        may_skip=request.person.has(*SKIPPING_ROLES),
        is_demo=has_demo_terms(terms()),
        is_all_known=not request.away and None not in (overview, measuring, budgets),
        is_all_up=measuring and "silent" not in measuring.values(),
        has_budgets=budgets is not None,
        wording=wording,
        most=_SHOWN_MOST,
        today=today,
        rejections=rejections,
        rejections_most=_REJECTIONS_MOST,
    )


@SCREEN.post("/rejections/{rejection}/resolve", *ROLES)
def resolve_rejection(request: StaffRequest, rejection: int) -> Response:
    """Takes a rejection off everybody's Today."""
    request.support.call(RESOLVE_REJECTIONS, body={"rejections": [rejection]})
    request.announce("rejections")
    return request.redirect("/today", request.locale.text("resolved"))


@SCREEN.post("/region", Role.ADMIN)
def save_region(request: StaffRequest) -> Response:
    return first_start.save_answers(request) or show(request)


@SCREEN.post("/steps/{step}/skip", *SKIPPING_ROLES)
def skip_step(request: StaffRequest, step: str) -> Response:
    """Takes a step of the setup off everybody's Today."""
    request.support.call(SKIP_SETUP_STEP, step)
    request.announce("system")
    return request.redirect("/today", request.locale.text("step_skipped"))


def _is_overdue(ticket: Ticket) -> bool:
    return ticket.sla_status == "overdue" or ticket.resolution == "missed"


def _ticket(request: StaffRequest, ticket: Ticket) -> Task:
    is_answered = ticket.sla_status == "answered"
    tone = {"overdue": "down", "at-risk": "warn", "answered": "blue"}.get(ticket.sla_status, "")
    assignee = f" · {request.colleagues.get(ticket.assignee, ticket.assignee)}" if ticket.assignee else ""
    severity = request.locale.text(f"severity_{ticket.severity}")
    return Task(
        "tickets",
        ticket.subject or request.locale.text("no_subject", ticket=ticket.ticket),
        f"/tickets/{quote_path(ticket.ticket)}",
        f"{request.customers.name(ticket.account)} · {severity}{assignee}",
        None if is_answered and ticket.waiting_for_customer else ticket.due_at,
        "down" if ticket.severity == "down" and not is_answered else tone,
        resolve_by=ticket.resolution_due_at,
        resolution_tone=_RESOLUTION_TONES.get(ticket.resolution or "", ""),
    )


def _read_targets_down(request: StaffRequest) -> tuple[list[TargetResponse], int]:
    """The first ones, and how many there are. An older status service does not say."""
    answer = request.status.request("GET", LIST_TARGETS.path, query={"state": "down", "limit": _SHOWN_MOST})
    targets = LIST_TARGETS.read(answer.json())
    return targets, int(answer.headers.get("Garant-Total", len(targets)))


def _targets_down(
    request: StaffRequest,
    targets: Sequence[TargetResponse],
    causes: Mapping[str | None, BudgetCause],
    wording: BudgetWording,
) -> Iterator[Task]:
    for target in targets:
        since = None if target.since is None else parse_instant(target.since)
        title = request.locale.text("target_down", target=target.name)
        cause = causes.get(target.target)
        detail = "" if cause is None else wording.cause_detail(cause, with_left=True)
        yield Task("targets", title, f"/targets/{quote_path(target.target)}", detail, since, "down")


def _budget(cause: BudgetCause, wording: BudgetWording) -> Task:
    """Nobody can save a budget that is gone, so it does not call for attention."""
    tone = "" if cause.left_ms is None and cause.down_since is None else wording.tone(cause)
    title, detail = wording.cause_title(cause), wording.cause_detail(cause)
    return Task("budgets", title, f"{address_of_cause(cause)}&tight=true", detail, tone=tone)


def _open_incidents(request: StaffRequest, incidents: Sequence[IncidentResponse]) -> Iterator[Task]:
    for one in incidents:
        yield Task(
            "status-page",
            pick(request, one.title),
            f"/status-page/incidents/{quote_path(one.incident)}",
            request.locale.text("incident_open"),
            parse_instant(one.updates[0].at),
            "down",
        )


def _services_not_well(request: StaffRequest, services: list[ServiceHealth]) -> Iterator[Task]:
    for service in services:
        if service.state != "ready":
            title = request.locale.text(service.state, service=request.name_services([service.name]))
            yield Task("system", title, "/system", "; ".join(service.problems), None, "down")


def _held_credits(request: StaffRequest, credits: Sequence[HeldCreditResponse]) -> Iterator[Task]:
    for credit in credits:
        amount = request.locale.money(credit.amount, credit.currency)
        url, details = f"/credits/{quote_path(credit.credit)}", [request.customers.name(credit.account)]
        if review := credit.review:
            details.append(request.locale.text(f"review_{review}"))
        yield Task(
            "credits",
            request.locale.text(
                "credit_held_gaps" if review == "unmeasured" else "credit_held", amount=amount
            ),
            f"{url}/gaps" if review == "unmeasured" else url,
            " · ".join(details),
            parse_instant(credit.held_at),
        )


def _read_transfer_problems(request: StaffRequest) -> list[TransferResponse]:
    """An older billing refuses the filter, or ignores it."""
    query = {"waiting": True, "only_problems": True, "limit": _SHOWN_MOST}
    return [one for one in call_if_offered(request.billing, LIST_TRANSFERS, **query) or () if one.problem]


def _transfer_problems(request: StaffRequest, transfers: Sequence[TransferResponse]) -> Iterator[Task]:
    for one in transfers:
        yield Task(
            "credits",
            request.locale.text("transfer_problem", amount=request.locale.money(one.amount, one.currency)),
            f"/credits/{quote_path(one.credit)}",
            request.customers.name(one.account),
            parse_instant(one.changed_at),
            id=f"transfer-{one.number}",
        )


def _read_final_invoices(request: StaffRequest) -> list[PendingInvoiceResponse]:
    """A billing that does not know final invoices yet takes nothing else off the screen: it refuses the
    request, or ignores its filter."""
    drafts = call_if_offered(request.billing, LIST_DRAFTS, only_final=True, limit=_SHOWN_MOST)
    return [one for one in drafts or () if one.is_final]


def _final_invoices(request: StaffRequest, drafts: Sequence[PendingInvoiceResponse]) -> Iterator[Task]:
    for draft in drafts:
        amount = request.locale.money(draft.total, draft.currency)
        yield Task(
            "invoices",
            request.locale.text("final_invoice", amount=amount),
            f"/invoices/next/{quote_path(draft.subscription)}",
            request.customers.name(draft.account),
            parse_instant(draft.not_before) if draft.not_before else None,
        )


def _undelivered(request: StaffRequest, emails: Sequence[ListedEmail]) -> Iterator[Task]:
    for email in emails:
        is_stuck = email.state == "waiting"
        yield Task(
            "email",
            request.locale.text(
                "reply_stuck" if is_stuck else "email_undelivered", recipient=email.recipient or "?"
            ),
            f"/tickets/emails/sent/{quote_path(email.id)}",
            request.customers.name(email.account) if email.account else "",
            email.bounced_at or email.created_at,
            "down" if is_stuck else "",
        )


def _emails_over_budget(request: StaffRequest, setup: SetupResponse | None) -> Iterator[Task]:
    if setup and setup.over_budget:
        yield Task("email", request.locale.text("emails_over_budget", n=setup.over_budget), "/system/mailbox")


def _emails(request: StaffRequest, emails: Sequence[MessageWithText]) -> Iterator[Task]:
    for email in emails:
        yield Task(
            "email",
            email.subject or request.locale.text("email_without_subject"),
            f"/tickets/quarantine/{email.message}",
            request.locale.text("email_waits", sender=email.sender or "?"),
            email.received_at,
        )
