"""The routes by which the portal signs contacts in and out. Secrets are in bodies, which nothing logs."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Callable

import structlog
from fastapi import APIRouter, BackgroundTasks, Response
from sqlalchemy import Connection, Engine
from sqlalchemy.exc import SQLAlchemyError

from garant.client.support.portal import NewSession, SignedInContact, Vendor
from garant.errors import Conflict
from services.support.installation.backups.review import are_links_paused
from services.support.installation.setup.features import read_features
from services.support.mail.writing.brand_email import read_brand
from services.support.people.contacts import portal_access
from services.support.people.sign_in import sessions
from services.support.settings import SupportSettings
from services.support.tickets.subscriptions.accepted_terms import local_zone, read_severity_texts
from shared.database import Clock, read_transaction, write_transaction
from shared.requests.support.portal import LinkRequest, Secret

log = structlog.get_logger()

_Step = Callable[[Connection], object]


def send_afterwards(afterwards: BackgroundTasks, engine: Engine, is_due: _Step, send: _Step) -> None:
    """Runs `send` shortly after the HTTP response, if `is_due` says that a sign-in link should be sent."""

    def send_if_due() -> None:
        try:
            with read_transaction(engine) as connection:  # a flood of requests must not hold up writers
                if not is_due(connection):
                    return
            with write_transaction(engine) as connection:
                send(connection)
        except SQLAlchemyError as error:  # its message may quote the email
            log.error("support.sign_in.link_failed", kind=type(error).__name__)

    # Starting at once would slow down the response, and so reveal that the address is known.
    afterwards.add_task(asyncio.sleep, (100 + secrets.randbelow(300)) / 1_000)
    afterwards.add_task(send_if_due)


def sign_in_routes(engine: Engine, settings: SupportSettings, clock: Clock) -> APIRouter:
    """Builds the portal's sign-in routes. Mount them with `add_portal_routes`, which checks the token."""
    routes = APIRouter(tags=["portal"])

    @routes.get("/vendor")
    def show_vendor() -> Vendor:
        """The vendor's name, address, brand and features, for the portal's pages."""
        with read_transaction(engine) as connection:
            brand, zone = read_brand(connection), local_zone(connection, settings)
            name, paused = brand.company or settings.vendor, are_links_paused(connection)
            words, features = read_severity_texts(connection, clock()), read_features(connection, settings)
        return Vendor(
            name=name,
            address=settings.address,
            zone=zone,
            brand=brand,
            links_paused=paused,
            severities=words,
            features=features,
        )

    @routes.post("/sign-in-links", status_code=202, response_class=Response)
    def request_link(body: LinkRequest, afterwards: BackgroundTasks) -> None:
        """Email a sign-in link if the address belongs to a contact. The address is looked up after the
        response, so neither the response nor its timing reveals whether the address is known."""
        if not settings.portal_url:
            raise Conflict("Set GARANT_SUPPORT_PORTAL_URL to the address at which customers find the portal.")
        address = body.address.lower()
        send_afterwards(
            afterwards,
            engine,
            lambda connection: portal_access.find_due_contact(connection, address, clock()),
            lambda connection: portal_access.send_link(connection, settings, address, body.page, clock()),
        )

    @routes.post("/sessions", status_code=201)
    def start_session(body: Secret) -> NewSession:
        """Exchange a sign-in link's secret for a session's secret. Each link works once."""
        with write_transaction(engine) as connection:
            return portal_access.start_session(connection, body.secret, clock())

    @routes.post("/sessions/check")
    def check_session(body: Secret) -> SignedInContact:
        """Return the contact who owns a session, or 404 if the session has ended."""
        with read_transaction(engine) as connection:
            return portal_access.check_session(connection, body.secret, clock())

    @routes.post("/sessions/end", status_code=204, response_class=Response)
    def end_session(body: Secret) -> None:
        """Sign out: end the session, also for copies of its cookie."""
        with write_transaction(engine) as connection:
            sessions.end_session(connection, body.secret)

    return routes
