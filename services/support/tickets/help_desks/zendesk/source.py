"""Zendesk as a `TicketSource`. The incremental export only says which tickets have changed; each is then read
whole, so that a lost, repeated or late entry does no harm."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import date, datetime
from functools import cache, lru_cache

from msgspec.structs import replace

from services.support.settings import SupportSettings
from services.support.tickets.help_desks.desk_ticket import DeskOrganization, DeskTicket
from services.support.tickets.help_desks.polling import DeskError
from services.support.tickets.help_desks.zendesk.client import RecordNotFound, ZendeskClient
from services.support.tickets.help_desks.zendesk.payload import (
    Audit,
    ConversationEvent,
    ExportPage,
    TicketField,
    ZendeskOrganization,
    ZendeskTicket,
    ZendeskUser,
)
from services.support.tickets.help_desks.zendesk.translation import (
    COMMENTS,
    identify_ticket,
    to_ms,
    translate_ticket,
)

_EXPORT_PAUSE_S = 12.0
"""The pause between pages of the export. That makes five requests a minute, half of what Zendesk allows. All
exports of a Zendesk account share that limit."""
_HEAD_START_S = 300
"""How much earlier than needed the export starts. Zendesk refuses a start within the last minute, and our
clock may be ahead."""
_USERS_AT_ONCE = 100


class Source:
    """Reads one Zendesk account. Its methods raise DeskError."""

    def __init__(self, settings: SupportSettings, wait: Callable[[float], None]) -> None:
        self.url = settings.zendesk_url
        self.first_day: date | None = settings.zendesk_since
        self._settings, self._wait, self._api = settings, wait, ZendeskClient(settings, wait)
        self._time_field, self._has_more = cache(self.find_time_field), False
        self._was_agent = lru_cache(maxsize=10_000)(self._has_assigned_tickets)
        self._deleted: dict[str, DeskTicket] = {}

    def list_changes(self, cursor: str | None, since: int) -> tuple[list[str], str | None, bool]:
        """Implements `TicketSource.list_changes`. Changes of the last minute appear only in a later poll."""
        if self._has_more:
            self._wait(_EXPORT_PAUSE_S)
        path = "incremental/tickets/cursor"
        if cursor:
            page = self._api.read(path, ExportPage, cursor=cursor)
        else:
            page = self._api.read(path, ExportPage, start_time=max(since // 1_000 - _HEAD_START_S, 0))
        self._has_more = not page.end_of_stream
        if self._has_more and page.after_cursor in (None, cursor):
            raise DeskError("Zendesk's export names no next page; report this to Garant's maintainers")
        self._time_field.cache_clear()
        self._deleted = {str(one.id): identify_ticket(one) for one in page.tickets if one.status == "deleted"}
        numbers = [str(one.id) for one in page.tickets if to_ms(one.created_at) >= since]
        return numbers, page.after_cursor or cursor, self._has_more

    def read_ticket(self, number: str) -> DeskTicket | None:
        """Reads a ticket and its history, or returns None if Zendesk has no trace of it. A deleted ticket is
        known only from the export."""
        if number in self._deleted:
            return self._deleted[number]
        api, path = self._api, f"tickets/{number}"
        try:
            ticket = api.read(path, ZendeskTicket, "ticket")
        except RecordNotFound:
            return None
        audits = list(api.read_pages(f"{path}/audits", list[Audit], "audits"))
        conversation = []
        if ticket.from_messaging_channel:
            conversation = list(api.read_pages(f"{path}/conversation_log", list[ConversationEvent], "events"))
        authors = {event.author_id for one in audits for event in one.events if event.type in COMMENTS}
        users = self._read_users(authors | {ticket.requester_id} | {one.author_id for one in conversation})
        result = translate_ticket(self._settings, ticket, audits, conversation, users, self._time_field())
        if ticket.organization_id is None:
            return result
        found = api.read(
            "organizations/show_many", list[ZendeskOrganization], "organizations", ids=ticket.organization_id
        )
        return replace(result, organization=next(map(_translate_organization, found), None))

    def list_organizations(self) -> Iterator[DeskOrganization]:
        found = self._api.read_pages("organizations", list[ZendeskOrganization], "organizations")
        return map(_translate_organization, found)

    def find_time_field(self) -> int | None:
        """The id of the field with a ticket's total time, if there is one."""
        wanted = self._settings.zendesk_time_field
        fields = self._api.read_pages("ticket_fields", list[TicketField], "ticket_fields")
        return next((one.id for one in fields if one.active and wanted in (one.title, str(one.id))), None)

    def _read_users(self, wanted: set[int | None]) -> dict[int | None, ZendeskUser]:
        ids = sorted(str(one) for one in wanted if one and one > 0)  # -1 is Zendesk itself
        batches = (",".join(ids[at : at + _USERS_AT_ONCE]) for at in range(0, len(ids), _USERS_AT_ONCE))
        return {
            user.id: replace(user, has_assigned_tickets=self._was_agent(user.id, user.updated_at))
            if user.role == "end-user"
            else user
            for some in batches
            for user in self._api.read("users/show_many", list[ZendeskUser], "users", ids=some)
        }

    def _has_assigned_tickets(self, user: int, _updated_at: datetime | None) -> bool:
        """Whether the user is the assignee of any ticket. Agents who leave remain the assignees of their
        closed tickets. `_updated_at` is only part of the cache key."""
        try:
            related = self._api.read(f"users/{user}/related", dict[str, object], "user_related")
        except RecordNotFound:
            return False
        return bool(related.get("assigned_tickets"))


def _translate_organization(one: ZendeskOrganization) -> DeskOrganization:
    return DeskOrganization(f"zendesk-{one.id}", one.name, one.external_id or "")
