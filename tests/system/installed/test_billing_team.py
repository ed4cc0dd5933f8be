"""The manual's programs of a billing team run unchanged, as the Kafka user `garant-invoicing`, beside the
team's own `shared` and `services`."""

import json
import re
import sqlite3
import subprocess
from contextlib import closing, contextmanager
from importlib.metadata import version

import pytest

from services.billing.tables import CREDIT_OUTBOX
from shared.kafka.blocking_reader import read_topic
from shared.kafka.topic_admin import ensure_topics
from shared.topics import BILLING_CREDITS, DEDUCTIONS
from tests.cli.kit.secure_billing import secure_billing
from tests.cli.kit.secure_kafka import secure_kafka
from tests.cli.kit.secure_services import TOKEN
from tests.kit.databases import SetClock
from tests.kit.librdkafka import Raw, produce
from tests.kit.waiting import WITHIN_S, eventually
from tests.repository.kit.team_project import EXAMPLES, PAGE, write_team_project
from tests.services.billing.kit.basics import CREDIT, Billing, billing_database, credit
from tests.system.installed.environments import UV, install_with_uv, run

pytestmark = [pytest.mark.needs("git"), pytest.mark.slow, pytest.mark.deadline(900)]

DECEMBER, JANUARY = "S-1/uptime/2025-12", "S-1/uptime/2026-01"
CRASHING = """
import functools, importlib, os, signal, sys

program, entry = importlib.import_module(f"services.{sys.argv[1]}"), sys.argv[2]
(*path, name), calls = sys.argv[3].split("."), int(sys.argv[4])
owner = functools.reduce(getattr, path, program)
original = getattr(owner, name)

def crash_after(*arguments, **more):
    global calls
    result = original(*arguments, **more)
    calls -= 1
    if calls == 0:
        os.kill(os.getpid(), signal.SIGKILL)
    return result

setattr(owner, name, crash_after)
getattr(program, entry)()
"""


def install(wheel, folder, *tools):
    programs = install_with_uv(str(wheel), folder)
    run(UV, "pip", "install", "--python", folder, *(f"{name}=={version(name)}" for name in tools))
    return programs


@pytest.fixture(scope="module")
def programs(wheel, tmp_path_factory):
    return install(wheel, tmp_path_factory.mktemp("team") / "env", "confluent-kafka", "mypy")


@pytest.fixture(scope="module")
def python(client_wheel, tmp_path_factory):
    """The interpreter of an environment with `garant-client`."""
    return install(client_wheel, tmp_path_factory.mktemp("client") / "env", "confluent-kafka") / "python"


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    with secure_kafka(tmp_path_factory.mktemp("secure")) as broker:
        yield broker


@pytest.fixture
def project(tmp_path, monkeypatch):
    folder = tmp_path / "project"
    folder.mkdir()
    write_team_project(folder)
    monkeypatch.setenv("PYTHONPATH", str(folder))
    monkeypatch.chdir(folder)
    return folder


@pytest.fixture
def log_in(secure, monkeypatch):
    """`log_in(prefix)` creates an installation's topics and permissions, and sets the manual's login."""

    def log_in(prefix):
        ensure_topics(secure.super_user(prefix))
        secure.create_user("invoicing", prefix, "swordfish")
        secure.grant_permissions(prefix)
        config = json.loads(re.findall(r"KAFKA_CONFIG='([^']*)'", PAGE)[0])
        config |= {"bootstrap.servers": secure.sasl, "ssl.ca.location": str(secure.ca)}
        config |= {"sasl.username": prefix + config["sasl.username"], "sasl.password": "swordfish"}
        monkeypatch.setenv("KAFKA_CONFIG", json.dumps(config))
        monkeypatch.setenv("GARANT_KAFKA_PREFIX", prefix)

    return log_in


@pytest.fixture
def start_billing(secure, log_in, tmp_path, monkeypatch):
    @contextmanager
    def start(prefix, invoiced_by):
        log_in(prefix)
        with secure_billing(secure, prefix, tmp_path / prefix, invoiced_by) as billing:
            monkeypatch.setenv("GARANT_BILLING_URL", f"http://127.0.0.1:{billing.ports['billing']}")
            monkeypatch.setenv("GARANT_BILLING_TOKEN", TOKEN)
            yield billing

    return start


@contextmanager
def running(python, module, *arguments):
    with subprocess.Popen([python, "-m", f"services.{module}", *arguments]) as program:
        try:
            yield
            assert program.poll() is None
        finally:
            program.kill()


def crash(python, module, entry, after, calls):
    """Runs a program's function `entry`, and kills it once the function `after` has returned so often."""
    command = [python, "-c", CRASHING, module, entry, after, str(calls)]
    assert subprocess.run(command, timeout=WITHIN_S).returncode == -9


