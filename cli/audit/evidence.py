"""`garant evidence`: writes one account's own history as a replay file, for the customer to keep."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from cli.audit.credit_totals import describe_credits
from cli.audit.evidence_check import check
from cli.audit.open_journal import open_journal
from cli.commands import signing_keys
from cli.format1.locations import archive_option
from garant.client import STATUS, RequestRefused
from garant.client.status.evidence import GET_EVIDENCE, wait_for_evidence
from garant.client.tokens import TokenMissing
from garant.events.codec import decode_credit, encode
from garant.time import Instant, format_instant
from services.audit.evidence.replay_file import Evidence, make_evidence
from shared.locales.plurals import plural
from shared.runtime import logs


class _AccountOrCommand(click.Group):
    """A command group whose first argument is an account or a subcommand. If an account has the same name as
    a subcommand, --output decides: with that option, the argument is the account."""

    allow_extra_args, allow_interspersed_args = False, True

    def make_context(
        self, info_name: str | None, args: list[str], parent: click.Context | None = None, **extra: Any
    ) -> click.Context:
        if args and args[0] in self.commands and "--output" not in (one.partition("=")[0] for one in args):
            return click.Group(commands=self.commands).make_context(info_name, args, parent, **extra)
        return super().make_context(info_name, args, parent, **extra)


@click.group(cls=_AccountOrCommand, invoke_without_command=True, subcommand_metavar="| COMMAND [ARGS]...")
@click.argument("account")
@click.option(
    "--output",
    required=True,
    metavar="FILE",
    type=click.Path(dir_okay=False, allow_dash=True),
    help="Write to this file; - is standard output.",
)
@archive_option(help="Read the journal in this archive instead of Kafka. The file is then unsigned.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object instead of text.")
def evidence(account: str, output: str, archive: str | None, as_json: bool) -> None:
    """Write a customer's own history as a replay file.

    With only this file, `garant replay FILE --credits` gives the total of each credit of ACCOUNT. The file
    has no data of other customers or of staff. It is replayed before it is written, and the exit status is 1
    if the result differs from the journal's.

    The status service builds and signs the file. Without that service, it is built from Kafka, unsigned.
    """
    logs.configure()
    signed = _fetch_signed(account, archive)
    made = signed or make_evidence(open_journal(archive), account)
    if output == "-":
        click.echo(made.content, nl=False)
    else:
        Path(output).write_bytes(made.content)
    lines = made.content.count(b"\n")
    if as_json:
        credits = [
            {"credit": one.credit, "total": one.total, "currency": one.currency} for one in made.credits
        ]
        summary = {"account": account, "file": output, "lines": lines, "through": made.through}
        text = encode(
            summary | {"credits": credits, "targets": made.targets, "signed": bool(signed)}
        ).decode()
    else:
        text = "\n".join(
            [
                f"Wrote {lines:,} events of {account} up to {format_instant(made.through)} to {output}.",
                "It is signed. The public key is on your status page." if signed else "It is not signed.",
                f"Checked: it gives the same results as the journal, with {len(made.credits) or 'no'} "
                f"{plural(len(made.credits), 'credit')}.",
                *describe_credits(made.credits),
                *(f"In the file, {target} is called {name}." for target, name in made.targets.items()),
            ]
        )
    click.echo(text, err=output == "-")


def _fetch_signed(account: str, archive: str | None) -> Evidence | None:
    """Fetches signed evidence. Warns and returns None on failure. Evidence from an `archive` is never signed,
    so that case warns and returns None too."""
    why = "Leave out --archive to ask it."
    if archive is None:
        try:
            signed = wait_for_evidence(STATUS, GET_EVIDENCE, account)
            credits = tuple(decode_credit(one.encode()) for one in signed.credits)
            return Evidence(signed.content.encode(), Instant(signed.through), credits, signed.targets)
        except (RequestRefused, TokenMissing) as error:
            why = str(error)
    click.echo(f"warning: the file will be unsigned, as only the status service can sign. {why}", err=True)
    return None


evidence.add_command(check)
evidence.add_command(signing_keys.app)
