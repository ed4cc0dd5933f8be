"""Puts together what tells staff, customers and support what an incident means."""

from services.audit.replay.replica import JournalReplica
from services.status.impact.api import impact_routes
from services.status.impact.portal_api import own_incident_routes
from services.status.impact.report_outages import report_outages
from services.status.page.wiring import Page
from services.status.registry.wiring import Registry
from services.status.runtime.process import Process
from shared.web.api import only_when


def wire_impact(process: Process, page: Page, registry: Registry, replica: JournalReplica) -> None:
    """Adds the routes about an incident's impact, and the task that reports outages to support."""
    projection, views, clock = page.projection, registry.targets, process.clock
    for_staff = impact_routes(process.engine, projection, views, replica, clock)
    process.routes.append(only_when(page.consumer.check_caught_up, for_staff))
    process.portal_routes.append(own_incident_routes(projection, views, page.texts, replica, clock))
    process.tasks.add_side_task(
        "outages", report_outages, projection, page.texts, replica, process.support, page.is_up_to_date, clock
    )
