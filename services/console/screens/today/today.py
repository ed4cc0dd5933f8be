"""The Today page: the tasks that need attention now, the most urgent first."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import partial

from fastapi.responses import Response

from garant.choices import Role
from garant.client import quote_path
from garant.client.batch import BatchedResponse
from garant.client.billing.credits import LIST_HELD_CREDITS, HeldCreditResponse
from garant.client.billing.invoices import GET_HOLD, LIST_DRAFTS, PendingInvoiceResponse
from garant.client.billing.open_items import LIST_OPEN_ITEMS
from garant.client.billing.overview import GET_OVERVIEW, Overview
from garant.client.billing.seller import GET_SELLER
from garant.client.billing.transfers import LIST_TRANSFERS, TransferResponse
from garant.client.endpoint import Endpoint
from garant.client.status.budgets import LIST_BUDGET_CAUSES, BudgetCause
from garant.client.status.incidents import LIST_INCIDENTS, IncidentResponse
from garant.client.status.targets import (
    GET_MEASURING_PROBLEMS,
    LIST_TARGETS,
    MeasuringProblems,
    TargetResponse,
)
from garant.client.status.terms import LIST_TERMS
from garant.client.support.backups import GET_BACKUPS
from garant.client.support.inbox import LIST_QUARANTINE, MessageWithText
from garant.client.support.outbox import ListedEmail
from garant.client.support.profile import GET_PROFILE, UPDATE_PROFILE
from garant.client.support.rejections import RESOLVE_REJECTIONS
from garant.client.support.setup import GET_SETUP, SKIP_SETUP_STEP
from garant.client.support.tickets import Ticket
from garant.client.support.worklist import (
    GET_TICKET_GROUPS,
    LIST_UNDELIVERED_EMAILS,
)
from garant.time import parse_instant
from services.console.lookups.batch import Batch
from services.console.lookups.budgets import NO_BUDGETS, TIGHT, BudgetWording, address_of_cause
from services.console.lookups.target_lists import TargetLists
from services.console.screens.status_page.screen import pick
from services.console.screens.today import first_start, restore
from services.console.screens.today.rejections import ROLES, ask_for_rejections
from services.console.screens.today.setup_steps import (
    SKIPPING_ROLES,
    has_demo_terms,
    lacks_history,
    list_steps,
)
from services.console.screens.today.subscription_tasks import (
    Unmeasured,
    blocked_tasks,
    find_unmeasured,
    imported_tasks,
    unmeasured_tasks,
)
from services.console.staff.conditions import condition_tasks, read_conditions
from services.console.staff.open_items import open_item_tasks
from services.console.staff.request import StaffRequest
from services.console.staff.screen import Screen
from services.console.staff.task import Task
from shared.profile.region import needs_own_terms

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
_CASES_MOST = 5
_OPEN_ITEMS_MOST = 5
_STUCK_MOST = 10
"""Only the oldest stuck replies are listed, so that they leave room for targets that are down."""


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    """Shows the Today page: what is late or broken, what is due next, and what waits for a decision."""
    kept, conditions = request.console.target_lists, request.start(partial(read_conditions, request.now))
    with Batch(request, request.support) as support:
        ticket_groups = support.call(GET_TICKET_GROUPS, limit=_SHOWN_MOST)
        quarantine = support.call(LIST_QUARANTINE, automatic=False)
        undelivered_emails = support.call(LIST_UNDELIVERED_EMAILS)
        open_rejections = ask_for_rejections(request, support, _REJECTIONS_MOST + 1)
        setup = support.call(GET_SETUP)
        backups = support.call(GET_BACKUPS)
        profile = support.call(GET_PROFILE)
    with Batch(request, request.billing) as billing:
        held_credits = billing.request(LIST_HELD_CREDITS, limit=_SHOWN_MOST)
        waiting_transfers = billing.call(LIST_TRANSFERS, waiting=True, only_problems=True, limit=_SHOWN_MOST)
        drafts = billing.call(LIST_DRAFTS, only_final=True, limit=_SHOWN_MOST)
        billing_overview = billing.call(GET_OVERVIEW, targets_version=kept.dependents_version)
        seller = billing.call(GET_SELLER)
        hold = billing.call(GET_HOLD)
        open_items = billing.request(LIST_OPEN_ITEMS, limit=_OPEN_ITEMS_MOST)
    with Batch(request, request.status) as status:
        targets_down = status.request(LIST_TARGETS, state="down", limit=_SHOWN_MOST)
        budget_causes = status.call(LIST_BUDGET_CAUSES, unless=NO_BUDGETS, **TIGHT, limit=_SHOWN_MOST)
        problems = status.call(GET_MEASURING_PROBLEMS, reported_version=kept.reported_version)
    with Batch(request, request.status) as status_database:
        open_incidents = status_database.call(LIST_INCIDENTS, open=True, private=True)
        terms = status_database.call(LIST_TERMS)

    tickets, ticket_counts = defaultdict[str, list[Ticket]](list), Counter[str]()
    for name, group in (ticket_groups() or {}).items():
        tickets[name], ticket_counts[name] = group.first, group.count
    emails, undelivered = quarantine() or [], undelivered_emails() or []
    held, held_count = _read_with_total(LIST_HELD_CREDITS, held_credits())
    items, item_count = _read_with_total(LIST_OPEN_ITEMS, open_items())
    transfers, finals = waiting_transfers() or [], drafts() or []
    down, down_count = _read_with_total(LIST_TARGETS, targets_down())
    budgets, rejections = budget_causes(), open_rejections()
    if down_count > len(down):
        down = _put_urgent_first(request, down, budgets or ())
    overview = billing_overview()
    measuring, unmeasured = _read_measuring(request, kept, overview, problems())
    is_new = overview is not None and not overview.subscriptions and bool(terms())
    fixed_zone = next((one.zone for one in terms() or () if one.effective_on is not None), "")
    region, abroad = None, False
    if own := profile():
        request.console.profile.keep(own)
        abroad = is_new and not fixed_zone and needs_own_terms(own.country, own.zone)
        if request.form.errors or (is_new and not (own.country and own.currency and own.zone)):
            region = first_start.prepare_form(request, dict(own) | {"zone": fixed_zone or own.zone})
    monitored_since = answer.monitored_since if (answer := problems()) else None
    steps = list_steps(
        terms=terms(),
        seller=seller(),
        measuring=measuring,
        overview=overview,
        setup=setup(),
        backups=backups(),
        abroad=abroad,
        has_tickets=request.uses("tickets"),
        console=request.console.settings,
        needs_history=lacks_history(overview, monitored_since, request.now, request.zone),
        needs_references=bool(answer and answer.needs_reference_hosts),
    )
    blocked = overview.blocked if overview and not hold() else []
    shown = [ticket for group in tickets.values() for ticket in group]
    named = (shown, undelivered, held, finals, rejections, transfers, unmeasured[:_SHOWN_MOST], blocked)
    request.customers.read_names(one.account for rows in named for one in rows if one.account)
    condition_lines = [*condition_tasks(request, conditions() or (), _CASES_MOST)]
    troubles = [
        *(one for one in condition_lines if one.tone == "down"),
        *_open_incidents(request, open_incidents() or ()),
        *_undelivered(request, [email for email in undelivered if email.state == "waiting"][-_STUCK_MOST:]),
    ]
    # A wide outage must not hide the rest.
    down = down[: max(_SHOWN_MOST - ticket_counts["urgent"] - len(troubles), 0)]
    wording = BudgetWording(request.locale.language)
    causes = {one.target: one for one in budgets or ()}
    down_names = {target.target for target in down}
    groups = {
        "late": [_ticket(request, ticket) for ticket in tickets["late"]],
        "now": [
            *(_ticket(request, ticket) for ticket in tickets["urgent"]),
            *_targets_down(request, down, causes, wording),
            *troubles,
        ],
        "mine": [_ticket(request, ticket) for ticket in tickets["mine"]],
        "budgets": [_budget(one, wording) for one in causes.values() if one.target not in down_names],
        "unmeasured": list(unmeasured_tasks(request, unmeasured[:_SHOWN_MOST])),
        "next": [_ticket(request, ticket) for ticket in tickets["others"]],
        "decide": [
            *(one for one in condition_lines if one.tone != "down"),
            *imported_tasks(request, overview.imported if overview else None),
            *blocked_tasks(request, blocked),
            *_held_credits(request, held),
            *_transfer_problems(request, transfers),
            *_final_invoices(request, finals),
            *_undelivered(request, [email for email in undelivered if email.state != "waiting"]),
            *_emails(request, emails),
        ],
        "settle": open_item_tasks(request, items),
    }
    today = request.locale.weekday_and_day(request.today)
    return request.render(
        "today.html",
        groups=groups,
        counts={name: len(tasks) for name, tasks in groups.items()}
        | {"late": ticket_counts["late"], "mine": ticket_counts["mine"], "next": ticket_counts["others"]}
        | {"now": ticket_counts["urgent"] + down_count + len(troubles), "unmeasured": len(unmeasured)}
        | {"decide": len(groups["decide"]) + held_count - len(held), "settle": item_count},
        has_uncounted=_SHOWN_MOST in (len(transfers), len(finals)),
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
    """Marks a rejected event as resolved, which removes it from everybody's Today page."""
    request.support.call(RESOLVE_REJECTIONS, body={"rejections": [rejection]})
    request.announce("rejections")
    return request.redirect("/today", request.locale.text("resolved"))


