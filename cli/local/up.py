"""`garant up`: Kafka, every service, a mail server and a demonstration on this machine, until Ctrl-C."""

from __future__ import annotations

import errno
import gc
import math
import os
import shlex
import shutil
import signal
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from importlib import import_module
from pathlib import Path

import click
from rich.console import Console
from rich.markup import escape

from cli.commands.ps import status_table
from cli.format1.homes import refuse_old_home
from cli.local.broker_logins import create_portal_token, require_logins
from cli.local.demo.command import broken_flag
from cli.local.demo.settings import DemoSettings, unfinished_flag
from cli.local.empty.installation import (
    HoldsDemonstration,
    check_home,
    is_marked_empty,
    mark_empty,
    refuse_home,
)
from cli.local.hourly_backup import forget_outdated_backup, forget_running_backup, start_due_backup
from cli.local.local_kafka import (
    FEW_CLIENTS,
    SMALL_AT_REST,
    WRITE_THROUGH,
    BrokerFailed,
    fetch_kafka,
    kafka_command,
)
from cli.local.mail_server import CUSTOMER
from cli.local.ports import HOST
from cli.local.programs import demo_history, garant_programs, mail_server, portal_url
from cli.local.run_state import Run, lock_home, write_run
from cli.local.settings import LocalSettings
from cli.local.supervisor import Program, Supervisor
from cli.platform.permissions import apply_grants
from cli.server.systemd import report_started
from garant.client import SUPPORT
from garant.client.support.contacts import LIST_CONTACTS
from garant.errors import OperatorError
from garant.home import home_folder
from shared.kafka.permissions import user
from shared.kafka.topic_admin import ensure_topics
from shared.kafka.wait import wait_for_broker
from shared.locales.locale import Locale, preferred_language, read_translations
from shared.runtime.demonstration import PROGRESS_FILE, STEPS
from shared.runtime.shared_process import SHARING_SERVICES
from shared.security.private_files import write_atomically
from shared.security.tokens import PORTAL_TOKEN
from shared.settings import LOCAL_KAFKA_PASSWORD, KafkaSettings, local_kafka_login
from shared.tracing import spans

_STARTING_S, _RUNNING_S = 0.05, 1.0
"""The seconds between checks of the programs, while they are starting and once they are running."""
_READY_S = 90.0
_HISTORY_ACCOUNT = "alpine-analytics"
_PROGRESS = "demo-progress"
_NEEDED_BYTES = 100 * 1024 * 1024
_USED_BY_SERVICES = (
    "alembic.command",
    "alembic.runtime.migration",
    "fastapi",
    "jinja2",
    "shared.database",
    "shared.service.service_runner",
    "shared.database.event_outbox",
    "sqlalchemy.dialects.sqlite",
    "uvicorn.lifespan.off",
    "uvicorn.loops.auto",
    "uvicorn.protocols.websockets.auto",
)
"""Modules to import once, while Kafka starts. Services are forked from this process, so they then start
faster and share memory."""
_USED_BY_DEMO = (*(f"services.{name}.app" for name in SHARING_SERVICES), "cli.local.demo.history")
_OBJECTS_PER_COLLECTION = 50_000


