"""`garant evidence check` finds a rewritten history, and never accuses an honest vendor."""

import json
import re
import subprocess
from datetime import date
from pathlib import Path
from random import Random

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from msgspec.structs import replace
from pypdf import PdfWriter

from cli.audit.replay import journal_entries
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, Plan
from services.audit.evidence.comparison import compare_files
from services.audit.evidence.replay_file import make_evidence
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.security.signatures import public_pem, sign
from tests.kit.effort import tries
from tests.services.audit.kit.evidence import Entries, edge_history
from tests.services.audit.kit.signed_files import (
    KEY,
    OUTAGE,
    check,
    evidence,
    read,
    signed_list,
    with_old_event,
)
from tests.services.sla.kit.story import (
    Story,
    announced,
    changed,
    close_month,
    november,
    observed,
    started,
    state,
    terms_with,
)
from tests.system.oracle.random_corrected_histories import corrected_history
from tests.system.oracle.random_histories import history
from tests.system.oracle.random_maintenance_histories import maintenance_history
from tests.system.oracle.random_plan_histories import plan_history, plan_support_history
from tests.system.oracle.random_v4_histories import v4_history
from tests.system.oracle.random_v5_histories import v5_history

GUIDE = (Path(__file__).parents[4] / "docs/how-to/check-your-evidence.md").read_text()
MISSING = re.findall(r"Missing: .*", GUIDE)


@pytest.fixture
def story():
    story = november(OUTAGE, terms=terms_with(excluded=True))
    close_month(story)
    return story


@pytest.mark.parametrize(
    "rebuild",
    [
        lambda entries: [one for one in entries if b"2026-11-10" not in one],
        lambda entries: with_old_event(entries, announced(*OUTAGE)),
    ],
)
def test_a_journal_rebuilt_without_an_outage_is_found_out(story, tmp_path, rebuild):
    kept = evidence(story.entries), signed_list(story.projection.history)
    story.at("2027-01-10 09:00").record(changed("2027-02-01", price="1300.00"))
    assert check(tmp_path, evidence(story.entries), *kept)[0] == 0
    for earlier in kept:
        status, text = check(tmp_path, evidence(rebuild(story.entries)), earlier)
        assert (status, re.findall(r"Missing: .*", text)) == (1, MISSING)
        assert "was 98.333% (12 h down, promise missed), and is now 100.000%" in text


def test_an_ongoing_outage_cannot_lose_its_observations():
    story = november((OUTAGE[0], "2026-12-02 00:00"))
    earlier = read(signed_list(story.projection.history))
    story.pass_time("2026-12-01 01:00")
    later = read(evidence([one for one in story.entries if b"Observed" not in one]))
    assert [one.text for one in compare_files(earlier, later)] == [MISSING[0].replace("12 h", "494 h")]


def test_lines_that_change_no_figure_yet_are_compared_too():
    story = Story().at("2026-11-01 00:00")
    terms = terms_event("1", date(2026, 1, 1), False, replace(BUILT_IN, plans={"gold": Plan(quota=None)}))
    story.record(terms, replace(started(), plan="gold"), state(story.now, "up"))
    story.record(changed("2027-01-01", price="1.00"), changed("2027-01-01", price="2.00"))
    story.at("2026-11-02 00:00").record(observed(story.now))
    entries = story.entries
    for later, expected in (
        (evidence(entries, stated=[2]), 'Missing or changed: "server-1 up"'),
        (evidence([entries[n] for n in (0, 1, 2, 4, 3, 5)]), 'Moved: "subscription changed"'),
        (evidence([entries[0].replace(b'"quota":null', b'"outage":null'), *entries[1:]]), "a plan in"),
        (evidence(with_old_event(entries, announced(*OUTAGE))), 'old date: "maintenance announced"'),
        (evidence(with_old_event(entries, changed("2027-02-01", price="0.00"))), "Inserted"),
    ):
        assert expected in compare_files(read(evidence(entries)), read(later))[0].text


@pytest.mark.parametrize(
    "erasure",
    [
        [announced(*OUTAGE)],
        [changed("2026-11-10", targets=()), changed("2026-11-11", targets=("app",))],
        [state(OUTAGE[0], "up")],
    ],
)
def test_an_open_erasure_is_intact_and_named_with_its_cost(story, tmp_path, erasure):
    before = evidence(story.entries)
    story.at("2027-01-10 09:00").record(*erasure)
    after = evidence(story.entries)
    status, text = check(tmp_path, after, before)
    assert (status, re.findall(r"Missing: .*", text)) == (0, MISSING)
    assert re.search(r"(?s)Sun 10 Jan 2027 09:00:00 CET: .*CHF 3.29 of credit taken away.*All of that", text)
    report = json.loads(check(tmp_path, after, before, after, options=["--json"])[1])
    assert [one["credit_taken"] for one in report["since"]] == [{"CHF": "3.29"}, {}]
    assert report["late_facts"][0]["recorded_at"] == "2027-01-10T08:00:00.000Z"


