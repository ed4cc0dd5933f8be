"""Checks the connection with Zammad for `garant platform check`. Zammad calls us, so what can be tried is the
settings, and what its deliveries have left in the database."""

from __future__ import annotations

from sqlalchemy import select
from sqlalchemy.exc import SQLAlchemyError

from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE, subscriptions
from services.support.zammad.delivery_record import ADVICE, read_outcomes
from shared.database import Clock, DatabaseUnusable, open_read_only, read_transaction, wall_clock
from shared.runtime.diagnosis import Diagnosis
from shared.time import DAY, format_instant

_RECENT_MS = 7 * DAY
_SHORTEST_SECRET = 16


def diagnose(settings: SupportSettings, database_url: str = "", clock: Clock = wall_clock) -> list[Diagnosis]:
    """Nothing where Zammad is not set up. `database_url` is support's, if it can be reached from here."""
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
    try:
        return found + _check_database(settings, database_url, clock())
    except (DatabaseUnusable, SQLAlchemyError):
        text = f"Zammad's deliveries cannot be looked at: check {SUPPORT_DATABASE.setting}, and start support"
        return [*found, Diagnosis("warning", text)]


def _check_database(settings: SupportSettings, url: str, now: int) -> list[Diagnosis]:
    engine = open_read_only(url, SUPPORT_DATABASE)
    try:
        with read_transaction(engine) as connection:
            seen = read_outcomes(connection)
            accounts = set(connection.scalars(select(subscriptions.c.account).distinct()))
    finally:
        engine.dispose()
    accepted = seen.get("accepted", 0)
    if accepted > now - _RECENT_MS:
        found = [Diagnosis("ok", f"Zammad's last delivery came at {format_instant(accepted)}")]
    else:
        since = f"since {format_instant(accepted)}" if accepted else "yet"
        text = (
            f"no delivery of Zammad's was accepted {since}; check its triggers, and the webhook's log there"
        )
        found = [Diagnosis("warning", text)]
    # Anybody can cause a wrong signature, and the cause of any of these may be gone: so they are no errors.
    found += [
        Diagnosis("warning", f"last at {format_instant(seen[problem])}, {advice}")
        for problem, advice in ADVICE.items()
        if problem in seen and seen[problem] > now - _RECENT_MS
    ]
    if unknown := ", ".join(sorted(set(settings.zammad_accounts.values()) - accounts)):
        text = (
            f"GARANT_SUPPORT_ZAMMAD_ACCOUNTS names accounts without a subscription ({unknown}); correct them"
        )
        found.append(Diagnosis("warning", text))
    return found