@SCREEN.post("/region", Role.ADMIN)
def save_region(request: StaffRequest) -> Response:
    return first_start.save_answers(request) or show(request)


@SCREEN.post("/outage-severity", Role.ADMIN)
def choose_outage_severity(request: StaffRequest) -> Response:
    """Saves whether emails during an outage are urgent, which ends that question for everybody."""
    body = {"outage_severity": "off" if "off" in request.form.values else ""}
    request.console.profile.keep(request.support.call(UPDATE_PROFILE, body=body))
    request.announce("system")
    return request.redirect("/today", request.locale.text("region_saved"))


@SCREEN.post("/steps/{step}/skip", *SKIPPING_ROLES)
def skip_step(request: StaffRequest, step: str) -> Response:
    """Skips a setup step, which removes it from everybody's Today page."""
    if step == "terms":  # skipping it chooses the built-in terms, which not every role may do
        return request.redirect("/terms")
    request.support.call(SKIP_SETUP_STEP, step)
    request.announce("system")
    return request.redirect("/today", request.locale.text("step_skipped"))


def _ticket(request: StaffRequest, ticket: Ticket) -> Task:
    is_answered = ticket.sla_status == "answered"
    tone = {"overdue": "down", "at-risk": "warn", "answered": "blue"}.get(ticket.sla_status, "")
    assignee = f" · {request.colleagues.get(ticket.assignee, ticket.assignee)}" if ticket.assignee else ""
    severity = request.name_severity(ticket.severity)
    reminder = f" · {request.locale.text('reminder')}" if ticket.remind_at else ""
    problem = f" · {request.locale.text(f'reply_{ticket.reply_problem}')}" if ticket.reply_problem else ""
    return Task(
        "tickets",
        ticket.subject or request.locale.text("no_subject", ticket=ticket.ticket),
        f"/tickets/{quote_path(ticket.ticket)}",
        f"{request.customers.name(ticket.account)} · {severity}{assignee}{reminder}{problem}",
        None if is_answered and ticket.waiting_for_customer else ticket.due_at,
        "down" if ticket.severity == "down" and not is_answered else tone,
        resolve_by=ticket.resolution_due_at,
        resolution_tone=_RESOLUTION_TONES.get(ticket.resolution or "", ""),
    )


