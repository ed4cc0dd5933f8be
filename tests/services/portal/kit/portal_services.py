"""Billing, support and the status service's figures as the portal finds them on 15 December 2026.

A-1 (Anna) has the monthly S-1 and the quarterly S-3, and B-1 (Carla) has S-2: both have tickets with files,
invoices, and credits that must be claimed. `basic` has a plan without promises, `ended` left in November,
and `new` starts in January.
"""

from __future__ import annotations

import base64
import secrets
from contextlib import ExitStack, contextmanager
from decimal import Decimal
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from garant import events
from garant.client import STATUS, SUPPORT
from garant.client.billing.customers import Customer
from garant.events.codec import decode_entry_with_event
from garant.terms import BUILT_IN, BUILT_IN_UPTIME, Claim, CreditTerms, Plan
from services.audit.budgets.api import account_budget_routes
from services.audit.evidence.replay_file import make_evidence
from services.audit.figures.api import account_routes
from services.billing.api import build_api as build_billing
from services.billing.credits.holds.store import store_closed_months
from services.billing.customers.store import put_customer
from services.billing.statements.api import statement_routes
from services.billing.statements.sources import Sources
from services.billing.subscriptions.store import record_event
from services.status.impact.portal_api import own_incident_routes
from services.status.page.content.model import Incident, Update
from services.status.page.signing_keys.signer import Signer
from services.status.page.text_watcher import TextWatcher, WrittenTexts
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.target_view import TargetViews
from services.status.settings import DATABASE as STATUS_DATABASE
from services.support.api import build_api as build_support
from shared.database import write_transaction
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL
from shared.web.api import add_portal_routes, new_api
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import SetClock, migrated_database
from tests.kit.ordered_producer import ordered_producer
from tests.services.audit.kit.evidence import Entries
from tests.services.audit.kit.replicas import replica_of
from tests.services.audit.kit.routes import add_evidence_routes, add_explanation_routes
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.billing.kit.seller import rules_with_seller
from tests.services.console.kit.console import answer_batches
from tests.services.sla.kit import other_terms
from tests.services.sla.kit.story import Story, cancelled, corrected, instant, observed, started, state
from tests.services.sla.kit.support_story import answered, logged, opened
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage
from tests.services.support.kit.basics import ANNA, Inbox, add_customers, email, support_database

NOW = "2026-12-15 10:00"
CLAIMABLE, EXPIRED, FOREIGN = "S-1/uptime/2026-11", "S-1/uptime/2026-10", "S-2/uptime/2026-11"
SUBJECT = "Checkout <b>fails</b> since this morning"
TERMS = replace(
    BUILT_IN,
    credits=CreditTerms(claim=Claim(30)),
    plans={
        "Quarterly": Plan(uptime=replace(BUILT_IN_UPTIME, target_percent=Decimal("99.9"), period="quarter")),
        "Basic": Plan(uptime=None, outage=None, support=None, quota=None),
    },
)
_OUTAGES = (
    ("2026-10-07 10:00", "2026-10-07 16:00", "app"),
    ("2026-11-10 10:00", "2026-11-10 16:00", "app"),
    ("2026-11-12 02:00", "2026-11-12 08:00", "other"),
    ("2026-11-20 08:00", "2026-11-20 12:00", "shop"),
    ("2026-12-03 14:05", "2026-12-03 16:25", "db"),
    ("2026-12-15 09:40", None, "app"),
)
_TICKETS = (
    ("2026-11-10 10:10", "anna@demo.example", SUBJECT),
    ("2026-11-12 09:00", "carla@other.example", "Carla’s own matter"),
    ("2026-12-15 09:45", ANNA, "[down] Nobody can sign in"),
)


def write_story():
    """The journal of all accounts."""
    first, targets = "2026-10-01", ("app", "db", "other", "shop")
    story = Story().at(f"{first} 00:00")
    story.record(other_terms.publish(TERMS))
    story.record(
        started(targets=("app", "db"), price="900.00", term="month", starts_on=first),
        started("S-2", "B-1", ("other",), starts_on=first),
        replace(started("S-3", targets=("shop",), price="6000.00", starts_on=first), plan="Quarterly"),
        replace(started("S-4", "basic", ("db",), starts_on=first), plan="Basic"),
        started("S-5", "ended", ("app",), "300.00", "month", first),
        cancelled("2026-12-01", "S-5", "ended"),
        started("S-6", "new", starts_on="2027-01-01"),
    )
    timed = [(f"{first} 00:00", state(f"{first} 00:00", "up", one)) for one in targets]
    for begins, ends, target in _OUTAGES:
        timed += [(at, state(at, now, target)) for at, now in ((begins, "down"), (ends, "up")) if at]
    reports = ("2026-11-01 01:00", "2026-11-01 07:00", "2026-12-01 01:00", "2026-12-01 07:00", NOW)
    timed += [(at, observed(at, one)) for at in reports for one in targets]
    timed += [
        ("2026-11-10 10:10", opened("2026-11-10 10:10", "serious", "T-000001")),
        ("2026-11-10 10:35", answered("2026-11-10 10:35", "T-000001")),
        *(("2026-11-11 10:00", logged(15, "2026-11-11 10:00", f"E-{n}", "T-000001")) for n in range(6)),
        ("2026-12-10 09:00", corrected("2026-11-10 15:00", "2026-11-10 16:00", "up")),
        ("2026-12-15 09:45", opened("2026-12-15 09:45", "down", "T-000003")),
    ]
    for at, event in sorted(timed, key=lambda one: one[0]):
        story.at(at).record(event)
    return story


