"""Puts together what finds alerts for staff and delivers them."""

from services.audit.wiring import Audit
from services.status.alerts.api import alert_routes
from services.status.alerts.conditions.jobs import ConditionRounds
from services.status.alerts.delivery import deliver_alerts
from services.status.alerts.dispatch import AlertDispatcher
from services.status.page.wiring import Page
from services.status.registry.wiring import Registry
from services.status.runtime.process import Process
from shared.conditions.watch import ConditionWatch


def wire_alerts(process: Process, page: Page, registry: Registry, audit: Audit) -> ConditionWatch:
    """Adds the alerts' routes and tasks to the process. Returns the watch of this service's conditions."""
    settings, engine, support, clock = process.settings, process.engine, process.support, process.clock
    projection, monitors, tasks = page.projection, registry.monitors, process.tasks
    rounds = ConditionRounds(
        process, projection, registry.results, registry.locations, monitors, page.problems
    )
    alerts = AlertDispatcher(
        engine,
        projection,
        audit.replica,
        audit.budgets,
        support,
        settings.console_url,
        clock,
        monitors.spans_until_now,
        lambda: rounds.found,
    )
    process.routes.append(
        alert_routes(engine, lambda: projection.state.terms.zone, settings.console_url, clock, support)
    )
    tasks.add_with_database("alerts", alerts.run, page.is_up_to_date, settings.gather_s, is_side_task=True)
    tasks.add_with_database("alert emails", deliver_alerts, engine, support, clock, is_side_task=True)
    tasks.add_with_database("conditions", rounds.run, is_side_task=True)
    return rounds.watch
