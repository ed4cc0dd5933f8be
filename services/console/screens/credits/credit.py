"""The page of one credit: why it was granted, its history, and the actions that staff can take."""

from __future__ import annotations

from datetime import date
from functools import partial
from typing import NamedTuple

from fastapi.responses import Response

from garant.choices import Role
from garant.client.billing.credits import (
    CREATE_CREDIT_LINK,
    DECLINE_CREDITS,
    END_CREDIT_LINK,
    GET_CREDIT,
    GET_CREDIT_REVIEWS,
    SETTLE_CREDIT,
    UNDO_SETTLEMENT,
    WITHDRAW_DECLINES,
    ClaimResponse,
    CreditRecordResponse,
)
from garant.client.billing.transfers import LEFT_BEHIND, RETRY_TRANSFERS
from garant.client.status.account_month import GET_ACCOUNT_MONTH, AccountMonth
from garant.client.status.evidence import GET_EVIDENCE
from garant.client.status.locations import LIST_UNCONFIRMED_OUTAGES
from garant.money import format_amount, parse_amount
from garant.time import parse_instant
from services.console.screens.credits.claim import read_claim, send_claim
from services.console.screens.credits.customer_page import link_address
from services.console.screens.credits.gaps import describe_gaps
from services.console.screens.credits.screen import SCREEN, read_reason, release_credit
from services.console.staff.request import RequestContext, StaffRequest
from shared.calendar import day_start, local_date
from shared.pages.credits.evidence_files import evidence_download, request_evidence
from shared.pages.credits.explanation import add_explanation, address_of, name_entry, read_last_revision
from shared.terms.credit_periods import limit_document_dates, period_dates
from shared.user_input.dates import read_date
from shared.web.refusals import ignore_refusal


@SCREEN.get("/{credit:path}/explanation")
def show_explanation(request: StaffRequest, credit: str, after: int = 0) -> Response:
    """Shows the credit's explanation so far. Long-polls until it has been updated more than `after` times."""
    record = request.billing.call(GET_CREDIT, credit)
    read_month = partial(_read_month, request, record.account)
    values = add_explanation(request, record, after, may_wait=True, read_month=read_month)
    return request.render("explanation.html", **values)


def _read_month(request: RequestContext, account: str, month: str) -> AccountMonth | None:
    with ignore_refusal(404):
        reviews = dict(request.billing.call(GET_CREDIT_REVIEWS, account))
        return request.status.call(GET_ACCOUNT_MONTH, account, month, **reviews)
    return None


@SCREEN.get("/{credit:path}/evidence")
def download_evidence(request: StaffRequest, credit: str, step: str = "", since: int = 0) -> Response:
    """Downloads the replay file of the credit's customer. While the file is being made, shows a page that
    reloads itself. Shows a warning before it serves an unsigned file. `since` is the first request (ms)."""
    record = request.billing.call(GET_CREDIT, credit)
    since = since or request.now
    task = request_evidence(request.status, GET_EVIDENCE, record.account, request.now - since, wait=True)
    if task.evidence and (task.evidence.is_signed or step == "unsigned"):
        return evidence_download(record.account, task.evidence)
    status = 503 if task.problem else 200
    response = request.render("evidence.html", status, record=record, task=task, since=since)
    if not (task.problem or task.evidence):
        response.headers["Refresh"] = f"0; url=?since={since}"
    return response


@SCREEN.get("/{credit:path}/gaps")
def show_gaps(request: StaffRequest, credit: str) -> Response:
    """The unmeasured time of the credit's period, and how to correct it."""
    record = request.billing.call(GET_CREDIT, credit)
    return request.render("gaps.html", record=record, **describe_gaps(request, record))


@SCREEN.get("/{credit:path}/outages")
def show_outages(request: StaffRequest, credit: str) -> Response:
    """Lists the unconfirmed outages (reported only by a monitor) that overlap the credit's period."""
    record = request.billing.call(GET_CREDIT, credit)
    outages = request.status.call(LIST_UNCONFIRMED_OUTAGES, subscription=record.subscription)
    if dates := period_dates(record.period):
        start, end = (day_start(day, request.zone) for day in dates)
    else:
        start = parse_instant(record.period)
        end = parse_instant(read_last_revision(record).calculation.get("ends_at", record.period))
    own = [
        one for one in outages if parse_instant(one.starts_at) < end and parse_instant(one.ends_at) > start
    ]
    return request.render("outages.html", record=record, outages=own)


@SCREEN.get("/{credit:path}")
def show(request: StaffRequest, credit: str) -> Response:
    """Shows a credit with its explanation and history."""
    return _render(request, request.billing.call(GET_CREDIT, credit))


