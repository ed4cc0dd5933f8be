"""The entry point of `garant`, which lists every command. Run `garant --help` to see them."""

from __future__ import annotations

import errno
import sys
from copy import copy
from typing import NoReturn

import click

from cli.lazy_group import LazyGroup
from cli.terminal.options import default_author
from garant.client.author import escape_author, set_author
from garant.errors import OperatorError
from shared.runtime.checkout import link_docs
from shared.runtime.settings_file import SettingsFileInvalid, load_settings_file

_WITHOUT_AUTHOR = ("up", "run", "trial", "demo")
"""Commands that set no author. They start services or simulations, whose work must not be recorded in the
name of the person who started them."""


def _take_author(_context: object, _option: object, by: str | None) -> None:
    if by is not None:
        if not (by.isprintable() and 0 < len(by.strip()) <= 200):
            raise click.BadParameter("give a staff ID of 1 to 200 printable characters", param_hint="--by")
        set_author(escape_author(by.strip()))


@click.pass_context
def _name_author(context: click.Context, /, by: str | None) -> None:
    if context.invoked_subcommand not in _WITHOUT_AUTHOR:
        _take_author(context, None, default_author() if by is None else by)
        context.call_on_close(lambda: set_author(None))


def _accepting_author(original: click.Command) -> click.Command:
    """Returns a copy of the command that accepts `--by`. Some commands have a `--by` option of their own, so
    people expect it on every command."""
    command = copy(original)
    if isinstance(command, click.Group):
        command.commands = {name: _accepting_author(one) for name, one in command.commands.items()}
    elif all("--by" not in one.opts for one in command.params):
        option = click.Option(["--by"], hidden=True, expose_value=False, callback=_take_author)
        command.params = [*command.params, option]
    return command


class _Garant(LazyGroup):
    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        name, command, rest = super().resolve_command(ctx, args)
        return name, _accepting_author(command) if command and name not in _WITHOUT_AUTHOR else command, rest


app = _Garant(
    {
        "On this machine": {
            "up": ("cli.local.up:up", "Run everything here, until Ctrl-C."),
            "down": ("cli.commands.down:down", "Stop what `garant up` runs here."),
            "ps": ("cli.commands.ps:ps", "Show what `garant up` runs here."),
            "demo": ("cli.local.demo.command:app", "Simulate outages and tickets in the demo."),
            "server": ("cli.server.command:server", "Write the files that run Garant on this server."),
            "run": ("cli.run:app", "Run one service."),
            "trial": ("cli.local.trial:app", "Run the servers of a trial in a cluster."),
        },
        "Billing": {
            "subscription": ("cli.commands.subscription:app", "Start, change and end subscriptions."),
            "usage": ("cli.commands.usage:app", "Enter and list usage fees."),
            "credit": ("cli.commands.credit:app", "View, release and settle credits."),
            "invoice": ("cli.commands.invoice:app", "View, issue and void invoices."),
            "customer": ("cli.commands.customer:app", "Manage customers' billing details."),
            "statement": ("cli.commands.statement:statement", "Write a customer's monthly statement."),
            "seller": ("cli.commands.seller:app", "Set and see who sends the invoices."),
        },
        "Support": {
            "ticket": ("cli.commands.ticket:app", "View and reply to tickets; log time."),
            "contact": ("cli.commands.contact:app", "Manage the contacts of your customers."),
            "staff": ("cli.commands.staff:app", "Invite and remove staff; print sign-in links."),
            "email": ("cli.commands.email:app", "View received emails; review the quarantine."),
            "outbox": ("cli.commands.outbox:app", "View and resend sent emails."),
        },
        "Status page": {
            "incident": ("cli.commands.incident:app", "Post incidents on the status page."),
            "maintenance": ("cli.commands.maintenance:app", "Schedule, change and cancel maintenance."),
            "subscriber": ("cli.commands.subscriber:app", "List, remove, export and import subscribers."),
            "webhook": ("cli.commands.webhook:app", "Post announcements and alerts to other systems."),
        },
        "Promises": {
            "target": ("cli.commands.target:app", "See targets; announce maintenance, correct downtime."),
            "location": ("cli.commands.location:app", "Add agents elsewhere, and your other monitors."),
            "report": ("cli.commands.report:report", "Report uptime, credits and responses."),
            "budget": ("cli.commands.budget:budget", "Show the downtime left, and what a breach would cost."),
            "alert": ("cli.commands.alert:app", "See the alerts that staff were sent."),
            "outage": ("cli.outages.command:app", "Import history from a former monitor."),
            "terms": ("cli.commands.terms:app", "Write and publish terms of service."),
            "rejection": ("cli.commands.rejection:app", "View and resolve rejected or unreadable events."),
            "publish": ("cli.publish:publish", "Publish events from a file."),
        },
        "Audit": {
            "activity": ("cli.commands.activity:activity", "List who changed what."),
            "events": ("cli.audit.events:events", "List the history of a customer, target or ticket."),
            "explain": ("cli.audit.explain:explain", "Explain a credit, or why there is none."),
            "evidence": ("cli.audit.evidence:evidence", "Write a customer's own history as a replay file."),
            "replay": ("cli.audit.replay:replay", "Replay a history and print the resulting events."),
            "verify": ("cli.audit.verify:verify", "Compare topics and ledger with a replay."),
            "journal": (
                "cli.audit.journal:app",
                "Add skipped events to the journal, or replace its checkpoints.",
            ),
            "what-if": ("cli.audit.what_if:what_if", "Show what other terms would have changed."),
        },
        "Platform": {
            "backup": ("cli.backup.command:backup", "Back up everything to a folder or S3."),
            "restore": ("cli.backup.command:restore", "Restore a backup into a new installation."),
            "settings": ("cli.commands.settings:app", "Set your company's names, look and region."),
            "archive": ("cli.archive.command:archive", "Archive the whole history; restore Kafka."),
            "platform": ("cli.platform.commands:app", "Prepare and check an installation."),
        },
    },
    name="garant",
    callback=_name_author,
    help="Garant keeps the promises of a software vendor's SLA page.",
    context_settings={"help_option_names": ["-h", "--help"]},
)
click.option("--by", metavar="ID", help="Staff ID to record as the author of changes. Default: your login.")(
    app
)
click.version_option(package_name="garant", message="%(version)s")(app)


def _load_settings() -> None:
    """Loads garant.env. Nobody watches a scheduled backup, so a mistake that stops one alerts the staff."""
    try:
        load_settings_file()
    except SettingsFileInvalid as error:
        if sys.argv[1:] == ["backup", "--scheduled"]:
            from cli.backup.command import report_failure  # it is slow to import

            report_failure(error, is_lasting=True)
        raise


def run() -> None:
    """Runs the command line. An error that an operator can mend ends it with a message and exit status 1."""
    try:
        _load_settings()
        app(prog_name="garant")
    except OperatorError as error:
        _exit_with(str(error))
    except OSError as error:
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            _exit_with(f"the disk is full ({error}); free up space and try again")
        if error.filename is None:
            raise
        _exit_with(
            f"{error.filename}: {error.strerror}. Check that it exists and that this user may use it, or "
            "choose another one. Garant's own files are in GARANT_HOME."
        )


def _exit_with(message: str) -> NoReturn:
    print(f"error: {link_docs(message)}", file=sys.stderr)  # noqa: T201
    raise SystemExit(1)
