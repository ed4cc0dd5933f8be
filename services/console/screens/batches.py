"""Batches of credits that staff import into their billing system as credit notes, and settle together."""

from __future__ import annotations

from typing import Any

from fastapi.responses import Response

from garant.choices import Role
from garant.client.billing import batches
from services.console.staff.paging import cut_page
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Screen
from shared.pages.forms import name_choices
from shared.user_input.countries import country_names

SCREEN = Screen("batches", position=7, shortcut="", parent="credits", needs="batches")

_MAX_SHOWN = 20


@SCREEN.get()
def show(request: StaffRequest, after: str = "") -> Response:
    """The batches, the latest first."""
    found = request.billing.call(batches.LIST_BATCHES, after=after, limit=_MAX_SHOWN + 1)
    found, more = cut_page(found, _MAX_SHOWN, lambda last: {"after": last.batch})
    return request.render("list.html", batches=found, more=more, is_first_page=not after)


@SCREEN.get("/new")
def show_new(request: StaffRequest, after: int = 0, currency: str = "", country: str = "") -> Response:
    """The credits to choose for a batch."""
    only: dict[str, Any] = {"currency": currency, "country": country}
    waiting = request.billing.call(batches.LIST_CREDITS_TO_BATCH, after=after, timeout_s=60, **only)
    request.customers.read_names(one.account for one in waiting.credits)
    return request.render("new.html", waiting=waiting, after=after, only=only)


@SCREEN.post("/new", Role.BILLING)
def make(request: StaffRequest, after: int = 0, currency: str = "", country: str = "") -> Response:
    """Makes a batch of the chosen credits, if their amounts are still those that the person saw."""
    if credits := _read_ticked(request):
        with request.form.sending():
            made = request.billing.call(
                batches.MAKE_BATCH, body={"key": request.form.key, "credits": credits}, timeout_s=600
            )
            return _go_to(request, made, "batch_made")
    request.form.refuse("", "none_chosen")
    return show_new(request, after, currency, country)


@SCREEN.get("/{batch}")
def show_batch(request: StaffRequest, batch: str) -> Response:
    """A batch with its lines, and the steps that are left."""
    details = request.billing.call(batches.GET_BATCH, batch)
    request.customers.read_names(one.account for one in details.lines)
    formats = name_choices(request.locale, "format", batches.FILE_FORMATS)
    notations = name_choices(request.locale, "notation", batches.NOTATIONS)
    names = country_names(request.locale.language)
    countries = {code: names.get(code, code) for code in details.file_countries if code}
    return request.render(
        "batch.html", batch=details, formats=formats, notations=notations, countries=countries
    )


@SCREEN.post("/{batch}/download", Role.BILLING)
def download(request: StaffRequest, batch: str) -> Response:
    """Downloads the batch as a file in the chosen format."""
    form = request.form
    chosen = form.choice("format", batches.FILE_FORMATS)
    options: dict[str, Any] = {"format": chosen, "item": form.line("item", 100, required=False)}
    options["account_code"] = form.line("account_code", 100, required=chosen == "xero")
    fields = [name for name in form.values if name.partition("_")[0] == "tax"]
    needs_tax = chosen == "xero" or (
        chosen == "quickbooks" and any(form.values[name].strip() for name in fields)
    )
    taxes = {name[len("tax_") :]: form.line(name, 100, required=needs_tax) for name in fields}
    options["tax"] = taxes.pop("", form.values.get("last_tax", ""))
    options |= {"taxes": taxes} if taxes else {}
    options["notation"] = form.line("notation", required=chosen != "csv")
    if not form.errors:
        with form.sending():
            file = request.billing.request("POST", f"{batches.GET_BATCH.path_to(batch)}/downloads", options)
            headers = {name: file.headers[name] for name in ("Content-Disposition", "Content-Type")}
            return Response(file.body, headers=headers)
    return show_batch(request, batch)


@SCREEN.post("/{batch}/settle", Role.BILLING)
def settle(request: StaffRequest, batch: str) -> Response:
    """Settles the batch, without the lines that were ticked as rejected."""
    with request.form.sending():
        settled = request.billing.call(
            batches.SETTLE_BATCH, batch, body={"rejected": [*_read_ticked(request)]}, timeout_s=600
        )
        return _go_to(request, settled, f"batch_{settled.state}")
    return show_batch(request, batch)


@SCREEN.post("/{batch}/cancel", Role.BILLING)
def cancel(request: StaffRequest, batch: str) -> Response:
    """Cancels the batch or its ticked lines. If the billing system did import it, settles it instead."""
    reason = request.form.choice("reason", ("not-imported", "deleted", "imported"))
    if reason == "imported":
        return settle(request, batch)
    if reason:
        with request.form.sending():
            body = {"reason": reason, "lines": [*_read_ticked(request)]}
            cancelled = request.billing.call(batches.CANCEL_BATCH, batch, body=body, timeout_s=600)
            return _go_to(request, cancelled, "lines_cancelled" if body["lines"] else "batch_cancelled")
    return show_batch(request, batch)


def _read_ticked(request: RequestContext) -> dict[str, str]:
    values = request.form.values.items()
    return {name.removeprefix("row:"): value for name, value in values if name.startswith("row:")}


def _go_to(request: RequestContext, batch: batches.BatchResponse, notice: str) -> Response:
    request.announce("credits")
    return request.redirect(f"/batches/{batch.batch}", request.locale.text(notice))
