"""`garant platform check`: finds problems that would keep services from starting. It changes nothing."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

import click
from alembic.runtime.migration import MigrationContext
from sqlalchemy import URL, Connection, inspect, make_url, text
from sqlalchemy.exc import ArgumentError, DBAPIError

from cli.local.find_broker import report_waiting
from cli.platform.check_backups import diagnose_backups
from cli.platform.check_certificates import diagnose_certificates
from cli.platform.check_conditions import describe_conditions
from cli.platform.check_home import check_home_files
from cli.platform.check_outside import OutsideSystem, configured_systems, try_systems
from cli.platform.check_settings import SERVICE_KINDS, Secrets, ServiceInputs, collect_inputs, list_services
from garant.errors import OperatorError
from garant.home import home_folder
from services.probe.configuration.agents_file import load
from shared.database import (
    POOL_SIZE,
    DatabaseConfig,
    DatabaseUnusable,
    database_unusable,
    file_of,
    is_pooled,
    parsed_url,
    read_only_engine,
    read_transaction,
    redacted_url,
    refuse_newer,
    wanted_schema,
)
from shared.kafka.blocking_reader import BrokerUnreachable
from shared.kafka.permissions import ACCESS, permission_missing
from shared.kafka.security import SECURITY_GUIDE, UNREACHABLE
from shared.kafka.topic_admin import describe_layout, layout_problems
from shared.kafka.wait import wait_for_broker
from shared.settings import KafkaSettings
from shared.topics import TOPICS
from shared.user_input.yaml_text import ConfigurationInvalid

_TRANSACTIONS_AT_ONCE = 6
"""The number of database connections that billing needs at once. Four hold the locks of leader elections, one
holds the lock of a credit transfer, and one does the work."""
_POOL_WAIT_S = 8.0


@click.command()
@click.argument("services", nargs=-1, metavar="[SERVICE]...", type=click.Choice(SERVICE_KINDS))
@click.option(
    "--secrets",
    type=click.Path(path_type=Path),
    help="Folder of mounted secrets: SERVICE/kafka-password and so on.",
)
@click.option(
    "--several", is_flag=True, help="Check for several instances, which cannot keep data on one machine."
)
@click.option("--topics-follow", is_flag=True, help="Accept missing topics, because they are created next.")
@click.option(
    "--probe-config", type=click.Path(path_type=Path), help="Also check this configuration of the agents."
)
@click.option("--location", help="The agent that runs on this machine, with --probe-config.")
@click.option("--archive", metavar="LOCATION", help="Also try this folder or s3://BUCKET/PREFIX.")
@click.option(
    "--no-outside", is_flag=True, help="Try no mail server, billing system or other outside system."
)
def check(
    services: tuple[str, ...],
    secrets: Path | None,
    several: bool,
    topics_follow: bool,
    probe_config: Path | None,
    location: str | None = None,
    archive: str | None = None,
    no_outside: bool = False,
) -> None:
    """Check what services need before they are started.

    Checks settings, secrets, topics and databases of the given services, or of all, and tries the outside
    systems that their settings name. Changes nothing. Prints one line per problem, saying what to change.
    Exits with status 1 if there are errors. An outside system that does not answer is only a warning. If
    Garant is running, each condition that needs an operator's attention is a warning too.
    """
    if location is not None and probe_config is None:
        raise click.UsageError("--location needs --probe-config, the agents' file.")
    names = [name for name in SERVICE_KINDS if name in (services or list_services(Secrets(secrets)))]
    inputs = [collect_inputs(name, names, Secrets(secrets), several) for name in names]
    if probe_config is not None:
        _check_probe_config(inputs, probe_config)
    kafka_mistakes = check_kafka(inputs, topics_follow)
    check_databases(inputs)
    outside = [] if no_outside else list(configured_systems(inputs, Secrets(secrets), archive, location))
    outside += [] if no_outside else [OutsideSystem("backups", "target", diagnose_backups)]
    certificates = [
        OutsideSystem(one.service, "certificate", partial(diagnose_certificates, one, no_outside))
        for one in inputs
    ]
    found = try_systems([*outside, *certificates])
    refused = {system.user for system, one in found if one.level == "error"}
    for one in inputs:
        for line in one.mistakes:
            click.echo(f"error: {one.service}: {line}", err=True)
        if not one.mistakes and one.service not in refused:
            click.echo(f"ok: {one.service}")
    home = home_folder()
    file_mistakes = list(check_home_files(home))
    for line in file_mistakes:
        click.echo(f"error: {home}: {line}", err=True)
    for line in kafka_mistakes:
        click.echo(f"error: kafka: {line}", err=True)
    for one in () if kafka_mistakes else inputs:
        if not one.mistakes and one.kafka is not None and (why := check_watched(one.service, one.kafka)):
            click.echo(f"warning: {one.service}: {why}", err=True)
    for system, (level, line) in found:
        click.echo(f"{level}: {system.user}: {system.name}: {line}", err=level != "ok")
    for line in describe_conditions(home):
        click.echo(f"warning: {line}", err=True)
    if file_mistakes or kafka_mistakes or refused or any(one.mistakes for one in inputs):
        raise SystemExit(1)


def _check_probe_config(inputs: list[ServiceInputs], path: Path) -> None:
    for one in inputs:
        if one.service == "probe":
            try:
                one.settings = load(path)
            except ConfigurationInvalid as error:
                one.mistakes += str(error).splitlines()


def check_kafka(services: Sequence[ServiceInputs], topics_follow: bool) -> list[str]:
    """Connects to Kafka as each service would, and returns the distinct problems with Kafka itself. A problem
    of a single service is added to that service's `mistakes`. With `topics_follow`, missing topics are
    accepted, because they are created next."""
    problems: dict[str, None] = {}
    missing: dict[str, None] = {}
    for inputs in services:
        if (kafka := inputs.kafka) is None:
            continue
        topics = ACCESS[inputs.service].topics if kafka.secured else TOPICS
        try:
            wait_for_broker(kafka, report=report_waiting)
            if (layout := describe_layout(kafka, topics)).forbidden:
                raise permission_missing(kafka, f"use {', '.join(sorted(layout.forbidden))}")
        except BrokerUnreachable as error:
            return [str(error)]  # the others would only wait for the same error
        except OperatorError as error:
            inputs.mistakes += str(error).splitlines()
            continue
        except UNREACHABLE as error:
            return [f"Kafka at {kafka.bootstrap} no longer answers ({error}): run this again."]
        problems |= dict.fromkeys(layout_problems(kafka, layout, topics))
        if kafka.secured:  # else the services create them
            missing |= {name: None for name in map(kafka.topic, topics) if name not in layout.topics}
    if missing and not topics_follow:
        problems[
            f"Topics are missing: {', '.join(missing)}. Run `garant platform topics apply` as an "
            f"administrator first; {SECURITY_GUIDE}."
        ] = None
    return list(problems)


def check_watched(service: str, kafka: KafkaSettings) -> str | None:
    """Returns a warning if Kafka does not let the service read its optional topics, and otherwise None. The
    permission can be missing after an upgrade. The service still starts without these topics."""
    with suppress(*UNREACHABLE):
        if kafka.secured and (hidden := describe_layout(kafka, ACCESS[service].watches).forbidden):
            return str(permission_missing(kafka, f"read {', '.join(sorted(hidden))}"))
    return None


def check_databases(services: Sequence[ServiceInputs]) -> None:
    """Connects to each service's database, and adds problems to the service's mistakes."""
    for inputs, other in _sharing(services):
        inputs.mistakes.append(
            f"{other} uses the same database: choose another one, as each service needs its own."
        )
    for inputs in services:
        kind = SERVICE_KINDS[inputs.service]
        if inputs.database_url is None or kind.database is None:
            continue
        try:
            check_database(inputs.database_url, kind.database, kind.tables)
        except DatabaseUnusable as error:
            inputs.mistakes += str(error).splitlines()


def _sharing(services: Sequence[ServiceInputs]) -> Iterator[tuple[ServiceInputs, str]]:
    """Yields each service that has the same database as an earlier one, with the name of the earlier one."""
    owners: dict[object, str] = {}
    for inputs in services:
        if inputs.database_url is None or (database := _database_identity(inputs.database_url)) is None:
            continue
        if database in owners:
            yield inputs, owners[database]
        owners.setdefault(database, inputs.service)


def _database_identity(url: str) -> object | None:
    """Returns what identifies the database in a URL, without the user; None for an invalid URL."""
    try:
        parsed = make_url(url)
    except ArgumentError, ValueError:
        return None
    query = tuple(sorted((name, str(value)) for name, value in parsed.query.items()))
    port = parsed.port or (5432 if parsed.host else None)
    return (parsed.get_backend_name(), parsed.host, port, parsed.database, query)


def check_database(url: str, config: DatabaseConfig, own_tables: Collection[str]) -> None:
    """Raises DatabaseUnusable if a service of this version could not start with the database.

    That happens if the database is unreachable, has a newer version's schema, or belongs to another service
    (`own_tables` are tables that only this service has). It also happens if the user may not create tables,
    or a connection pooler has too few connections. A missing SQLite file is fine, and is not created.
    """
    parsed = parsed_url(url, config)
    if (path := file_of(parsed)) is not None and not path.is_file():
        return
    engine = read_only_engine(parsed)
    try:
        with read_transaction(engine) as connection:
            refuse_newer(connection, config)
            _check_owner(connection, config, own_tables)
            _check_privileges(connection, config)
            has_pooler = is_pooled(connection)
        if has_pooler:
            _check_pool_size(parsed, config)
    except DBAPIError as error:
        raise database_unusable(parsed, config, error) from error
    finally:
        engine.dispose()


def _check_owner(connection: Connection, config: DatabaseConfig, own_tables: Collection[str]) -> None:
    """Raises DatabaseUnusable if the database belongs to another service. Only the tables can show that,
    because the schema versions have the same names in every service."""
    tables = set(inspect(connection).get_table_names())
    if "alembic_version" in tables and not tables & set(own_tables):
        raise DatabaseUnusable(
            f"The {config.name} database {_where(connection)} belongs to another service: set "
            f"{config.setting} to another one."
        )


def _check_privileges(connection: Connection, config: DatabaseConfig) -> None:
    found = set(MigrationContext.configure(connection).get_current_heads())
    if connection.dialect.name != "postgresql" or found == wanted_schema(config):
        return
    schema, who, may = connection.execute(
        text(
            "SELECT current_schema(), current_user, "
            "COALESCE(has_schema_privilege(current_schema(), 'CREATE'), false)"
        )
    ).one()
    if not may:
        schema = schema or "public"
        raise DatabaseUnusable(
            f"{who} may not create tables in schema {schema} of the {config.name} database "
            f"{_where(connection)}: GRANT CREATE ON SCHEMA {schema} TO {who}, or make {who} the owner of the "
            "database."
        )


def _check_pool_size(url: URL, config: DatabaseConfig) -> None:
    """Raises DatabaseUnusable if the connection pooler has too few connections. Each task that wins a leader
    election keeps one connection for itself. If none is left for other work, the service hangs."""
    engine, opened = read_only_engine(url), list[Connection]()

    def open_transaction() -> Connection:
        connection = engine.connect()
        connection.execute(text("SELECT 1"))
        return connection

    with ThreadPoolExecutor(1) as thread:
        try:
            while len(opened) < _TRANSACTIONS_AT_ONCE:
                waiting = thread.submit(open_transaction)
                opened.append(waiting.result(_POOL_WAIT_S))
        except TimeoutError:
            waiting.add_done_callback(lambda late: None if late.exception() else late.result().close())
            raise DatabaseUnusable(
                f"The pooler before the {config.name} database {redacted_url(url)} has only {len(opened)} "
                f"connections free: set its pool_size to at least {POOL_SIZE}, and in session mode to 16 for "
                "each instance."
            ) from None
        finally:
            for connection in opened:
                # In session mode, only this frees the server connection for the waiting thread.
                connection.invalidate()
                connection.close()
            thread.shutdown()
            engine.dispose()


def _where(connection: Connection) -> str:
    return redacted_url(connection.engine.url)
