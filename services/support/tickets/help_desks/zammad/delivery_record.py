"""The problems that Zammad's deliveries can have, with advice for each. `garant platform check` shows the
advice, because nobody reads the HTTP responses that Zammad gets."""

from __future__ import annotations

from typing import Literal

DeliveryProblem = Literal[
    "signature", "payload", "severity", "kind", "priority", "tags", "kind-field", "state", "field"
]

ADVICE: dict[DeliveryProblem, str] = {
    "signature": "the signature does not fit: give Zammad's webhook the token GARANT_SUPPORT_ZAMMAD_SECRET",
    "payload": "the payload was refused: use Zammad's default payload, and see that both clocks are right",
    "severity": "a ticket has an unknown severity, or several: the values of the field "
    "GARANT_SUPPORT_ZAMMAD_SEVERITY_FIELD and of tags must be down, serious, moderate or limited",
    "kind": "a ticket has an unknown kind, or several: the values of the field "
    "GARANT_SUPPORT_ZAMMAD_KIND_FIELD and of tags must be account, bug, global or unclassified",
    "priority": "a ticket's priority has no severity: add its name to GARANT_SUPPORT_ZAMMAD_SEVERITIES",
    "tags": "Zammad cannot put a ticket's tags into a payload: use the default payload, and the fields "
    "GARANT_SUPPORT_ZAMMAD_SEVERITY_FIELD and GARANT_SUPPORT_ZAMMAD_KIND_FIELD",
    "kind-field": "tickets come without tags and without the field GARANT_SUPPORT_ZAMMAD_KIND_FIELD, so "
    "their work counts towards no quota: add the field in Zammad",
    "state": "Zammad closed a ticket with a state that counts as open here: add its name to "
    "GARANT_SUPPORT_ZAMMAD_CLOSED_STATES",
    "field": "a ticket's accounted time, or the time of its first response, last contact or closing, cannot "
    "be read, so lost deliveries are not made good: use Zammad's default payload",
}
