"""Imports a former monitor's outages: checks the file, previews the resulting credits, and asks for
confirmation. The file stays in the browser, which sends it again each time."""

from __future__ import annotations

from functools import partial
from typing import Any, cast

from fastapi.responses import Response
from msgspec.structs import asdict

from garant.choices import Role
from garant.client import ServiceClient
from garant.errors import OperatorError
from services.console.screens.targets.screen import SCREEN
from services.console.staff.live_updates import LiveUpdates
from services.console.staff.request import RequestContext, StaffRequest
from shared.imports.outages.period import read_period_end, read_zone
from shared.imports.outages.problems import SHOWN_MOST, ImportRefused, Problem
from shared.imports.outages.run_import import ImportPlan, ImportPreview, preview_import, publish_import
from shared.imports.outages.table import Observations, read_outages
from shared.imports.outages.targets import read_known_targets
from shared.locales.durations import format_downtime_nowrap
from shared.locales.locale import Locale
from shared.pages.forms import describe_unreadable
from shared.runtime.background_tasks import BackgroundTask, BackgroundTasks
from shared.user_input.dates import DateOrder, read_moment
from shared.user_input.errors import UnreadableValue
from shared.user_input.sheets.hidden_rows import HiddenRowsUndecided
from shared.user_input.sheets.tables import MAX_TABLE_BYTES

_DATE_ORDERS: dict[str, DateOrder | None] = {"US": "month-first", "CA": None, "PH": None, "": None}
"""The date order in the countries that do not always put the day first. None means either order."""


class ImportTask(BackgroundTask):
    """A confirmed import. It runs in the background, so that it goes on when its page is closed. It has
    `total` corrections, of which `published` are sent. Billing will hold `credits` credits for staff."""

    def __init__(self, preview: ImportPreview) -> None:
        super().__init__()
        plan, self.credits = preview.plan, len(preview.credits.imported)
        self.total, self.published = len(plan.corrections), 0
        self.targets = len({each.target for each in plan.corrections})
        self.outages = sum(each.state == "down" for each in plan.corrections)


@SCREEN.get("/outages/import")
def begin_import(request: StaffRequest) -> Response:
    """Shows the import form: a file or typed outages, and the period that the monitor observed."""
    return _render(request)


@SCREEN.post("/outages/import", Role.OPERATIONS)
def import_outages(request: StaffRequest) -> Response:
    """Previews the import of outages, and starts it once the person has confirmed that preview."""
    form = request.form
    try:
        found = _read_observations(request)
    except HiddenRowsUndecided as error:
        request.hidden_rows.ask(error.lines)
        return _render(request)
    except ImportRefused as refusal:
        form.refuse("", "import_refused")
        problems = [_describe(problem, request.locale) for problem in refusal.problems[:SHOWN_MOST]]
        return _render(request, problems=problems, more=len(refusal.problems) - len(problems))
    if found is None:
        return _render(request)
    notes = [(_describe(note, request.locale)[1], note.incidents) for note in found.notes]
    # Duplicates are dropped: if the possible totals are equal, the page has nothing to ask.
    totals = [format_downtime_nowrap(ms) for ms in dict.fromkeys(found.downtime_ms or ())]
    render = partial(_render, request, notes=notes, totals=totals)
    if found.needs_answer:
        return render()
    try:
        preview = preview_import(request.status, request.billing, found.spans, request.now)
    except OperatorError as error:
        form.refuse("", "cost_unknown", why=str(error))
        return render()
    if form.values.get("confirmed") == preview.digest:
        publish = partial(_publish, preview.plan, request.status, request.request.app.state.live)
        _imports(request).request(preview.digest, partial(ImportTask, preview), publish, again=True)
        return request.redirect(f"/targets/outages/import/{preview.digest}")
    is_outdated = bool(form.values.get("confirmed"))
    return render(preview=preview, ignored=found.ignored_columns, is_outdated=is_outdated)


@SCREEN.get("/outages/import/{digest}")
def show_import(request: StaffRequest, digest: str) -> Response:
    """Shows the progress or the result of an outage import."""
    return request.render("import_progress.html", task=_imports(request).find(digest))


def _imports(request: RequestContext) -> BackgroundTasks[ImportTask]:
    return cast(BackgroundTasks[ImportTask], request.request.app.state.outage_imports)


def _publish(plan: ImportPlan, status: ServiceClient, live: LiveUpdates, task: ImportTask) -> None:
    def advance(corrections: int) -> None:
        task.published += corrections
        live.announce_from_thread("outage-imports")

    try:
        publish_import(status, plan, advance)
    finally:
        advance(0)  # updates are sent after a short delay, by when the task is done


def _read_observations(request: RequestContext) -> Observations | None:
    """Reads the outages from the form's file or text. Returns None on a form error. Raises ImportRefused."""
    form, data, zone = request.form, request.read_sheet(), None
    table = form.text("table", 100_000, required=False)
    lines = form.text("targets", 100_000, required=False).splitlines()
    if "\n" in table:  # the field begins with the line of the columns' names
        if data is not None:
            form.refuse("table", "import_not_both")
        data = table.encode()
    elif data is None and lines and not any(map(str.isdigit, table)):  # a line with digits may be an outage
        data = b"target,start,end"
    elif data is None:
        form.refuse("file", "import_none_given")
    try:
        zone = read_zone(typed) if (typed := form.text("zone", 100, required=False)) else None
    except UnreadableValue:
        form.refuse("zone", "import_zone_wrong", zone=request.zone)
    name, order = zone or request.zone, _DATE_ORDERS.get(request.profile.country, "day-first")
    start = form.read("observed_from", partial(read_moment, zone_name=name, order=order))
    end = form.read("observed_until", partial(read_period_end, zone=name, now=request.now, order=order))
    if start is not None and end is not None and not start < end <= request.now:
        form.refuse("observed_until", "ends_wrong")
    if form.errors or data is None or start is None or end is None:
        return None
    named = [line.strip() for line in lines if line.strip()]
    count_partial = {"yes": True, "no": False}.get(form.values.get("count_partial", ""))
    known = read_known_targets(request.status)
    return read_outages(data, (start, end), zone, named, known, count_partial, request.hidden_rows.answer)


def _describe(problem: Problem, locale: Locale) -> tuple[int, str]:
    """Returns a problem's line number in the file, and its translated message."""
    if problem.error is None:
        return problem.line, locale.text(f"problem_{problem.kind}", **asdict(problem))
    if problem.column == "state":
        return problem.line, locale.text("problem_state", typed=problem.error.typed)
    return problem.line, f"{problem.error.typed}: {describe_unreadable(problem.error, locale)}"


def _render(request: RequestContext, **found: Any) -> Response:
    nothing: dict[str, Any] = {
        "preview": None,
        "problems": [],
        "more": 0,
        "ignored": (),
        "notes": [],
        "totals": [],
        "is_outdated": False,
    }
    return request.render("import_outages.html", most_bytes=MAX_TABLE_BYTES, **(nothing | found))
