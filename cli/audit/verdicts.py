"""The part of `garant explain` that says why a month or a ticket has earned a credit, or why not."""

import sys
import textwrap
from contextlib import suppress
from typing import Any

import click

from cli.terminal.output import one_line, print_json
from garant.client import BILLING, STATUS, ServiceAway
from garant.client.billing.credits import LIST_CREDITS, CreditResponse
from garant.client.status.verdicts import GET_VERDICTS, Verdicts
from garant.client.tokens import TokenMissing
from garant.errors import OperatorError
from garant.time import parse_instant
from shared.figures.month_wording import name_period
from shared.figures.names import Names
from shared.figures.verdict_wording import list_credits, word_verdicts

_WIDTH = 100
_REPLAY_TIMEOUT_S = 600
_BILLING_TIMEOUT_S = 5


def read_verdicts(name: str, period: str | None, kind: Any, as_of: str | None, full_replay: bool) -> Verdicts:
    """Reads the verdicts from the status service, or from Kafka if that service cannot be asked. A
    `full_replay` uses neither the service nor the checkpoints. Raises OperatorError."""
    with suppress(ServiceAway, TokenMissing):
        timeout_s = _REPLAY_TIMEOUT_S if as_of else None
        if not full_replay:
            return STATUS.call(GET_VERDICTS, name, period=period, kind=kind, as_of=as_of, timeout_s=timeout_s)
    from cli.audit.own_replica import open_replica
    from services.audit.verdicts import account_verdicts
    from shared.clock import wall_clock

    now = parse_instant(as_of) if as_of else wall_clock()
    with open_replica(now if as_of or full_replay else None) as replica:
        found = account_verdicts.read_verdicts(replica, account_verdicts.Question(name, period, kind), now)
    return GET_VERDICTS.read(found.model_dump(mode="json"))


def print_verdicts(found: Verdicts, is_past: bool, as_json: bool) -> None:
    """Prints the verdicts. Billing knows only the present, so it is not asked about one that `is_past`."""
    if as_json:
        return print_json(found)
    names, booked = Names("en", found.zone, severities=found.severity_names), dict[str, CreditResponse]()
    if (list_credits(found) or found.withdrawn_credits) and not is_past:
        try:
            billing = BILLING._replace(timeout_s=_BILLING_TIMEOUT_S)
            booked = {one.credit: one for one in billing.read_all(LIST_CREDITS, account=found.account)}
        except OperatorError:
            click.echo("warning: billing could not be asked about invoices, holds and claims.", err=True)
    summary, sections = word_verdicts(found, names, booked, sys.maxsize)
    ends = dict.fromkeys(found.months[:1] + found.months[-1:])
    about = [f"Account {found.account}", " to ".join(name_period(one, names.locale) for one in ends)]
    about += [f"as of {names.time(found.as_of)}"] * is_past
    _print(f"{', '.join(filter(None, about))}: {summary}", bold=True)
    _print(f"Times are in {found.zone}.")
    for heading, findings in sections:
        click.echo()
        _print(heading, bold=True, fg="cyan")
        for finding in findings:
            _print(finding.title, 2, bold=True)
            for line in (*finding.lines, *(f"Details: garant explain {one}" for one in finding.credits)):
                _print(line, 4 if finding.title else 2)


def _print(text: str, indent: int = 0, *, bold: bool = False, fg: str | None = None) -> None:
    for line in textwrap.wrap(text, _WIDTH - indent, break_long_words=False, break_on_hyphens=False):
        click.secho(" " * indent + one_line(line), bold=bold, fg=fg)
