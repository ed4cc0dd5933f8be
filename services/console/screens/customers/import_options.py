"""Reads the answers in the import form, and lists the values and names to ask the person about."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple, get_args

from msgspec import DecodeError, json

from garant.choices import TERM_MONTHS
from garant.events import MAX_TARGETS
from services.console.screens.customers.subscriptions import name_deployments
from services.console.screens.customers.target_picker import TargetPicker
from services.console.staff.request import RequestContext
from shared.imports.customers.columns import CHOICE_COLUMNS, FIELDS, Confirmation
from shared.imports.customers.mapping import SheetColumns, resembles_subscription
from shared.imports.customers.report import Report
from shared.imports.customers.run_import import ImportChoices
from shared.imports.customers.sheet import Sheet, SheetOptions
from shared.pages.forms import name_choices
from shared.terms.plan_names import fetch_plans
from shared.user_input.dates import DateOrder
from shared.user_input.numbers import read_currency
from shared.user_input.sheets.amounts import Separator

DATE_ORDERS: tuple[DateOrder, ...] = ("month-first", "day-first")
_SEPARATORS: tuple[Separator, ...] = ("thousands", "decimal")
_OF_ONE_FILE = ("confirm-", "conflict-", "renamed-", "targets_from", "price_from_start")
_MOST_VALUES = 100
"""The most values to ask about at once, because a form may have only 1,000 fields."""


class ValueQuestion(NamedTuple):
    """A question about what the value `typed` means in the column `field`. `meant` is None until answered."""

    field: str
    typed: str
    meant: str | None
    choices: list[tuple[str, str]]

    @property
    def picker_name(self) -> str:
        """The form field of this question's picker. It uses the value, as question numbers can change."""
        return f"meant-{self.typed.encode().hex()}"


def encode_guesses(columns: SheetColumns, options: SheetOptions, asked: Iterable[str]) -> str:
    """Returns the guessed field of each header, for the form to send back. A column that was chosen or is
    `asked` about has "?", so that its answer counts as a choice even if it confirms the guess."""
    guesses = columns.list_fields({})
    return json.encode(guesses | dict.fromkeys(guesses.keys() & {*options.columns, *asked}, "?")).decode()


def choose_options(request: RequestContext, columns: SheetColumns, remembered: SheetOptions) -> SheetOptions:
    """Returns the remembered options with the form's changes applied. Column choices are matched by the
    headers and guesses that the form showed and sends back, because the file may have changed since."""
    sent, guessed = request.form.values, columns.list_fields({})
    try:
        shown = json.decode(sent.get("guessed", ""), type=dict[str, str])
    except DecodeError:
        shown = guessed if "column-1" in sent else {}
    chosen = {header: name for header, name in remembered.columns.items() if header not in shown}
    for number, (header, guess) in enumerate(shown.items(), 1):
        name = sent.get(f"column-{number}", "")
        is_choice = name != guess or (not name and resembles_subscription(header))
        if is_choice and header in guessed and name in ("", *FIELDS):
            chosen[header] = name
    values = {field: dict(meant) for field, meant in remembered.values.items()}
    for number in range(1, _MOST_VALUES + 1):
        field, _, typed = sent.get(f"typed-{number}", "").partition(":")
        picked = ""
        if field == "targets":
            name = ValueQuestion(field, typed, None, []).picker_name
            ids = request.pickers["targets"].read(name)
            picked = "" if name in request.form.errors else ", ".join(ids)
        # An answer begins with "=", since an empty value is a valid answer: the base terms, or no target.
        if field in CHOICE_COLUMNS and (answer := picked or sent.get(f"value-{number}")):
            values.setdefault(field, {})[typed] = answer.removeprefix("=")
        elif field in values:
            values[field].pop(typed, None)
    price_per, order = (
        sent.get("price_per", remembered.price_per),
        sent.get("date_order", remembered.date_order),
    )
    return SheetOptions(
        remembered.zone,
        chosen,
        price_per if price_per in ("seat", "subscription") else "",
        {field: meant for field, meant in values.items() if meant},
        next((one for one in DATE_ORDERS if one == order), None),
        next((one for one in _SEPARATORS if one == sent.get("separator", remembered.separator)), None),
        remembered.country,
        remembered.currency,
    )


def drop_answers_of_other_file(request: RequestContext, digest: str) -> None:
    """Removes the answers that a person gave for another file than the one with this `digest`. The form stays
    on the page when a new file is chosen, and "yes, these are new customers" must not cover that file too."""
    if (sent := request.form.values).get("answers_of", digest) != digest:
        request.form.values = {name: one for name, one in sent.items() if not name.startswith(_OF_ONE_FILE)}


def read_choices(request: RequestContext, picker: TargetPicker) -> ImportChoices:
    """Reads the form's answers that apply to all rows."""
    form, sent = request.form, request.form.values
    if "all_targets" in sent:
        form.values = {**sent, "picked": " ".join(picker.probed), "targets": ""}
    if len(targets := picker.read()) > MAX_TARGETS:
        form.refuse("targets", "import_too_many_targets", most=MAX_TARGETS)
    answers = ((sent.get(f"name-{n}", ""), sent.get(f"renamed-{n}")) for n in range(1, _MOST_VALUES + 1))
    first_targets = sent.get("targets_from", "")
    return ImportChoices(
        default_targets=[] if "targets" in form.errors else targets,
        targets_from_start=first_targets == "start",
        price_from_start="price_from_start" in sent,
        default_currency=form.read("currency", read_currency, required=False),
        targets_from=str(request.today.replace(day=1)) if first_targets == "month" else None,
        confirmed=[one for one in get_args(Confirmation) if f"confirm-{one}" in sent],
        renamed={name: account for name, account in answers if account},
        on_conflict={
            name.removeprefix("conflict-"): answer
            for name, answer in sent.items()
            if name.startswith("conflict-") and answer in ("sheet", "garant")
        },
    )


def ask_about_names(report: Report, choices: ImportChoices) -> dict[str, list[str]]:
    """Returns the accounts to offer for each name that may be a renamed customer, or was said to be one."""
    asked = (one.values for one in report.questions if one.code == "renamed_or_new")
    names = {name: [account] for name, account in choices.renamed.items()}
    names |= {one["name"]: one["ids"].split() for one in asked}
    return dict(list(names.items())[:_MOST_VALUES])


def ask_about_values(
    request: RequestContext, sheet: Sheet, options: SheetOptions, report: Report, picker: TargetPicker
) -> list[ValueQuestion]:
    """Returns a question for each value in the sheet that was not understood or already has a mapping."""
    found = report.questions + [one for row in report.rows for one in row.problems]
    unknown = {(one.column, one.values.get("typed") or one.values.get("target")) for one in found}
    asked = [
        (field, typed)
        for field in CHOICE_COLUMNS
        for typed in sheet.typed[field]
        if typed in options.values.get(field, ())
        or any((field, part) in unknown for part in (typed, " ".join(typed.split()), *typed.split()))
    ][:_MOST_VALUES]
    if not asked:
        return []
    text = request.locale.text
    choices = {
        "plan": [("", text("plan_none")), *((one, one) for one in fetch_plans(request.billing))],
        "term": name_choices(request.locale, "term", tuple(TERM_MONTHS)),
        "deployment": name_deployments(request),
        "status": name_choices(request.locale, "import_status", ("active", "cancelled", "draft")),
        "targets": list(picker.probed.items()),
    }
    return [
        ValueQuestion(field, typed, options.values.get(field, {}).get(typed), choices[field])
        for field, typed in asked
    ]
