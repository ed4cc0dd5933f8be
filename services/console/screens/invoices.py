"""The Invoices screen: upcoming and issued invoices, and the actions on each."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date, timedelta
from typing import Any, Literal
from urllib.parse import urlencode

from fastapi.responses import Response

from garant.choices import Role
from garant.client import quote_path
from garant.client.billing.batches import LIST_CREDITS_TO_BATCH
from garant.client.billing.imports import (
    GET_WAITING_SUMMARY,
    LIST_WAITING_INVOICES,
    MARK_INVOICED_ELSEWHERE,
    RELEASE_WAITING,
    WaitingResponse,
)
from garant.client.billing.invoices import (
    GET_INVOICE,
    ISSUE_FINAL_INVOICE,
    ISSUE_INVOICES,
    LIST_CREDIT_NOTES,
    LIST_DRAFTS,
    LIST_INVOICES,
    LIST_UNDELIVERED,
    LIST_WAIVERS,
    RESEND_INVOICE,
    VOID_INVOICE,
    WAIVE_PRICE_RISES,
    DraftResponse,
)
from garant.client.billing.open_items import LIST_OPEN_ITEMS, SETTLE_OPEN_ITEMS, UNDO_ITEM_SETTLEMENT
from garant.client.billing.subscriptions import GET_SUBSCRIPTION
from garant.client.billing.transfers import LIST_TRANSFERS
from garant.client.support.notifications import LIST_INVOICE_EMAILS
from garant.money import format_amount, parse_amount
from garant.time import parse_instant
from services.console.screens.credits.screen import read_reason
from services.console.screens.reports.report import guess_csv_format
from services.console.staff.open_items import open_item_tasks
from services.console.staff.paging import cut_page
from services.console.staff.pdf_response import pass_on_pdf
from services.console.staff.request import RequestContext, StaffRequest
from services.console.staff.screen import Match, Screen
from shared.calendar import local_date, month_of
from shared.figures.report_csv import CSV_FORMATS
from shared.pages.forms import name_choices
from shared.web.refusals import ignore_refusal

SCREEN = Screen("invoices", position=6, shortcut="i", parent="credits", needs="invoices")
_DAY = timedelta(days=1)

_SHOWN_MOST = 50
_DRAFTS_MOST = 25
"""The number of drafts on a page. It is small, because each draft is calculated when it is shown."""
_DAYS_AHEAD = 31


@SCREEN.get()
def show(request: StaffRequest, q: str = "", before: str = "") -> Response:
    """Lists the issued invoices, newest first. A vendor who invoices elsewhere sees the credits to deduct."""
    if not (request.uses("invoicing") or request.uses("invoices")):
        return show_next(request)
    search = q.strip()[:200]
    invoices = request.billing.call(
        LIST_INVOICES, search=search or None, after=before or None, newest_first=True, limit=_SHOWN_MOST + 1
    )
    invoices, more = cut_page(invoices, _SHOWN_MOST, lambda last: {"q": search, "before": last.number})
    last, formats = month_of(request.today) - _DAY, name_choices(request.locale, "csv", CSV_FORMATS)
    values: dict[str, Any] = {"first": month_of(last), "last": last, "csv_formats": formats}
    values |= {"csv_format": guess_csv_format(request), "more": more, "is_first_page": not before}
    return request.render("list.html", invoices=invoices, search=search, **values)


@SCREEN.get("/csv")
def download(request: StaffRequest) -> Response:
    """The invoices and credit notes of a range of days, for a spreadsheet."""
    form = request.form
    form.values = dict(request.request.query_params)
    first, last, chosen = form.day("from"), form.day("through"), form.choice("csv_format", list(CSV_FORMATS))
    if first and last and last < first:
        form.refuse("through", "export_ends_early")
    if not form.errors:
        with form.sending():
            query = {"from": first, "through": last, "csv_format": chosen}
            file = request.billing.request("GET", "/invoice-export", query=query, timeout_s=300)
            headers = {"Content-Disposition": file.headers["Content-Disposition"]}
            return Response(file.body, media_type="text/csv", headers=headers)
    return show(request)


@SCREEN.get("/next")
def show_next(request: StaffRequest, after: str = "", after_credit: int = 0) -> Response:
    """Lists drafts of the coming month's invoices, and the invoices that wait for approval. If another system
    issues the invoices, lists the credits that it should deduct and why they are not transferred yet."""
    through = request.today + timedelta(days=_DAYS_AHEAD)
    drafts = request.billing.call(LIST_DRAFTS, through=through, after=after, limit=_DRAFTS_MOST + 1)
    drafts, more = cut_page(
        drafts, _DRAFTS_MOST, lambda last: {"after": f"{last.term_start}/{last.subscription}"}
    )
    # This call also brings the transfers up to date.
    waits_for = request.billing.call(LIST_CREDITS_TO_BATCH, limit=1, timeout_s=60).waits_for
    transfers = request.billing.call(LIST_TRANSFERS, waiting=True, after=after_credit, limit=_SHOWN_MOST + 1)
    transfers = [] if waits_for == "start" else transfers
    transfers, more_credits = cut_page(transfers, _SHOWN_MOST, lambda last: {"after_credit": last.number})
    paging = {"more": more or more_credits, "is_first_page": not (after or after_credit)}
    return _render(
        request,
        "next.html",
        drafts=drafts,
        transfers=transfers,
        through=through,
        waits_for=waits_for,
        **paging,
    )


@SCREEN.get("/next/{subscription}")
def show_draft(request: StaffRequest, subscription: str) -> Response:
    """The next invoice of a subscription as it would be issued now."""
    account = request.billing.call(GET_SUBSCRIPTION, subscription).account
    in_a_year = request.today + timedelta(days=366)
    drafts = request.billing.call(LIST_DRAFTS, account=account, through=in_a_year, limit=1_000)
    draft = next((one for one in drafts if one.subscription == subscription), None)
    rises = (one.amount for one in (draft.lines if draft else ()) if one.kind == "price-settlement")
    return _render(
        request,
        "draft.html",
        draft=draft,
        account=account,
        subscription=subscription,
        rise=format_amount(sum(parse_amount(one) for one in rises if not one.startswith("-"))),
        waivers=request.billing.call(LIST_WAIVERS, subscription),
    )


@SCREEN.post("/next/{subscription}/final", Role.BILLING)
def issue_final(request: StaffRequest, subscription: str) -> Response:
    """Issues the final invoice now."""
    with request.form.sending():
        number = request.billing.call(ISSUE_FINAL_INVOICE, subscription, body={}).number
        request.announce("invoices")
        return request.redirect(f"/invoices/{number}", request.locale.text("issued_now"))
    return show_draft(request, subscription)


@SCREEN.post("/next/{subscription}/waive", Role.BILLING)
def waive(request: StaffRequest, subscription: str) -> Response:
    """Waives the price rise that the final invoice would charge. Refuses if the amount shown is outdated."""
    form = request.form
    body = {
        "author": request.person.id,
        "reason": read_reason(form, "reason"),
        "amount": form.values.get("seen"),
    }
    if not form.errors:
        with form.sending():
            request.billing.call(WAIVE_PRICE_RISES, subscription, body=body)
            request.announce("invoices")
            return request.redirect(
                f"/invoices/next/{quote_path(subscription)}", request.locale.text("waived")
            )
    return show_draft(request, subscription)


@SCREEN.post("/next/{subscription}", Role.BILLING)
def issue(request: StaffRequest, subscription: str) -> Response:
    """Issues the subscription's next invoice now. Other billing periods that have begun are invoiced too."""
    today = request.today.isoformat()
    with request.form.sending():
        through = max(today, request.form.values.get("term_start", today))
        body = {"through": through, "subscription": subscription}
        numbers = request.billing.call(ISSUE_INVOICES, body=body).issued
        request.announce("invoices")
        if numbers:
            return request.redirect(f"/invoices/{numbers[-1]}", request.locale.text("issued_now"))
        for last in request.billing.call(
            LIST_INVOICES, subscription=subscription, newest_first=True, limit=1
        ):
            done = request.who_and_when(last.author, last.issued_at)
            return request.redirect(f"/invoices/{last.number}", request.locale.text("done_already", **done))
    return show_draft(request, subscription)