def select(query):
    with closing(sqlite3.connect("ledger.db")) as ledger:
        try:
            return ledger.execute(query).fetchall()
        except sqlite3.OperationalError:  # the program has not created its table yet
            return []


def read_deductions():
    return select("SELECT credit, hundredths FROM deductions")


def read_waiting():
    return dict(select("SELECT reference, amount FROM lines WHERE document IS NULL"))


def read_invoiced():
    return select("SELECT reference, amount, document, settled FROM lines WHERE document > '' ORDER BY 3, 1")


def deduct(python, document, room):
    arguments = f"'A-1', 'CHF', {document!r}, date(2026, 1, 31), {room}"
    program = f"from services.deductions import date, deduct; deduct({arguments})"
    run(python, "-c", program)


def settle(python):
    """Returns the references that were not settled."""
    done = subprocess.run([python, "-m", "services.deductions", "settle"], capture_output=True, text=True)
    assert done.returncode == bool(done.stderr)
    return [line.partition(": ")[0] for line in done.stderr.splitlines()]


def test_the_connectors_consumer_deducts_what_is_owed_through_crashes_and_a_restore(
    python, project, secure, start_billing
):
    granted, raised = credit("300.00"), credit("50.00", total="350.00", revision=2)
    december = credit("20.00", period="2025-12")
    with start_billing("first-", "kafka") as billing:
        billing.grant(granted)
        crash(python, "deductions", "follow", "decode_deduction", 1)
        with running(python, "deductions", "follow"):
            eventually(lambda: read_waiting() == {f"{CREDIT}#1": 300_00})
            deduct(python, "INV-1", 120_00)
            billing.grant(raised, december)  # before the invoice is settled
            eventually(lambda: read_waiting() == {f"{DECEMBER}#1": 20_00})

            billing.stop()
            assert settle(python) == [f"{CREDIT}#1"]
            topic = secure.super_user("first-"), DEDUCTIONS
            published = len(list(read_topic(*topic)))
            billing.restart("kafka")
            billing.call("/transfers/retry", {"credit": CREDIT})  # instead of waiting for its turn
            eventually(lambda: len(list(read_topic(*topic))) > published)

            crash(python, "deductions", "settle", "BILLING.__class__.call", 1)
            assert read_invoiced() == [(f"{CREDIT}#1", 120_00, "INV-1", 0)]
            assert settle(python) == []
            assert billing.read_open() == {CREDIT: "230.00", DECEMBER: "20.00"}
            eventually(lambda: read_waiting() == {f"{CREDIT}#1.2": 230_00, f"{DECEMBER}#1": 20_00})
            deduct(python, "INV-2", 240_00)
            assert settle(python) == []

            billing.call("/subscriptions/S-1/cancellation", {"ends_on": "2026-01-01"})
            billing.call("/transfers/retry", {"credit": DECEMBER})
            eventually(lambda: select("SELECT amount FROM lines WHERE needs_credit_note") == [(10_00,)])
            deduct(python, "INV-3", 1_000_00)
            deduct(python, "NOTE-1", None)
            assert settle(python) == []
            assert billing.read_open() == {CREDIT: "0.00", DECEMBER: "0.00"}
            billing.grant(credit("7.00", period="2025-10"))
            eventually(lambda: read_waiting() == {"S-1/uptime/2025-10#1": 7_00})
    invoiced = [
        (f"{CREDIT}#1", 120_00, "INV-1", 1),
        (f"{CREDIT}#1.2", 230_00, "INV-2", 1),
        (f"{DECEMBER}#1", 10_00, "INV-2", 1),
        (f"{DECEMBER}#1.2", 10_00, "NOTE-1", 1),
    ]
    assert read_invoiced() == invoiced

    # As after a restore of Kafka and the database: the increase, October and all settlements are lost.
    with closing(sqlite3.connect("ledger.db")) as ledger:
        ledger.executescript(re.findall(r"^ +(DELETE FROM .*)", PAGE, re.M)[0])
    with start_billing("restored-", "kafka") as billing:
        billing.grant(granted, december)
        eventually(lambda: len(billing.read_open()) == 2)
        assert settle(python) == [f"{CREDIT}#1.2"]
        assert billing.read_open() == {CREDIT: "180.00", DECEMBER: "0.00"}
        billing.grant(raised)
        eventually(lambda: billing.read_open()[CREDIT] == "230.00")
        assert settle(python) == []
        billing.grant(credit("1.00", period="2026-01"))
        with running(python, "deductions", "follow"):
            eventually(lambda: read_waiting() == {f"{JANUARY}#1": 1_00})
        assert billing.read_open() == {CREDIT: "0.00", DECEMBER: "0.00", JANUARY: "1.00"}
    assert read_invoiced() == invoiced


