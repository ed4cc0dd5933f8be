"""The Status page screen, on which staff write and preview posts about incidents and maintenance.

Routes match in the order in which the modules are imported.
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
