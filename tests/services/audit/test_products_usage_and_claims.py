"""The worst target, usage fees and the deadlines of claims in late facts, explanations and evidence."""

import json
from fractions import Fraction

import pytest
from msgspec.structs import replace

from cli.audit.replay import journal_entries
from garant.choices import LANGUAGES
from garant.events.codec import encode
from garant.terms import BUILT_IN, Claim, CreditTerms, Exact, Plan
from garant.time import HOUR
from services.audit.explanations.credit_proof import explain_from_checkpoints
from services.audit.explanations.explanation import explain_credit
from services.audit.previews.credit_preview import preview_partition
from services.sla.checkpoints import store
from services.sla.checkpoints.credit_revisions import replay_records
from services.sla.checkpoints.writer import update_checkpoints
from shared.figures.late_wording import is_harmless, word_late_fact
from tests.cli.kit.archives import other as other
from tests.kit.effort import tries
from tests.services.audit.kit.evidence import Entries, events_in, file_of
from tests.services.audit.kit.example_journal import credits
from tests.services.audit.kit.excluded_outage import UPTIME, explained, records_of
from tests.services.audit.kit.explanations import (
    API,
    APP,
    FROM_OUTAGE,
    LATER_OUTAGE,
    capped_story,
    two_products,
    usage,
)
from tests.services.audit.kit.signed_files import check, evidence
from tests.services.audit.kit.what_if import EXACT, amounts, what_if
from tests.services.sla.kit.checkpoints import garant, record, wrong_checkpoints
from tests.services.sla.kit.late_facts import effects, late
from tests.services.sla.kit.story import (
    changed,
    corrected,
    published,
)
from tests.system.oracle.random_v5_histories import v5_history


def in_words(fact):
    worded = {one: " ".join(word_late_fact(fact, one, "Europe/Zurich")) for one in LANGUAGES}
    assert not any("_" in one or "{" in one for one in worded.values())
    return " ".join(worded["en"].split())


@pytest.mark.parametrize(
    ("fees", "marked"),
    [
        (["1000", "1000", "2000"], []),
        (["1000", "500", "0"], [("100.00", "50.00"), ("50.00", "0.00")]),
        (["1000", "100", "101"], [("100.00", "10.10")]),
        (["1000", "100", "1000"], []),
    ],
)
def test_only_a_lower_usage_fee_is_a_late_fact_and_a_small_rise_does_not_hide_it(fees, marked):
    facts = late(two_products(*map(usage, fees), usage("1", at="2026-12-01 00:00")))
    assert effects(facts) == [("price", "2026-11", 12, 12, *one) for one in marked]
    assert all("Lowering of the usage fee for November 2026" in in_words(one) for one in facts)


@pytest.mark.parametrize(
    ("until", "totals"), [("2026-12-02 00:00", ("50.00", "25.00")), ("2026-11-28 00:00", ("0.00", "0.00"))]
)
def test_a_late_fact_has_the_downtime_of_the_worst_target(until, totals):
    story = two_products(usage("3000"), corrected(*API, "up", target="api"), credit=Exact(), until=until)
    assert effects(late(story)) == [("correction", "2026-11", 12, 6, *totals)]
    story = two_products(usage("3000"), corrected(*APP, "up"), until=until)
    assert [one.subscription for one in late(story)] == ["secret-2"]


@pytest.mark.parametrize(
    ("old", "new", "said", "unsaid"),
    [
        (Claim(30), Claim(within_months=2), "now 2 calendar months", "no longer"),
        (Claim(within_months=2), Claim(30), "now 30 days", "no longer"),
        (Claim(30), FROM_OUTAGE, "last outage. The last day to claim is now 20 Dec 2026", "30 days"),
        (FROM_OUTAGE, Claim(30), "from the end of the period", "last day"),
        (FROM_OUTAGE, Claim(None), "no longer applies", "runs from"),
        (None, Claim(30), "now 30 days", "runs from"),
    ],
)
def test_a_backdated_rule_for_claims_is_put_into_words(old, new, said, unsaid):
    plans = {"other": Plan(credits=CreditTerms(claim=new))}
    (fact,) = late(two_products(usage("1000"), changed("2026-11-01", plan="other"), plans=plans, claim=old))
    assert said in in_words(fact)
    assert unsaid not in in_words(fact)


