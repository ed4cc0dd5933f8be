"""`garant terms`: publishes a new version of the terms of service, and shows the state of each version."""

from __future__ import annotations

from contextlib import suppress
from datetime import date, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.terminal.options import json_option, read_option
from cli.terminal.output import is_interactive, note_encoding, one_line, print_fields, print_json, print_table
from garant.client import BILLING, STATUS, SUPPORT, RequestRefused, ServiceAway
from garant.client.status.terms import CHECK_TERMS, LIST_TERMS, PUBLISH_TERMS, TermsResponse
from garant.client.tokens import TokenMissing
from garant.errors import OperatorError
from shared.profile.reader import KnownProfile

if TYPE_CHECKING:
    from garant.events import TermsPublished
    from garant.terms import Terms
    from shared.user_input.holiday_lines import Holiday


_PLACES = {"effective_on": ("effective_on",), "zone": ("terms", "zone"), "plans": ("terms", "plans")}
"""The path within a terms file of each field that only the status service can validate."""

app = click.Group(help="Write and publish terms of service.")


_YEARS_OPTION = click.option(
    "--years", metavar="YEARS", help="Of the holidays, like 2027-2030. Default: until two years ahead."
)


@app.command("template")
@click.argument("shape", required=False, default="built-in")
@click.option("--yaml", "as_yaml", is_flag=True, help="Print YAML with comments instead of JSON.")
@click.option(
    "--zone", metavar="ZONE", help="Like America/New_York. Default: that of your terms, or of your settings."
)
@click.option(
    "--effective-on", metavar="DATE", help="The first day. Default: the first of the month after next."
)
@click.option(
    "--holidays", metavar="REGION", help="List the public holidays of CH-ZH, Zürich, DE-BY, France..."
)
@_YEARS_OPTION
def print_template(
    as_yaml: bool = False,
    effective_on: str | None = None,
    holidays: str | None = None,
    years: str | None = None,
    shape: str = "built-in",
    zone: str | None = None,
) -> None:
    """Print terms of a usual SHAPE as a file to start from.

    \b
    built-in   the default: a day's fee for each started day of downtime, and support hours
    simple     99.9 % a month, and 10 % or 25 % of the fee, credited without a claim
    tiers      the usual SaaS page: a percentage of the fee by uptime, a claim and a cap
    plans      like tiers, with support and two plans: starter (no uptime promise), enterprise (24/7 support)
    quarterly  ten times the fee for a quarter's downtime, and a limit on maintenance

    Only the first terms that you publish may begin in the past. For such a date the template has `major:
    false`, so that no customer is emailed about terms that they already have.
    """
    from shared.calendar import add_months, month_of
    from shared.terms.drafts.shapes import SHAPES, shape_terms, with_holidays
    from shared.terms.drafts.zones import read_zone
    from shared.terms.zone import ask_working_zone
    from shared.user_input.holiday_lines import date_and_hours
    from shared.user_input.terms_values import read_day
    from shared.user_input.words import read_choice

    if years and not holidays:
        raise click.UsageError("--years needs --holidays.")
    shape = read_option("SHAPE", lambda typed: read_choice(typed, dict.fromkeys(SHAPES, ())), shape)
    zone = read_option("--zone", read_zone, zone) if zone else ask_working_zone()
    terms = shape_terms(shape, zone, KnownProfile(SUPPORT.call).read().currency)
    if holidays and terms.support is None:
        raise click.UsageError(f"--holidays are for support hours, which the shape {shape} has none of.")
    # Default to a future date: first terms that begin in the past would change closed months.
    first_day = add_months(month_of(_today(terms.zone)), 2)
    if effective_on:
        first_day = read_option("--effective-on", read_day, effective_on)
    found = _list_holidays(holidays, years, first_day) if holidays else []
    draft = _dated_draft(with_holidays(terms, tuple(holiday for holiday, _ in found)), first_day)
    _print_draft(
        draft, as_yaml, {date_and_hours(holiday)[0]: name for holiday, name in found}, is_template=True
    )


