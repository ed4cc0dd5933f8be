"""`garant verify` is silent while everything agrees, and names each difference by its id.

The journal is a short history; topics and ledger get what it causes, or something else. The tests of faults
run the same command after real services were killed.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest
from click import Context, Group
from msgspec.structs import replace
from sqlalchemy import Engine, text

from cli.audit.checks.advice import WHAT_TO_DO
from cli.main import app
from garant.events import EmittedEvent, JournalPosition
from garant.events.codec import encode
from services.billing.credits.conflicting import resolve_conflicting, store_conflicting
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.database import write_transaction
from shared.kafka.blocking_reader import Record
from shared.settings import KafkaSettings
from shared.topics import CREDITS, JOURNAL, MONTHS, NOTICES, TOPIC_OF
from tests.cli.kit.verified_history import (
    EMITTED,
    OUTAGE_CREDIT,
    RECORDS,
    UPTIME_CREDIT,
    book,
    differences,
    publish_all,
    verify,
)
from tests.kit.databases import SetClock
from tests.services.audit.kit.example_journal import Publish

DOCS = Path(__file__).parents[3] / "docs"


@pytest.fixture
def journalled(publish_journal: Callable[[Sequence[Record]], None]) -> None:
    publish_journal(RECORDS)


def where(event: EmittedEvent) -> str:
    return f"{JOURNAL.name}/{event.journal.partition}/{event.journal.offset}/{event.journal.index}"


@pytest.mark.usefixtures("journalled")
def test_what_follows_from_the_journal_agrees_also_when_published_twice(
    publish: Publish, billing: Engine
) -> None:
    publish_all(publish)
    publish(CREDITS, OUTAGE_CREDIT[1])
    book(billing, OUTAGE_CREDIT, UPTIME_CREDIT)
    result = verify()
    assert result.exit_code == 0, result.output
    assert result.stdout == f"Everything agrees. {len(RECORDS)} journal entries were replayed.\n"


@pytest.mark.usefixtures("journalled")
def test_the_program_on_the_page_about_the_digest_proves_the_same(
    topics: KafkaSettings, publish: Publish, capsys: pytest.CaptureFixture[str]
) -> None:
    """It uses no code of the projections. An event that was changed ends it."""
    (program,) = re.findall(r"```python\n(.*?)```", (DOCS / "reference/replay-file.md").read_text(), re.S)
    del topics  # it reads the environment
    publish_all(publish)
    exec(program, {})  # noqa: S102 - as readers of the page run it
    proved, _, digest = capsys.readouterr().out.partition(", the digest is now ")
    assert proved == f"{len(EMITTED)} events proved, 0 left over"
    projection = SlaProjection(History())
    for record in RECORDS:
        projection.apply(record.offset, record.value or b"")
    assert digest.strip() == projection.history.digest.hex()
    publish(CREDITS, OUTAGE_CREDIT[1].replace(b'"6.58"', b'"9.87"'))
    with pytest.raises(AssertionError):
        exec(program, {})  # noqa: S102


@pytest.mark.usefixtures("journalled")
def test_events_that_are_missing_changed_or_unexpected_are_named(publish: Publish, billing: Engine) -> None:
    book(billing, OUTAGE_CREDIT, UPTIME_CREDIT)
    month = next(event for event, _ in EMITTED if TOPIC_OF[type(event)] is MONTHS)
    notice, notice_data = next(emitted for emitted in EMITTED if TOPIC_OF[type(emitted[0])] is NOTICES)
    publish_all(publish, [emitted for emitted in EMITTED if emitted[0] not in (month, notice)])
    changed = publish(NOTICES, notice_data.replace(b'"t2"', b'"t3"'))
    invented = replace(OUTAGE_CREDIT[0], journal=JournalPosition(0, 10**6, 0, ""))
    unexpected = publish(CREDITS, encode(invented))
    misplaced = publish(MONTHS, OUTAGE_CREDIT[1])
    unreadable = publish(MONTHS, b"{}")
    assert differences() == {
        f"missing-event:{where(month)}": "",
        f"changed-event:{changed}": "version is t3, by the journal t2",
        f"unexpected-event:{unexpected}": "",
        f"unexpected-event:{misplaced}": "",
        f"unexpected-event:{unreadable}": "Object missing required field `type`",
    }


@pytest.mark.usefixtures("journalled")
def test_ledger_entries_that_are_missing_changed_or_unexpected_are_named(
    publish: Publish, billing: Engine
) -> None:
    publish_all(publish)
    invented = replace(
        OUTAGE_CREDIT[0],
        credit="S-1/uptime/2026-09",
        cause="uptime",
        period="2026-09",
        journal=JournalPosition(0, 10**6, 0, ""),
    )
    book(billing, OUTAGE_CREDIT, (invented, encode(invented)))
    assert differences() == {
        f"missing-entry:{where(UPTIME_CREDIT[0])}": "",
        "unexpected-entry:ledger/2": "",
    }
    with billing.begin() as connection:
        connection.execute(text("DROP TRIGGER ledger_entries_no_update"))
        connection.execute(text("UPDATE ledger_entries SET amount = 987 WHERE sequence = 1"))
    assert differences()["changed-entry:ledger/1"] == "amount is 9.87, by the journal 6.58"


@pytest.mark.usefixtures("journalled")
def test_a_conflicting_credit_is_missing_until_a_person_has_decided(
    publish: Publish, billing: Engine
) -> None:
    publish_all(publish)
    book(billing, OUTAGE_CREDIT)
    credit, data = UPTIME_CREDIT
    with write_transaction(billing) as connection:
        store_conflicting(
            connection, credit, data.decode(), "contradiction", "sla.credits/0/1/0", SetClock()()
        )
    assert set(differences()) == {f"missing-entry:{where(credit)}"}
    with write_transaction(billing) as connection:
        resolve_conflicting(connection, 1, "settled by hand", SetClock())
    assert differences() == {}


@pytest.mark.usefixtures("journalled")
def test_what_follows_from_young_entries_is_not_missed_yet(billing: Engine) -> None:
    assert len(differences()) == len(EMITTED) + 2
    assert differences("--settle", "3600") == differences("--settle", "1 h") == {}
    for wrong in ("-1", "nan", "inf"):
        assert "Invalid value for '--settle'" in verify("--settle", wrong).stderr


@pytest.mark.usefixtures("journalled")
def test_differences_are_explained_and_known_ones_are_left_out(
    publish: Publish, billing: Engine, tmp_path: Path
) -> None:
    publish_all(publish)
    book(billing, OUTAGE_CREDIT)
    result = verify()
    assert result.exit_code == 1
    assert "This credit was granted, but billing has not booked it. Start billing" in result.stdout
    assert "  CreditGranted: credit S-1/uptime/2026-10, revision 1\n" in result.stdout.replace("    ", "  ")
    assert "\n1 difference. " in result.stdout
    known = tmp_path / "known"
    known.write_text(f"missing-entry:{where(UPTIME_CREDIT[0])}  # incident 7\n")
    assert verify("--known", str(known)).exit_code == 0


ADVICE_WITHOUT_COMMAND = {
    "unexplained-invoice": "Compare it with the customer's copy",
    "doubled-subscription": "end the old one",
    "mismatched-subscription": "Enter the right price or end",
    "late-subscription": "Enter the missing days",
    "missing-state": "correct the downtime: docs/how-to/verify.md",
    "missing-event": "publish everything again: docs/how-to/verify.md",
    "unexpected-entry": "Do not pay it",
    "changed-entry": "compare it with its backup",
    "unbooked-billing-event": "compare it with its backup",
    "unpublished-entry": "compare it with its backup",
    **dict.fromkeys(("changed-price", "changed-subscription", "missing-subscription"), "choose Compare now"),
    "repeated-deduction": "Delete the copies",
    "unpaid-credit": "Pay the balance out",
}


@pytest.mark.parametrize("kind", WHAT_TO_DO)
def test_an_advised_command_has_every_argument_that_it_needs(kind: str) -> None:
    advice = WHAT_TO_DO[kind]
    commands = re.findall(r"garant (.+?)(?:`|\.?$)", advice)
    assert len(commands) == advice.count("garant ")
    assert bool(commands) == (kind not in ADVICE_WITHOUT_COMMAND)
    if not commands:
        assert ADVICE_WITHOUT_COMMAND[kind] in advice
    for step, page in re.findall(r"(\w+ \w+ \w+): docs/(\S+)", advice):
        assert step in (DOCS / page).read_text().lower()
    for words in commands:
        command, arguments = app, words.replace("AMOUNT", "1.00").split()
        while isinstance(command, Group):
            command = command.get_command(Context(command), arguments.pop(0))
        command.make_context(None, arguments)


def test_what_cannot_be_read_is_one_line_with_exit_status_2(
    topics: KafkaSettings, publish: Publish, billing: Engine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def error(**environment: str) -> str:
        for name, value in environment.items():
            monkeypatch.setenv(name, value)
        result = verify()
        assert (result.exit_code, result.stdout) == (2, "")
        assert result.stderr.startswith("error: ")
        assert result.stderr.count("\n") == 1
        return result.stderr

    publish(JOURNAL, b"torn")
    assert "is not a journal entry" in error()
    assert "There is no topic" in error(GARANT_KAFKA_PREFIX="nobody-")
    with billing.begin() as connection:
        connection.execute(text("UPDATE alembic_version SET version_num = 'other'"))
    assert "has schema other" in error()
    assert "There is no billing database at" in error(GARANT_HOME=str(tmp_path / "empty"))
    assert not (tmp_path / "empty").exists()
