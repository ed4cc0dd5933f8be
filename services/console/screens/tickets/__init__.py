"""The Tickets screen: the list, each ticket's page with its actions, emails, and reply templates.

Routes match in import order, which matters because `ticket` has the catch-all `/tickets/{ticket}`.
"""

from services.console.screens.tickets import (
    attachments,
    emails,
    new_ticket,
    organizations,
    quarantine,
    reply_templates,
    ticket,
    ticket_list,
    ticket_moves,
)
from services.console.screens.tickets.screen import SCREEN

__all__ = [
    "SCREEN",
    "attachments",
    "emails",
    "new_ticket",
    "organizations",
    "quarantine",
    "reply_templates",
    "ticket",
    "ticket_list",
    "ticket_moves",
]