def test_an_erasure_cannot_pass_for_the_probes_own(story):
    earlier = read(signed_list(story.projection.history))
    story.at("2027-01-10 09:00").record(state(OUTAGE[0], "up"))
    forged = make_evidence(Entries(story.entries), "A-1").content.replace(b'"stated":true', b'"stated":false')
    [change] = (one.text for one in compare_files(earlier, read(sign(forged, KEY))))
    assert change.startswith('Passed off as measured: "server-1 up", recorded Sun 10 Jan 2027')


@pytest.mark.slow
@pytest.mark.parametrize(
    "random_history",
    [
        *(edge_history, history, plan_history, plan_support_history, v4_history, v5_history),
        *(corrected_history, maintenance_history),
    ],
)
@pytest.mark.parametrize("seed", range(tries(12)))
def test_an_honest_vendor_is_never_accused(random_history, seed):
    rng, past, kept = Random(seed), History(), []
    entries = list(journal_entries(json.dumps(line).encode() for line in random_history(seed)))
    offsets, projection = range(len(entries)), SlaProjection(past)
    stated, ends = rng.sample(offsets, len(offsets) // 8), {offsets[-1], *rng.choices(offsets, k=4)}
    for offset, entry in enumerate(entries):
        projection.apply(offset, entry)
        if offset in ends and any(one.account == "A-1" for one in past.subscriptions.values()):
            later = read(evidence(entries[: offset + 1], stated))
            kept.append(read(signed_list(past, None)))
            assert [change for earlier in kept for change in compare_files(earlier, later)] == []
            kept.append(later)


def test_a_list_has_its_own_month_and_nothing_that_was_never_promised():
    story = Story().at("2026-11-01 00:00")
    terms = terms_event("1", date(2026, 12, 1), False, BUILT_IN, built_in_applied=False)
    story.record(terms, started())
    outages = OUTAGE, ("2026-11-30 20:00", "2026-12-01 05:00"), ("2027-01-02 00:00", "2027-01-04 00:00")
    story.observe(story.now, "2027-01-05 00:00", *outages)
    first, second = (read(signed_list(story.projection.history, date(2026, n, 1))).figures for n in (11, 12))
    assert (first.credits, first.verdicts, first.outages[1:]) == ([], [], second.outages)
    assert [one.credit for one in second.credits] == ["S-1/uptime/2026-12"]


def test_each_kind_of_file_gets_a_clear_answer(story, tmp_path):
    good, listed = evidence(story.entries), signed_list(story.projection.history)
    lines = good.splitlines(keepends=True)[:-1]
    unsigned = b"".join(lines)
    PdfWriter().write(tmp_path / "printed.pdf")
    for files, status, words in (
        ([good.decode().replace("\n", "\r\n").encode("utf-16"), b"\xef\xbb\xbf" + listed], 0, "Nothing of"),
        ([listed], 0, "credit S-1/uptime/2026-11: CHF 3.29"),
        ([unsigned], 1, "not signed"),
        ([good, listed.replace(b"3.29", b"9.29")], 1, "changed since it was signed"),
        ([sign(unsigned, Ed25519PrivateKey.generate())], 1, "which you did not give"),
        ([(tmp_path / "printed.pdf").read_bytes()], 1, "no signed list"),
        ([b"%PDF-1.7"], 2, "damaged"),
        ([b"<html>"], 2, "not an evidence file"),
        ([sign(unsigned + lines[2], KEY)], 2, "goes back in time"),
        ([good, sign(unsigned.replace(b"A-1", b"A-2"), KEY)], 2, "account A-2"),
        ([evidence(story.entries[:-1]), good], 2, "newer than FILE"),
        ([listed, good], 2, "only with an evidence file"),
    ):
        answer = check(tmp_path, *files)
        assert (answer[0], words in answer[1]) == (status, True), answer


@pytest.mark.needs("openssl")
def test_the_guides_openssl_commands_check_a_file_and_a_list(story, tmp_path):
    [commands] = re.findall(r"(?s)```sh\n(.*?)```", GUIDE)
    (tmp_path / "key.pem").write_text(public_pem(KEY.public_key()))
    for signed in evidence(story.entries), signed_list(story.projection.history):
        for content in signed, signed.replace(b"A-1", b"A-2"):
            (tmp_path / "evidence.jsonl").write_bytes(content)
            ran = subprocess.run(["sh", "-ec", commands], cwd=tmp_path, capture_output=True, check=False)
            assert (b"Signature Verified Successfully" in ran.stdout) == (content == signed)
