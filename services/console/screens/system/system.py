"""The System screen's health page: each service's state, lag and disk usage."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from fastapi.responses import Response
from msgspec import Struct

from garant.choices import Role
from garant.client.conditions import ActiveCondition
from garant.client.support.backups import GET_BACKUPS
from garant.client.support.setup import GET_SETUP
from services.console.lookups.service_health import Metric, read_metrics
from services.console.screens.system.backups_page import confirm_passphrase, show_backups
from services.console.screens.system.connections import show_mailbox, try_connection
from services.console.screens.system.customer_emails_page import save_customer_emails, show_customer_emails
from services.console.screens.system.seller_page import choose_issuer, save_seller, show_seller
from services.console.staff.conditions import condition_tasks, read_conditions
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match, Screen
from shared.conditions.collect import DATABASE_EMPTY, NOT_CALLING, SERVICES
from shared.user_input.words import matches

SCREEN = Screen("system", position=12, shortcut="y", parent="settings", tabs=("seller", "emails", "mailbox"))
SCREEN.get("/seller")(show_seller)
SCREEN.post("/seller", Role.BILLING)(save_seller)
SCREEN.post("/seller/issuer", Role.BILLING)(choose_issuer)
SCREEN.get("/emails")(show_customer_emails)
SCREEN.post("/emails", Role.BILLING)(save_customer_emails)
SCREEN.get("/mailbox")(show_mailbox)
SCREEN.post("/mailbox", Role.OPERATIONS, Role.ADMIN)(try_connection)
SCREEN.get("/backups")(show_backups)
SCREEN.post("/backups", Role.ADMIN)(confirm_passphrase)

_RUNBOOKS = "/manual/docs/operations/runbooks"
_TO_READ = (
    "garant_sla_projection_lag_records",
    "garant_billing_lag_records",
    "garant_support_lag_records",
)
_TO_PUBLISH = (
    "garant_billing_events_unpublished",
    "garant_support_events_unpublished",
    "garant_status_notifications_waiting",
)
_DISK_USED = "garant_disk_used_ratio"
_CASES_MOST = 100


class ServiceRow(Struct, frozen=True):
    """A service's health. `state` is "ready", "not-ready" or "away" (unreachable). The other fields are its
    backlogs of events and the used share of its disk, each None if the service does not report it."""

    name: str
    state: str
    to_read: int | None
    to_publish: int | None
    disk_used: float | None


class Agents(Struct, frozen=True):
    """The agents at a location, and how many targets they no longer report."""

    location: str
    silent_targets: int


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    """Shows the health of every service and location, with advice for each problem."""
    read = request.start(partial(read_conditions, request.now))
    metrics = request.call_all({one.name: partial(read_metrics, one) for one in SERVICES})
    conditions = [one for one in read() or () if one.role == Role.OPERATIONS or one.page == "/system"]
    services = [_service(one.name, conditions, metrics[one.name]) for one in SERVICES]
    away = {one.name for one in services if one.state == "away"}
    # The SLA service notices a silent location only while others report, so trust the conditions instead.
    silent = {case.subject for one in conditions if one.name in NOT_CALLING for case in one.cases}
    agents = [
        Agents(metric.labels["location"], int(metric.value))
        for metric in metrics["sla"]
        if metric.name == "garant_sla_silent_targets" and metric.labels["location"] not in silent
    ]
    tasks, backups, setup = [*condition_tasks(request, conditions, _CASES_MOST)], None, None
    if "support" not in away:
        backups = request.unless_away(lambda: request.support.call(GET_BACKUPS))
        setup = request.unless_away(lambda: request.support.call(GET_SETUP))
    return request.render(
        "system.html",
        services=services,
        agents=sorted(agents, key=lambda one: one.location),
        is_well=not tasks and not any(one.silent_targets for one in agents),
        tasks=tasks,
        backups=backups,
        recipients=setup and setup.alert_recipients,
        runbooks=_RUNBOOKS,
        dashboards=request.console.settings.dashboards_url,
    )


def _service(name: str, conditions: Sequence[ActiveCondition], metrics: Sequence[Metric]) -> ServiceRow:
    own = {one.name for one in conditions if any(case.subject == name for case in one.cases)}
    state = (
        "away" if "unreachable" in own else "not-ready" if own & {"not_ready", DATABASE_EMPTY} else "ready"
    )
    disk_used = max((one.value for one in metrics if one.name == _DISK_USED), default=None)
    return ServiceRow(name, state, _sum(metrics, _TO_READ), _sum(metrics, _TO_PUBLISH), disk_used)


def _sum(metrics: Sequence[Metric], names: Sequence[str]) -> int | None:
    values = [metric.value for metric in metrics if metric.name in names]
    return int(sum(values)) if values else None


@SCREEN.search
def find_service(request: RequestContext, text: str) -> Iterator[Match]:
    for service in SERVICES:
        name = request.locale.text(f"service_{service.name}")
        if matches(text, name):
            yield Match(name, f"/system#{service.name}")