@click.command()
@click.option(
    "--empty",
    is_flag=True,
    help="Leave out the demonstration and its mail server, now and at every later start.",
)
def up(empty: bool = False) -> None:
    """Run everything here until Ctrl-C.

    This runs Kafka, every service, a mail server, and a demo application that you can break. For your own
    customers, start with --empty.
    """
    console, home = Console(highlight=False), home_folder().absolute()
    refuse_old_home(home)
    settings, demo = LocalSettings(), DemoSettings()
    wants_empty = empty or settings.empty or is_marked_empty(home)
    if wants_empty:
        check_home(home)
    with _running(home, console) as supervisor:
        # Tracing needs separate processes, because a process exports traces under one service's name.
        is_apart = settings.services_apart or not wants_empty or os.environ.get(spans.ENDPOINT)
        if not wants_empty:
            gc.set_threshold(_OBJECTS_PER_COLLECTION)  # the services inherit it, and start faster
        modules = (_USED_BY_SERVICES if is_apart else ()) + (() if wants_empty else _USED_BY_DEMO)
        # Creating Java's AOT cache takes longer than it saves in one start, so a new demo skips it.
        record = wants_empty or (home / "kafka").exists()
        with ThreadPoolExecutor(1) as importer:  # its thread ends before a service is forked
            importer.map(import_module, modules)
            kafka = start_kafka(supervisor, home, settings, console, record=record, is_real=wants_empty)
            mail = None if wants_empty else mail_server(home, demo, console, record=record)
            supervisor.start([mail] if mail else [], {})
        gc.collect()
        gc.freeze()  # otherwise the next collection would write to the shared memory
        wait_for_kafka(supervisor, kafka, home, console)
        broken_flag().unlink(missing_ok=True)
        env = {"GARANT_KAFKA_BOOTSTRAP": kafka.bootstrap, "GARANT_HOME": str(home)}
        if login := local_kafka_login():
            env |= {f"GARANT_KAFKA_{name.upper()}": value for name, value in login.items()}
            apply_grants(kafka, principals={"receiver": user(kafka, "receiver")})
            write_atomically(PORTAL_TOKEN.file(home), f"{create_portal_token(home)}\n".encode())
        is_empty, has_demo_terms = _choose_content(home, kafka, settings, console, wants_empty=wants_empty)
        own_mail = mail is not None and not is_empty
        # Made-up customers are never added to a user's own Kafka, mailbox or probes.
        is_ours = own_mail and "bootstrap" not in KafkaSettings().model_fields_set
        is_demo = settings.probes is None and not is_empty
        is_new = is_demo and demo.history and is_ours and not (has_demo_terms or unfinished_flag().exists())
        if is_demo and is_ours:
            env[PROGRESS_FILE] = str(home / _PROGRESS)
            write_atomically(home / _PROGRESS, STEPS[0].encode())
        programs = garant_programs(home, settings, demo, own_mail=own_mail, empty=is_empty)
        supervisor.start(programs, env, () if is_apart else SHARING_SERVICES)
        heading = (
            f"[b]{_word('preparing')}[/]  {_address('CONSOLE', settings.console_port)}/" if is_new else ""
        )
        forget_outdated_backup(home)
        backs_up = not (settings.backup_apart or (is_demo and not os.environ.get("GARANT_BACKUP_TARGET")))
        _wait_until_ready(supervisor, kafka, home, console, heading, backs_up=backs_up)
        if is_new:
            write_atomically(home / _PROGRESS, STEPS[0].encode())  # again, if the services were late
            supervisor.start([demo_history(home, demo)], env)
            _follow_history(supervisor, kafka, home, console)
        elif is_demo:
            _set_up_demo(console, with_history=is_ours)
        (home / _PROGRESS).unlink(missing_ok=True)
        notes = _list_notes(home, is_empty=is_empty, demo_terms=is_demo or has_demo_terms, own_mail=own_mail)
        contact = _choose_contact() if own_mail and is_demo else None
        portal = _describe_portal(settings, contact, own_mail=own_mail)
        _print_next_steps(settings, console, notes, portal, contact, is_demo=is_demo)
        report_started()
        _watch(supervisor, kafka, home, backs_up=backs_up)


def run_kafka() -> None:
    """Runs only Kafka until Ctrl-C, on the data of `garant up`."""
    console, home = Console(highlight=False), home_folder().absolute()
    refuse_old_home(home)
    with _running(home, console) as supervisor:
        kafka = start_kafka(supervisor, home, LocalSettings(), console, is_real=is_marked_empty(home))
        wait_for_kafka(supervisor, kafka, home, console)
        _watch(supervisor, kafka, home)


