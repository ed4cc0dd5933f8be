"""System: is everything all right? Each service, how far behind it is and how full its disk is."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from functools import partial

from fastapi.responses import Response
from msgspec import Struct

from garant.client.support.backups import GET_BACKUPS, BackupState
from garant.client.support.inbox import COUNT_SKIPPED_EMAILS
from garant.client.support.setup import GET_SETUP
from garant.time import HOUR, SECOND
from services.console.access.people import Role
from services.console.lookups.service_health import SERVICES, Metric, ServiceHealth, read_health, read_metrics
from services.console.screens.system.customer_emails_page import (
    read_switches,
    save_customer_emails,
    show_customer_emails,
)
from services.console.screens.system.seller_page import choose_issuer, save_seller, show_seller
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match, Screen
from services.console.staff.task import Task, call_if_offered
from shared.alerts.wording import describe_expiry
from shared.security.certificate_watch import ALERT, list_expiring
from shared.user_input.words import matches

SCREEN = Screen("system", position=8, shortcut="y")
SCREEN.get("/seller")(show_seller)
SCREEN.post("/seller", Role.BILLING)(save_seller)
SCREEN.post("/seller/issuer", Role.BILLING)(choose_issuer)
SCREEN.get("/emails")(show_customer_emails)
SCREEN.post("/emails", Role.BILLING)(save_customer_emails)

_RUNBOOKS = "https://github.com/garant/garant/blob/main/docs/operations/runbooks"
_MAILBOX_GUIDE = "https://github.com/garant/garant/blob/main/docs/how-to/mailbox.md"
_MAILBOX_SETTINGS = {
    "address": ("ADDRESS",),
    "sends": ("SMTP_HOST", "SMTP_PORT", "SMTP_TLS", "SMTP_USER", "SMTP_PASSWORD"),
    "receives": ("IMAP_HOST", "IMAP_USER", "IMAP_PASSWORD"),
    "authenticates": ("AUTHSERV_ID",),
}
_PROVIDERS = {"microsoft": "Microsoft 365", "google": "Google Workspace"}
_OAUTH_SETTINGS = {
    "client-credentials": ("OAUTH_CLIENT_ID", "OAUTH_CLIENT_SECRET"),
    "refresh-token": ("OAUTH_CLIENT_ID", "OAUTH_REFRESH_TOKEN"),
    "service-account": ("OAUTH_SERVICE_ACCOUNT_KEY",),
}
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
_DISK_USED_MOST = 0.85
"""The alert has the same limit."""


class Limit(Struct, frozen=True):
    """A number of seconds that is a problem beyond `most`: `text` says so, and `runbook` what to do.
    The alerts have the same limits."""

    metric: str
    most: float
    text: str
    runbook: str


_LIMITS = (
    Limit("garant_sla_projection_age_seconds", 60, "behind", "GarantProjectionBehind"),
    Limit("garant_billing_events_unpublished_oldest_seconds", 120, "unpublished", "GarantEventsNotPublished"),
    Limit("garant_support_events_unpublished_oldest_seconds", 120, "unpublished", "GarantEventsNotPublished"),
    Limit("garant_support_outgoing_emails_oldest_seconds", 900, "emails", "GarantEmailsWaiting"),
    Limit("garant_sla_oldest_undecided_slot_seconds", 2_700, "undecided", "GarantSlotUndecided"),
    Limit("garant_support_rejections_unread_seconds", 600, "rejections", "GarantRejectionsUnread"),
)


class Problem(Struct, frozen=True):
    """What is wrong, and the page that says what to do."""

    text: str
    runbook: str


class Service(Struct, frozen=True):
    """A service: how many events it has still to read and to publish, and the used share of its disk. None
    where it does not say."""

    health: ServiceHealth
    to_read: int | None
    to_publish: int | None
    disk_used: float | None
    problems: tuple[Problem, ...]


class Agents(Struct, frozen=True):
    """The agents at a location, and how many targets they no longer report."""

    location: str
    silent_targets: int


@SCREEN.get()
def show(request: StaffRequest) -> Response:
    """Every service and every location, with what to do where something is wrong."""
    health = request.call_all({one.name: partial(read_health, one) for one in SERVICES})
    metrics = request.call_all({one.name: partial(read_metrics, one) for one in SERVICES})
    services = [_service(request, health[one.name], metrics[one.name]) for one in SERVICES]
    agents = [
        Agents(metric.labels["location"], int(metric.value))
        for metric in metrics["sla"]
        if metric.name == "garant_sla_silent_targets"
    ]
    wrong = [one for one in services if one.problems or one.health.state != "ready"]
    certificates = list(certificate_tasks(request, health.values()))
    backup = None
    if health["support"].state != "away":
        backup = describe_backup(
            request, request.start(lambda: call_if_offered(request.support, GET_BACKUPS))()
        )
    is_well = not wrong and not certificates and not any(one.silent_targets for one in agents)
    return request.render(
        "system.html",
        services=services,
        agents=sorted(agents, key=lambda one: one.location),
        is_well=is_well and not (backup and backup.tone),
        backup=backup,
        certificates=certificates,
        certificate_runbook=ALERT,
        emails=None if health["billing"].state == "away" else read_switches(request),
        runbooks=_RUNBOOKS,
        dashboards=request.console.settings.dashboards_url,
    )


@SCREEN.get("/mailbox")
def show_mailbox(request: StaffRequest) -> Response:
    """What support has of a mailbox, the settings for what is missing, and the emails that were skipped."""
    setup = request.support.call(GET_SETUP)
    logins = {"sends": setup.smtp_login, "receives": setup.imap_login}
    parts = dict(_MAILBOX_SETTINGS)
    for part, login in logins.items():
        if login in _OAUTH_SETTINGS:
            parts[part] = (*(one for one in parts[part] if "PASSWORD" not in one), *_OAUTH_SETTINGS[login])
    if provider := _PROVIDERS.get(setup.provider or ""):
        parts["authenticates"] = ("MAIL_PROVIDER",)
    # An older support service knows neither logins nor skipped emails.
    skipped = request.support.call(COUNT_SKIPPED_EMAILS) if logins["receives"] else []
    return request.render(
        "mailbox.html",
        setup=setup,
        parts=parts,
        is_set={
            "address": bool(setup.address),
            "sends": setup.sends,
            "receives": setup.receives,
            "authenticates": setup.authenticates,
        },
        logins=logins,
        provider=provider,
        skipped=skipped,
        guide=_MAILBOX_GUIDE,
    )


def describe_backup(request: RequestContext, state: BackupState | None) -> Task | None:
    """The last backup, with a tone if it is old or missing. None where `garant backup` is not in use."""
    if state is None or not ((at := state.backed_up_at) or os.environ.get("GARANT_BACKUP_TARGET")):
        return None
    age = "none" if at is None else "old" if request.now - at > 36 * HOUR else "last"
    tone = "" if age == "last" else "warn"
    return Task("system", request.locale.text(f"backup_{age}"), "/system#backup", at=at, tone=tone)


def certificate_tasks(request: RequestContext, services: Iterable[ServiceHealth]) -> Iterator[Task]:
    """A line for each expiring certificate of the services and of the console, naming who uses it."""
    users: dict[tuple[int, str], list[str]] = {(one.at, one.name): [] for one in list_expiring()}
    for service in services:
        for name, at in service.certificates:
            users.setdefault((at, name), []).append(service.name)
    for number, ((at, name), names) in enumerate(sorted(users.items())):
        title = describe_expiry(name, at, request.now, request.zone, request.locale.language)
        detail = request.name_services(names) if names else ""
        tone = "warn" if at > request.now else "down"
        yield Task("system", title, "/system", detail, at, tone, f"certificate-{number}")


def _service(request: RequestContext, health: ServiceHealth, metrics: Sequence[Metric]) -> Service:
    problems = tuple(_problems(request, health, metrics))
    disk_used = max((one.value for one in metrics if one.name == _DISK_USED), default=None)
    return Service(health, _sum(metrics, _TO_READ), _sum(metrics, _TO_PUBLISH), disk_used, problems)


def _sum(metrics: Sequence[Metric], names: Sequence[str]) -> int | None:
    values = [metric.value for metric in metrics if metric.name in names]
    return int(sum(values)) if values else None


def _problems(request: RequestContext, health: ServiceHealth, metrics: Sequence[Metric]) -> Iterator[Problem]:
    if health.state == "away":
        yield Problem(request.locale.text("no_answer"), "GarantServiceDown")
    for problem in health.problems:
        yield Problem(problem[:1].upper() + problem[1:], "GarantServiceDown")
    for limit in _LIMITS:
        worst = max((metric.value for metric in metrics if metric.name == limit.metric), default=0.0)
        if worst > limit.most:
            time = request.locale.rough_duration(int(worst) * SECOND)
            yield Problem(request.locale.text(f"problem_{limit.text}", time=time), limit.runbook)
    if any(metric.name == _DISK_USED and metric.value > _DISK_USED_MOST for metric in metrics):
        yield Problem(request.locale.text("problem_disk"), "GarantVolumeFilling")


@SCREEN.search
def find_service(request: RequestContext, text: str) -> Iterator[Match]:
    """The services by name, and the pages of settings."""
    for page in ("seller", "mailbox", "emails"):
        if matches(text, request.locale.text(page)):
            yield Match(request.locale.text(page), f"/system/{page}")
    for service in SERVICES:
        name = request.locale.text(f"service_{service.name}")
        if matches(text, name):
            yield Match(name, f"/system#{service.name}")