def test_an_explanation_names_the_deciding_target_the_usage_and_what_moved_the_deadline():
    found, text = explained(two_products(usage("1000"), LATER_OUTAGE, claim=FROM_OUTAGE), UPTIME)
    assert {one.target for one in (*found.target_periods, *(one.event for one in found.changes))} == {"api"}
    assert (found.down_ms, found.forgiven_ms) == (13 * HOUR, 0)
    assert [one.reason for one in found.revisions] == ["usage", "deadline"]
    assert [is_harmless(one) for one in found.late_facts] == [True]
    assert "decided by api" in text
    assert "usage 1000.00 x 30 / 30 days" in text
    assert "claimed by 2026-12-25. That time runs from 2026-11-25" in text


@pytest.mark.slow
def test_every_explanation_of_a_random_history_adds_up():
    seen = set()
    for seed in range(tries(16)):
        entries = journal_entries(json.dumps(line).encode() for line in v5_history(seed))
        records = list(Entries(list(entries)).read_partition(0))
        for revisions in credits(records).values():
            found = explain_credit(revisions, replay_records(records, revisions))
            stated, where = found.credit.calculation, (seed, found.credit.credit)
            fee = Fraction(stated.get("fee", 0)) * Fraction(stated.get("mean_of_months", 1))
            sums = [(found.steps, stated["exact"]), (found.fee, fee)]
            sums += [(found.cap.fee, stated["cap"].get("fee", 0))] if found.cap else []
            for lines, total in sums:
                assert sum(Fraction(one.exact) for one in lines) == Fraction(total), where
            for one in (*found.fee, *(found.cap.fee if found.cap else ())):
                assert Fraction(one.price * one.days, 100 * one.months * one.of_days) == Fraction(one.exact)
            assert stated.get("target", found.target) == found.target, where
            assert found.forgiven_ms >= 0, where
            seen |= {name for name in ("target", "usage_days", "cap") if name in encode(stated).decode()}
    assert seen == {"target", "usage_days", "cap"}


def test_evidence_has_only_the_own_usage_and_its_check_shows_a_lowering(tmp_path):
    story = two_products(usage("1000"), usage("777", subscription="secret-2", account="A-2"))
    story.record(usage("777", subscription="secret-2"), usage("777", account="A-2"))
    earlier = evidence(story.entries)
    story.at(story.now + HOUR).record(usage("400"))
    assert [one["amount"] for one in events_in(file_of(story)) if "amount" in one] == ["1000.00", "400.00"]
    status, text = check(tmp_path, evidence(story.entries), earlier)
    assert (status, "CHF 60.00 of credit taken away" in text) == (0, True), text


def test_evidence_does_not_say_who_got_terms_of_their_own():
    terms = published(BUILT_IN, "next", "2027-06-01")
    own = file_of(two_products(replace(terms, only_affected=True, plan_changes={"secret-2": "secret"})))
    assert "2027-06-01" in own
    assert own == file_of(two_products(terms))


def test_evidence_can_rename_targets_that_have_the_same_uptime():
    story = two_products(corrected(*API, "unmeasured", target="api"), corrected(*APP, "up"))
    assert "server-2" in file_of(story)


def test_other_terms_and_previews_count_usage_and_the_worst_target(tmp_path):
    story = two_products(usage("3000"), credit=Exact())
    assert ("2026-11", "50.00", "75.00") in amounts(what_if(tmp_path, story, EXACT, "--json"))
    (change,) = preview_partition(story.projection, [corrected(*API, "up", target="api")], story.now).changes
    assert (change.before, change.after, change.uptime_percent) == (5000, 2500, "99.166")


def test_checkpoints_and_a_restored_archive_keep_usage(topics, other, billing, monkeypatch, tmp_path):
    monkeypatch.setattr(store, "INTERVAL", 2)
    record(topics, records_of(capped_story()))
    update_checkpoints(topics, 0)
    quick = explain_from_checkpoints(topics, UPTIME)
    assert (quick.replay_agrees, quick.target, quick.credit.total) == (True, "api", 3300)
    assert wrong_checkpoints() == []
    assert garant("archive", "write", str(tmp_path / "archive"))[0] == 0
    other()
    assert garant("archive", "restore", str(tmp_path / "archive"))[0] == 0
    assert json.loads(garant("explain", UPTIME, "--json")[1])["claim_from"] == "2026-11-25"
    assert "Lowering of the usage fee" in garant("verify", "--probe-days", "1")[1]
