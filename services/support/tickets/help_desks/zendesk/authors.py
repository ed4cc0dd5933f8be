"""Works out whether the author of a Zendesk comment was an agent or a customer when they wrote it.

Zendesk reports only a user's present role, and an agent who leaves is downgraded to an end user or deleted.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime

from services.support.tickets.help_desks.zendesk.payload import Audit, AuditEvent, ZendeskTicket, ZendeskUser


class TicketAuthors:
    """Classifies a ticket's authors as agents or customers. `audits` is its change log, oldest first."""

    def __init__(
        self, ticket: ZendeskTicket, audits: list[Audit], users: Mapping[int | None, ZendeskUser]
    ) -> None:
        self._ticket, self._users = ticket, users
        copied = [*(ticket.collaborator_ids or []), *(ticket.email_cc_ids or [])]
        self._recipients = set(map(str, [ticket.requester_id, *copied]))
        self._assigned_until: dict[str, datetime] = {}
        self._had_copies = False  # audits do not give the id of somebody who was taken off the CCs
        for at, event in ((audit.created_at, event) for audit in audits for event in audit.events):
            ids = {str(one) for one in (event.value, event.previous_value) if one}
            if event.field_name == "requester_id":
                self._recipients |= ids
            elif event.field_name == "assignee_id":
                self._assigned_until |= dict.fromkeys(ids, at)
            self._had_copies |= event.type == "EmailCcChange" or event.field_name == "current_collaborators"
        if ticket.assignee_id:
            self._assigned_until[str(ticket.assignee_id)] = ticket.updated_at

    def judge(self, id: int | None, at: datetime, comment: AuditEvent | None = None) -> tuple[str, bool]:
        """Returns the author's role at the time `at` ("agent" or "user"), and whether the role is certain.
        `comment` is what the author wrote. Pass None if Zendesk labels the message as an end user's."""
        user, until = self._users.get(id), self._assigned_until.get(str(id))
        if (comment and user and user.role != "end-user") or (until and at <= until):
            return "agent", True
        if user and user.updated_at and user.updated_at <= at:  # the role has not changed since
            return "user", True
        if user and user.has_assigned_tickets:  # a former agent can also come back as a customer
            return "agent", str(id) not in self._recipients
        organization = user and user.organization_id
        is_colleague = organization and organization == self._ticket.organization_id
        if comment is None or str(id) in self._recipients or is_colleague:
            return "user", True
        # Zendesk makes the email of an end user private unless they are the requester or a CC.
        return "agent" if comment.public and not self._had_copies else "user", False