@app.command("show")
@click.argument("version", required=False)
@click.option("--effective-on", metavar="DATE", help="Print them as a new version with this first day.")
@click.option("--json", "as_json", is_flag=True, help="Print JSON instead of YAML with comments.")
def show_terms(version: str | None, effective_on: str | None, as_json: bool) -> None:
    """Print the terms in force, or a VERSION, as a file to edit."""
    import msgspec

    from garant.events import terms_event
    from garant.terms import Terms
    from shared.user_input.terms_values import read_day

    first_day = read_option("--effective-on", read_day, effective_on) if effective_on else None
    versions = sorted(STATUS.call(LIST_TERMS, rejected=True), key=lambda one: one.state == "rejected")
    wanted = (
        one for one in versions if (one.state == "in force" if version is None else one.version == version)
    )
    if (found := next(wanted, None)) is None:
        raise OperatorError(
            f"No terms have the version {version!r}; `garant terms list` shows those that exist."
        )
    terms = msgspec.convert(found.terms, Terms)
    if found.effective_on is None:  # a copy of the built-in terms gets the vendor's time zone
        terms = msgspec.structs.replace(terms, zone=KnownProfile(SUPPORT.call).read().zone or terms.zone)
    if first_day is None:
        draft = terms_event(
            found.version, found.first_day, found.major, terms, found.built_in_applied is not False
        )
        draft = msgspec.structs.replace(draft, only_affected=found.only_affected)
    else:
        draft = _dated_draft(terms, first_day)
    _print_draft(draft, not as_json, {})


@app.command("holidays")
@click.argument("region")
@_YEARS_OPTION
def print_holidays(region: str, years: str | None) -> None:
    """Print the public holidays of a REGION, to paste into terms.

    REGION is like CH-ZH, Zürich, DE-BY or France. On a half day, support runs from 08:00 until the holiday.
    """
    from garant.terms import BUILT_IN
    from shared.user_input.holiday_lines import format_holiday

    for holiday, name in _list_holidays(region, years, _today(BUILT_IN.zone), "REGION"):
        click.echo(f"      - {format_holiday(holiday, name)}")


def _dated_draft(terms: Terms, first_day: date) -> TermsPublished:
    from garant.events import terms_event

    try:
        return terms_event(str(first_day), first_day, first_day > _today(terms.zone), terms)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--effective-on") from None


def _print_draft(
    draft: TermsPublished, as_yaml: bool, holiday_names: dict[date, str], is_template: bool = False
) -> None:
    from shared.terms.drafts.template import file_fields, format_yaml

    if as_yaml:
        click.echo(format_yaml(draft, holiday_names, KnownProfile(SUPPORT.call).read().currency))
    else:
        print_json(file_fields(draft, with_shorthand=is_template))


def _list_holidays(
    typed: str, typed_years: str | None, first_day: date, option: str = "--holidays"
) -> list[tuple[Holiday, str]]:
    """Returns a region's public holidays with their names. Prints the region and years on standard error."""
    from garant.terms import BUILT_IN, BUILT_IN_SUPPORT
    from shared.terms.drafts import public_holidays

    home = KnownProfile(SUPPORT.call).read().country or "CH"
    region = read_option(option, lambda text: public_holidays.read_region(text, home), typed)
    years = public_holidays.default_years(first_day, _today(BUILT_IN.zone))
    if typed_years:
        years = read_option("--years", public_holidays.read_years, typed_years)
    found = public_holidays.list_public_holidays(region, years, BUILT_IN_SUPPORT.week)
    click.echo(f"{len(found)} holidays of {region.name('en')}, {years[0]} to {years[-1]}.", err=True)
    if not region.subdivision and (parts := public_holidays.list_subdivisions(region.country)):
        click.echo(f"Its regions may have more: name one, like {region.code}-{next(iter(parts))}.", err=True)
    return found


def _today(zone_name: str) -> date:
    from shared.calendar import zone

    return datetime.now(zone(zone_name)).date()