@SCREEN.get("/waiting")
def show_waiting(request: StaffRequest, after: str = "") -> Response:
    """Lists invoices for periods that began before their subscription was imported. They wait for a decision
    by staff, because another system may have issued them already."""
    summary = request.billing.call(GET_WAITING_SUMMARY)
    waiting = request.billing.call(LIST_WAITING_INVOICES, after=after, limit=_SHOWN_MOST + 1)
    more = urlencode({"after": waiting[-2].subscription}) if len(waiting) > _SHOWN_MOST else ""
    totals = [request.locale.money(one.total, one.currency) for one in summary.totals]
    return _render(
        request,
        "waiting.html",
        waiting=waiting[:_SHOWN_MOST],
        terms=summary.terms,
        total=request.locale.listing(totals) if totals else "",
        more=more,
        is_first_page=not after,
    )


@SCREEN.post("/waiting/{decision}", Role.BILLING)
def decide_waiting(request: StaffRequest, decision: Literal["release", "invoiced-elsewhere"]) -> Response:
    """Releases the waiting invoices of one subscription or of all, or marks them as invoiced elsewhere.
    Refuses if the number of waiting invoices has changed since the page was shown."""
    form = request.form
    which = {"all": True} if "all" in form.values else {"subscription": form.values.get("subscription", "")}
    endpoint = RELEASE_WAITING if decision == "release" else MARK_INVOICED_ELSEWHERE
    with ignore_refusal(404, 409):
        decided = request.billing.call(endpoint, body={**which, "terms": form.values.get("terms", "")})
        request.announce("invoices")
        invoices = request.locale.count("invoices", decided.terms)
        notice = request.locale.text(f"decided_{decision}", invoices=invoices)
        return request.redirect("/invoices/waiting", notice)
    form.refuse("decision", "waiting_changed")
    return show_waiting(request)


