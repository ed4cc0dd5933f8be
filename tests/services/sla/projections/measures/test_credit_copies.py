"""What other code needs to calculate credits again under other assumptions."""

from garant.events.codec import encode_state
from services.sla.projections.measures.credit_amounts import cut_out
from services.sla.projections.measures.credit_copies import copy_credits
from tests.services.sla.kit.other_terms import promise, run_november


def test_changing_a_copys_credits_and_months_leaves_the_subscription_alone():
    story = run_november(promise(), ("2026-11-10 00:00", "2026-11-10 10:00"))
    subscription = story.projection.history.subscriptions["S-1"]
    before, copy = encode_state(subscription), copy_credits(subscription)
    assert copy.uptime_credits == subscription.uptime_credits != {}
    copy.uptime_credits.clear()
    for month in copy.months.values():
        month.revision += 1
    assert encode_state(subscription) == before


def test_cutting_a_time_out_keeps_what_lies_before_and_after_it():
    assert cut_out([(0, 10), (12, 14), (20, 30)], 5, 25) == [(0, 5), (25, 30)]
