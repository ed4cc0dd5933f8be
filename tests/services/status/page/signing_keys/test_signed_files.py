"""The status service builds and signs evidence, and keeps its keys."""

import json
import os
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Event
from unittest.mock import Mock

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from psutil import Process

from cli.local.ports import free_port
from garant.client import STATUS
from garant.client.status.account_month import GET_PORTAL_MONTH
from garant.client.status.evidence import GET_OWN_EVIDENCE, wait_for_evidence
from garant.errors import Conflict, OperatorError, Unavailable
from garant.events import ClockAdvanced
from services.audit.evidence import builder
from services.audit.replay.worker_processes import ProcessKilled
from services.status.page.signing_keys.key_records import read_keys
from services.status.page.signing_keys.signer import Signer, list_public_keys
from services.status.tables import signing_keys
from shared.database import read_transaction, write_transaction
from shared.kafka.blocking_reader import read_topic
from shared.security.signatures import key_id, public_pem, read_public_keys, verify
from shared.security.tokens import PORTAL_TOKEN
from shared.settings import KafkaSettings
from shared.topics import PROBE_TARGETS
from tests.cli.kit.commands import garant, refusal
from tests.kit.waiting import eventually
from tests.services.audit.kit.replicas import replica_of
from tests.services.portal.kit.portal_services import CLAIMABLE, publish_story, write_story
from tests.services.sla.kit.story import corrected, started
from tests.services.status.kit.basics import ON_BOTH, clock, rows
from tests.services.status.kit.service import TOKEN, start  # noqa: F401
from tests.services.status.kit.targets import ask


def published(engine):
    with read_transaction(engine) as connection:
        return read_public_keys("".join(one.pem for one in list_public_keys(connection)))


@ON_BOTH
def test_instances_share_one_key_and_only_the_public_half_outlives_its_replacement(engine):
    with ThreadPoolExecutor(4) as pool:
        (old,) = set(pool.map(lambda _: Signer(engine, clock()).sign(b"{}\n"), range(4)))
    new = Signer(engine, clock()).current_key(replace=True)
    current, earlier = published(engine)
    assert verify(old, [earlier])
    assert verify(Signer(engine, clock()).sign(b"{}\n"), [current])
    assert {row.private_key for row in rows(engine, signing_keys)} == {None, new.private_bytes_raw().hex()}