def _render(request: RequestContext, record: CreditRecordResponse) -> Response:
    link, unpaid = record.link, parse_amount(record.open) + parse_amount(record.claimable)
    declined = parse_amount(record.declined)
    forfeited = parse_amount(record.written_off) - declined
    return request.render(
        "credit.html",
        history=_history(record),
        is_left_behind=(record.transfer_problem or "").startswith(LEFT_BEHIND),
        today=request.today.isoformat(),
        granted_on=local_date(parse_instant(record.booked_at), request.zone),
        left=format_amount(parse_amount(record.open) + forfeited),
        forfeited=format_amount(forfeited),
        unpaid=format_amount(unpaid) if unpaid > 0 else "",
        undeclined=format_amount(max(unpaid + declined, 0)),
        link=None if link is None else link_address(request.console, link.number),
        **add_explanation(request, record, read_month=partial(_read_month, request, record.account)),
    )


class CreditStep(NamedTuple):
    at: str
    kind: str
    author: str | None
    note: str | None
    amount: str = ""
    invoice: str | None = None
    claim: ClaimResponse | None = None
    document_date: date | None = None


def _history(record: CreditRecordResponse) -> list[CreditStep]:
    """A credit's timeline, oldest first: ledger entries, releases from a hold, and accepted claims."""
    lines = []
    for one in record.entries:
        # Hide the notes of forfeits and offsets, which exist only in English.
        note = one.decline_reason if one.kind == "write-off" or one.is_offset else one.note
        if one.document:
            note = f"{one.document} · {note}".removesuffix(f" · deducted by {one.document}")
            note = note.removesuffix(f" · {one.document} was deleted or voided")
        kind, note = ("credit_note", one.credit_note) if one.credit_note else (name_entry(one), note)
        step = CreditStep(one.booked_at, kind, one.author, note, one.amount, one.invoice)
        lines.append(step._replace(document_date=one.document_date))
    lines += [
        CreditStep(one.released_at, "released", one.author, one.reason, one.amount) for one in record.releases
    ]
    lines += [
        CreditStep(one.recorded_at, "claimed", one.author, one.reason, claim=one)
        for one in record.claims
        if one.accepted
    ]
    return sorted(lines, key=lambda line: line.at)


@SCREEN.post("/{credit:path}/claim", Role.BILLING)
def claim(request: StaffRequest, credit: str) -> Response:
    """Records that the customer has asked for the credit."""
    form, record = request.form, request.billing.call(GET_CREDIT, credit)
    if first := next((one for one in record.claims if one.accepted), None):
        return _already_done(request, credit, first.author, first.recorded_at)
    dates = period_dates(record.period)
    first_day = dates[0] if dates else local_date(parse_instant(record.period), request.zone)
    asked = read_claim(request, first_day, record.claim_until.isoformat() if record.claim_until else None)
    if not form.errors:
        with form.sending():
            send_claim(request, record.subscription, credit, asked)
            return request.redirect(address_of(credit), request.locale.text("claim_recorded"))
    return _render(request, record)


@SCREEN.post("/{credit:path}/release", Role.BILLING)
def release(request: StaffRequest, credit: str) -> Response:
    """Lets the next invoice deduct a credit that is held."""
    form, record = request.form, request.billing.call(GET_CREDIT, credit)
    if record.releases and not record.hold:
        last = record.releases[-1]
        return _already_done(request, credit, last.author, last.released_at)
    reason = read_reason(form, "release_reason")
    if not form.errors:
        with form.sending():
            release_credit(request, credit, form.values.get("seen", ""), reason, form.key)
            request.announce("credits")
            return request.redirect(address_of(credit), request.locale.text("released"))
    return _render(request, record)


@SCREEN.post("/{credit:path}/decline", Role.BILLING)
def decline(request: StaffRequest, credit: str) -> Response:
    """Declines the unpaid part of a credit. A reason is required unless the credit was never promised."""
    form, record = request.form, request.billing.call(GET_CREDIT, credit)
    is_hidden = record.held and record.review == "unpromised"
    reason = read_reason(form, "decline_reason", required=not is_hidden) or None
    if not form.errors:
        with form.sending():
            seen = {credit: form.values["seen"]} if "seen" in form.values else {}
            body = {"credits": [credit], "author": request.person.id, "reason": reason, "amounts": seen}
            request.billing.call(DECLINE_CREDITS, body=body)
            request.announce("credits")
            return request.redirect(address_of(credit))
    return _render(request, record)


