"""The command lines of format 1 run, or say what to use."""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import click
import pytest
from sqlalchemy import update

from cli.format1.successors.command_lines import translate_command
from cli.format1.successors.table import COMMANDS, FLAGS, OWN_COMMANDS
from cli.lazy_group import load_command
from cli.main import app
from services.billing.credits.limits import CreditLimits
from services.support.tables import outgoing_emails
from shared.database import write_transaction
from tests.billing.helper import CREDIT, RULES, credit
from tests.commands.helper import garant, garant_json, serve_api
from tests.commands.test_command_line import HEAVY, MOST_MODULES
from tests.format1.old_names import Services, build_services, output_of, run_line
from tests.format1.old_surface import read_old_surface
from tests.support.helper import store_email
from tests.support.outgoing_emails import queue_all, read_states

OLD = read_old_surface()
WITHOUT_SUCCESSOR = {
    "--install-completion": "_GARANT_COMPLETE",
    "--show-completion": "_GARANT_COMPLETE",
    "--html": "--pdf FILE",
    "--test-rules": "garant up",
    "demo month": "garant credit list",
    "notify": "garant run support",
    "notify serve": "garant run support",
}
SAMPLES = {
    **dict.fromkeys(("starts-on", "effective_on", "ends_on", "through"), "2026-11-01"),
    **dict.fromkeys(("at", "received-at"), "2026-11-01T09:00:00Z"),
    **{"subscription": "S-1", "credit": CREDIT, "service": "notify", "services": "notify", "kind": "bug"},
    **{"severity": "down", "deployment": "cloud", "term": "year", "language": "it", "impact": "major"},
    **{"state": "waiting", "address": "a@b.example", "url": "https://b.example/", "known": __file__},
    **{"contact": "anna", "currency": "EUR", "status": "identified"},
}


def parse(words: list[str]) -> list[tuple[str, dict[str, object]]]:
    """The commands that would run, with their parameters. Raises click.UsageError."""
    old, parsed = translate_command(words), []
    for line in [words] if old is None else old.lines:
        command, rest, names = app, list(line), []
        while isinstance(command, click.Group) and rest and not rest[0].startswith("-"):
            name, command, rest = command.resolve_command(click.Context(command), rest)
            names.append(name)
        if old is not None and old.row.old in OWN_COMMANDS:
            command, rest = load_command(OWN_COMMANDS[old.row.old]), words[2:]
        parameters = {}
        if rest or not isinstance(command, click.Group):  # a group alone shows its help
            parameters = command.make_context("garant", rest, **app.context_settings).params
        parsed.append((" ".join(names), parameters))
    return parsed


def check_line(name: str, words: list[str]) -> None:
    if advice := [
        text for old, text in WITHOUT_SUCCESSOR.items() if old == name or (old in words[1:] and old[0] == "-")
    ]:
        result = run_line(shlex.join(words))
        assert (result.exit_code, advice[0] in result.stderr) == (2, True)
    else:
        assert parse(words)


def sample_lines(name: str) -> Iterator[list[str]]:
    """The command with what it required, and with each other parameter in turn."""
    command = OLD["commands"][name]
    samples = SAMPLES | ({"status": "open"} if name == "desk list" else {})

    def typed(*parameters: str) -> Iterator[str]:
        for one in parameters:
            yield from [one] if one.startswith("--") else []
            yield from [] if one in command.get("flags", ()) else [samples.get(one.lstrip("-"), "7")]

    required = ["--config", "--location"] if name == "probe" else command.get("required", [])
    yield [*name.split(), *typed(*required)]
    for one in (one for kind in ("arguments", "options", "flags") for one in command.get(kind, ())):
        if one.endswith("-completion"):
            yield [name, one]
        elif name == "billing quarantine":
            yield [*name.split(), *typed("--resolve", "--resolution")]
        elif one not in required:
            yield [*name.split(), *typed(*required, one)]


@pytest.mark.slow
@pytest.mark.parametrize("name", OLD["commands"])
def test_each_command_takes_its_old_arguments_and_options_or_says_what_to_use(name: str) -> None:
    for words in sample_lines(name):
        check_line(name, words)


