"""`garant explain`: explains a credit, or why a month or a ticket has earned none."""

import time
from typing import get_args

import click

from cli.audit.verdicts import print_verdicts, read_verdicts
from cli.format1.locations import archive_option
from cli.terminal.options import as_of_option
from cli.terminal.typed_values import PERIOD
from garant.errors import OperatorError
from garant.events import CreditCause
from garant.events.billing import GOODWILL
from garant.time import SECOND, parse_instant
from shared.terms.credit_periods import split_credit_id


@click.command()
@click.argument("name", metavar="ID")
@click.argument("month", type=PERIOD, required=False)
@click.option(
    "--kind",
    type=click.Choice(["account", "subscription", "ticket"]),
    help="What ID names, if several customers use it.",
)
@as_of_option
@archive_option(help="Read a credit's probe results that Kafka has deleted from this archive.")
@click.option(
    "--full-replay", is_flag=True, help="Replay the journal from its beginning, not from a checkpoint."
)
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
def explain(
    name: str,
    month: str | None,
    kind: str | None,
    as_of: str | None,
    archive: str | None,
    as_json: bool,
    full_replay: bool,
) -> None:
    """Explain a credit, or why there is none.

    \b
      garant explain A-1 2026-10          an account's or a subscription's month
      garant explain T-7                  a ticket
      garant explain S-1/uptime/2026-10   a credit, with its proof

    A month's explanation has its uptime, each outage and whether it counted, and each ticket's deadline.
    MONTH may also be a quarter like 2026-Q4, or a year. Without it, the last two months are explained.

    For a credit, the exit status is 1 if it was not granted, or if a replay of the journal leads to another
    one.
    """
    then = None if as_of is None else parse_instant(as_of)
    if then is not None and then > time.time() * SECOND:
        raise click.BadParameter("it must be a time that has passed", param_hint="--as-of")
    subscription, cause, subject = split_credit_id(name)
    if kind or cause not in (*get_args(CreditCause), GOODWILL):
        if archive:
            raise click.UsageError("--archive has probe results for a credit's id, like S-1/uptime/2026-10.")
        return print_verdicts(read_verdicts(name, month, kind, as_of, full_replay), then is not None, as_json)
    if month:
        raise click.UsageError("A credit's id has its period already. Leave out MONTH.")
    # Only a credit's proof needs a Kafka client, which is slow to load.
    from cli.audit.explain_credit import explain_credit
    from services.sla.checkpoints.credit_revisions import UnknownCredit

    try:
        explain_credit(name, archive, as_json, full_replay, then)
    except UnknownCredit as unknown:
        try:
            if cause == "response":
                found = read_verdicts(subject, None, "ticket", as_of, full_replay)
            else:
                found = read_verdicts(subscription, subject, "subscription", as_of, full_replay)
        except OperatorError:
            raise unknown from None  # its message suggests similar ids
        when = "was granted" if then is None else "had been granted by then"
        click.echo(f"No credit with the id {name} {when}. This is what Garant knows:", err=True)
        print_verdicts(found, then is not None, as_json)
        raise SystemExit(1) from None
