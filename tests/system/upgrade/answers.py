"""What the services of an installation say about what they have stored, and what of it is lost later."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from garant.client import BILLING, STATUS, SUPPORT

Answers = dict[str, Any]
"""By question, which is a service and a path: "billing /invoices"."""

_CLIENTS = {client.name: client for client in (BILLING, SUPPORT, STATUS)}
_CHANGING = {
    "billing": {"restored_at"},
    "support": {"sla_status", "response", "late_by_ms", "quota", "url"},
    "status": {"url", "state"},
}
"""Fields that follow the clock, the ports or a restore, and are not part of what a release has stored."""


def list_questions() -> list[str]:
    """About everything in the installation that the environment of this process names."""
    subscriptions = [row["subscription"] for row in BILLING.get_all("/subscriptions")]
    incidents = STATUS.get("/incidents", days=365, private=True, withdrawn=True)
    return [
        *(f"billing /{name}" for name in ("subscriptions", "invoices", "credit-notes", "held", "usage")),
        *(f"billing /credit-batches/{row['batch']}" for row in BILLING.get_all("/credit-batches")),
        *(f"billing /subscriptions/{one}/{part}" for one in subscriptions for part in ("ledger", "credits")),
        *(f"billing /customers/{row['account']}" for row in BILLING.get_all("/customers")),
        *(f"support /tickets/{row['ticket']}" for row in SUPPORT.get_all("/tickets")),
        *("support /contacts", "support /quarantine", "support /rejections", "status /terms"),
        *("support /profile", "support /staff", "status /signing-keys", "status /subscribers"),
        *("support /accounts/demo/domains", "support /signatures/olga", "support /notifications/opt-outs"),
        *(f"status /incidents/{row['incident']}" for row in incidents),
        *(f"status /maintenance/{row['maintenance']}" for row in STATUS.get("/maintenance")),
    ]


def read_answers(questions: Iterable[str]) -> Answers:
    """Asks the installation that the environment of this process names."""
    answers = {}
    for question in questions:
        service, path = question.split()
        answers[question] = _without(_CLIENTS[service].get(path), _CHANGING.get(service, set()))
    return answers


def find_losses(before: Any, now: Any, where: str = "") -> Iterator[str]:
    """What is in `before` and is missing or different `now`. A newer version may say more, and a list may
    have grown."""
    if isinstance(before, dict) and isinstance(now, dict):
        for name, value in before.items():
            if name in now:
                yield from find_losses(value, now[name], f"{where} {name}")
            else:
                yield f"{where} {name}: is missing"
    elif isinstance(before, list) and isinstance(now, list):
        rest = iter(now)
        for place, old in enumerate(before):
            if not any(next(find_losses(old, new), None) is None for new in rest):
                yield from find_losses(old, now[place] if place < len(now) else None, f"{where} [{place}]")
                yield f"{where}: has lost [{place}]"
                return
    elif before != now:
        yield f"{where}: was {before!r}, is {now!r}"


def _without(value: Any, names: set[str]) -> Any:
    if isinstance(value, dict):
        return {name: _without(one, names) for name, one in value.items() if name not in names}
    return [_without(one, names) for one in value] if isinstance(value, list) else value