@pytest.mark.parametrize("source", ["documented_lines", "container_lines"])
def test_the_lines_of_the_old_manual_and_chart_are_understood(source: str) -> None:
    placeholders = {"ID": "7", "PORT": "7", "/etc/garant-known": __file__}
    only_mentioned = {name for name, one in OLD["commands"].items() if "required" in one}
    for line in set(OLD[source]) - only_mentioned - {"probe", "sla --port"}:
        check_line(line, [placeholders.get(word, word) for word in shlex.split(line)])


def test_the_table_knows_the_old_flags_and_invents_no_command() -> None:
    assert FLAGS - {"--help"} == {flag for one in OLD["commands"].values() for flag in one.get("flags", ())}
    assert {row.old.partition("--")[0].strip() for row in COMMANDS} - {""} <= set(OLD["commands"])


def test_no_command_of_today_is_taken_for_an_old_one() -> None:
    def lines(command: click.Command, words: list[str]) -> Iterator[list[str]]:
        yield words
        yield from ([*words, option, "7"] for one in command.params for option in one.opts)
        for name in getattr(command, "commands", ()):
            yield from lines(command.get_command(click.Context(command), name), [*words, name])

    assert [words for words in lines(app, []) if translate_command(words)] == []


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("status", ["ps"]),
        ("desk", ["ticket worklist --watch"]),
        ("billing --port=7", ["run billing --port 7"]),
        ("billing quarantine --resolution x --resolve=7", ["credit resolve 7 --resolution x"]),
        ("billing release C --reason --id --id=a=b", ["credit release C --reason=--id --key a=b"]),
        ("billing settle --id S --reason S -- S S/x -1", ["credit settle --key S --reason S -- S/x -1"]),
        ("desk respond T --text --help", ["ticket respond T --text=--help"]),
        ("preflight notify --secrets notify", ["platform check support --secrets notify"]),
        ("reconcile --no-probes --json", ["verify --probe-days 1 --json"]),
        ("backup write --keep 3 --no-states there", ["archive write there"]),
        ("notify letters --state=doubtful --account A", ["outbox list --state refused --account A"]),
        ("topics --apply-acls --acls", ["platform permissions"]),
        (
            "topics apply --dry-run --apply-acls",
            ["platform topics apply --dry-run", "platform permissions --apply --dry-run"],
        ),
    ],
)
def test_an_old_line_means_the_same_as_its_successor(old: str, new: list[str]) -> None:
    assert parse(old.split()) == [parse(line.split())[0] for line in new]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("billing lst", "No such command 'lst'"),
        ("billing settle S-2 S-1/uptime/2026-11 1.00 --id x --reason y", "one of its credits"),
        ("billing release C --id", "'--id' requires an argument"),
        ("support contact put C --account A --letters=no", "does not take a value"),
    ],
)
def test_a_mistaken_old_line_does_nothing(line: str, message: str) -> None:
    result = run_line(line)
    assert (result.exit_code, message in result.stderr) == (2, True)


def test_the_ports_of_the_demo_become_settings() -> None:
    old = translate_command(["demo", "serve", "--tcp-port=2", "--http-port", "1"])
    assert old.settings == {"GARANT_DEMO_HTTP_PORT": "1", "GARANT_DEMO_TCP_PORT": "2"}
    assert "error: GARANT_DEMO_TCP_PORT" in run_line("demo serve --tcp-port none").stderr


def test_help_shows_no_old_name_but_the_table_can_be_printed() -> None:
    listed = {line.split()[0] for line in run_line("--help").stdout.splitlines() if line.startswith("  ")}
    assert listed & {"old-names", *(row.old.split()[0] for row in COMMANDS)} == {"backup", "demo"}
    assert "garant credit unsettled" in run_line("billing --help").stdout
    assert "GARANT_BILLING_CREDIT_LIMIT_PER_DAY" in garant("old-names cap_per_day")
    kinds = {row["kind"] for row in garant_json("old-names")}
    assert kinds == {"command", "setting", "chart value", "default", "route"}