@contextmanager
def _running(home: Path, console: Console) -> Iterator[Supervisor]:
    """Locks `home` and yields a supervisor. Its programs are stopped when the block ends, or at SIGINT or
    SIGTERM. Raises AlreadyRuns."""

    def interrupt(*_: object) -> None:
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, signal.SIG_IGN)  # it is already stopping
        raise KeyboardInterrupt

    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, interrupt)
    with lock_home(home):
        supervisor = Supervisor(home, console)
        try:
            yield supervisor
        except KeyboardInterrupt:
            pass
        finally:
            forget_running_backup(supervisor, home)
            supervisor.stop()
    console.print("stopped")


def start_kafka(
    supervisor: Supervisor,
    home: Path,
    settings: LocalSettings,
    console: Console,
    *,
    is_real: bool,
    record: bool = True,
) -> KafkaSettings:
    """Starts a Kafka unless GARANT_KAFKA_BOOTSTRAP names one, and returns how to reach it. `is_real` means
    that it is no demonstration, so a power cut must lose no record. Raises BrokerFailed."""
    (home / LOCAL_KAFKA_PASSWORD).unlink(missing_ok=True)
    named = KafkaSettings()
    if "bootstrap" in named.model_fields_set:
        return named
    if named.secured:
        raise BrokerFailed(
            f"GARANT_KAFKA_SECURITY_PROTOCOL is {named.security_protocol}, but the Kafka that Garant starts "
            "itself has no encryption and no users. Set GARANT_KAFKA_BOOTSTRAP to yours."
        )
    jars = fetch_kafka(console, record=record)
    properties = FEW_CLIENTS | (WRITE_THROUGH if is_real or settings.public_apart else {})
    properties |= require_logins(home, named) if settings.public_apart else {}
    command = tuple(kafka_command(home / "kafka", settings.broker_port, jars, properties, SMALL_AT_REST))
    supervisor.start([Program("kafka", command, {settings.broker_port: "GARANT_BROKER_PORT"})], {})
    return KafkaSettings(bootstrap=f"{HOST}:{settings.broker_port}")


def wait_for_kafka(supervisor: Supervisor, kafka: KafkaSettings, home: Path, console: Console) -> None:
    """Returns once Kafka answers and has every topic. Raises BrokerFailed, BrokerUnreachable and
    TopicMismatch."""
    while "kafka" in supervisor.waiting():
        _check_programs(supervisor, kafka, home)
        for one in supervisor.components():
            if (one.name, one.state) == ("kafka", "restarting"):
                raise BrokerFailed(f"Kafka ended while it was starting. Its log: {one.log}")
        time.sleep(_STARTING_S)
    wait_for_broker(kafka, report=console.print)
    created = ensure_topics(kafka)
    if created:
        console.print(f"created   {len(created)} topics")


def _wait_until_ready(
    supervisor: Supervisor,
    kafka: KafkaSettings,
    home: Path,
    console: Console,
    heading: str,
    *,
    backs_up: bool,
) -> None:
    """Waits until all programs are ready. After 90 seconds it names those that are not, and goes on waiting.
    Prints `heading` as soon as the console answers, and at once why a service waits for its database."""
    deadline, shown = time.monotonic() + _READY_S, set[str]()
    while waiting := supervisor.waiting():
        lines = [f"[red]waiting[/]   {escape(one)}" for one in supervisor.list_empty_databases()]
        if time.monotonic() >= deadline:
            lines.append(
                f"[red]not ready[/] after {_READY_S:g} s: {', '.join(waiting)}. Logs: {home / 'logs'}"
            )
        if news := [line for line in lines if line not in shown]:
            console.print("\n".join(news), soft_wrap=True)
            shown.update(news)
            deadline = math.inf
            (home / _PROGRESS).unlink(missing_ok=True)  # the console then says what is wrong
            report_started()  # or systemd would stop the programs that do work
        time.sleep(_STARTING_S)
        if backs_up and deadline == math.inf:  # a mailbox that stays down must not prevent backups
            start_due_backup(supervisor, home)
        _check_programs(supervisor, kafka, home)
        if heading and "console" not in supervisor.waiting():
            console.print(heading, soft_wrap=True)
            heading = ""
    console.print(status_table(Run(os.getpid(), kafka.bootstrap, supervisor.components())))