@SCREEN.get("/credit-notes")
def show_credit_notes(request: StaffRequest, before: str = "") -> Response:
    """The credit notes, the newest first."""
    notes = request.billing.call(LIST_CREDIT_NOTES, after=before, newest_first=True, limit=_SHOWN_MOST + 1)
    notes, more = cut_page(notes, _SHOWN_MOST, lambda last: {"before": last.number})
    return request.render("credit_notes.html", notes=notes, more=more, is_first_page=not before)


@SCREEN.get("/undelivered")
def show_undelivered(request: StaffRequest, after: str = "") -> Response:
    """The invoices and credit notes whose email did not arrive, the oldest first."""
    documents = request.billing.call(LIST_UNDELIVERED, after=after, limit=_SHOWN_MOST + 1)
    documents, more = cut_page(documents, _SHOWN_MOST, lambda last: {"after": last.number})
    request.customers.read_names(one.account for one in documents)
    return request.render("undelivered.html", documents=documents, more=more, is_first_page=not after)


@SCREEN.post("/undelivered/{number}", Role.BILLING)
def resend(request: StaffRequest, number: str) -> Response:
    """Emails an invoice or credit note again, to the address that the customer has now."""
    with request.form.sending():
        to = request.billing.call(RESEND_INVOICE, number).to
        request.announce("invoices")
        return request.redirect("/invoices/undelivered", request.locale.text("resent", number=number, to=to))
    return show_undelivered(request)


@SCREEN.get("/open-items")
def show_open_items(request: StaffRequest, account: str = "", after: str = "") -> Response:
    """Lists the amounts that staff must settle by hand, of all customers or of one `account`."""
    items = request.billing.call(
        LIST_OPEN_ITEMS, account=account or None, after=after or None, limit=_SHOWN_MOST + 1
    )
    items, more = cut_page(items, _SHOWN_MOST, lambda last: {"account": account, "after": last.item})
    values: dict[str, Any] = {"account": account, "after": after, "more": more}
    return request.render("open_items.html", items=items, tasks=open_item_tasks(request, items), **values)


