"""Works out a Zammad ticket's severity and kind, and reports the values that it cannot understand."""

from __future__ import annotations

from msgspec import Struct

from garant.events import Severity, TicketKind
from services.support.mail.reading.severity import SEVERITIES
from services.support.settings import SupportSettings
from services.support.tickets.help_desks.classification import RANKED_KINDS, choose_value, read_tags
from services.support.tickets.help_desks.zammad.delivery_record import DeliveryProblem
from services.support.tickets.help_desks.zammad.payload import ZammadTicket, is_unrendered


class Classification(Struct, frozen=True):
    """A Zammad ticket's severity and kind (None if not given), and the problems found in reading them."""

    severity: Severity | None
    kind: TicketKind | None
    problems: list[DeliveryProblem]


def classify(settings: SupportSettings, ticket: ZammadTicket) -> Classification:
    """Reads the ticket's severity and kind. A tag such as `severity:down` takes precedence over a custom
    field, and a custom field over the priority."""
    tagged_severity, severity_tags_are_clear = choose_value(read_tags(ticket.tags, "severity"), SEVERITIES)
    tagged_kind, kind_tags_are_clear = choose_value(read_tags(ticket.tags, "kind"), RANKED_KINDS)
    severity, severity_is_clear = choose_value(_field(ticket, settings.zammad_severity_field), SEVERITIES)
    kind, kind_is_clear = choose_value(_field(ticket, settings.zammad_kind_field), RANKED_KINDS)
    severity = tagged_severity or severity or settings.zammad_severities.get(ticket.priority or "")
    has_kind_field = settings.zammad_kind_field in (ticket.model_extra or {})
    found: dict[DeliveryProblem, bool] = {
        "severity": not (severity_tags_are_clear and severity_is_clear),
        "kind": not (kind_tags_are_clear and kind_is_clear),
        "priority": severity is None and ticket.priority is not None and bool(settings.zammad_severities),
        "tags": any(map(is_unrendered, ticket.tags)),
        "kind-field": not (has_kind_field or "tags" in ticket.model_fields_set),
    }
    return Classification(severity, tagged_kind or kind, [one for one, is_so in found.items() if is_so])


def _field(ticket: ZammadTicket, name: str) -> list[str]:
    """The values of a custom field of the ticket. A multiple-choice field can have several."""
    given = (ticket.model_extra or {}).get(name)
    return [str(one) for one in (given if isinstance(given, list) else [given]) if one not in (None, "")]
