"""The pages on which staff review a restore from a backup, and resume invoicing afterwards."""

from __future__ import annotations

from collections import Counter

from fastapi.responses import Response

from garant.client.billing import invoices
from garant.client.billing.seller import GET_SELLER
from garant.client.status.incidents import LIST_INCIDENTS
from garant.client.support.backups import CONFIRM_REVIEW, GET_BACKUPS
from garant.client.support.contacts import LIST_CONTACTS
from garant.money import Amount, format_amount, parse_amount
from services.console.lookups.restore_checklist import build_checklist
from services.console.staff.request import StaffRequest


def show_review(request: StaffRequest) -> Response:
    """The checklist after a restore, and who has access now."""
    if (review := request.support.call(GET_BACKUPS).review) is None:
        return request.redirect("/today")
    seller = request.start(lambda: request.billing.call(GET_SELLER))
    hold = request.start(lambda: request.billing.call(invoices.GET_HOLD))
    incidents = request.start(lambda: request.status.call(LIST_INCIDENTS, open=True, private=True))
    since = request.locale.instant(review.since, request.zone) if review.since else None
    summary, sections = build_checklist(
        review, request.locale.language, since, request.uses, seller(), incidents(), bool(hold())
    )
    contacts = request.support.call(LIST_CONTACTS) if "support" in review.databases else []
    request.customers.read_names(one.account for one in contacts)
    return request.render(
        "restore.html", review=review, summary=summary, sections=sections, contacts=contacts
    )


def confirm_review(request: StaffRequest) -> Response:
    request.support.call(CONFIRM_REVIEW, discard_news="discard_news" in request.form.values or None)
    request.announce("system")
    return request.redirect("/today", request.locale.text("restore_confirmed"))


def show_hold(request: StaffRequest) -> Response:
    """Lists the invoices and credit notes on hold after a restore, which customers may already have."""
    hold, drafts = request.billing.call(invoices.GET_HOLD), request.billing.read_all(invoices.LIST_DRAFTS)
    unsettled = request.billing.read_pages(invoices.LIST_UNSETTLED)
    credits = [one for page in unsettled for one in page.credits if one.reason == "subscription-ended"]
    request.customers.read_names(one.account for rows in (drafts, credits) for one in rows)
    seller = request.billing.call(GET_SELLER).seller
    return request.render("invoicing.html", hold=hold, drafts=drafts, credits=credits, seller=seller)


def resume_invoicing(request: StaffRequest) -> Response:
    number = request.form.line("last_number", required=False)
    if request.form.line("checked") and not request.form.errors:
        with request.form.sending():
            request.billing.call(invoices.RESUME_INVOICING, body={"last_number": number})
            request.announce("invoices")
            return request.redirect("/today", request.locale.text("hold_ended"))
    return show_hold(request)


def enter_sent_invoice(request: StaffRequest) -> Response:
    """Records an invoice that was sent but then lost in the restore, so that it is not issued again."""
    form = request.form
    start, _, subscription = form.line("draft").partition("/")
    body: dict[str, object] = {
        "subscription": subscription,
        "term_start": start,
        "number": form.line("number"),
    }
    body |= {"issued_on": str(form.day("issued_on")), "total": form.amount("total")}
    if not form.errors and (draft := request.billing.call(invoices.GET_NEXT_INVOICE, subscription)):
        sums = Counter[str | None]()  # a charge has a line for each VAT rate
        for line in draft.lines:
            if line.kind in ("fee", "price-settlement"):
                sums[None if line.kind == "fee" else line.period] += parse_amount(line.amount)
        charges = {period: format_amount(Amount(amount)) for period, amount in sums.items()}
        body |= {"fee": charges.pop(None, None), "price_settlements": charges}
        asked = f"{form.line('number')}: {body['total']}"
        body["accept_total"] = form.values.get("total_confirmed") == asked or None
        with form.sending():
            request.billing.call(invoices.ENTER_LOST_INVOICE, body=body)
            return request.redirect("/today/invoicing", request.locale.text("hold_entered"))
        if "accept_total" in form.errors.get("", ""):
            total = request.locale.money(draft.total, draft.currency)
            form.errors[""] = request.locale.text("hold_unexplained", total=total)
            form.ask("total", asked, "hold_other_total")
    return show_hold(request)
