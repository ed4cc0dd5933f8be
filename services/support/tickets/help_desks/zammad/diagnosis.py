"""Checks the connection with Zammad for `garant platform check`. Garant never calls Zammad, so it can check
only the settings and the outcomes of past deliveries in the database."""

from __future__ import annotations

from functools import partial

from sqlalchemy import Connection, select

from garant.time import format_instant
from services.support.settings import SupportSettings
from services.support.tables import subscriptions
from services.support.tickets.help_desks.outcomes import (
    RECENT_MS,
    check_database,
    read_outcomes,
    warn_of_problems,
)
from services.support.tickets.help_desks.zammad.delivery_record import ADVICE
from shared.database import Clock, wall_clock
from shared.runtime.diagnosis import Diagnosis

_SHORTEST_SECRET = 16


def diagnose(settings: SupportSettings, database_url: str = "", clock: Clock = wall_clock) -> list[Diagnosis]:
    """Checks the Zammad settings and, given support's `database_url`, the recent deliveries. Returns an empty
    list if Zammad is not set up."""
    secret = settings.zammad_secret.get_secret_value()
    if not secret:
        text = "Zammad's webhooks are refused: set GARANT_SUPPORT_ZAMMAD_SECRET"
        return [Diagnosis("warning", text)] if settings.zammad_accounts else []
    found = []
    if secret != secret.strip():
        text = "GARANT_SUPPORT_ZAMMAD_SECRET begins or ends with a space or a line break; remove it"
        found.append(Diagnosis("warning", text))
    if len(secret) < _SHORTEST_SECRET:
        text = f"give GARANT_SUPPORT_ZAMMAD_SECRET {_SHORTEST_SECRET} characters or more, here and in Zammad"
        found.append(Diagnosis("warning", text))
    if not database_url:
        return found or [Diagnosis("ok", "Zammad's secret is set; its deliveries were not looked at")]
    return found + check_database(
        database_url, "Zammad's deliveries", partial(_check_deliveries, settings, clock())
    )


def _check_deliveries(settings: SupportSettings, now: int, connection: Connection) -> list[Diagnosis]:
    seen = read_outcomes(connection)
    accounts = set(connection.scalars(select(subscriptions.c.account).distinct()))
    accepted = seen.get("accepted", 0)
    if accepted > now - RECENT_MS:
        found = [Diagnosis("ok", f"Zammad's last delivery came at {format_instant(accepted)}")]
    else:
        since = f"since {format_instant(accepted)}" if accepted else "yet"
        text = (
            f"no delivery of Zammad's was accepted {since}; check its triggers, and the webhook's log there"
        )
        found = [Diagnosis("warning", text)]
    found += warn_of_problems(seen, ADVICE.items(), now)
    if unknown := ", ".join(sorted(set(settings.zammad_accounts.values()) - accounts)):
        text = (
            f"GARANT_SUPPORT_ZAMMAD_ACCOUNTS names accounts without a subscription ({unknown}); correct them"
        )
        found.append(Diagnosis("warning", text))
    return found
