"""What Today says of subscriptions: those that nobody measures, and invoices that are not issued."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from services.console.staff.request import RequestContext
from services.console.staff.task import Task
from shared.contracts.client import quote_path


def find_unmeasured(
    dependents: Sequence[dict[str, Any]], measuring: Mapping[str, str]
) -> list[dict[str, Any]]:
    """Those of billing's `dependents` whose target nobody measures, each with its `reason`: missing, unknown,
    removed or silent. Those with the most subscriptions come first."""
    unmeasured = (
        {**one, "reason": measuring.get(one["target"], "unknown") if one["target"] else "missing"}
        for one in dependents
        if measuring.get(one["target"]) != "measured"
    )
    return sorted(unmeasured, key=lambda one: (-one["subscriptions"], one["target"] or ""))


def unmeasured_tasks(request: RequestContext, unmeasured: Sequence[dict[str, Any]]) -> Iterator[Task]:
    """A line for each target. It leads to the target if that is silent, else to the first customer."""
    locale = request.locale
    for one in unmeasured:
        count, customer = one["subscriptions"], request.customers.name(one["account"])
        reason = locale.text(f"unmeasured_{one['reason']}", target=one["target"])
        url = f"/customers/{quote_path(one['account'])}"
        yield Task(
            "targets",
            locale.count("unmeasured", count),
            f"/targets/{quote_path(one['target'])}" if one["reason"] == "silent" else url,
            f"{reason} · {customer if count == 1 else locale.text('and_others', customer=customer)}",
            tone="warn",
            id=one["target"] or "",
        )


def blocked_tasks(request: RequestContext, blocked: Sequence[dict[str, Any]]) -> Iterator[Task]:
    """A line for each entry of billing's, with a link to where it is mended."""
    locale = request.locale
    for one in blocked:
        reason, account = one["reason"], one["account"]
        is_explained = reason in ("no-seller", "no-iban", "no-address")
        detail = (
            locale.text(f"blocked_{reason}", currency=one["currency"]) if is_explained else one["message"]
        )
        if reason in ("no-seller", "seller", "no-iban"):
            url = "/system/seller"
        elif account is None:
            url = "/invoices/next"
        else:
            url = f"/customers/{quote_path(account)}{'/address' if reason == 'no-address' else ''}"
            detail = f"{detail} · {request.customers.name(account)}"
        title = locale.count("blocked", one["invoices"])
        yield Task("invoices", title, url, detail, tone="warn", id=f"{reason}-{one['currency']}")


def imported_tasks(request: RequestContext, imported: dict[str, Any] | None) -> Iterator[Task]:
    """One line for all invoices that wait for a person after an import."""
    if imported and imported["invoices"]:
        locale = request.locale
        sums = " + ".join(locale.money(total, currency) for currency, total in imported["totals"].items())
        yield Task("invoices", locale.count("imported", imported["invoices"]), "/invoices/waiting", sums)
