"""`garant terms`: publishes a new version of the terms of service, and shows what became of each."""

from __future__ import annotations

from collections.abc import Callable
from datetime import date, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import click

from cli.commands.options import json_option
from cli.commands.output import print_fields, print_json, print_rows
from shared.api_client import BILLING, STATUS, SUPPORT
from shared.errors import OperatorError

if TYPE_CHECKING:
    from shared.events import TermsPublished
    from shared.terms_drafts.holiday_lines import Holiday

Value = TypeVar("Value")

app = click.Group(help="Write and publish terms of service.")


@app.command("template")
@click.option("--yaml", "as_yaml", is_flag=True, help="Print YAML with comments instead of JSON.")
@click.option(
    "--effective-on", metavar="DATE", help="The first day. Default: the first of the month after next."
)
@click.option(
    "--holidays", metavar="REGION", help="List the public holidays of CH-ZH, Zürich, DE-BY, France..."
)
@click.option(
    "--years", metavar="YEARS", help="Of the holidays, like 2027-2030. Default: until two years ahead."
)
def print_template(
    as_yaml: bool = False,
    effective_on: str | None = None,
    holidays: str | None = None,
    years: str | None = None,
) -> None:
    """Print the built-in terms as a file to start from.

    Only the first terms that you publish may begin in the past. For such a date the template has `major:
    false`, so that no customer is emailed about terms that they already have.
    """
    from msgspec.structs import replace

    from shared.calendar import add_months, month_of
    from shared.events import TermsPublished
    from shared.terms import BUILT_IN
    from shared.terms_drafts.holiday_lines import date_and_hours
    from shared.terms_drafts.preview import request_body
    from shared.terms_drafts.template import format_yaml
    from shared.terms_drafts.values import read_day

    if years and not holidays:
        raise click.UsageError("--years needs --holidays.")
    # The first terms may begin in the past, where they would change closed months: nobody gets that unasked.
    first_day = add_months(month_of(_today()), 2)
    if effective_on:
        first_day = _read_option("--effective-on", read_day, effective_on)
    found = _list_holidays(holidays, years, first_day) if holidays else []
    support = replace(BUILT_IN.support, holidays=tuple(holiday for holiday, _ in found))
    try:
        draft = TermsPublished(
            str(first_day), first_day, first_day > _today(), replace(BUILT_IN, support=support)
        )
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="--effective-on") from None
    if as_yaml:
        click.echo(format_yaml(draft, {date_and_hours(holiday)[0]: name for holiday, name in found}))
    else:
        print_json(request_body(draft))


def _list_holidays(typed: str, typed_years: str | None, first_day: date) -> list[tuple[Holiday, str]]:
    """Also says, on standard error, which region and years it has understood."""
    from shared.terms import BUILT_IN
    from shared.terms_drafts import public_holidays

    region = _read_option("--holidays", public_holidays.read_region, typed)
    years = public_holidays.default_years(first_day, _today())
    if typed_years:
        years = _read_option("--years", public_holidays.read_years, typed_years)
    found = public_holidays.list_public_holidays(region, years, BUILT_IN.support.week)
    click.echo(f"{len(found)} holidays of {region.name('en')}, {years[0]} to {years[-1]}.", err=True)
    if not region.subdivision and (parts := public_holidays.list_subdivisions(region.country)):
        click.echo(f"Its regions may have more: name one, like {region.code}-{next(iter(parts))}.", err=True)
    return found


def _read_option(option: str, read: Callable[[str], Value], typed: str) -> Value:
    try:
        return read(typed)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=option) from None


def _today() -> date:
    from shared.calendar import zone
    from shared.terms import BUILT_IN

    return datetime.now(zone(BUILT_IN.zone)).date()


@app.command("publish")
@click.argument("file", type=click.Path(path_type=Path))
@click.option(
    "--dry-run", is_flag=True, help="Show what would change and who would be emailed; publish nothing."
)
def publish_terms(file: Path, dry_run: bool = False) -> None:
    """Publish terms from a file like that of `garant terms template`.

    The file is JSON or YAML. Old and new terms are shown side by side, on standard error unless it is a dry
    run. If `major` is true, every customer with an active subscription gets an email. `garant what-if` shows
    before what the terms would have changed.
    """
    from cli.commands.terms_preview import format_preview
    from shared.terms_drafts.preview import check_terms, preview_terms, request_body

    try:
        draft = read_terms(file)
        check_terms(draft, STATUS)
        preview = preview_terms(draft, _today(), STATUS, BILLING, SUPPORT)
    except OperatorError as error:
        error.args = (f"{error}\nNothing was published.",)
        raise
    click.echo(f"{format_preview(draft, preview)}\n", err=not dry_run)
    if dry_run:
        click.echo("This was a dry run. Nothing was published.")
        return
    published = STATUS.post("/terms", request_body(draft))
    print_fields({field: published.get(field) for field in ("version", "effective_on", "state", "verdict")})
    if published["state"] == "rejected":
        raise OperatorError(
            f"These terms were {_describe_verdict(published)}. Correct the file, and publish it again under "
            "another version."
        )
    if published.get("verdict") == "not judged yet":
        click.echo("They count once the SLA service has accepted them: see `garant terms list`.")


@app.command("list")
@json_option
def list_terms(as_json: bool) -> None:
    """List the versions of the terms, with the journal's verdict."""
    columns = ("version", "effective_on", "state", "verdict")
    print_rows(STATUS.get("/terms", rejected=True), columns, as_json, verdict=_describe_verdict)


def _describe_verdict(terms: dict[str, Any]) -> str:
    verdict = str(terms.get("verdict", ""))
    if verdict == "partly rejected":
        verdict += f" (in partitions {', '.join(map(str, terms['rejected_in']))})"
    return f"{verdict}, because {terms['reason']}" if terms.get("reason") else verdict


def read_terms(file: Path, **defaults: object) -> TermsPublished:
    """Reads a file like that of `garant terms template`, in JSON or YAML. `defaults` are for fields that it
    leaves out. Raises ConfigurationInvalid, which names the line of each mistake."""
    from shared.terms_drafts.terms_file import read_terms_file

    return read_terms_file(file, **defaults)
