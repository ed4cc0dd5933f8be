"""Console functions and classes that Garant no longer uses, kept because a release has published them."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, cast

from msgspec import Struct

from garant.client import RequestRefused, ServiceClient, send_request
from garant.client.billing.customer_emails import GET_CUSTOMER_EMAILS, CustomerEmailsResponse
from garant.client.billing.portal import GET_OWN_ACCOUNT, LIST_OWN_CREDITS, LIST_OWN_INVOICES
from garant.client.billing.stripe_sync import StripeSync
from garant.client.endpoint import Endpoint
from garant.client.support.backups import BackupState
from garant.client.support.help_desks import HelpDeskStatus
from garant.time import HOUR, parse_instant
from services.console.lookups.budgets import Shape, fetch_budgets
from services.console.portal.customer_request import CustomerContext
from services.console.portal.pages.lists import read_list, read_with_account
from services.console.screens.customers.target_picker import TargetPicker
from services.console.screens.terms.controls import CONTROLS
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.task import Task, call_if_offered
from shared.alerts.wording import describe_expiry
from shared.security.certificate_watch import list_expiring
from shared.user_input.words import spellings

Row = Mapping[str, Any]
_TIERS = CONTROLS["uptime"].parts["credit"].parts["tiers"]
TIERS_MOST, TIERS_LIMIT = _TIERS.field.least_rows, _TIERS.field.max_length


def list_used_options(fields: Mapping[str, str]) -> set[str]:
    """Returns the names of the filled fields in the terms form, plus "credits" if that section is used."""
    used = {name.partition("-")[0] for name, value in fields.items() if value.strip()}
    return used | {"credits"} if CONTROLS["credits"].is_used(fields) else used


def read_switches(request: RequestContext) -> CustomerEmailsResponse | None:
    """Returns which customer emails are switched on, or None if billing is unreachable or too old."""
    try:
        return request.billing.call(GET_CUSTOMER_EMAILS)
    except RequestRefused:
        return None


def get_if_offered(service: ServiceClient, path: str, **query: Any) -> Any:
    """Like `call_if_offered`, but takes a path and returns the response as plain JSON."""
    return call_if_offered(service, _untyped(path), **query)


def ask_billing(request: CustomerContext, *path: str, **query: Any) -> tuple[Any, Any]:
    """Like `read_with_account`, but takes a path below the account and returns plain JSON."""
    return read_with_account(request, _untyped(GET_OWN_ACCOUNT.path + "/{id}" * len(path)), *path, **query)


def read_page(request: CustomerContext, name: str, after: int | str) -> dict[str, Any]:
    """Like `read_list` for "credits" or "invoices", but returns the rows under the key `name`."""
    endpoint: Any = {"credits": LIST_OWN_CREDITS, "invoices": LIST_OWN_INVOICES}[name]
    values = read_list(request, endpoint, after)
    return {name: values.pop("rows"), **values}


def _untyped(path: str) -> Endpoint[Any]:
    return Endpoint("GET", path.replace("%", "%%"), cast(Any, Any))


def read_budgets(status: ServiceClient, shape: type[Shape], path: str, **query: Any) -> list[Shape] | None:
    """Fetches error budgets, or what used them up. None if the status service is too old or catching up."""
    rows = fetch_budgets(status, Endpoint("GET", path.replace("%", "%%"), list[Any]), **query)
    return None if rows is None else [shape.model_validate(row) for row in rows]


class ServiceHealth(Struct, frozen=True):
    """A service's health. `state` is ready, not-ready or away (unreachable). `problems` are those that the
    service reports. `certificates` has the name and expiry (ms) of each certificate due for renewal."""

    name: str
    state: str
    problems: tuple[str, ...] = ()
    certificates: tuple[tuple[str, int], ...] = ()


def read_health(service: ServiceClient) -> ServiceHealth:
    """Reads a service's health from its /ready route. The state is "away" if it does not answer."""
    try:
        response = send_request("GET", f"{service.url}/ready", timeout_s=3.0)
        body: Any = response.json()
        problems = tuple(map(str, body.get("wrong", ())))
        expiring = body.get("expiring_certificates", {})
        certificates = tuple((name, parse_instant(at)) for name, at in expiring.items())
    except (OSError, ValueError, AttributeError):
        return ServiceHealth(service.name, "away")
    return ServiceHealth(
        service.name, "ready" if response.status == 200 else "not-ready", problems, certificates
    )


class Limit(Struct, frozen=True):
    """An alert threshold: `metric` must not exceed the value `most` (seconds). If it does, `text` describes
    the problem and `runbook` says what to do."""

    metric: str
    most: float
    text: str
    runbook: str


