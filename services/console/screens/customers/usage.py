"""Enters usage fees, one at a time or from a sheet, and lists the months that lack one."""

from __future__ import annotations

from collections import Counter
from functools import partial
from hashlib import sha256
from typing import Any

from fastapi.responses import Response

from garant.choices import Role
from garant.client.billing.subscriptions import GET_SUBSCRIPTION, LIST_SUBSCRIPTIONS
from garant.client.billing.usage import ENTER_USAGE, LIST_MISSING_USAGE, USAGE_PROBLEMS
from services.console.screens.customers.screen import SCREEN, address_of
from services.console.screens.customers.subscriptions import read_price
from services.console.staff.column_questions import ColumnQuestions
from services.console.staff.request import StaffRequest
from shared.figures.month_wording import name_period
from shared.imports.customers.usage_sheet import preview_usage, send_usage
from shared.locales.locale import Locale
from shared.pages.forms import describe_unreadable
from shared.user_input.dates import read_month
from shared.user_input.errors import AmbiguousValue, TableUnreadable, UnreadableValue
from shared.user_input.sheets.amounts import Separator
from shared.user_input.sheets.column_choices import ColumnsUndecided
from shared.user_input.sheets.hidden_rows import HiddenRowsUndecided
from shared.user_input.sheets.tables import MAX_TABLE_BYTES

_SHOWN_MOST = 200
_SEPARATORS: dict[str, Separator] = {"thousands": "thousands", "decimal": "decimal"}


@SCREEN.get("/subscriptions/usage")
def show(request: StaffRequest, account: str = "") -> Response:
    """Shows the form to upload a sheet of usage fees. With `account`, the form is for one month's fee."""
    return _render(request, account)


@SCREEN.post("/subscriptions/usage", Role.BILLING)
def enter(request: StaffRequest, account: str = "") -> Response:
    """Sets one month's usage fee. Asks before replacing a fee, as staff may expect the amounts to add up."""
    form = request.form
    id, month = form.id("subscription"), form.read("month", read_month)
    if form.errors:
        return _render(request, account)
    with form.sending():
        sold = request.billing.call(GET_SUBSCRIPTION, id)
        if amount := read_price(request, sold.currency, "amount"):
            rows = [{"subscription": id, "month": f"{month:%Y-%m}", "amount": amount}]
            (fee,) = request.billing.call(ENTER_USAGE, body={"rows": rows, "dry_run": True}).rows
            if fee.problem:
                form.refuse("month", f"usage_{fee.problem}")
            elif fee.previous and fee.outcome == "corrected":
                old = request.locale.money(fee.previous, fee.currency)
                form.ask("amount", old, "usage_replaces", old=old)
            if not form.errors:
                request.billing.call(ENTER_USAGE, body={"rows": rows})
                return request.redirect(address_of(sold.account), request.locale.text("usage_saved"))
    return _render(request, account)


@SCREEN.post("/subscriptions/usage/import", Role.BILLING)
def import_file(request: StaffRequest) -> Response:
    """Previews the uploaded file. Imports it once the person confirms, if the preview is still the same."""
    data, sent, text = request.read_sheet(), request.form.values, request.locale.text
    if data is None:
        return _render(request, problem=text("import_choose"))
    questions, separator = ColumnQuestions(sent, data), _SEPARATORS.get(sent.get("separator", ""))
    render = partial(_render, request, questions=questions)
    try:
        rows = preview_usage(data, request.billing, separator, questions.chosen, request.hidden_rows.answer)
    except HiddenRowsUndecided as error:
        request.hidden_rows.ask(error.lines)
        return render()
    except ColumnsUndecided as error:
        questions.undecided = error.examples
        return render()
    except TableUnreadable as error:
        return render(problem=text("import_unreadable"), reason=f"The file {error}")
    rounded = {(row.fee.subscription, row.fee.month): row.rounded_from for row in rows if row.fee}
    render = partial(render, ignored=rows.ignored_columns, rounded=rounded)
    if refused := [row for row in rows if row.problem]:
        unclear = next((row.problem.typed for row in refused if isinstance(row.problem, AmbiguousValue)), "")
        return render(problem=text("usage_refused", n=len(refused)), refused=refused, unclear=unclear)
    fees = sorted((row.fee for row in rows if row.fee), key=lambda fee: fee.outcome)
    seen = sha256(repr([dict(fee) for fee in fees]).encode()).hexdigest()
    if is_done := sent.get("seen") == seen:
        send_usage(rows, request.billing)
    request.customers.read_names(fee.account for fee in fees[:_SHOWN_MOST])
    problem = text("import_outdated") if "seen" in sent and not is_done else ""
    counts = Counter(fee.outcome for fee in fees)
    return render(problem=problem, fees=fees, counts=counts, seen=seen, is_done=is_done)


def _explain(locale: Locale, problem: str | UnreadableValue) -> str:
    if isinstance(problem, UnreadableValue):
        return describe_unreadable(problem, locale)
    return locale.text(f"usage_{problem}") if problem in USAGE_PROBLEMS else problem


def _render(request: StaffRequest, account: str = "", problem: str = "", **values: Any) -> Response:
    missing = [one for one in request.billing.call(LIST_MISSING_USAGE) if account in ("", one.account)]
    request.customers.read_names(one.account for one in missing[:_SHOWN_MOST])
    return request.render(
        "usage.html",
        account=account,
        problem=problem,
        sold=request.billing.read_all(LIST_SUBSCRIPTIONS, account=account) if account else [],
        missing=missing,
        most=_SHOWN_MOST,
        most_bytes=MAX_TABLE_BYTES,
        name_period=name_period,
        explain=partial(_explain, request.locale),
        **values,
    )
