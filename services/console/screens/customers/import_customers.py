"""Imports customers from a spreadsheet. It shows a preview first, and then imports exactly what it showed.

The file stays in the browser, which sends it again with the confirmation.
"""

from __future__ import annotations

import csv
import io
from contextlib import suppress
from functools import partial
from hashlib import sha256
from typing import Any

import structlog
from fastapi.responses import Response
from msgspec import structs

from garant.choices import Role
from garant.client import RequestRefused, ServiceAway
from garant.client.billing.imports import PUT_COLUMN_MAPPING
from garant.client.billing.seller import GET_CURRENCIES
from garant.errors import OperatorError
from services.console.screens.customers.import_conflicts import describe_conflicts
from services.console.screens.customers.import_options import (
    ask_about_names,
    ask_about_values,
    choose_options,
    drop_answers_of_other_file,
    encode_guesses,
    read_choices,
)
from services.console.screens.customers.import_report import (
    describe_report,
    describe_with_credits,
    explain_finding,
    name_column,
)
from services.console.screens.customers.screen import SCREEN
from services.console.screens.customers.target_picker import TargetPicker
from services.console.staff.progress_response import Progress, respond_with_progress
from services.console.staff.request import RequestContext, StaffRequest
from shared.imports.customers.columns import COLUMNS, DATE_COLUMNS, FIELDS, PLAN_COLUMN
from shared.imports.customers.mapping import ColumnsUnclear, SheetColumns
from shared.imports.customers.remembered import fetch_options
from shared.imports.customers.run_import import PreviewOutdated, Services, apply_import, preview_import
from shared.imports.customers.sheet import read_mapped_sheet
from shared.imports.customers.targets import has_targets
from shared.terms.plan_names import sells_plans
from shared.user_input.errors import TableUnreadable
from shared.user_input.sheets.hidden_rows import HiddenRowsUndecided
from shared.user_input.sheets.tables import MAX_TABLE_BYTES

log = structlog.get_logger()

_REGION = ("zone", "country", "currency")
_ABOUT_COLUMNS = ("unread_figures", "guessed_change")


@SCREEN.get("/subscriptions/import")
def show(request: StaffRequest) -> Response:
    """Shows the form for uploading a spreadsheet of customers."""
    return _render(request)


@SCREEN.get("/subscriptions/import/template")
def download_template(request: StaffRequest) -> Response:
    """Downloads an empty CSV file with every column. It has no example row, which somebody might import."""
    text, columns = io.StringIO(), COLUMNS
    with suppress(ServiceAway):
        columns = COLUMNS | (PLAN_COLUMN if sells_plans(request.billing) else {})
    csv.writer(text, delimiter=";").writerow([*columns, "product"])
    headers = {"Content-Disposition": 'attachment; filename="customers.csv"'}
    # Excel reads and saves UTF-8 only with a byte order mark.
    return Response(text.getvalue().encode("utf-8-sig"), media_type="text/csv", headers=headers)


@SCREEN.post("/subscriptions/import", Role.BILLING)
def import_file(request: StaffRequest) -> Response:
    """Previews the uploaded file. Imports it once the person confirms, if the preview is still the same."""
    data = request.read_sheet()
    if data is None:
        return _render(request, problem=request.locale.text("import_choose"))
    return respond_with_progress(request.console.imports, partial(_answer, request, data))


def _answer(request: RequestContext, data: bytes, progress: Progress) -> Response:
    text, reason = request.locale.text, ""
    try:
        return _preview_or_apply(request, data, progress)
    except HiddenRowsUndecided as error:
        request.hidden_rows.ask(error.lines)
        return _render(request)
    except TableUnreadable as error:
        return _render(request, problem=text("import_unreadable"), reason=f"The file {error}")
    except ServiceAway as error:
        problem = text("error_away", detail=request.name_services([error.service]))
    except (RequestRefused, OperatorError) as error:
        problem, reason = text("error_refused"), str(error)
    except Exception as error:  # the response has begun, so the usual error page cannot be sent any more
        log.error("console.import.failed", error=type(error).__name__, exc_info=error)
        problem = text("error_failed")
    advice = text("import_interrupted" if "seen" in request.form.values else "import_again")
    return _render(request, problem=f"{problem}. {advice}", reason=reason)


