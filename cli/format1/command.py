"""`garant platform upgrade`: its options, and what it prints."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import click
from aiokafka.errors import KafkaError
from kafka.errors import KafkaError as BlockingKafkaError

from cli.format1.agent_folders import convert_agent_folder
from cli.format1.brokers import is_kafka_named
from cli.format1.homes import is_old_home
from cli.format1.old_backup import OldBackup
from cli.format1.old_topics import NotConverted
from cli.format1.upgrade import Outcome, Plan
from cli.format1.upgrade import upgrade as run_upgrade
from cli.terminal.options import json_option
from cli.terminal.output import print_json, print_rows
from garant.home import home_folder
from shared.runtime.checkout import link_docs
from shared.settings import KafkaSettings

_SUCCESSORS = {"billing": "billing", "support": "support", "notify": "support", "status": "status"}
"""The new database into which each old service's database is converted."""
_FOLDER = click.Path(file_okay=False, path_type=Path)
_OLD_FOLDER = click.Path(exists=True, file_okay=False, path_type=Path)


def _database_option(service: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    return click.option(
        f"--to-{service}-database",
        service,
        metavar="URL",
        envvar=f"GARANT_UPGRADE_{service.upper()}_DATABASE_URL",
        show_envvar=True,
        help=f"An empty database for {service}; by default SQLite in the new home.",
    )


@click.command()
@click.option("--to-home", type=_FOLDER, help="The new GARANT_HOME; by default the old one's name and -2.")
@click.option(
    "--to-prefix", metavar="PREFIX", help="The new GARANT_KAFKA_PREFIX; by default the old one and v2-."
)
@_database_option("billing")
@_database_option("support")
@_database_option("status")
@click.option(
    "--to-archive", metavar="LOCATION", help="Where the history is archived; by default in the new home."
)
@click.option("--backup", type=_OLD_FOLDER, help="Read the topics from this backup instead of Kafka.")
@click.option("--cut", metavar="NAME", help="With --backup: this cut instead of the newest.")
@click.option(
    "--without", multiple=True, type=click.Choice(list(_SUCCESSORS)), help="A service that you never ran."
)
@click.option(
    "--agent-folder",
    type=(_OLD_FOLDER, _FOLDER),
    metavar="OLD NEW",
    help="Convert only the folder of an agent on this machine: GARANT_HOME/probe/LOCATION.",
)
@json_option
def upgrade(
    to_home: Path | None,
    to_prefix: str | None,
    to_archive: str | None,
    backup: Path | None,
    cut: str | None,
    without: tuple[str, ...],
    agent_folder: tuple[Path, Path] | None,
    as_json: bool,
    **new_databases: str | None,
) -> None:
    """Convert an installation of format 1.

    Stop the old services, and run this command with their settings. Topics, databases and agents' folders are
    copied to a new installation; the old data stays as it is. If the command is interrupted, run it again.
    """
    if agent_folder is not None:
        count = convert_agent_folder(*agent_folder)
        if as_json:
            print_json({"results": count})
        else:
            click.echo(f"{agent_folder[1]} is ready: {count:,} results wait for Kafka.")
        return
    if cut is not None and backup is None:
        raise click.UsageError("--cut needs --backup.")
    home = home_folder().resolve()
    if backup is None and not is_kafka_named() and not is_old_home(home):
        raise NotConverted(
            f"{home} holds no installation of format 1, and later ones need no conversion. If yours is "
            "elsewhere, set GARANT_HOME or GARANT_KAFKA_BOOTSTRAP as its services had them."
        )
    new_home = (to_home or Path(f"{home}-2")).resolve()
    if new_home == home or is_old_home(new_home):
        raise click.UsageError("--to-home must be a new folder: the old data stays as it is.")
    databases = {name: _find_database(name, home) for name in _SUCCESSORS if name not in without}
    plan = Plan(
        home,
        databases,
        None if backup is None else OldBackup(backup, cut),
        new_home,
        _choose_databases(databases, new_databases, new_home),
        _choose_prefix(to_prefix, shares_broker=backup is None and is_kafka_named()),
        to_archive or str(new_home / "archive"),
    )
    try:
        outcome = run_upgrade(plan, lambda text: click.echo(text, err=True))
    except (KafkaError, BlockingKafkaError) as error:
        raise NotConverted(
            f"Kafka refused a request, or did not answer ({error}). Run this again, as a super user."
        ) from error
    _print_outcome(plan, outcome, as_json)


def _setting(service: str) -> str:
    return f"GARANT_{service.upper()}_DATABASE_URL"


def _find_database(service: str, home: Path) -> str:
    """Returns the URL of an old service's database. Raises NotConverted if there is none, because an
    overlooked database would cause its emails and invoices to be sent again."""
    file = home / f"{service}.db"
    if url := os.environ.get(_setting(service)):
        return url
    if not file.is_file():
        raise NotConverted(
            f"There is no {file}. Set {_setting(service)} or GARANT_HOME as the old {service} service had "
            f"it. If you never ran that service, add --without {service}."
        )
    return f"sqlite:///{file}"


def _choose_databases(old: Mapping[str, str], given: Mapping[str, str | None], home: Path) -> dict[str, str]:
    for service, url in old.items():
        successor = _SUCCESSORS[service]
        if not url.startswith("sqlite") and not given[successor]:
            raise NotConverted(
                f"The old {service} database is on a server. Create an empty one for {successor}, and put "
                f"its URL in GARANT_UPGRADE_{successor.upper()}_DATABASE_URL."
            )
    return {name: given[name] or f"sqlite:///{home / name}.db" for name in sorted(given)}


def _choose_prefix(given: str | None, *, shares_broker: bool) -> str:
    old = KafkaSettings().prefix
    if given is None:
        return f"{old}v2-" if shares_broker else old
    if not re.fullmatch(r"[\w.-]{0,200}", given, re.ASCII):
        raise click.UsageError("--to-prefix may have letters, digits, dots, dashes and underscores.")
    if shares_broker and given == old:
        raise click.UsageError("--to-prefix must differ from GARANT_KAFKA_PREFIX: the old topics stay.")
    return given


def _list_settings(plan: Plan, outcome: Outcome) -> dict[str, str]:
    """Returns the new services' environment variables, except server URLs, which may contain passwords."""
    settings = {"GARANT_HOME": str(plan.new_home)}
    if is_kafka_named() or plan.new_prefix != KafkaSettings().prefix:
        settings |= {"GARANT_KAFKA_PREFIX": plan.new_prefix, **outcome.partitions}
    for service, url in plan.new_databases.items():
        is_default = url == f"sqlite:///{plan.new_home / service}.db" and not os.environ.get(
            _setting(service)
        )
        if url.startswith("sqlite") and not is_default:
            settings[_setting(service)] = url
    return settings


def _print_outcome(plan: Plan, outcome: Outcome, as_json: bool) -> None:
    rows = [{"what": one.what, "before": one.before, "after": one.after} for one in outcome.totals]
    settings = _list_settings(plan, outcome)
    if as_json:
        print_json(
            {"totals": rows, "in_use": outcome.is_in_use, "settings": settings, "archive": plan.archive}
        )
    else:
        print_rows(rows, ("what", "before", "after"))
    if not outcome.agrees:
        differing = ", ".join(one.what for one in outcome.totals if one.before != one.after)
        raise NotConverted(
            f"These totals differ: {differing}. Do not start the new installation. If an old service has run "
            "since the first attempt, stop it, delete the new home and databases, and run this again."
        )
    lines = [
        "\nThe installation was converted before and has run since, so its totals may have changed."
        if outcome.is_in_use
        else "\nEverything is there, with the same totals. Nothing is emailed or paid again.",
        "Digests begin anew: only the old version confirms an earlier one, on the old data.",
        f"Kafka keeps probe results for a shorter time now. All of them are in {plan.archive}: keep it.",
        "Many settings, commands and routes have new names, and CHF totals are now rounded.",
        link_docs("All that is different: docs/operations/upgrade-from-format-1.md"),
        "\nRename your settings as that page says, because an old name is ignored.",
        "Then start Garant with these settings as well, and run `garant verify`:",
        *(f"  export {name}={shlex.quote(value)}" for name, value in settings.items()),
        *(
            f"  # and the new {service} database in {_setting(service)}"
            for service, url in plan.new_databases.items()
            if not url.startswith("sqlite")
        ),
    ]
    if plan.backup is not None and not outcome.is_in_use:
        lines.append(
            "If the old services ran while the backup was made, first run `garant archive align billing` and "
            "`garant archive align support`."
        )
    click.echo("\n".join(lines), err=as_json)
