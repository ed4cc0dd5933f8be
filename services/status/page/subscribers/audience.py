"""The route that shows staff who would be notified of an incident or maintenance, before they post it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Annotated

from fastapi import APIRouter, Query
from msgspec import convert
from msgspec.structs import replace
from sqlalchemy import Engine, select

from garant.client.status.audience import Audience, UnreachableCustomer
from garant.client.support.notifications import PREVIEW_CUSTOMER_NOTIFICATIONS
from garant.errors import Unavailable
from services.audit.replay.replica import JournalReplica
from services.status.page.content.config import PageConfig
from services.status.page.content.model import Incident, Scope
from services.status.page.incidents.customers import incident_targets
from services.status.page.incidents.store import check_components, find_incident
from services.status.page.subscribers.announcements import is_chosen
from services.status.page.subscribers.customer_posts import find_customers
from services.status.tables import maintenance_scopes, subscribers, webhooks
from shared.database import Clock, read_transaction
from shared.requests.status.fields import InstantText
from shared.requests.support.status_notifications import MAX_ACCOUNTS
from shared.web.api import AnyId
from shared.web.peer_client import PeerAway, PeerClient, Refusal

_PATIENCE_S = 5.0  # staff wait for the form, in the middle of an outage
_Ids = Annotated[list[AnyId], Query(default_factory=list, max_length=1_000)]


def audience_routes(
    engine: Engine,
    page: Callable[[], PageConfig],
    replica: JournalReplica,
    support: PeerClient,
    clock: Clock,
) -> APIRouter:
    routes = APIRouter(tags=["incidents"])

    @routes.get("/audience")
    async def show_audience(
        component: _Ids,
        target: _Ids,
        former: _Ids,
        incident: AnyId | None = None,
        maintenance: AnyId | None = None,
        private: bool = False,
        with_contacts: bool = True,
        starts_at: InstantText | None = None,
        ends_at: InstantText | None = None,
    ) -> Audience:
        """Counts who would be notified of a post about these components and targets. A customer counts if
        they use any of them between `starts_at` and `ends_at`, which both default to now. Customers of
        `former` components count too. If the post updates an `incident`, everybody whom that incident has
        concerned so far also counts. A `maintenance` stands for its own components and targets. The
        response is quicker if `with_contacts` is false."""
        config, start = page(), starts_at or clock()
        draft = Incident("", {}, "none", (*component, *former), start, None, (), targets=tuple(target))
        if incident:
            found = await asyncio.to_thread(_read_incident, engine, incident)
            draft = replace(found.with_components(component), targets=draft.targets)
            component = [one for one in component if one not in found.all_components]
        elif maintenance and (kept := await asyncio.to_thread(_read_scope, engine, maintenance)):
            component, draft = (
                [],
                replace(draft, components=(*kept.components,), targets=kept.hidden, scope=kept),
            )
        check_components(component, [one.id for one in config.components])
        named, general_audiences = draft.all_components, draft.general_audiences
        followed = [] if "subscribers" in general_audiences else named
        addresses, hooks = (set(), 0) if private else await asyncio.to_thread(_read_public, engine, followed)
        addresses = addresses if config.url else set()
        audience = Audience(
            customers=None,
            contacts=None,
            unreachable=[],
            subscribers=len(addresses),
            both=0,
            webhooks=hooks,
            problems=[] if config.url or private else ["no_page_url"],
        )
        targets = None if "customers" in general_audiences else incident_targets(config, draft)
        end, accounts = max(start, ends_at or clock()), []
        with suppress(Unavailable):
            accounts = [
                *await asyncio.to_thread(find_customers, replica, targets, start, end, draft.scope.removed)
            ]
            audience.customers = len(accounts)
        if not with_contacts:
            return audience
        with suppress(PeerAway, TimeoutError):
            async with asyncio.timeout(_PATIENCE_S):
                await _add_contacts(audience, support, accounts, {address.lower() for address in addresses})
        return audience

    return routes


def _read_incident(engine: Engine, incident: str) -> Incident:
    with read_transaction(engine) as connection:
        return find_incident(connection, incident)


def _read_scope(engine: Engine, maintenance: str) -> Scope | None:
    with read_transaction(engine) as connection:
        kept = connection.scalar(select(maintenance_scopes.c.scope).filter_by(maintenance=maintenance))
    return convert(kept, Scope | None)


def _read_public(engine: Engine, components: Sequence[str]) -> tuple[set[str], int]:
    """Returns the addresses of the subscribers who follow any of `components`, and how many webhooks do."""
    active = select(webhooks.c.components).where(webhooks.c.announcements, webhooks.c.stopped.is_(None))
    with read_transaction(engine) as connection:
        people = connection.execute(select(subscribers.c.address, subscribers.c.components))
        addresses = {address for address, chosen in people if is_chosen(components, chosen)}
        return addresses, sum(is_chosen(components, chosen) for chosen in connection.scalars(active))


async def _add_contacts(
    audience: Audience, support: PeerClient, accounts: Sequence[str], subscribed: set[str]
) -> None:
    """Adds the support service's data on contacts to `audience`. Support is asked even if there are no
    `accounts`, to learn whether it has a mail server."""
    contacts, reasons, has_mail_server = list[list[str]](), dict[str, str](), True
    for start in range(0, len(accounts) or 1, MAX_ACCOUNTS):
        body = {"accounts": accounts[start : start + MAX_ACCOUNTS]}
        if isinstance(answer := await support.call(PREVIEW_CUSTOMER_NOTIFICATIONS, body=body), Refusal):
            return
        contacts += answer.contacts
        reasons |= answer.unreachable
        has_mail_server = answer.has_mail_server
        paused = subscribed & {address.lower() for address in answer.paused}
        subscribed, audience.subscribers = subscribed - paused, audience.subscribers - len(paused)
    audience.contacts = None if audience.customers is None else len(contacts)
    audience.both = sum(not subscribed.isdisjoint(addresses) for addresses in contacts)
    audience.unreachable = [UnreachableCustomer(account=id, reason=reasons[id]) for id in sorted(reasons)]
    audience.problems += [] if has_mail_server else ["no_mail_server"]