def _preview_or_apply(request: RequestContext, data: bytes, progress: Progress) -> Response:
    checks = partial(sells_plans, request.billing), partial(has_targets, request.status)
    columns = SheetColumns(data, *checks, request.hidden_rows.answer)
    remembered = fetch_options(request.billing, columns.samples)
    options = choose_options(request, columns, remembered)
    mapped = columns.list_fields(options.columns)
    said = {name: one for name, one in structs.asdict(options).items() if one and name not in _REGION}
    is_remembered = options == remembered and bool(said)
    picker = TargetPicker(request)
    drop_answers_of_other_file(request, answers_of := sha256(data).hexdigest())
    choices = read_choices(request, picker)
    render = partial(
        _render,
        request,
        mapped=mapped,
        answers_of=answers_of,
        encode_guesses=partial(encode_guesses, columns, options),
        samples=columns.samples,
        is_remembered=is_remembered,
    )

    def remember() -> None:
        if options != remembered:
            body = {"headers": list(mapped), "columns": {}} | said
            request.billing.call(PUT_COLUMN_MAPPING, body=body)

    try:
        sheet = read_mapped_sheet(
            columns, structs.replace(options, currency=choices.default_currency or options.currency)
        )
    except ColumnsUnclear as error:
        return render(problem=explain_finding(request.locale, error.problem))
    services = Services(request.billing, request.support, request.status)
    doubts = {(one.code, one.column) for row in sheet.rows for one in (*row.problems, *row.warnings)}
    has_seats = ("price_per", "price") in doubts or (options.price_per and "quantity" in mapped.values())
    if options.date_order or any(("ambiguous", name) in doubts for name in DATE_COLUMNS):
        render = partial(render, date_order=options.date_order or "")
    unclear = [one.values["typed"] for one in sheet.warnings if one.code == "which_separator"]
    if unclear or options.separator:
        typed = unclear[0] if unclear else request.form.values.get("amount", "8,000 / 8.000")
        render = partial(render, separator=options.separator or "", unclear_amount=typed)
    render = partial(render, price_per=options.price_per if has_seats else None)
    cells = {row.line: {one: row.values.get(one) or "" for one in ("name", "product")} for row in sheet.rows}
    file_digest = sha256(data + repr((mapped, options, choices)).encode()).hexdigest()
    seen_file, _, seen_report = request.form.values.get("seen", "").partition(" ")
    if seen_file == file_digest and seen_report and not request.form.errors:
        try:
            report = apply_import(sheet, services, seen=seen_report, progress=progress, choices=choices)
        except PreviewOutdated:
            pass  # nothing was applied; the person gets the preview as it is now
        else:
            for subject in ("subscriptions", "contacts", "invoices"):
                request.announce(subject)
            remember()
            # The preview has already shown the credits.
            report.warnings = [one for one in report.warnings if one.code != "credits_may_follow"]
            return _render(request, **describe_report(request, report), cells=cells)
    report = preview_import(sheet, services, progress=progress, choices=choices)
    for row in report.rows:  # billing has no names yet for new customers, and their IDs say nothing
        for change in (one for one in row.changes if one.column == "name" and not one.before):
            request.customers.note_name(row.account, change.after)
    asked = {one.code: one for one in report.questions}
    if set(report.counts) == {"unchanged"} and not asked:  # there is nothing to confirm
        remember()
    if "which_currency" in asked or "currency" in request.form.values:
        render = partial(render, currency=request.billing.call(GET_CURRENCIES).currency or "")
    return render(
        **(describe_report if asked else describe_with_credits)(request, report),
        asked=asked,
        asked_columns={one.values["header"]: one for one in report.questions if one.code in _ABOUT_COLUMNS},
        asked_names=ask_about_names(report, choices),
        **describe_conflicts(report, choices.on_conflict),
        seen=f"{file_digest} {report.digest}",
        is_outdated=bool(seen_file),
        cells=cells,
        picker=picker,
        choices=choices,
        questions=ask_about_values(request, sheet, options, report, picker),
        warned_of={one.code for one in report.warnings},
    )


def _render(request: RequestContext, **values: Any) -> Response:
    values["name_column"] = partial(name_column, request.locale)
    return request.render("import.html", most_bytes=MAX_TABLE_BYTES, fields=FIELDS, **values)