def _follow_history(supervisor: Supervisor, kafka: KafkaSettings, home: Path, console: Console) -> None:
    """Prints each step of the demo history's creation, until it is complete or has failed."""
    shown = STEPS[0]
    while any(one.name == "history" for one in supervisor.components()):
        if (step := (home / _PROGRESS).read_text()) != shown:
            shown = step
            console.print(f"{STEPS.index(step) + 1}/{len(STEPS)}       {_word(f'preparing_{step}')}")
        time.sleep(_STARTING_S)
        _check_programs(supervisor, kafka, home)


def _word(key: str) -> str:
    """Looks up `key` among the texts of the progress page, in the terminal's language."""
    spoken = os.environ.get("LC_ALL") or os.environ.get("LANG", "")
    language = preferred_language(spoken[:2]) or "en"
    return Locale(language, read_translations("shared.pages", "templates/preparing", language)).text(key)


def _watch(supervisor: Supervisor, kafka: KafkaSettings, home: Path, *, backs_up: bool = False) -> None:
    while True:
        time.sleep(_RUNNING_S)
        if backs_up:
            start_due_backup(supervisor, home)
        _check_programs(supervisor, kafka, home)


def _check_programs(supervisor: Supervisor, kafka: KafkaSettings, home: Path) -> None:
    """Restarts programs that have ended, and updates run.json. Raises OSError when the disk is nearly full,
    before Kafka fails."""
    if supervisor.supervise():
        write_run(home, Run(os.getpid(), kafka.bootstrap, supervisor.components()))
    if shutil.disk_usage(home).free < _NEEDED_BYTES:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), str(home))


def _choose_content(
    home: Path, kafka: KafkaSettings, settings: LocalSettings, console: Console, *, wants_empty: bool
) -> tuple[bool, bool]:
    """Decides whether to start the demo. Returns two flags: the demo is to be skipped, and Kafka already has
    the demo's terms. Raises HoldsDemonstration."""
    from cli.local.demo.subscription import are_terms_published, has_other_customers

    has_demo_terms = are_terms_published(kafka)
    if wants_empty and not is_marked_empty(home):
        if has_demo_terms and "bootstrap" in KafkaSettings().model_fields_set:
            raise HoldsDemonstration(
                f"The Kafka at {kafka.bootstrap} has the demonstration's terms, which cannot be taken back. "
                "Set GARANT_KAFKA_PREFIX to a new prefix, or name another Kafka."
            )
        if has_demo_terms:
            raise refuse_home(home)
        mark_empty(home)
    if wants_empty or has_demo_terms or settings.probes or not has_other_customers(kafka):
        return wants_empty, has_demo_terms
    # For example, a home restored without its "empty" marker. The demo's terms must not reach customers.
    console.print("This installation has customers, so it starts without the demonstration, as with --empty.")
    return True, False


