"""The Credits screen and its shared helpers. The other modules of this package add the pages."""

from __future__ import annotations

from garant.client.billing.credits import RELEASE_CREDIT
from services.console.staff.request import RequestContext
from services.console.staff.screen import Screen
from shared.pages.forms import Form
from shared.terms.credit_periods import split_credit_id

SCREEN = Screen("credits", position=5, shortcut="r")


def read_reason(form: Form, name: str, *, required: bool = True) -> str:
    """Reads the reason for a decision from the field `name`. Refuses a reason of one or two characters."""
    reason = form.line(name, required=required)
    if 0 < len(reason) < 3:
        form.refuse(name, "reason_too_short")
    return reason


def release_credit(request: RequestContext, credit: str, amount: str, reason: str, key: str) -> None:
    """Releases a credit, provided that exactly `amount` of it is held. Raises RequestRefused."""
    body = {
        "release": f"console-{key}",
        "credit": credit,
        "author": request.person.id,
        "reason": reason,
        "amount": amount,
    }
    request.billing.call(RELEASE_CREDIT, split_credit_id(credit)[0], body=body)