def _read_with_total[T](endpoint: Endpoint[list[T]], response: BatchedResponse | None) -> tuple[list[T], int]:
    """Returns the rows of a first page, and the number of rows on all pages."""
    if response is None:
        return [], 0
    rows = endpoint.read(response.body)
    return rows, int(response.headers["garant-total"])


def _read_measuring(
    request: StaffRequest, kept: TargetLists, overview: Overview | None, answer: MeasuringProblems | None
) -> tuple[Mapping[str, str] | None, list[Unmeasured]]:
    """Returns whether targets are being measured (by target; None if unknown), and the subscriptions of the
    unmeasured ones. `overview` and `answer` update the cache `kept`, so request both with its version ids."""
    lists = request.console.target_lists = kept.renew(overview, answer)
    if answer is None:
        return None, []
    unmeasured = find_unmeasured(lists.list_unmeasured(answer.problems), answer.problems)
    return lists.sample_measuring(answer.problems), unmeasured if overview else []


def _put_urgent_first(
    request: StaffRequest, down: list[TargetResponse], causes: Sequence[BudgetCause]
) -> list[TargetResponse]:
    """Returns the targets that are down, with those named in `causes` first. Not all outages may fit on the
    page, and those that threaten an error budget matter most."""
    if names := [one.target for one in causes if one.target]:
        read = partial(request.status.call, LIST_TARGETS, state="down", target=names)
        down = [*(request.unless_away(read) or ()), *down]
    return list({one.target: one for one in down}.values())