def test_a_follower_of_approvals_takes_a_decrease_back_once_and_can_switch_to_the_connector(
    python, project, start_billing
):
    def report(row, document):
        credit, hundredths = read_deductions()[row]
        body = {"settlement": f"row-{row}", "credit": credit, "amount": f"{hundredths / 100:.2f}"}
        billing.call("/subscriptions/S-1/settlements", body | {"document": document})

    with start_billing("switching-", "api") as billing:
        with running(python, "deduct_credits"):
            billing.grant(credit("300.00"))
            eventually(read_deductions)
            report(0, "INV-1")
            billing.grant(credit("-100.00", total="200.00", revision=2), credit("250.00", period="2025-12"))
            eventually(lambda: read_deductions()[1:] == [(CREDIT, -100_00), (DECEMBER, 250_00)])
            eventually(lambda: billing.read_open() == {CREDIT: "0.00", DECEMBER: "150.00"})  # the offset
            report(1, "INV-2")
            report(2, "INV-2")
            eventually(lambda: billing.read_open() == {CREDIT: "0.00", DECEMBER: "0.00"})
            billing.grant(credit("-30.00", total="220.00", revision=2, period="2025-12"))
            billing.grant(credit("100.00", period="2026-01"))
            eventually(lambda: read_deductions()[3:] == [(DECEMBER, -30_00), (JANUARY, 100_00)])
        billing.restart("kafka")  # the last two rows were not invoiced
        eventually(lambda: [one["amount"] for one in billing.call("/transfers?waiting=true")] == ["70.00"])
        read = billing.secure.super_user("switching-"), DEDUCTIONS
        eventually(lambda: any(b'"70.00"' in record.value for record in read_topic(*read)))
        lines = {record.key.decode(): json.loads(record.value)["amount"] for record in read_topic(*read)}
        assert {key: amount for key, amount in lines.items() if amount != "0.00"} == {f"{JANUARY}#1": "70.00"}


def test_each_credit_is_deducted_once_although_both_sides_crash(programs, project, secure, log_in, tmp_path):
    with billing_database("sqlite", tmp_path) as engine:
        billing = Billing(engine, SetClock())
        billing.start()
        billing.book(credit("33.27"))
        billing.book(credit("-3.27", total="30.00", revision=2))
        billing.settle(CREDIT, "30.00")
        billing.book(credit("5.00", period="2025-12"))
        billing.book(credit("1.00", period="2026-01"))
        events = billing.read(CREDIT_OUTBOX.read_unsent)
    records = [Raw(one.value, one.key, one.headers.items()) for one in events]
    log_in("crashing-")
    # Billing crashed before it marked four as sent.
    produce(secure.super_user("crashing-"), BILLING_CREDITS, [*records[:4], *records])

    python = programs / "python"
    crash(python, "deduct_credits", "main", "deduct", 2)  # inside the transaction
    assert read_deductions() == [(CREDIT, 33_27)]
    crash(python, "deduct_credits", "main", "handle", 1)  # after it, before the offset is committed
    assert read_deductions() == [(CREDIT, 33_27), (CREDIT, -3_27)]
    with running(python, "deduct_credits"):
        eventually(lambda: (JANUARY, 1_00) in read_deductions())
    assert read_deductions() == [(CREDIT, 33_27), (CREDIT, -3_27), (DECEMBER, 5_00), (JANUARY, 1_00)]


def test_the_examples_pass_a_strict_type_check_which_knows_garants_types(programs, project):
    for number, (text, _) in enumerate(EXAMPLES):
        (project / f"example_{number}.py").write_text(text)
    run(programs / "mypy", "--strict", ".")
    (project / "wrong.py").write_text(EXAMPLES[0][0].replace("credit.currency", "credit.colour"))
    said = subprocess.run([programs / "mypy", "--strict", "."], capture_output=True, text=True).stdout
    assert 'has no attribute "colour"' in said


def test_every_module_of_garant_imports_and_the_command_runs(programs, project):
    everything = """
import garant, importlib, pkgutil, sys
names = [one.name for one in pkgutil.walk_packages(garant.__path__, "garant.")]
modules = [importlib.import_module(name) for name in names]
print(len(modules) > 50, sys.modules.keys() & {"cli", "services", "shared", "fastapi", "pydantic"})
"""
    assert run(programs / "python", "-c", everything) == "True set()\n"
    for program, output in EXAMPLES[-2:]:
        assert run(programs / "python", "-c", program) == output.lstrip()
    events = run(programs / "python", "-m", "garant", "replay", "history.jsonl")
    assert "CreditGranted" in events
    assert run(programs / "garant", "replay", "history.jsonl") == events