def _set_up_demo(console: Console, *, with_history: bool) -> None:
    """Sets up the demo's subscription. `with_history` also refreshes the demo servers' probe results."""
    from cli.local.demo.history import continue_history
    from cli.local.demo.subscription import set_up_demo

    try:
        set_up_demo(time.time_ns() // 1_000_000)
        if with_history:
            continue_history(time.time_ns() // 1_000_000)
    except OperatorError as problem:  # the services can be used without it
        console.print(f"[yellow]The demonstration could not be set up[/]: {problem}")


def _list_notes(home: Path, *, is_empty: bool, demo_terms: bool, own_mail: bool) -> list[str]:
    """Returns the notes printed at startup, which a user must know before entering real customers."""
    notes = []
    if demo_terms:
        start_anew = "run `garant up --empty` with a new GARANT_HOME"
        if LocalSettings().in_compose:
            start_anew = "delete it with `docker compose down -v`, and write GARANT_EMPTY=true into .env"
        notes.append(
            "[yellow]This installation has the demonstration's terms[/], by which an outage of seconds earns "
            f"every customer a credit. For real customers, {start_anew}."
        )
    if unfinished_flag().exists():
        notes.append(
            f"[red]The demonstration is incomplete[/]: see {escape(str(home))}/logs/history.log. For a "
            "complete one, run `garant up` with a new GARANT_HOME."
        )
    if own_mail:
        notes.append("Emails go to a mail server on this machine, and reach nobody.")
    if is_empty:
        notes.append(
            "This installation has no demonstration. Today in the console lists what is left to set up."
        )
        files = [
            escape(str(home / name)) for name in ("probes.yaml", "status.yaml") if (home / name).exists()
        ]
        notes += [f"Yours to edit: {', '.join(files)}"] if files else []
    return notes


def _choose_contact() -> str:
    """Returns the email address of the demo contact who has the most to see in the portal."""
    with suppress(OperatorError):
        if SUPPORT.call(LIST_CONTACTS, account=_HISTORY_ACCOUNT):
            return f"emily.ward@{_HISTORY_ACCOUNT}.example"
    return CUSTOMER


def _describe_portal(settings: LocalSettings, contact: str | None, *, own_mail: bool) -> str:
    """Returns the portal's address, with a hint on how to sign in."""
    address = escape(f"{portal_url(settings)}/")
    if contact:
        return f"{address}  (sign in as {contact})"
    if own_mail:
        return f"{address}  (`garant demo inbox ADDRESS` shows a contact's link to sign in)"
    if settings.portal_public_url or os.environ.get("GARANT_SUPPORT_PORTAL_URL"):
        return address
    return f"{address}  (customers can sign in once GARANT_PORTAL_PUBLIC_URL says where they find it)"


def _print_next_steps(
    settings: LocalSettings,
    console: Console,
    notes: list[str],
    portal: str,
    contact: str | None,
    *,
    is_demo: bool,
) -> None:
    lines = [
        f"\n[b]Console:[/]     {_address('CONSOLE', settings.console_port)}/",
        f"[b]Status page:[/] {_address('STATUS', settings.status_port)}/",
        f"[b]Portal:[/]      {portal}",
    ]
    if notes:
        lines += ["", *notes]
    if os.environ.get("GARANT_CONSOLE_EMAIL_SIGN_IN") == "true":
        invite = _spell_commands(settings, "staff invite you@example.com --role all")
        lines += ["\nIf nobody can sign in yet, invite the first admin:", f"  {invite}"]
    if contact:
        lines += [
            "\nRead the email with the portal's link, in another terminal in this folder:",
            "  " + _spell_commands(settings, f"demo inbox {contact}"),
        ]
    if is_demo:
        lines += [
            "\nSee an outage become a credit, in another terminal in this folder:",
            "  " + _spell_commands(settings, "demo break", "demo mend", "invoice next demo-app"),
        ]
    console.print("\n".join([*lines, "\nCtrl-C stops everything."]), soft_wrap=True)


def _address(service: str, port: int) -> str:
    return escape(os.environ.get(f"GARANT_{service}_PUBLIC_URL", "").rstrip("/")) or f"http://{HOST}:{port}"


def _spell_commands(settings: LocalSettings, *commands: str) -> str:
    """Returns a command line that runs these subcommands of `garant` in a new shell."""
    if settings.in_compose:
        return "; ".join(f"docker compose exec garant garant {command}" for command in commands)
    return escape(_activation()) + "; ".join(f"garant {command}" for command in commands)


def _activation() -> str:
    """Returns a shell prefix that activates this virtual environment, or "" if there is none."""
    script = Path(sys.prefix) / "bin" / "activate"
    if not script.is_file():
        return ""
    shown = script.relative_to(Path.cwd()) if script.is_relative_to(Path.cwd()) else script
    return f"source {shlex.quote(str(shown))}; "