def test_a_key_from_a_file_leaves_no_private_key_in_the_database(engine, tmp_path):
    first, own, file = Signer(engine, clock()).current_key(), Ed25519PrivateKey.generate(), tmp_path / "key"
    file.write_bytes(own.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    signer = Signer(engine, clock(), file)
    assert verify(signer.sign(b"{}\n"), [own.public_key()])
    signer.restore_keys(published(engine))
    assert published(engine) == [own.public_key(), first.public_key()]
    assert {row.private_key for row in rows(engine, signing_keys)} == {None}
    with pytest.raises(Conflict, match="SIGNING_KEY_FILE"):
        signer.current_key(replace=True)
    file.write_text(public_pem(own.public_key()))
    with pytest.raises(OperatorError, match="openssl genpkey"):
        Signer(engine, clock(), file)


def test_a_replaced_key_stays_retired_after_a_restore_and_its_successor_stays_published(engine, topics):
    first = Signer(engine, clock()).current_key()  # as a release that kept no copy on Kafka did
    dump = [row._asdict() for row in rows(engine, signing_keys)]
    signer = Signer(engine, clock(), kafka=topics)
    signer.sign(b"{}\n")
    assert list(read_keys(topics)) == [key_id(first.public_key())]
    second = signer.current_key(replace=True)
    with write_transaction(engine) as connection:
        connection.execute(signing_keys.delete())
        connection.execute(signing_keys.insert(), dump)

    signed = signer.sign(b"{}\n")

    third, *retired = published(engine)
    assert verify(signed, [third])
    assert set(map(key_id, retired)) == {key_id(first.public_key()), key_id(second.public_key())}
    assert [row.key for row in rows(engine, signing_keys) if row.private_key] == [key_id(third)]
    assert [one.key for one in read_keys(topics).values() if one.retired_at is None] == [key_id(third)]
    records = list(read_topic(topics, PROBE_TARGETS))
    assert not any(one.value for one in records), "agents of earlier releases would report an unknown event"
    assert first.private_bytes_raw().hex() not in str(records)


def test_a_key_signs_nothing_before_kafka_has_it(engine):
    with pytest.raises(Unavailable, match="compared with Kafka"):
        Signer(engine, clock(), kafka=KafkaSettings(bootstrap=f"127.0.0.1:{free_port()}")).sign(b"{}\n")


def test_a_file_is_reused_until_the_journal_grows(monkeypatch):
    story, may_finish = write_story(), Event()
    replica = replica_of(story)
    files = builder.EvidenceBuilder(None, replica)
    monkeypatch.setattr(builder, "fetch_evidence", lambda *_: may_finish.wait(60) and object())
    monkeypatch.setattr(builder, "_WAIT_S", 0.01)

    def get_after(event, waited_s=0):
        story.record(event)
        replica.apply(0, len(story.entries) - 1, story.entries[-1])
        return eventually(lambda: files.get("A-1", waited_s))

    assert files.get("A-1") is None
    may_finish.set()
    first = get_after(ClockAdvanced())
    assert files.get("A-1") is first
    late = corrected("2026-12-03 14:05", "2026-12-03 14:06", "up")
    assert get_after(late, waited_s=600) is first, "or nobody would get a file while the journal is busy"
    assert (second := get_after(ClockAdvanced())) is not first
    assert get_after(started("S-8", "B-1", starts_on="2027-01-01")) is not second


def test_a_build_that_was_cut_short_says_why(monkeypatch):
    monkeypatch.setattr(builder, "fetch_evidence", Mock(side_effect=ProcessKilled("Check its memory limit.")))
    with pytest.raises(Unavailable, match="memory limit"):
        builder.EvidenceBuilder(None, replica_of(write_story())).get("A-1")


@pytest.mark.slow
def test_the_keys_on_the_page_check_a_file_after_a_replacement_and_a_lost_database(
    topics,
    start,  # noqa: F811
    tmp_path,
    monkeypatch,
):
    publish_story(topics, write_story())
    monkeypatch.setenv("GARANT_PORTAL_TOKEN", os.urandom(20).hex())
    page, file, saved = start(), tmp_path / "evidence.jsonl", tmp_path / "keys.pem"
    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{page.api_port}")
    monkeypatch.setenv("GARANT_STATUS_TOKEN", TOKEN)

    def keys_on_page(count):
        eventually(lambda: page.get("/keys.pem").text.count("BEGIN") == count)
        return read_public_keys(page.get("/keys.pem").text)

    keys = keys_on_page(1)
    summary = json.loads(garant("evidence", "A-1", "--output", str(file), "--json"))
    assert (summary["signed"], summary["targets"]["app"]) == (True, "server-1")
    assert CLAIMABLE in [one["credit"] for one in summary["credits"]]
    first = verify(file.read_bytes(), keys)
    month = page.ask("GET", "/accounts/A-1/months/2026-11?signed=true").json()
    assert CLAIMABLE.encode() in verify(month["signed_list"].encode(), keys).content
    target = {"target": "app", "name": "Patient app", "host": "app.example", "checks": [{"check": "icmp"}]}
    added = ask(page, "POST", "/targets", target | {"locations": ["zurich"]})
    assert added.is_success, added.text
    own = STATUS._replace(token=PORTAL_TOKEN).call(GET_PORTAL_MONTH, "A-1", "2026-11")
    assert own.target_names == {"app": "Patient app"}
    assert "no ticket of account 'keys'" in refusal("evidence", "keys", f"--output={file}")

    garant("evidence", "keys", "replace")
    portal = STATUS._replace(token=PORTAL_TOKEN)
    answer = wait_for_evidence(portal, GET_OWN_EVIDENCE, "A-1")
    assert set(answer) == {"content", "through", "status_page", "is_signed"}
    assert verify(answer.content.encode(), keys_on_page(2)[:1]).content == first.content
    with pytest.raises(OperatorError, match="log says why"):
        wait_for_evidence(portal, GET_OWN_EVIDENCE, "A-9")
    assert f"keys/{first.key}.pem" in page.get("/de/keys/").text
    assert read_public_keys(page.get(f"/keys/{first.key}.pem").text) == keys

    saved.write_bytes(page.get("/keys.pem").content)
    with closing(sqlite3.connect(page.home / "status.db")) as database:
        [(secret,)] = database.execute("SELECT max(private_key) FROM signing_keys")
    [public] = [
        one for one in Process(page.process.pid).children() if "services.status.page.server" in one.cmdline()
    ]
    assert not [name for name in public.environ() if name.startswith("GARANT_STATUS")]
    page.stop()
    served = (path.read_text() for path in (page.home / "status").rglob("*") if path.is_file())
    assert secret not in "".join([*served, page.log.read_text()])
    assert "It is not signed" in garant("evidence", "A-1", "--output", str(tmp_path / "unsigned"))
    assert (tmp_path / "unsigned").read_bytes() == first.content
    for path in page.home.glob("status.db*"):
        path.unlink()
    page.start()
    eventually(lambda: "garant archive align status" in page.problems())
    assert page.get("/keys.pem").content == saved.read_bytes()
    monkeypatch.setenv("GARANT_HOME", str(page.home))
    garant("archive", "align", "status")
    assert verify(file.read_bytes(), keys_on_page(3))
    saved.write_text(saved.read_text() + public_pem(Ed25519PrivateKey.generate().public_key()))
    garant("evidence", "keys", "restore", str(saved))
    assert len(keys_on_page(4)) == len(read_keys(topics))
    listed = json.loads(garant("evidence", "keys", "list", "--json"))
    assert [one["retired_at"] is None for one in listed] == [True, False, False, False]