@SCREEN.post("/open-items", Role.BILLING)
def settle_open_items(request: StaffRequest, account: str = "", after: str = "") -> Response:
    """Records the ticked items as done or waived, provided that each is still open with the amount shown."""
    form = request.form
    items = {name[5:]: amount for name, amount in form.values.items() if name.startswith("item:")}
    outcome, reason = form.choice("outcome", ("done", "waived")), read_reason(form, "reason")
    if not items:
        form.refuse("", "items_none_ticked")
    elif outcome == "done" and any(f"to-void:{item}" in form.values for item in items):
        form.refuse("", "items_void_instead")
    if not form.errors:
        body = {"items": items, "outcome": outcome, "reason": reason, "author": request.person.id}
        with form.sending():
            with ignore_refusal(409):
                request.billing.call(SETTLE_OPEN_ITEMS, body=body | {"key": f"console-{form.key}"})
                request.announce("invoices")
                url = f"/customers/{quote_path(account)}" if account else "/invoices/open-items"
                return request.redirect(url, request.locale.text("items_recorded"))
            form.values = {**form.values, "key": ""}  # the conflict may be an earlier use of this key
            form.refuse("", "items_changed")
    return show_open_items(request, account, after)


@SCREEN.post("/open-items/{number}/undo", Role.BILLING)
def undo_item_settlement(request: StaffRequest, number: int, account: str) -> Response:
    """Takes back the record that an item was settled, and returns to the page of the customer `account`."""
    request.billing.call(UNDO_ITEM_SETTLEMENT, number, body={"author": request.person.id})
    request.announce("invoices")
    return request.redirect(f"/customers/{quote_path(account)}", request.locale.text("item_undone"))


@SCREEN.get("/{number}")
def show_invoice(request: StaffRequest, number: str, after_end: bool = False) -> Response:
    """An invoice as it was issued. `after_end` opens the form that voids it, without a replacement."""
    invoice = request.billing.call(GET_INVOICE, number)
    return _render(request, "invoice.html", invoice=invoice, after_end=after_end)


@SCREEN.get("/{number}/pdf")
def show_pdf(request: StaffRequest, number: str) -> Response:
    """An invoice or credit note as the customer gets it."""
    return pass_on_pdf(request.billing.request("GET", f"{GET_INVOICE.path_to(number)}/pdf"))


@SCREEN.get("/{number}/email")
def show_email(request: StaffRequest, number: str) -> Response:
    """Redirects to the latest email that carried this invoice, which has the PDF as it was sent."""
    emails = request.support.call(LIST_INVOICE_EMAILS, number=number)
    last = max(emails, key=lambda one: one.resent_at or 0).id if emails else f"invoice/{number}"
    return request.redirect(f"/tickets/emails/sent/{quote_path(last)}")


@SCREEN.post("/{number}/void", Role.BILLING)
def void(request: StaffRequest, number: str) -> Response:
    """Voids an invoice, and issues a replacement if the form asks for one."""
    form, before = request.form, request.billing.call(GET_INVOICE, number)
    body: dict[str, Any] = {"replace": "replace" in form.values, "reason": before.void_reason}
    if before.voided_at is None:
        body["reason"] = form.text("reason")
        if 0 < len(body["reason"]) < 3:
            form.refuse("reason", "reason_too_short")
    elif before.replaced_by or not body["replace"]:
        done = request.who_and_when(before.voided_by, before.voided_at)
        return request.redirect(
            f"/invoices/{quote_path(number)}", request.locale.text("done_already", **done)
        )
    if not form.errors:
        with form.sending():
            replacement = request.billing.call(VOID_INVOICE, number, body=body).replaced_by
            request.announce("invoices")
            text = "replaced" if replacement else "voided_final" if before.is_final else "voided"
            return request.redirect(
                f"/invoices/{replacement or quote_path(number)}", request.locale.text(text)
            )
    return show_invoice(request, number)


@SCREEN.search
def find_invoice(request: RequestContext, text: str) -> Iterator[Match]:
    """Finds invoices by a part of their number."""
    if any(letter.isdigit() for letter in text):
        for one in request.billing.call(LIST_INVOICES, search=text, newest_first=True, limit=8):
            total = request.locale.money(one.total, one.currency)
            yield Match(one.number, f"/invoices/{one.number}", f"{one.account} · {total}")


def _render(request: RequestContext, template: str, **values: Any) -> Response:
    locale = request.locale

    def month(month: str) -> str:
        return locale.month(date.fromisoformat(f"{month}-01"))

    def period(invoice: DraftResponse | WaitingResponse) -> str:
        return f"{locale.short_day(invoice.term_start)} – {locale.short_day(invoice.term_end - _DAY)}"

    def day_of(time: str) -> str:
        return locale.day(local_date(parse_instant(time), request.zone))

    return request.render(template, month=month, period=period, day_of=day_of, **values)
