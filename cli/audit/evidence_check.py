"""`garant evidence check`: a customer's own check of signed files. It uses no service and no setting."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import click
from msgspec import Raw

from cli.audit.late_facts import HEADING, describe_late_facts
from cli.audit.replay import late_facts_of_file
from cli.terminal.output import one_line, print_json
from garant.client.status.explanations import ExcludedDowntime
from garant.client.status.late_facts import LateFact
from garant.errors import OperatorError
from garant.events.codec import encode
from garant.money import Amount, format_amount
from services.audit.evidence.comparison import compare_files, describe_figure, find_revised
from services.audit.evidence.other_versions import explain_by_versions
from services.audit.evidence.signed_files import SignedFile, read_signed_file
from services.audit.figures.excluded_downtime import find_excluded
from services.audit.figures.format_values import describe_excluded, format_local_time
from services.sla.projections.measures.availability import SubscriptionView
from shared.calendar import tzdata_version
from shared.security.signatures import BadSignature, read_public_keys
from shared.user_input.text_files import TextUnreadable, decode_text


@click.command()
@click.argument("file")
@click.option(
    "--key",
    "key_files",
    metavar="KEY",
    required=True,
    multiple=True,
    help="A PEM file with the vendor's public keys. Repeatable.",
)
@click.option(
    "--since",
    metavar="EARLIER",
    multiple=True,
    help="An earlier evidence file, statement (PDF) or signed list. Repeatable.",
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
def check(file: str, key_files: Sequence[str], since: Sequence[str], as_json: bool) -> None:
    """Check that signed evidence is intact, offline.

    Checks the signatures, and that FILE still has everything in EARLIER, unchanged. Then lists exclusions and
    late records, and the credit that they took away. Without --since, FILE may also be a statement (PDF) or
    the signed list attached to a statement. Exit status 1 if a signature is bad or missing, or something is
    gone or changed; 2 if the files cannot be read or compared, for example if other versions of Garant or
    tzdata may explain a difference.
    """
    keys, files, changes, doubts = [], {}, {}, {}
    for name in key_files:
        with _exit_on_error(name, as_json):
            keys += read_public_keys(" ".join(decode_text(Path(name).read_bytes()).split()))
    for name in (file, *since):
        with _exit_on_error(name, as_json):
            files[name] = read_signed_file(Path(name).read_bytes(), keys)
            if name in since:
                found = compare_files(files[name], files[file])
                changes[name] = [one.text for one in found]
                doubts[name] = explain_by_versions(files[name], files[file], found) if found else None
    if files[file].lines and (version := files[file].figures.tzdata) not in (None, tzdata_version()):
        advice = f"Its figures may differ here; to get the vendor's, run `pip install tzdata=={version}`."
        click.echo(one_line(f"warning: {file} was made with tzdata {version}. {advice}"), err=True)
    late = late_facts_of_file(map(encode, files[file].lines))
    new = {name: _new_since(files[name], late) for name in changes}
    is_rewritten = any(found and not doubts[name] for name, found in changes.items())
    is_intact = False if is_rewritten else None if any(doubts.values()) else True
    if as_json:
        report = {"intact": is_intact} | _as_json(file, files[file], late)
        earlier = [
            _as_json(name, files[name], new[name])
            | {"changes": changes[name], "revised": find_revised(files[name], files[file])}
            | {"undecided": doubts[name]}
            for name in changes
        ]
        click.echo(encode(report | {"exclusions": [*_exclusions(files[file])], "since": earlier}))
    else:
        for line in _describe(files, file, changes, doubts, late, new):
            click.echo(one_line(line))
    raise SystemExit(0 if is_intact else 1 if is_rewritten else 2)


@contextmanager
def _exit_on_error(name: str, as_json: bool) -> Iterator[None]:
    try:
        yield
    except (OperatorError, TextUnreadable, OSError) as error:
        message, is_bad = getattr(error, "strerror", str(error)), isinstance(error, BadSignature)
        if as_json:
            print_json({"intact": False if is_bad else None, "file": name, "error": message})
        click.echo(one_line(f"error: {name}: {message}"), err=True)
        raise SystemExit(1 if is_bad else 2) from None


def _new_since(earlier: SignedFile, late: Sequence[LateFact]) -> list[LateFact]:
    """Returns the late facts that were recorded after the `earlier` file was made. Facts from the file's last
    millisecond count as new unless the file has their events, which a signed list never does."""
    new = [one for one in late if one.recorded_at >= earlier.figures.through]
    known = late_facts_of_file(map(encode, earlier.lines)) if new else []
    return [one for one in new if one not in known]


def _exclusions(file: SignedFile) -> Iterator[ExcludedDowntime]:
    if history := file.history:
        for one in history.subscriptions.values():
            yield from find_excluded(SubscriptionView(one, history.targets, history.terms))


def _cost(late: Sequence[LateFact], sign: int = 1) -> dict[str, Amount]:
    """Sums, by currency, the credit that late facts took away, or with `sign=-1` what they added."""
    sums = Counter[str]()
    # Skip late starts of subscriptions: their credits are not a gain that offsets a loss.
    for one in (one for one in late if one.kind != "start"):
        sums[one.currency] += max(sign * (one.credit_before - one.credit_after), 0)
    return {currency: Amount(total) for currency, total in sums.items()}


def _as_json(name: str, file: SignedFile, late: Sequence[LateFact]) -> dict[str, object]:
    signed = {"file": name, "key": file.key, "figures": Raw(file.figures.model_dump_json())}
    return signed | {"late_facts": late, "credit_taken": _cost(late), "credit_added": _cost(late, -1)}


def _describe(
    files: dict[str, SignedFile],
    file: str,
    changes: dict[str, list[str]],
    doubts: dict[str, str | None],
    late: list[LateFact],
    new: dict[str, list[LateFact]],
) -> Iterator[str]:
    figures = files[file].figures
    for name, one in files.items():
        what = f"the list of {one.figures.month}" if one.figures.month else "the history"
        through = format_local_time(one.figures.through, figures.zone)
        yield f"{name}: good signature (key {one.key[:16]}) on {what} for {figures.account}, as of {through}."
    if figures.month:  # a statement's pages are not signed, so show what is
        for figure in figures.outages + figures.verdicts + figures.credits:
            yield "  " + ": ".join(describe_figure(figure, figures.zone))
        return
    yield ""
    for name, found in changes.items():
        if doubts[name]:
            yield f"This differs from {name}, and other versions may be the cause. {doubts[name]}"
        elif found:
            yield f"History was REWRITTEN since {name}:"
        elif found := find_revised(files[name], files[file]):
            yield f"The history of {name} is intact, but later entries have changed its results:"
        else:
            yield f"Nothing of {name} is gone or changed."
        yield from (f"  {change}" for change in found)
    if any(changes.values()):
        yield "Keep these files, and ask your vendor to explain."
    elif not changes:
        yield "To see whether anything was erased, add --since with an earlier file or statement."
    if lines := [f"  {x}" for its in _exclusions(files[file]) for x in describe_excluded(its, figures.zone)]:
        yield from ("", "Excluded downtime:", *lines)
    yield from _describe_late(HEADING, late, figures.zone)
    for name, facts in new.items() if late else ():
        if facts == late:
            yield from ("", f"All of that is new since {name}.")
        else:
            yield from _describe_late(f"Of that, new since {name}", facts, figures.zone)


def _describe_late(heading: str, late: Sequence[LateFact], zone: str) -> Iterator[str]:
    yield from ("", f"{heading}:" if late else f"{heading}: nothing.")
    yield from (f"  {line}" for line in describe_late_facts(late, zone))
    for currency, taken in _cost(late).items():
        added = format_amount(_cost(late, -1)[currency])
        yield f"  Total: {currency} {format_amount(taken)} of credit taken away, {currency} {added} added."