@pytest.fixture(scope="module")
def services(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Services]:
    with build_services(tmp_path_factory.mktemp("services")) as built, ExitStack() as stack:
        for name, api in built.apis.items():
            stack.enter_context(serve_api(api, name))
        yield built


@pytest.mark.slow
def test_billing_is_run_with_the_old_commands(services: Services) -> None:
    output_of("billing start S-1 --account A-1 --price 1200.00 --starts-on 2025-11-01 --target app-1")
    services.billing.book(credit("50.00"), CreditLimits(1000, None, RULES.zone))
    for line in ("held", "owed", "credits S-1", "ledger S-1"):
        assert CREDIT in output_of(f"billing {line}")
    output_of(f"billing release {CREDIT} --id R-7 --reason real --amount 50.00")
    for _ in range(2):
        output_of(f"billing settle S-1 {CREDIT} 33.27 --id PAY-17 --reason 'paid by transfer'")
    assert services.billing.open_amounts() == {CREDIT: "16.73"}
    output_of("billing issue --through 2025-12-01")
    assert "1200.00" in output_of("billing invoice 2026-000001")
    output_of("billing void 2026-000001 --reason 'wrong address' --replace")
    assert "2026-000002" in output_of("billing invoices S-1")
    output_of("billing change S-1 2026-11-01 --price 1400.00")
    assert "1400.00" in output_of("billing next S-1")
    output_of("billing cancel S-1 2027-11-01")
    assert "2027-11-01" in output_of("billing list")


def test_support_is_run_with_the_old_commands(services: Services) -> None:
    put = run_line("support contact put eva --account A-1 --address eva@demo.example --no-letters")
    assert "eva" not in put.stderr
    assert [one["contact"] for one in garant_json("contact list") if not one["notifications"]] == ["eva"]
    number = store_email(services.support)
    assert "Serveur en panne" in output_of("support quarantine")
    output_of(f"support quarantine discard {number} --reason advertising")
    assert garant_json("email quarantine") == []
    output_of("desk open --account A-1 --severity down --contact eva --ticket X-1")
    assert "X-1" in output_of("desk --once")
    for line in (
        "respond X-1 --text Done",
        "classify X-1 bug",
        "log X-1 45",
        "correct X-1 1 30",
        "close X-1",
    ):
        output_of(f"desk {line}")
    ticket = garant_json("ticket show X-1")
    assert (ticket["kind"], ticket["status"], ticket["work"][0]["minutes"]) == ("bug", "closed", 30)
    output_of("forget eva")
    assert "eva" not in output_of("support contact list")


def test_the_commands_of_notify_work_on_the_outbox_of_support(services: Services) -> None:
    queue_all(services.support, "one", "two")
    with write_transaction(services.support) as connection:
        connection.execute(update(outgoing_emails).values(state="refused"))
    assert "test/one" in output_of("notify letters --state refused")
    assert "Hello." in output_of("notify show test/one")
    output_of("notify resend test/one")
    output_of("notify accepted test/two")
    assert {"one": "waiting", "two": "cancelled"}.items() <= read_states(services.support).items()


@pytest.mark.usefixtures("topics")
def test_topics_and_backups_are_handled_with_the_old_commands(tmp_path: Path) -> None:
    listed = output_of("topics")
    assert "0 topics created" in listed
    assert "last of each key" in listed
    assert "kafka-acls.sh" in output_of("topics --acl-commands")
    output_of(f"backup write {tmp_path} --keep 3")
    assert output_of(f"backup check {tmp_path}") == garant(f"archive verify --records {tmp_path}")


@pytest.mark.usefixtures("services")
def test_an_old_client_command_loads_no_service() -> None:
    code = (
        "import atexit, json, sys; atexit.register(lambda: print(json.dumps(list(sys.modules))))\n"
        "from cli.main import run; run()"
    )
    command = [sys.executable, "-c", code, "status", "hook", "list"]
    modules = json.loads(subprocess.check_output(command, text=True).splitlines()[-1])
    assert not HEAVY & {name.partition(".")[0] for name in modules}
    assert len(modules) < MOST_MODULES
