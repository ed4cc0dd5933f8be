"""An exclusion and its withdrawal are late facts, for those customers alone whom they concern."""

import pytest

from garant.choices import LANGUAGES
from garant.client.status.late_facts import for_customer
from shared.figures.late_wording import is_harmless, word_late_fact
from tests.services.audit.kit.exclusions import CAUSE, excluded, withdrawn
from tests.services.sla.kit.late_facts import ERASED, LATER, OUTAGE, begun, effects, finish, late
from tests.services.sla.kit.story import corrected, instant, started

RESTORED = ("2026-11", 0, 12, "0.00", "3.29")


@pytest.mark.parametrize("language", LANGUAGES)
def test_an_exclusion_made_in_advance_and_its_withdrawal_are_shown_in_full(language):
    story = begun()
    story.record(excluded(*OUTAGE))
    finish(story, OUTAGE).at(LATER).record(withdrawn(LATER))
    facts = late(story)
    assert effects(facts) == [("correction", *ERASED), ("correction", *RESTORED)]
    assert [one.detail for one in facts] == ["exclusion", "exclusion_withdrawn"]
    for fact in facts:
        assert (fact.authors, fact.stated_at, is_harmless(fact)) == (("olga",), instant(OUTAGE[0]), False)
        assert "olga" not in repr(for_customer(fact))
        assert CAUSE in word_late_fact(for_customer(fact), language, "UTC").what


@pytest.mark.parametrize(("until", "credit"), [("2026-11-11 00:00", "0.00"), ("2026-12-03 00:00", "3.29")])
@pytest.mark.parametrize("in_advance", [False, True])
def test_an_exclusion_that_changes_no_credit_is_marked_in_open_and_closed_months(until, credit, in_advance):
    story, hour = begun(), excluded(OUTAGE[0], "2026-11-10 09:00")
    story.record(*[hour] * in_advance)
    story.observe("2026-11-01 00:00", until, OUTAGE)
    story.record(hour)
    assert effects(late(story)) == [("correction", "2026-11", 12, 11, credit, credit)]
    assert not is_harmless(late(story)[0])


def test_an_exclusion_is_marked_if_its_downtime_is_entered_afterwards():
    story = finish(begun())
    story.at(LATER).record(excluded(*OUTAGE), corrected(*OUTAGE, "down"))
    assert effects(late(story)) == [("correction", *RESTORED), ("correction", *ERASED)]
    assert late(story)[1].cause == CAUSE


def test_an_exclusion_that_passes_to_another_customer_tells_neither_of_the_other():
    story = begun()
    story.record(started("S-2", "A-2"))
    others = excluded(*OUTAGE, "S-2", cause="Their firewall")
    finish(story, OUTAGE).at(LATER).record(excluded(*OUTAGE, "S-1"), others, others)
    assert [(one.subscription, one.detail, one.cause) for one in late(story)] == [
        ("S-1", "exclusion", CAUSE),
        ("S-1", "exclusion_withdrawn", CAUSE),
        ("S-2", "exclusion", "Their firewall"),
    ]


def test_rejected_events_neither_make_nor_withdraw_an_exclusion():
    story = finish(begun(), OUTAGE)
    story.at(LATER).record(withdrawn(LATER), excluded(*OUTAGE), excluded(*OUTAGE[::-1]))
    assert effects(late(story)) == [("correction", *ERASED)]
