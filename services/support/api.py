"""The support service's HTTP API, through which help desks report on tickets and staff act on them.

Every route except the health checks and the webhook requires `Authorization: Bearer TOKEN`. Error messages
say what to do next, and never quote the request, which may contain a person's text.
"""

from __future__ import annotations

from fastapi import FastAPI, Request, Response
from fastapi.responses import JSONResponse
from sqlalchemy import Engine
from sqlalchemy.exc import SQLAlchemyError

from garant.client.support.profile import MAX_LOGO_BYTES
from services.support import metrics
from services.support.conditions import watch_conditions
from services.support.installation.backups.api import backup_routes
from services.support.installation.profile.api import profile_routes
from services.support.installation.rejections.api import rejection_routes
from services.support.installation.setup.api import setup_routes
from services.support.mail.imap.mailbox import MailboxState
from services.support.mail.sending.api import outbox_routes
from services.support.notifications.api import notification_routes, statement_routes
from services.support.people.contacts.api import contact_import_routes, contact_routes
from services.support.people.sign_in.api import sign_in_routes
from services.support.people.staff.api import staff_access_routes, staff_routes
from services.support.settings import TOKEN, SupportSettings
from services.support.tables import activity, contacts, tickets
from services.support.tickets.api.attachments import attachment_routes
from services.support.tickets.api.outages import outage_routes
from services.support.tickets.api.portal import portal_ticket_routes
from services.support.tickets.api.portal_work import portal_work_routes
from services.support.tickets.api.reply_templates import reply_template_routes
from services.support.tickets.api.signatures import signature_routes
from services.support.tickets.api.tickets import ticket_routes
from services.support.tickets.api.worklist import worklist_routes
from services.support.tickets.erasure.api import erasure_routes
from services.support.tickets.help_desks.api import help_desk_routes
from services.support.tickets.help_desks.zammad.api import BODY_BYTES, PATH, webhook_routes
from services.support.tickets.inbox.api import message_routes, quarantine_routes
from services.support.tickets.inbox.backlog.api import backlog_routes
from shared.activity.api import log_activity
from shared.clock import Clock
from shared.database.errors import is_database_failure
from shared.web.api import (
    Check,
    add_conditions,
    add_health,
    add_portal_routes,
    guard_bodies,
    guarded,
    new_api,
)
from shared.web.batch import batch_routes
from shared.web.limits import MAX_BODY_BYTES

_DESCRIPTION = """What a help desk reports about tickets, and what staff decide.

It becomes events that are kept forever: ids (accounts, contacts, tickets, work entries, idempotency keys)
must not say who somebody is. Names, addresses and texts belong in the fields for them; they can be erased.

Routes that record an event answer 201 where it was new and 200 where it was known. With the same
`Idempotency-Key` the same request has its effect once; another request with that key is a 409."""
_TAGS = [
    {"name": "tickets", "description": "Open, answer, classify and close tickets; log work."},
    {"name": "work list", "description": "What is due next."},
    {"name": "emails", "description": "Every email that was received, and its outcome."},
    {"name": "quarantine", "description": "Emails that need a decision by staff."},
    {"name": "outbox", "description": "Emails that we send."},
    {"name": "notifications", "description": "Emails that are sent without a request."},
    {"name": "people", "description": "Contacts, and erasing them; our own staff and their sign-in."},
    {
        "name": "rejections",
        "description": "Events of any topic that had no effect, until staff resolve them.",
    },
    {"name": "portal", "description": "For the customers' portal, with its own token."},
    {"name": "help desks", "description": "Zammad and Zendesk, and the accounts of their organizations."},
    {"name": "zammad", "description": "Zammad's webhooks."},
    {"name": "activity", "description": "Who changed what."},
    {"name": "health"},
]


def build_api(
    engine: Engine,
    settings: SupportSettings,
    token: str,
    clock: Clock,
    live: Check,
    ready: Check,
    mailbox: MailboxState | None = None,
) -> FastAPI:
    api = new_api("Garant support")
    api.add_exception_handler(SQLAlchemyError, _answer_database_away)
    add_health(api, live, ready, metrics.REGISTRY)
    add_conditions(api, watch_conditions(engine, settings, clock, ready, mailbox or MailboxState()))
    with_files = MAX_BODY_BYTES + settings.max_attachment_bytes * 3 // 2  # base64 adds a third
    larger = {"/tickets(/[^/]+/(response|notes))?": with_files, "/profile": 2 * MAX_LOGO_BYTES}
    # The report of outages may list every subscription once for each of its targets.
    larger["/outages"] = 10 * MAX_BODY_BYTES
    guard_bodies(api, TOKEN, token, {PATH: BODY_BYTES}, larger)
    api.description, api.openapi_tags = _DESCRIPTION, _TAGS
    needs_token = guarded(TOKEN, token)
    for routes in (
        batch_routes(api),
        ticket_routes(engine, settings, clock),
        attachment_routes(engine, settings),
        outage_routes(engine, settings, clock),
        worklist_routes(engine, clock),
        message_routes(engine, settings, clock),
        quarantine_routes(engine, settings, clock),
        backlog_routes(engine, settings),
        backup_routes(engine, clock),
        outbox_routes(engine, clock, settings.sending_limits().per_day),
        notification_routes(engine, settings, clock),  # must be matched before /contacts/{contact}
        statement_routes(engine, settings, clock),
        contact_routes(engine, clock, settings),
        contact_import_routes(engine, clock),
        erasure_routes(engine, clock),
        staff_routes(engine),
        staff_access_routes(engine, settings, clock),
        setup_routes(engine, settings, clock),
        profile_routes(engine, clock),
        rejection_routes(engine, clock),
        help_desk_routes(engine, settings, clock),
        reply_template_routes(engine),
        signature_routes(engine),
        log_activity(api, engine, activity, clock, tickets, contacts),
    ):
        api.include_router(routes, dependencies=needs_token)
    add_portal_routes(api, portal_ticket_routes(engine, settings, clock), portal_work_routes(engine))
    add_portal_routes(api, sign_in_routes(engine, settings, clock))
    api.include_router(webhook_routes(engine, settings, clock))
    return api


def _answer_database_away(_request: Request, error: Exception) -> Response:
    """Answers 503 if the database failed. The other services take a 500 for a fault of their request."""
    if not is_database_failure(error):
        raise error
    return JSONResponse({"detail": "the support database does not answer"}, 503, {"Retry-After": "5"})