def describe_backup(request: RequestContext, state: BackupState | None) -> Task | None:
    """Returns a task line about the last backup, flagged if old or missing. None if backups are not used."""
    if state is None or not ((at := state.backed_up_at) or os.environ.get("GARANT_BACKUP_TARGET")):
        return None
    age = "none" if at is None else "old" if request.now - at > 36 * HOUR else "last"
    tone = "" if age == "last" else "warn"
    return Task("system", request.locale.text(f"backup_{age}"), "/system#backup", at=at, tone=tone)


def certificate_tasks(request: RequestContext, services: Iterable[ServiceHealth]) -> Iterator[Task]:
    """Yields a task for each expiring certificate of the services and the console, naming who uses it."""
    users: dict[tuple[int, str], list[str]] = {(one.at, one.name): [] for one in list_expiring()}
    for service in services:
        for name, at in service.certificates:
            users.setdefault((at, name), []).append(service.name)
    for number, ((at, name), names) in enumerate(sorted(users.items())):
        title = describe_expiry(name, at, request.now, request.zone, request.locale.language)
        detail = request.name_services(names) if names else ""
        tone = "warn" if at > request.now else "down"
        yield Task("system", title, "/system", detail, at, tone, f"certificate-{number}")


def restore_tasks(request: StaffRequest, state: BackupState | None, *, is_held: bool) -> Iterator[Task]:
    """Yields tasks for paused invoicing, an open review of a restore, and an old or missing backup."""
    if is_held:
        yield Task("invoices", request.locale.text("hold_title"), "/today/invoicing", tone="down")
    if state and state.review:
        yield Task("system", request.locale.text("restore_title"), "/today/restore", tone="down")
    if (backup := describe_backup(request, state)) and backup.tone:
        yield backup


def help_desk_tasks(request: StaffRequest, status: HelpDeskStatus | None) -> Iterator[Task]:
    """Yields tasks for failing help desk polls, tickets to check, and organisations without a customer."""
    for poll in status.polls if status else ():
        if poll.is_failing:
            title = request.locale.text("help_desk_failing", desk=poll.title)
            yield Task(
                "system", title, "/tickets/organizations", poll.problem, poll.complete_at, "down", poll.desk
            )
        if poll.uncertain_tickets:
            title = request.locale.text("help_desk_uncertain", desk=poll.title, n=len(poll.uncertain_tickets))
            yield Task("tickets", title, "/tickets/organizations", tone="warn", id=f"{poll.desk}-uncertain")
    if status and status.unmatched:
        yield Task(
            "customers",
            request.locale.text("unmatched_organizations", n=status.unmatched),
            "/tickets/organizations",
            tone="warn",
        )


def stripe_tasks(request: RequestContext, sync: StripeSync | None) -> Iterator[Task]:
    """Yields a task if Stripe cannot be read, and one task for all subscriptions that cannot be mapped."""
    locale, url = request.locale, "/customers/subscriptions/stripe"
    if sync and sync.problem and sync.state == "following":
        yield Task("customers", locale.text("stripe_problem"), url, sync.problem, tone="warn")
    if sync and sync.unmapped:
        usual = ("stripe_undecided", "stripe_usage", "stripe_interval")
        reasons = " · ".join(locale.text(one) for one in usual if one in sync.unmapped)
        title = locale.count("stripe_unmapped", sum(sync.unmapped.values()))
        yield Task("customers", title, f"{url}#unmapped", reasons, tone="warn")


class Problem(Struct, frozen=True):
    """A problem of a service, with the runbook page that says what to do."""

    text: str
    runbook: str


class Service(Struct, frozen=True):
    """A `ServiceRow`, with the service's problems."""

    health: ServiceHealth
    to_read: int | None
    to_publish: int | None
    disk_used: float | None
    problems: tuple[Problem, ...]


def count_tiers(fields: Mapping[str, str]) -> int:
    """Returns how many rows of credit tiers the terms form has."""
    return len(_TIERS.rows(fields))


class TargetChoice(Struct, frozen=True):
    """A row in the target picker. `words` are the search terms that find the target."""

    target: str
    name: str
    words: str
    is_picked: bool
    is_unprobed: bool


def list_choices(self: TargetPicker) -> list[TargetChoice]:
    """Returns the rows of the target picker: the picked targets first, then the others by name."""
    picked, by_name = self.picked, sorted(self.probed, key=lambda id: self.probed[id].casefold())
    names = {id: self.probed.get(id, id) for id in (*picked, *self.present, *by_name)}
    words = {id: " ".join(sorted(spellings(f"{name} {id}"))) for id, name in names.items()}
    return [
        TargetChoice(id, name, words[id], id in picked, not self.is_away and id not in self.probed)
        for id, name in names.items()
    ]
