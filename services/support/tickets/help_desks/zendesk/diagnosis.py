"""Tries Zendesk for `garant platform check`: the login, the export and the field for logged time."""

from __future__ import annotations

from sqlalchemy import Connection

from services.support.settings import SupportSettings
from services.support.tickets.help_desks.outcomes import check_database, read_outcomes, warn_of_problems
from services.support.tickets.help_desks.polling import DeskError, DeskUnavailable, list_polls
from services.support.tickets.help_desks.zendesk.client import PREFIX
from services.support.tickets.help_desks.zendesk.source import Source
from shared.database import Clock, wall_clock
from shared.runtime.diagnosis import Diagnosis

_ADVICE = {
    "tags": "a ticket has an unknown severity or kind, or several: use one of the tags severity_down, "
    "_serious, _moderate or _limited, and one of kind_account, _bug or _global",
    "time": f"a ticket's total time is no number of seconds, and was ignored: check {PREFIX}TIME_FIELD",
}


def diagnose(settings: SupportSettings, database_url: str = "", clock: Clock = wall_clock) -> list[Diagnosis]:
    """Checks the connection with Zendesk and, given support's `database_url`, the last polls. Returns an
    empty list if Zendesk is not set up."""

    def check_polls(connection: Connection) -> list[Diagnosis]:
        return [
            Diagnosis("warning", f"polling is behind: {one.problem or 'see that support runs'}")
            for one in list_polls(connection, settings, clock())
            if one.desk == "zendesk" and one.is_failing
        ] + warn_of_problems(read_outcomes(connection, "zendesk"), _ADVICE.items(), clock())

    if not settings.zendesk_url:
        return (
            [Diagnosis("warning", f"it is not read: set {PREFIX}URL")] if settings.zendesk_client_id else []
        )
    source = Source(settings, _refuse_to_wait)
    try:
        source.list_changes(None, clock())
        found = [Diagnosis("ok", "it accepts the OAuth client, and exports tickets")]
        if source.find_time_field() is None:
            text = f"no time is logged: install the Time Tracking app, or set {PREFIX}TIME_FIELD"
            found.append(Diagnosis("warning", text))
    except DeskError as error:
        return [Diagnosis("warning" if isinstance(error, DeskUnavailable) else "error", str(error))]
    return found + (check_database(database_url, "the last polls", check_polls) if database_url else [])


def _refuse_to_wait(seconds: float) -> None:
    if seconds >= 1:
        raise DeskUnavailable(f"Zendesk asks for a pause: try again in {seconds:.0f} s")