def incident(name, opened, resolved=None, **fields):
    """An incident that is titled like its id, with an update for its start and one for its end."""
    updates = [Update("u2", instant(resolved), "resolved", {"en": "It works again."})] if resolved else []
    updates.append(Update("u1", instant(opened), "investigating", {"en": "We are looking."}))
    times = instant(opened), resolved and instant(resolved)
    return replace(Incident(name, {"en": name}, "major", (), *times, tuple(updates)), **fields)


def add_incidents(api, story, replica, clock, folder):
    """Adds the routes with incidents. Returns the `ProjectedPage`, whose component `platform` has the targets
    app and other, and the `TextWatcher`."""
    page, written = ProjectedPage({"platform": ("app", "other")}, NOW), TextWatcher(folder / "status.texts")
    measured = (events.TargetStateChanged, events.TargetObserved, events.DowntimeCorrected)
    recorded = (decode_entry_with_event(entry).event for entry in story.entries)
    page.record(*(event for event in recorded if isinstance(event, measured)))
    written.replace(WrittenTexts())
    views = TargetViews(page.projection, LatestResults(KafkaSettings(), clock, print), SILENT_AFTER)
    add_portal_routes(api, own_incident_routes(page.projection, views, written, replica, clock))
    return page, written


def publish_story(kafka, story):
    """Writes the journal and the credits, from which explanations and evidence are made."""
    producer = ordered_producer(kafka.bootstrap)
    sent = [producer.send(kafka.topic(JOURNAL), entry, partition=0) for entry in story.entries]
    for event, data in zip(story.emitted, story.emitted_bytes, strict=True):
        if isinstance(event, events.Credit):
            sent.append(producer.send(kafka.topic(CREDITS), data, event.account.encode()))
    for one in sent:
        one.get(60)
    producer.close()


def _fill_billing(billing, story, rules):
    with write_transaction(billing.engine) as connection:
        for account, name in (("A-1", "Muster & Söhne AG"), ("B-1", "Other SA")):
            details = Customer(name=name, postal_code="1204", town="Genève", country="CH")
            put_customer(connection, account, details, billing.clock)
    for history in story.projection.history.subscriptions.values():
        start = started(history.subscription, history.account, term="month", starts_on=str(history.starts_on))
        record_event(billing.engine, start, billing.clock)
        if history.ends_on:
            end = cancelled(str(history.ends_on), history.subscription, history.account)
            record_event(billing.engine, end, billing.clock)
    billing.issue("2026-12-01", rules)
    for event in story.emitted:
        if isinstance(event, events.Credit):
            billing.book(event)
        elif isinstance(event, events.MonthClosed):
            store_closed_months(billing.engine, [event], "sla.credits/0", -1)


def _fill_support(inbox):
    now = inbox.clock.now
    for number, (at, sender, subject) in enumerate(_TICKETS, 1):
        inbox.clock.now = instant(at)
        inbox.receive(email(subject, "Our customers can’t pay.", sender=sender, message_id=f"<{number}@x>"))
        inbox.clock.now += 25 * 60_000
        if number < len(_TICKETS):
            files = [{"name": "graph.txt", "content": base64.b64encode(sender.encode()).decode()}]
            SUPPORT.post(f"/tickets/T-00000{number}/notes", {"text": "An internal note"})
            SUPPORT.post(f"/tickets/T-00000{number}/response", {"text": "We’re on it.", "attachments": files})
    inbox.clock.now = now


@contextmanager
def portal_services(folder, target_names=None, story=None, **support_settings):
    """The three services run, and the environment names them. Yields the `story`, the `clock`, `billing`,
    support's `inbox` (with its `engine`), and the `apis` by name."""
    story, clock, rules = story or write_story(), SetClock(), rules_with_seller(folder)
    clock.now = instant(NOW)
    with ExitStack() as stack:
        environment = stack.enter_context(pytest.MonkeyPatch.context())
        environment.setenv("GARANT_PORTAL_TOKEN", secrets.token_urlsafe(32))
        environment.setenv("GARANT_HOME", str(folder))
        billing = Billing(stack.enter_context(billing_database("sqlite", folder)), clock)
        engine = stack.enter_context(support_database("sqlite", folder))
        inbox, replica = Inbox(engine, clock, **support_settings), replica_of(story)
        apis = {
            "billing": build_billing(billing.engine, rules, TOKEN, clock, list, list),
            "support": build_support(engine, inbox.settings, TOKEN, clock, list, list),
            "status": answer_batches(new_api("status")),
        }
        months = account_routes(replica, clock, None, lambda one: (target_names or {}).get(one, ""))
        add_portal_routes(apis["status"], months, account_budget_routes(replica, clock))
        page, written = add_incidents(apis["status"], story, replica, clock, folder)
        signer = Signer(stack.enter_context(migrated_database("sqlite", folder, STATUS_DATABASE)), clock)
        builder = SimpleNamespace(get=lambda account, *_: make_evidence(Entries(story.entries), account))
        add_evidence_routes(apis["status"], builder, lambda content: signer.sign(content))
        add_explanation_routes(apis["status"])
        apis["status"].include_router(months)  # for billing's statements
        apis["status"].add_api_route("/measuring", lambda: {})  # these two are for the console
        apis["status"].add_api_route("/targets", lambda: [])
        for name, api in apis.items():
            stack.enter_context(serve_api(api, name))
        sources = Sources(
            STATUS.url, lambda: TOKEN, PeerClient(SUPPORT.url, lambda: TOKEN, "GARANT_BILLING_SUPPORT")
        )
        add_portal_routes(apis["billing"], statement_routes(billing.engine, rules, sources, clock))
        _fill_billing(billing, story, rules)
        add_customers(engine, clock)
        _fill_support(inbox)
        yield SimpleNamespace(
            page=page,
            written=written,
            story=story,
            clock=clock,
            billing=billing,
            inbox=inbox,
            replica=replica,
            apis=apis,
            signer=signer,
        )
