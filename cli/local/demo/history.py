"""`garant demo history`: creates 90 days of a made-up vendor's history, so that a new demo has data to show.

It publishes the same events as the services do, and fills their databases through their own functions, with
the clock set to the past.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import click
from msgspec.structs import asdict

from cli.local.demo.billing_history import Customer, issue_invoices, read_customers, start_subscriptions
from cli.local.demo.claim_history import earn_credit, plan_claimed_outage, publish_plan
from cli.local.demo.journal import wait_for_entry
from cli.local.demo.probe_history import (
    HISTORY_DAYS,
    SERVERS,
    NearMiss,
    Outage,
    configure_servers,
    make_current_results,
    make_results,
    plan_near_miss,
    plan_outages,
)
from cli.local.demo.settings import unfinished_flag
from cli.local.demo.status_posts import call_as_olga
from cli.local.demo.subscription import ACCOUNT, TARGET, set_up_demo
from cli.local.demo.ticket_history import create_tickets
from cli.local.demo.wait import DemoFailed, wait_until
from cli.local.find_broker import find_kafka
from cli.local.settings import LocalSettings
from garant.choices import LANGUAGES
from garant.client import BILLING, STATUS, SUPPORT
from garant.client.billing.credits import GIVE_GOODWILL, LIST_SUBSCRIPTION_CREDITS
from garant.client.billing.customers import PUT_CUSTOMER
from garant.client.billing.subscriptions import LIST_SUBSCRIPTIONS
from garant.client.status.budgets import LIST_BUDGET_CAUSES
from garant.client.status.incidents import OPEN_INCIDENT, UPDATE_INCIDENT, WRITE_POST_MORTEM, IncidentResponse
from garant.client.status.maintenance import PLAN_MAINTENANCE
from garant.client.status.targets import CORRECT_DOWNTIME, EXCLUDE_DOWNTIME, GET_MEASURING, GET_TARGET
from garant.client.support.contacts import LIST_ACCOUNTS, PUT_CONTACT
from garant.client.support.outages import PUT_OUTAGES
from garant.client.support.tickets import LIST_TICKETS
from garant.events import Event, TargetsObserved, TargetStateChanged
from garant.home import home_folder
from garant.terms import BUILT_IN
from garant.time import DAY, HOUR, MINUTE, Instant, format_instant
from services.billing.backdate import open_database as open_billing
from services.billing.settings import BillingSettings
from services.support.backdate import open_database as open_support
from services.support.settings import SupportSettings
from shared.calendar import day_start, local_date
from shared.clock import wall_clock
from shared.kafka.publish import publish_events
from shared.runtime.demonstration import PROGRESS_FILE, read_step
from shared.security.private_files import write_atomically
from shared.settings import KafkaSettings
from shared.topics import JOURNAL
from shared.user_input.yaml_document import read_bundled

_STATUS_PAGE = Path(__file__).parent / "status_page.yaml"
_SOURCE = "/garant/demo"
_WAIT_S = 120.0


def create_history(now_ms: int) -> None:
    """Creates the demo's history. Raises DemoFailed, for example if other customers or tickets exist."""
    has_customers = any(row.account != ACCOUNT for row in BILLING.read_all(LIST_SUBSCRIPTIONS))
    if has_customers or SUPPORT.call(LIST_TICKETS):
        raise DemoFailed("This installation has customers or tickets: a made-up history would mix with them.")
    unfinished_flag().touch()
    _report("measurements")
    customers, outages = read_customers(), plan_outages(now_ms)
    kafka, home, port = find_kafka(), home_folder(), LocalSettings().status_port
    near_miss, claimed = plan_near_miss(now_ms), plan_claimed_outage(wall_clock())
    probed = outages | ({near_miss.target: near_miss.probed} if near_miss else {})
    with ThreadPoolExecutor() as threads:  # the three jobs each load a different service
        results = threads.submit(
            asyncio.run, publish_events(kafka, make_results(now_ms, port, probed), _SOURCE)
        )
        contacts = threads.submit(_add_contacts, customers)
        set_up_demo(now_ms, invoice=False)
        publish_plan(kafka, claimed)
        results.result()
        contacts.result()
    began = Instant(now_ms - HISTORY_DAYS * DAY)
    demo_was_up = TargetStateChanged(TARGET, began, "up", began, ())
    asyncio.run(publish_events(kafka, [*configure_servers(port), demo_was_up], _SOURCE))
    _plan_maintenance(now_ms)
    if near_miss is not None:
        _correct_beginning(near_miss)

    # Subscriptions start only now, so that each month is complete when it is computed.
    _wait_for_journal(kafka, now_ms // HOUR * HOUR)
    _report("tickets")
    billing_settings, support_settings = BillingSettings(), SupportSettings()
    billing = open_billing(billing_settings, home)
    start_subscriptions(billing, customers, now_ms)
    for customer in customers:  # this also wakes billing, which then publishes the subscriptions
        BILLING.call(PUT_CUSTOMER, customer.account, body=customer.address)
    accounts = {customer.account for customer in customers}
    wait_until(lambda: accounts <= _known_accounts(), "Support has not seen the subscriptions", _WAIT_S)
    support = open_support(support_settings, home)
    people = {
        person: f"{name} <{customer.email(person)}>"
        for customer in customers
        for person, name in customer.people.items()
    }
    create_tickets(support, support_settings, people, outages, now_ms)
    _report("invoices")
    credited = [one.account for one in customers if one.subscription.target in outages]
    wait_until(
        lambda: all(BILLING.call(LIST_SUBSCRIPTION_CREDITS, one) for one in credited),
        "Billing has not booked the credits",
        _WAIT_S,
    )
    issue_invoices(billing, billing_settings.rules, customers, outages, now_ms)
    _report("incident")
    _handle_incident(outages, customers)
    earn_credit(claimed, _WAIT_S)
    unfinished_flag().unlink()
    click.echo(f"created {HISTORY_DAYS} days of {len(customers)} customers")


def continue_history(now_ms: int) -> None:
    """Publishes current probe results for the made-up servers that have gone silent during a long stop. Those
    servers would otherwise count as unmonitored until the agents probe them at the next minute. Raises
    DemoFailed and RequestRefused."""
    measuring, port = STATUS.call(GET_MEASURING), LocalSettings().status_port
    if silent := {one.target for one in SERVERS if measuring.get(one.target) == "silent"}:
        asyncio.run(publish_events(find_kafka(), make_current_results(now_ms, port, silent), _SOURCE))
        wait_until(
            lambda: all(silent.isdisjoint(one.unmeasured_targets) for one in STATUS.call(LIST_BUDGET_CAUSES)),
            "The status service has not seen the servers",
            _WAIT_S / 4,
        )


def _report(step: str) -> None:
    if read_step():
        write_atomically(Path(os.environ[PROGRESS_FILE]), step.encode())


def _add_contacts(customers: Sequence[Customer]) -> None:
    for customer in customers:
        for person, name in customer.people.items():
            contact = {"account": customer.account, "name": name, "language": customer.language}
            SUPPORT.call(PUT_CONTACT, person, body={**contact, "addresses": [customer.email(person)]})


def _known_accounts() -> set[str]:
    """Returns the accounts for which the support service has seen a subscription."""
    return {row.account for row in SUPPORT.read_all(LIST_ACCOUNTS) if row.subscriptions}


def _handle_incident(outages: dict[str, Outage], customers: Sequence[Customer]) -> None:
    """Creates the demo's incident with its notifications, post-mortem, exclusion and goodwill credit."""
    incident = read_bundled(_STATUS_PAGE)["incident"]
    target, excluded = incident["down"], incident["exclusion"]

    def after(minutes: int) -> str:
        return format_instant(Instant(outages[target].starts_at + minutes * MINUTE))

    updates = [
        {"text": one["text"], "status": one["status"], "at": after(one["after"]), "notify_customers": True}
        for one in incident["updates"]
    ]
    opening = {"title": incident["title"], "impact": "critical", "components": [target], **updates[0]}
    opened = call_as_olga(OPEN_INCIDENT, body=opening)
    _tell_support(opened, target, outages[target], customers)
    for update in updates[1:]:
        call_as_olga(UPDATE_INCIDENT, opened.incident, body=update)
    post_mortem = {"text": incident["post_mortem"], "notify_customers": True}
    call_as_olga(WRITE_POST_MORTEM, opened.incident, body=post_mortem)
    times = {name: after(excluded[name]) for name in ("starts_at", "ends_at")}
    call_as_olga(EXCLUDE_DOWNTIME, target, body=excluded | times)
    goodwill = {"goodwill": opened.incident, "at": after(0), "author": "bruno", **incident["goodwill"]}
    BILLING.call(GIVE_GOODWILL, body=goodwill)


def _tell_support(
    incident: IncidentResponse, target: str, outage: Outage, customers: Sequence[Customer]
) -> None:
    """Reports a past outage and its incident to support, so that tickets from the day of the outage show
    both. The status service would not report them, because they are more than a day old."""
    name = next(server.name for server in SERVERS if server.target == target)
    users = {"subscriptions": [one.account for one in customers if one.subscription.target == target]}
    span = outage.starts_at, outage.ends_at
    down = {"names": dict.fromkeys(LANGUAGES, name), "outages": [asdict(outage) | {"spans": [span]}]}
    about = {
        "incident": incident.incident,
        "title": incident.title,
        "opened_at": incident.opened_at,
        "url": {},
    }
    report = {"targets": [down | users], "incidents": [{"about": about, "span": span} | users]}
    SUPPORT.call(PUT_OUTAGES, body={"since": outage.starts_at, **report})


def _plan_maintenance(now_ms: int) -> None:
    maintenance = read_bundled(_STATUS_PAGE)["maintenance"]
    wait_until(_has_components, "The status page does not show the servers", _WAIT_S)
    day = local_date(now_ms, BUILT_IN.zone) + timedelta(days=maintenance["in_days"])
    starts_at = day_start(day, BUILT_IN.zone) + maintenance["hour"] * HOUR
    ends_at = starts_at + maintenance["minutes"] * MINUTE
    call_as_olga(
        PLAN_MAINTENANCE,
        body={
            "title": maintenance["title"],
            "text": maintenance["text"],
            "components": [maintenance["component"]],
            "starts_at": format_instant(Instant(starts_at)),
            "ends_at": format_instant(Instant(ends_at)),
        },
    )


def _correct_beginning(near_miss: NearMiss) -> None:
    correction = {
        "starts_at": format_instant(Instant(near_miss.starts_at)),
        "ends_at": format_instant(Instant(near_miss.probed.starts_at)),
        "state": "down",
        "reason": "The load balancer's log shows that requests failed before the probes did.",
    }
    call_as_olga(CORRECT_DOWNTIME, near_miss.target, body=correction)


def _has_components() -> bool:
    """Whether the status page shows every server that is public."""
    return all(STATUS.call(GET_TARGET, server.target).components for server in SERVERS if server.page_group)


def _wait_for_journal(kafka: KafkaSettings, until: int) -> None:
    """Returns once each partition of the journal says that the servers were observed until `until` (ms)."""
    partitions = range(kafka.partitions(JOURNAL))
    missing = {(partition, server.target) for partition in partitions for server in SERVERS}

    def is_last(partition: int, event: Event) -> bool:
        if isinstance(event, TargetsObserved) and event.through >= until:
            missing.difference_update((partition, target) for target in event.targets)
        return not missing

    wait_for_entry(kafka, is_last, "The SLA service has not seen the history", _WAIT_S)
