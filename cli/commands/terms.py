"""`garant terms`: publishes a new version of the terms of service, and shows what became of each."""

from __future__ import annotations

import json
import re
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.commands.options import json_option
from cli.commands.output import print_fields, print_json, print_rows
from shared.api_client import STATUS
from shared.errors import OperatorError

if TYPE_CHECKING:
    from shared.events import TermsPublished

app = click.Group(help="Write and publish terms of service.")


@app.command("template")
def print_template() -> None:
    """Print the built-in terms as a file to start from."""
    from shared.calendar import add_months, month_of
    from shared.codec import encode
    from shared.terms import BUILT_IN

    # The first terms may begin in the past, where they would change closed months: nobody gets that unasked.
    effective_on = str(add_months(month_of(date.today()), 2))  # noqa: DTZ011 - a day does not matter
    terms = json.loads(encode(BUILT_IN))
    print_json({"version": effective_on, "effective_on": effective_on, "major": True, "terms": terms})


@app.command("publish")
@click.argument("file", type=click.Path(path_type=Path))
def publish_terms(file: Path) -> None:
    """Publish terms from a file like that of `garant terms template`.

    The file is JSON or YAML. If `major` is true, every customer with an active subscription gets an email.
    `garant what-if` shows before what the terms would have changed.
    """
    from shared.codec import encode
    from shared.yaml_files import ConfigurationInvalid

    try:
        terms = json.loads(encode(read_terms(file)))
    except ConfigurationInvalid as error:
        raise OperatorError(f"{error}\nNothing was published.") from None
    published = STATUS.post("/terms", {name: value for name, value in terms.items() if name != "type"})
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
    leaves out. Raises ConfigurationInvalid, which names the line of the mistake."""
    from shared.codec import Undecodable, decode_event
    from shared.yaml_files import ConfigurationInvalid, find_line, format_path, parse_mapping, read_file

    text = read_file(file).replace("\t", " ")  # JSON may be indented with tabs, YAML may not
    written = parse_mapping(text, str(file), "version, effective_on, major and terms")
    event = {**defaults, **written.data, "type": "TermsPublished"}
    try:
        terms = decode_event(json.dumps(event, default=str).encode())
    except Undecodable as error:
        reason, _, place = str(error).partition(" - at `$.")
        steps = [int(step) if step.isdigit() else step for step in re.findall(r"[^].[`]+", place)]
        line, path = find_line(written.root, steps)
        if reason == "Expected `str`, got `int`":
            reason += '; write times in quotes, like "17:00"'
        where = f"{format_path(path)}: " if path else ""
        raise ConfigurationInvalid([f"{file}:{line}: {where}{reason}"]) from None
    return terms  # type: ignore[return-value]
