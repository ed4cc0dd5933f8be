"""The status page: what staff write about incidents and maintenance, with a preview.

The modules are imported in the order in which their addresses count.
"""

from services.console.screens.status_page import (
    incident_edits,
    incident_tickets,
    incidents,
    maintenance,
    overview,
    preview,
    subscribers,
)
from services.console.screens.status_page.screen import SCREEN

__all__ = [
    "SCREEN",
    "incident_edits",
    "incident_tickets",
    "incidents",
    "maintenance",
    "overview",
    "preview",
    "subscribers",
]
