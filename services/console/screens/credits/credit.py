"""One credit: why it was granted, what became of it, and what to do about it."""

from __future__ import annotations

from operator import itemgetter
from typing import Any

from fastapi.responses import Response

from services.console.access.people import Role
from services.console.background.evidence_files import EvidenceFiles, evidence_download
from services.console.screens.credits.claim import read_claim, send_claim
from services.console.screens.credits.customer_page import link_address
from services.console.screens.credits.explanation import add_explanation
from services.console.screens.credits.gaps import describe_gaps
from services.console.screens.credits.screen import SCREEN, address_of, read_reason, release_credit
from services.console.staff.request import RequestContext, StaffRequest
from shared.calendar import local_date
from shared.contracts.client import quote_path
from shared.money import format_amount, parse_amount
from shared.terms.credit_periods import period_dates
from shared.time import parse_instant

_EVIDENCE_WAIT_S = 5.0


@SCREEN.get("/{credit:path}/explanation")
def show_explanation(request: StaffRequest, credit: str, after: int = 0) -> Response:
    """The part of the page that takes a moment, once there is more than the `after` steps that it shows."""
    record = request.billing.get(address_of(credit))
    return request.render("explanation.html", **add_explanation(request, record, after, may_wait=True))


@SCREEN.get("/{credit:path}/evidence")
def download_evidence(request: StaffRequest, credit: str) -> Response:
    """The replay file of the credit's customer; while it is being made, a page that asks again."""
    record = request.billing.get(address_of(credit))
    files: EvidenceFiles = request.request.app.state.evidence
    task = files.prepare(record["account"], (credit, record["event"]["revision"]), _EVIDENCE_WAIT_S)
    if task.evidence is not None:
        return evidence_download(record["account"], task.evidence)
    response = request.render("evidence.html", 503 if task.problem else 200, record=record, task=task)
    if not task.problem:
        response.headers["Refresh"] = "0"
    return response


@SCREEN.get("/{credit:path}/gaps")
def show_gaps(request: StaffRequest, credit: str) -> Response:
    """The unmeasured time of the credit's period, and how to correct it."""
    record = request.billing.get(address_of(credit))
    return request.render("gaps.html", record=record, **describe_gaps(request, record))


@SCREEN.get("/{credit:path}")
def show(request: StaffRequest, credit: str) -> Response:
    """Everything about a credit."""
    return _render(request, request.billing.get(address_of(credit)))


def _render(request: RequestContext, record: dict[str, Any]) -> Response:
    link = record["link"]
    return request.render(
        "credit.html",
        history=_history(record),
        today=local_date(request.now, request.zone).isoformat(),
        granted_on=local_date(parse_instant(record["booked_at"]), request.zone).isoformat(),
        left=format_amount(parse_amount(record["open"]) + parse_amount(record.get("written_off", "0"))),
        link=None if link is None else link_address(request.console, link["number"]),
        **add_explanation(request, record),
    )


def _history(record: dict[str, Any]) -> list[dict[str, Any]]:
    """What happened to a credit, in order: its ledger entries, its releases and its claim."""
    entries = [
        {**one, "kind": name_entry(one), "at": one["booked_at"]}
        | ({"note": None} if one["kind"] == "write-off" else {})  # billing's own words, in English
        for one in record["entries"]
    ]
    releases = [
        {"kind": "released", "amount": one["amount"], "author": one["author"], "note": one["reason"]}
        | {"invoice": None, "at": one["released_at"]}
        for one in record["releases"]
    ]
    claims = [
        {**one, "kind": "claimed", "note": one["reason"], "invoice": None, "at": one["recorded_at"]}
        for one in record.get("claims", ())
        if one["accepted"]
    ]
    return sorted([*entries, *releases, *claims], key=itemgetter("at"))


def name_entry(entry: dict[str, Any]) -> str:
    """What a ledger entry did, as the texts of a credit's history call it."""
    is_less = entry["amount"].startswith("-")
    if entry["kind"] == "credit" and entry["revision"] > 1:
        return "lowered" if is_less else "raised"
    if entry["kind"] == "deduction" and not is_less:
        return "taken_back"
    if entry["kind"] == "write-off":
        written_off = "declined" if entry.get("author") else "written_off"
        return written_off if is_less else "write_off_reversed"
    return str(entry["kind"])