def _targets_down(
    request: StaffRequest,
    targets: Sequence[TargetResponse],
    causes: Mapping[str | None, BudgetCause],
    wording: BudgetWording,
) -> Iterator[Task]:
    for target in targets:
        since = None if target.since is None else parse_instant(target.since)
        key, address, tone = "target_down", f"/targets/{quote_path(target.target)}", "down"
        if work := target.maintenance:
            key, tone = ("target_overrunning", tone) if work.overrunning else ("target_maintenance", "blue")
            address = f"/status-page/maintenance/{quote_path(work.maintenance)}"
        title = request.locale.text(key, target=target.name)
        cause = causes.get(target.target)
        detail = "" if cause is None else wording.cause_detail(cause, with_left=True)
        yield Task("targets", title, address, detail, since, tone)


def _budget(cause: BudgetCause, wording: BudgetWording) -> Task:
    """Returns the Today page's task for the error budgets that one target is using up. If all these budgets
    are already exhausted, nothing can save them, so the task is highlighted only while the target is down."""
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


def _held_credits(request: StaffRequest, credits: Sequence[HeldCreditResponse]) -> Iterator[Task]:
    if imported := [parse_instant(one.held_at) for one in credits if one.review == "imported"]:
        question, title = map(request.locale.text, ("imported_answer", "review_imported"))
        yield Task("credits", title, "/credits/paid-before", question, min(imported))
    for credit in (one for one in credits if one.review != "imported"):
        amount = request.locale.money(credit.amount, credit.currency)
        url, details = f"/credits/{quote_path(credit.credit)}", [request.customers.name(credit.account)]
        if review := credit.review:
            details.append(request.locale.text(f"review_{review}"))
        page = {"unmeasured": "gaps", "unconfirmed": "outages"}.get(review or "")
        yield Task(
            "credits",
            request.locale.text(f"credit_held_{page}" if page else "credit_held", amount=amount),
            f"{url}/{page}" if page else url,
            " · ".join(details),
            parse_instant(credit.held_at),
        )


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


def _emails(request: StaffRequest, emails: Sequence[MessageWithText]) -> Iterator[Task]:
    for email in emails:
        yield Task(
            "email",
            email.subject or request.locale.text("email_without_subject"),
            f"/tickets/quarantine/{email.message}",
            request.locale.text("email_waits", sender=email.sender or "?"),
            email.received_at,
        )