@SCREEN.post("/{credit:path}/reinstate", Role.BILLING)
def reinstate(request: StaffRequest, credit: str) -> Response:
    """Undoes the decision to decline a credit."""
    request.billing.call(WITHDRAW_DECLINES, body={"credits": [credit], "author": request.person.id})
    request.announce("credits")
    return request.redirect(address_of(credit))


@SCREEN.post("/{credit:path}/settle", Role.BILLING)
def settle(request: StaffRequest, credit: str) -> Response:
    """Records that a credit was deducted on another system's invoice or paid out, or waives a debt."""
    form, record = request.form, request.billing.call(GET_CREDIT, credit)
    settled = [one for one in record.entries if one.kind == "settlement"]
    if settled and record.status == "deducted":
        return _already_done(request, credit, settled[-1].author, settled[-1].booked_at)
    amount = form.amount("amount", record.currency)
    reference = read_reason(form, "reference", required="document" not in form.values)
    document = form.line("document", 200, required="document" in form.values and not reference)
    day = _read_document_date(request, record, "document_date", required=False)
    if day and reference and not document:
        form.refuse("document_date", "deduct_date_alone")
    sign = "-" if record.open.startswith("-") else ""
    if amount and sign:
        amount = amount.removeprefix("-")  # the page shows it with its sign, the field without
    if not form.errors:
        with form.sending():
            how = {"reason": reference or None, "document": document or None}
            how["document_date"] = day.isoformat() if day else None
            body = {"settlement": f"console-{form.key}", "credit": credit, "amount": f"{sign}{amount}", **how}
            request.billing.call(SETTLE_CREDIT, record.subscription, body=body)
            request.announce("credits")
            return request.redirect(address_of(credit), request.locale.text("settled"))
    return _render(request, record)


@SCREEN.post("/{credit:path}/document-date", Role.BILLING)
def correct_document_date(request: StaffRequest, credit: str) -> Response:
    """Corrects the date of the external document, such as an invoice, that deducted the credit."""
    form, record = request.form, request.billing.call(GET_CREDIT, credit)
    body = {"settlement": f"console-{form.key}", "credit": credit, "document": form.line("dated", 200)}
    day = _read_document_date(request, record, "right_date", required=True)
    if not form.errors:
        with form.sending():
            body |= {"amount": "0.00", "document_date": str(day)}
            request.billing.call(SETTLE_CREDIT, record.subscription, body=body)
            return request.redirect(address_of(credit), request.locale.text("settled"))
    return _render(request, record)


def _read_document_date(
    request: StaffRequest, record: CreditRecordResponse, field: str, *, required: bool
) -> date | None:
    day = request.form.read(field, read_date, required=required)
    first, last = limit_document_dates(record.period, request.zone, request.today)
    if day and not first <= day <= last:
        limits = {"first": request.locale.day(first), "last": request.locale.day(last)}
        request.form.refuse(field, "deduct_date_range", **limits)
    return day


@SCREEN.post("/{credit:path}/undo-settlement", Role.BILLING)
def undo_settlement(request: StaffRequest, credit: str) -> Response:
    form = request.form
    body = {"entry": form.line("entry"), "reason": read_reason(form, "undo_reason")}
    if not form.errors:
        with form.sending():
            request.billing.call(UNDO_SETTLEMENT, body=body | {"credit": credit, "author": request.person.id})
            request.announce("credits")
            return request.redirect(address_of(credit), request.locale.text("settlement_undone"))
    return show(request, credit)


@SCREEN.post("/{credit:path}/retry", Role.BILLING)
def retry_transfer(request: StaffRequest, credit: str) -> Response:
    """Asks billing to retry the credit's transfer to the external billing system now."""
    request.billing.call(
        RETRY_TRANSFERS, body={"credit": credit, "to_new_system": "new" in request.form.values}
    )
    return request.redirect(address_of(credit), request.locale.text("transfer_retried"))


@SCREEN.post("/{credit:path}/link", Role.BILLING, Role.SUPPORT)
def switch_link(request: StaffRequest, credit: str) -> Response:
    """Creates or disables the link at which the customer can see the credit without a sign-in."""
    if request.form.values.get("link") == "off":
        request.billing.call(END_CREDIT_LINK, credit)
        return request.redirect(address_of(credit), request.locale.text("link_is_off"))
    request.billing.call(CREATE_CREDIT_LINK, credit, body={})
    return request.redirect(address_of(credit))


def _already_done(request: RequestContext, credit: str, author: str | None, at: str) -> Response:
    text = request.locale.text("done_already", **request.who_and_when(author, at))
    return request.redirect(address_of(credit), text)