@SCREEN.post("/{credit:path}/claim", Role.BILLING)
def claim(request: StaffRequest, credit: str) -> Response:
    """Records that the customer has asked for the credit."""
    form, record = request.form, request.billing.get(address_of(credit))
    if first := next((one for one in record.get("claims", ()) if one["accepted"]), None):
        return _already_done(request, credit, first["author"], first["recorded_at"])
    dates = period_dates(record["period"])
    first_day = dates[0] if dates else local_date(parse_instant(record["period"]), request.zone)
    asked = read_claim(request, first_day, record.get("claim_until"))
    if not form.errors:
        with form.sending():
            send_claim(request, record["subscription"], credit, asked)
            return request.redirect(address_of(credit), request.locale.text("claim_recorded"))
    return _render(request, record)


@SCREEN.post("/{credit:path}/release", Role.BILLING)
def release(request: StaffRequest, credit: str) -> Response:
    """Lets the next invoice deduct a credit that is held."""
    form, record = request.form, request.billing.get(address_of(credit))
    if record["releases"] and not record["hold"]:
        last = record["releases"][-1]
        return _already_done(request, credit, last["author"], last["released_at"])
    reason = read_reason(form, "release_reason")
    if not form.errors:
        with form.sending():
            release_credit(request, credit, form.values.get("seen", ""), reason, form.key)
            request.announce("credits", record["subscription"])
            return request.redirect(address_of(credit), request.locale.text("released"))
    return _render(request, record)


@SCREEN.post("/{credit:path}/decline", Role.BILLING)
def decline(request: StaffRequest, credit: str) -> Response:
    """Writes off a held credit that the vendor never promised."""
    request.billing.post("/declines", {"credits": [credit], "author": request.person.id})
    request.announce("credits")
    return request.redirect(address_of(credit))


@SCREEN.post("/{credit:path}/settle", Role.BILLING)
def settle(request: StaffRequest, credit: str) -> Response:
    """Records that a credit was paid out, or that one which cannot be taken back is waived."""
    form, record = request.form, request.billing.get(address_of(credit))
    settled = [one for one in record["entries"] if one["kind"] == "settlement"]
    if settled and record["status"] == "deducted":
        return _already_done(request, credit, settled[-1]["author"], settled[-1]["booked_at"])
    amount, reference = form.amount("amount", record["currency"]), read_reason(form, "reference")
    sign = "-" if record["open"].startswith("-") else ""
    if amount and sign:
        amount = amount.removeprefix("-")  # the page shows it with its sign, the field without
    if not form.errors:
        with form.sending():
            body = {
                "settlement": f"console-{form.key}",
                "credit": credit,
                "amount": f"{sign}{amount}",
                "reason": reference,
            }
            request.billing.post(f"/subscriptions/{quote_path(record['subscription'])}/settlements", body)
            request.announce("credits", record["subscription"])
            return request.redirect(address_of(credit), request.locale.text("settled"))
    return _render(request, record)


@SCREEN.post("/{credit:path}/retry", Role.BILLING)
def retry_transfer(request: StaffRequest, credit: str) -> Response:
    """Has the other billing system asked about the credit now."""
    request.billing.post("/transfers/retry", {"credit": credit})
    return request.redirect(address_of(credit), request.locale.text("transfer_retried"))


@SCREEN.post("/{credit:path}/link", Role.BILLING, Role.SUPPORT)
def switch_link(request: StaffRequest, credit: str) -> Response:
    """Makes the link for the customer, or switches it off."""
    address = f"{address_of(credit)}/link"
    if request.form.values.get("link") == "off":
        request.billing.delete(address)
        return request.redirect(address_of(credit), request.locale.text("link_is_off"))
    request.billing.put(address, {})
    return request.redirect(address_of(credit))


def _already_done(request: RequestContext, credit: str, author: str | None, at: str) -> Response:
    text = request.locale.text("done_already", **request.who_and_when(author, at))
    return request.redirect(address_of(credit), text)