@app.command("check")
@click.argument("files", metavar="FILE...", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option("--strict", is_flag=True, help="Exit with 1 on warnings, too.")
@click.option(
    "--accept", multiple=True, metavar="NAME", help="Let the warning [NAME] pass --strict; may be repeated."
)
def check_files(files: tuple[Path, ...], strict: bool, accept: tuple[str, ...] = ()) -> None:
    """Check files of terms, without any running service.

    It names the line of each mistake and warning, lists the sentences that Garant adds to your SLA page, and
    exits with 1 if there is a mistake. Only `garant terms publish --dry-run` can compare the terms with those
    that are published, and with your subscriptions.
    """
    from cli.commands.terms_preview import format_added_sentences, list_warnings
    from shared.terms.drafts.terms_file import read_terms_document
    from shared.terms.drafts.traps import find_date_traps, find_traps

    _check_warning_names(accept)
    failed, to_accept = 0, set[str]()
    for file in files:
        try:
            draft, document = read_terms_document(file)
            note_encoding(file)
        except OperatorError as error:
            click.echo(error, err=True)
            failed += 1
            continue
        traps = find_traps(draft.terms) + find_date_traps(draft.terms, draft.effective_on, None)
        warnings = [*list_warnings(traps, document)]
        click.echo(f"{format_added_sentences(draft)}\n")
        for name, line in warnings:
            click.echo(f"accepted {line}" if name in accept else line)
        unaccepted = [name for name, _ in warnings if name not in accept]
        accepted = f" Accepted: {count}." if (count := len(warnings) - len(unaccepted)) else ""
        click.echo(f"{file}: valid. Warnings: {len(unaccepted) or 'none'}.{accepted}")
        if strict and unaccepted:
            failed += 1
            to_accept.update(unaccepted)
    if failed:
        options = " ".join(f"--accept {name}" for name in sorted(to_accept))
        advice = f"\nIf you intend what the warnings describe, add: {options}" if options else ""
        raise OperatorError(f"{failed} of {len(files)} files did not pass the check.{advice}")


def _check_warning_names(names: tuple[str, ...]) -> None:
    from shared.terms.drafts.findings import WARNING_NAMES
    from shared.user_input.words import nearest

    for name in names:
        if name not in WARNING_NAMES:
            close = nearest(name, WARNING_NAMES)
            advice = f"did you mean {close}?" if close else "each warning ends with its name in brackets"
            raise click.BadParameter(f"no warning is named {name!r}; {advice}", param_hint="--accept")


@app.command("publish")
@click.argument("file", type=click.Path(path_type=Path))
@click.option(
    "--dry-run", is_flag=True, help="Show what would change and who would be emailed; publish nothing."
)
@click.option(
    "--built-in-applied",
    type=click.BOOL,
    metavar="yes|no",
    help="For your first terms: did the built-in ones apply before? Needed only if a subscription "
    "starts before your terms, and you have not kept the built-in ones. A terminal asks.",
)
@click.option(
    "--if-changed",
    is_flag=True,
    help="Succeed without publishing if the same content is already published for that date. Other "
    "content under the same version is still refused.",
)
def publish_terms(
    file: Path, dry_run: bool = False, built_in_applied: bool | None = None, if_changed: bool = False
) -> None:
    """Publish terms from a file like that of `garant terms template`.

    The file is JSON or YAML. Old and new terms are shown side by side, with warnings of likely mistakes. This
    goes to standard error, except in a dry run. If `major` is true, every customer with an active
    subscription gets an email; with `only_affected: true`, only those for whom something changes. Run `garant
    what-if` first to see what the terms would have changed.
    """
    from msgspec.structs import replace

    from cli.commands.terms_preview import format_preview
    from shared.terms.drafts.preview import preview_terms, request_body
    from shared.terms.drafts.terms_file import read_terms_document

    try:
        draft, document = read_terms_document(file)
        note_encoding(file)
        if built_in_applied is None and any(
            key.value == "built_in_applied" for key, _ in document.root.value
        ):
            built_in_applied = draft.built_in_applied
        states_built_in = built_in_applied is not None
        body = request_body(draft) | {"built_in_applied": built_in_applied}
        if states_built_in:
            draft = replace(draft, built_in_applied=built_in_applied)
        try:
            _check_answered(body, may_ask=is_interactive() and not dry_run)
        except RequestRefused as refusal:
            if if_changed and _report_unchanged(draft, states_built_in):
                return
            for field in refusal.fields.keys() & _PLACES.keys():
                document.refuse(_PLACES[field], refusal.fields[field], missing=True)
            document.check()
            raise
        if if_changed and _report_unchanged(draft, states_built_in):
            return
        if not states_built_in and not any(one.effective_on for one in STATUS.call(LIST_TERMS)):
            answer = body["built_in_applied"]
            draft = replace(draft, built_in_applied=_keeps_built_in_terms() if answer is None else answer)
            if is_interactive() and not dry_run:
                _ask_about_targets(draft.terms)
        preview = preview_terms(draft, _today(draft.terms.zone), STATUS, BILLING, SUPPORT)
    except OperatorError as error:
        is_away = isinstance(error, ServiceAway | TokenMissing)
        advice = " `garant terms check` needs no running service." if is_away else ""
        error.args = (f"{error}\nNothing was published.{advice}",)
        raise
    click.echo(f"{format_preview(draft, preview, document)}\n", err=not dry_run)
    if dry_run:
        click.echo("This was a dry run. Nothing was published.")
        return
    try:
        _print_published(STATUS.call(PUBLISH_TERMS, body=body))
    except RequestRefused:
        # Unlike the check above, publishing waits until the service has read an earlier run's event.
        if not (if_changed and _report_unchanged(draft, states_built_in)):
            raise


def _report_unchanged(draft: TermsPublished, states_built_in: bool) -> bool:
    """Whether the same terms as in `draft` are already published. If so, prints the published version."""
    from cli.commands.terms_comparison import find_repeated

    repeated = find_repeated(draft, STATUS.call(LIST_TERMS, rejected=True), states_built_in)
    if repeated is not None:
        click.echo(f"unchanged: {one_line(repeated.version)}")
        _print_published(repeated)
    return repeated is not None


def _print_published(published: TermsResponse) -> None:
    """Prints a version and whether the SLA service accepted it. Raises OperatorError if it was rejected."""
    print_fields(
        {
            "version": published.version,
            "effective_on": published.effective_on,
            "state": published.state,
            "verdict": published.verdict,
        }
    )
    if published.state == "rejected":
        raise OperatorError(
            f"These terms were {_describe_verdict(published)}. Correct the file, and publish it again under "
            "another version."
        )
    if published.verdict == "not judged yet":
        click.echo("They count once the SLA service has accepted them: see `garant terms list`.")


def _check_answered(body: dict[str, Any], *, may_ask: bool) -> None:
    """Lets the status service check the terms in `body`. If it needs to know whether the built-in terms
    applied, asks the user and adds the answer to `body`. Raises OperatorError if nobody can be asked."""
    try:
        STATUS.call(CHECK_TERMS, body=body)
    except RequestRefused as refusal:
        if body["built_in_applied"] is not None or "built_in_applied" not in refusal.fields:
            raise
        problem = (
            f"Subscriptions start before {body['effective_on']}, and Garant's built-in terms cover that "
            "time: see `garant terms show`."
        )
        if not may_ask:
            raise OperatorError(
                f"{problem}\nAdd `--built-in-applied yes` if you promised those terms to your customers, or "
                "else `--built-in-applied no`. The answer is final."
            ) from None
        click.echo(problem)
        question = "Did you promise those terms to your customers? The answer is final"
        body["built_in_applied"] = click.confirm(question, default=None)
        STATUS.call(CHECK_TERMS, body=body)


def _keeps_built_in_terms() -> bool:
    """Whether somebody has chosen the built-in terms, or False if support cannot be asked. This is only for
    the preview: the status service asks support itself."""
    from garant.client.support.setup import GET_SETUP

    with suppress(RequestRefused, TokenMissing):
        return SUPPORT.call(GET_SETUP).keeps_built_in_terms
    return False


def _ask_about_targets(terms: Terms) -> None:
    """If the terms add up the outages of several targets (the default), asks the user to confirm that. A "no"
    raises OperatorError: the user must put `targets: worst` in the file, so later versions inherit it."""
    question = "If a subscription has several targets, do their outages add up in your contract?"
    if terms.uptime and terms.uptime.targets == "together" and not click.confirm(question, default=True):
        raise OperatorError("To judge each alone, write `targets: worst` under `uptime`, and `outage: null`.")


@app.command("keep")
def keep_terms() -> None:
    """Choose the built-in terms as your promise.

    Until you do, their credits are held and their quota warnings wait. Read them first with `garant terms
    show`. You can still publish your own terms later, also for the past.
    """
    from garant.client.billing.subscriptions import GET_REGION
    from garant.client.support.setup import KEEP_TERMS

    SUPPORT.call(KEEP_TERMS)
    with suppress(RequestRefused, TokenMissing):  # billing copies the choice now, or when it starts
        BILLING.call(GET_REGION)
    click.echo("You keep the built-in terms. Garant pays their credits and sends their quota warnings.")


@app.command("list")
@json_option
def list_terms(as_json: bool) -> None:
    """List the versions of the terms, and whether each was accepted."""
    print_table(
        STATUS.call(LIST_TERMS, rejected=True),
        as_json,
        version=lambda one: one.version,
        effective_on=lambda one: one.effective_on,
        state=lambda one: one.state,
        verdict=_describe_verdict,
    )


def _describe_verdict(terms: TermsResponse) -> str:
    verdict: str = terms.verdict
    if verdict == "partly rejected":
        verdict += f" (in partitions {', '.join(map(str, terms.rejected_in))})"
    return f"{verdict}, because {terms.reason}" if terms.reason else verdict


def read_terms(file: Path, **defaults: object) -> TermsPublished:
    """Reads a file like that of `garant terms template`, in JSON or YAML. `defaults` are for fields that it
    leaves out. Raises ConfigurationInvalid, which names the line of each mistake."""
    from shared.terms.drafts.terms_file import read_terms_file

    return read_terms_file(file, **defaults)
