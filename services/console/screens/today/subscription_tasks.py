"""Today's tasks about subscriptions that are not measured, and about invoices that are waiting."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from garant.client import quote_path
from garant.client.billing.overview import BlockedInvoices, Dependents, ImportedInvoices
from garant.client.reading import read
from services.console.invoicing_words import word_blocked
from services.console.staff.request import RequestContext
from services.console.staff.task import Task


class Unmeasured(Dependents):
    """Subscriptions that are not measured. `reason` says why: they have no target ("missing"), or their
    target does not exist ("unknown"), was removed ("removed") or gets no reports ("silent")."""

    reason: str


def find_unmeasured(dependents: Sequence[Dependents], measuring: Mapping[str, str]) -> list[Unmeasured]:
    """The `dependents` whose target nobody measures, those with the most subscriptions first."""
    unmeasured = (
        read(Unmeasured, dict(one, reason=measuring.get(one.target, "unknown") if one.target else "missing"))
        for one in dependents
        if not one.target or measuring.get(one.target) != "measured"
    )
    return sorted(unmeasured, key=lambda one: (-one.subscriptions, one.target or ""))


def unmeasured_tasks(request: RequestContext, unmeasured: Sequence[Unmeasured]) -> Iterator[Task]:
    """Yields a task for each unmeasured target. The task links to the target's page if the target exists, and
    otherwise to the first affected customer."""
    locale = request.locale
    silent = [one.target for one in unmeasured if one.target and one.reason == "silent"]
    names = request.pickers["targets"].read_names(silent)  # the other targets do not exist, and have no name
    for one in unmeasured:
        count, customer = one.subscriptions, request.customers.name(one.account)
        reason = locale.text(f"unmeasured_{one.reason}", target=names.get(one.target or "", one.target))
        url = f"/customers/{quote_path(one.account)}"
        yield Task(
            "targets",
            locale.count("unmeasured", count),
            f"/targets/{quote_path(one.target)}" if one.target and one.reason == "silent" else url,
            f"{reason} · {customer if count == 1 else locale.text('and_others', customer=customer)}",
            tone="warn",
            id=one.target or "",
        )


def blocked_tasks(request: RequestContext, blocked: Sequence[BlockedInvoices]) -> Iterator[Task]:
    """Yields a task for each group of invoices that billing cannot issue, with a link to fix the cause."""
    locale = request.locale
    for one in blocked:
        reason, account = one.reason, one.account
        detail = word_blocked(locale, one.message, one.code).removesuffix(".")
        if reason in ("no-seller", "no-iban"):
            detail = locale.text(f"blocked_{reason}", currency=one.currency)
        if reason in ("no-seller", "seller", "no-iban"):
            url = "/system/seller"
        elif account is None:
            url = "/invoices/next"
        else:
            url = f"/customers/{quote_path(account)}{'/address' if reason == 'no-address' else ''}"
            url = "/invoices/next" if reason == "restored" else url  # the draft says what to do
            detail = f"{detail} · {request.customers.name(account)}"
        title = locale.count("blocked", one.invoices)
        yield Task("invoices", title, url, detail, tone="warn", id=f"{reason}-{one.currency}")


def imported_tasks(request: RequestContext, imported: ImportedInvoices | None) -> Iterator[Task]:
    """Yields one task for all invoices that wait for a decision after an import, if there are any."""
    if imported and imported.invoices:
        locale = request.locale
        sums = " + ".join(locale.money(total, currency) for currency, total in imported.totals.items())
        yield Task("invoices", locale.count("imported", imported.invoices), "/invoices/waiting", sums)
