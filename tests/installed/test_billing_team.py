"""The manual's program of a billing team works with the wheel, beside its own `shared` and `services`."""

import os
import sqlite3
import subprocess
from contextlib import closing
from importlib.metadata import version

import pytest

from services.billing.tables import CREDIT_OUTBOX
from shared.topics import BILLING_CREDITS
from tests.billing.helper import CREDIT, Billing, billing_database, credit
from tests.databases import SetClock
from tests.docs.test_python_api import EXAMPLES, write_team_project
from tests.installed.environments import UV, install_with_uv, run
from tests.librdkafka import Raw, produce
from tests.waiting import WITHIN_S, eventually

pytestmark = [pytest.mark.needs("git"), pytest.mark.slow, pytest.mark.deadline(900)]

CRASHING = """
import os, signal, sys
from services import deduct_credits as program

name, calls = sys.argv[1], int(sys.argv[2])
original = getattr(program, name)

def crash_after(*arguments):
    global calls
    original(*arguments)
    calls -= 1
    if calls == 0:
        os.kill(os.getpid(), signal.SIGKILL)

setattr(program, name, crash_after)
consumer = program.Consumer  # the group would wait 45 s for the member that was killed
program.Consumer = lambda options: consumer({**options, "group.id": sys.argv[3], "group.instance.id": "one"})
program.main()
"""


@pytest.fixture(scope="module")
def programs(wheel, tmp_path_factory):
    folder = tmp_path_factory.mktemp("team") / "env"
    programs = install_with_uv(str(wheel), folder)
    tools = (f"{name}=={version(name)}" for name in ("confluent-kafka", "mypy"))
    run(UV, "pip", "install", "--python", folder, *tools, cwd=folder.parent)
    return programs


@pytest.fixture
def project(tmp_path, monkeypatch):
    folder = tmp_path / "project"
    folder.mkdir()
    write_team_project(folder)
    monkeypatch.setenv("PYTHONPATH", str(folder))
    monkeypatch.chdir(folder)
    return folder


def read_deductions():
    with closing(sqlite3.connect("ledger.db")) as ledger:
        return ledger.execute("SELECT credit, hundredths FROM deductions").fetchall()


def test_each_credit_is_deducted_once_although_both_sides_crash(programs, project, topics, tmp_path):
    other, last = "S-1/uptime/2025-12", "S-1/uptime/2026-01"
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
    produce(
        topics, BILLING_CREDITS, [*records[:4], *records]
    )  # billing crashed before it marked four as sent
    environment = os.environ | {
        "GARANT_KAFKA_BOOTSTRAP": topics.bootstrap,
        "GARANT_KAFKA_PREFIX": topics.prefix,
    }

    def start(function, calls):
        command = [programs / "python", "-c", CRASHING, function, str(calls), f"{topics.prefix}team"]
        return subprocess.Popen(command, env=environment)

    assert start("deduct", 2).wait(WITHIN_S) == -9  # inside the transaction
    assert read_deductions() == [(CREDIT, 33_27)]
    assert start("handle", 1).wait(WITHIN_S) == -9  # after it, before the offset is committed
    assert read_deductions() == [(CREDIT, 33_27), (CREDIT, -3_27)]
    with start("handle", 0) as program:
        try:
            eventually(lambda: (last, 1_00) in read_deductions())
        finally:
            program.kill()
    assert read_deductions() == [(CREDIT, 33_27), (CREDIT, -3_27), (other, 5_00), (last, 1_00)]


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
    assert run(programs / "python", "-c", EXAMPLES[-1][0]) == "3.29\n"
    events = run(programs / "python", "-m", "garant", "replay", "history.jsonl")
    assert "CreditGranted" in events
    assert run(programs / "garant", "replay", "history.jsonl") == events
