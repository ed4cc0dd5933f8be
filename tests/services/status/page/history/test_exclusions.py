"""The status page keeps an excluded outage, and counts its months as the SLA service does."""

import asyncio

import pytest
from msgspec.structs import replace

from garant.events import DowntimeExcluded, ExclusionWithdrawn, MonthClosed
from garant.terms import Exact
from garant.time import HOUR
from services.audit.figures.unconfirmed_credits import rest_on_monitors
from services.status.page.history.snapshot import decode_snapshot, encode_snapshot, follow_decisions
from shared.requests.status.locations import CreditTotal
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import observed, published, state, terms_with
from tests.services.status.kit.projected_page import ProjectedPage
from tests.services.status.kit.sites import render
from tests.services.status.kit.unconfirmed import (
    AGENT,
    KUMA,
    Customer,
    at,
    down,
    unconfirmed,
    up,
)

NOW = "2026-12-02 00:00"
OUTAGE = down(1, AGENT), up(21)
FLOOD = DowntimeExcluded("X-1", "app", at(0), at(11), "Flood <b>", "olga", at(40))
WITHDRAWAL = ExclusionWithdrawn("X-1", "app", "olga", at(41))


def page_with(*events):
    return ProjectedPage({"shop": ["app"]}).record(
        state("2026-11-01 00:00", "up"), *OUTAGE, observed(NOW), *events
    )


@pytest.mark.parametrize("subtracts", [False, True])
def test_only_the_months_leave_out_what_is_excluded_for_all(subtracts):
    terms = terms_with(excluded=subtracts)
    page = page_with(published(terms, "t", "2026-01-01"))
    before, after = page.at(NOW), page.record(FLOOD).at(NOW)
    measured, shown = before.components["shop"], after.components["shop"]
    assert (shown.days, after.changes, after.maintenance) == (measured.days, before.changes, ())
    assert replace(shown.outages[0], excluded=None) == measured.outages[0]
    emitted = Customer(terms, *OUTAGE, now=NOW).story.record(FLOOD)
    [closed] = [one for one in emitted if isinstance(one, MonthClosed)]
    assert (shown.months[1].figure.uptime_percent, shown.months[1].figure.down_ms) == (
        closed.uptime_percent,
        10 * HOUR,
    )
    html = render(after, "en/components/shop/index.html").replace("\xa0", " ")
    assert html.count("Excluded from the SLA (10 hours): <bdi>Flood &lt;b&gt;") == 2  # month and outage
    assert "down for 20 hours" in html
    assert "<td>10 h <small>not counting 10 hours of excluded downtime" in html
    assert "olga" not in html
    assert page.record(WITHDRAWAL).at(NOW) == before


def test_an_exclusion_for_some_leaves_no_trace_even_if_one_has_the_id_of_the_component():
    assert page_with(replace(FLOOD, subscriptions=("shop",))).at(NOW) == page_with().at(NOW)


async def test_exclusions_survive_a_snapshot_even_of_a_release_that_skipped_them():
    saved, expected = (
        decode_snapshot(encode_snapshot(page_with(FLOOD).projection.state)),
        page_with(FLOOD).at(NOW),
    )
    assert ProjectedPage({"shop": ["app"]}, state=saved).at(NOW) == expected
    page, story = page_with(), Customer(terms_with(), *OUTAGE, now=NOW).story
    story.record(FLOOD)
    restoring = asyncio.create_task(follow_decisions(page.projection, replica_of(story)))
    while page.at(NOW) != expected:
        assert not (await asyncio.wait([restoring], timeout=0.01))[0]
    restoring.cancel()


@pytest.mark.parametrize(("only", "is_doubtful"), [(None, False), (("S-1",), False), (("S-2",), True)])
def test_excluded_downtime_needs_no_confirmation(only, is_doubtful):
    """The outage is long only because it lasts through the hours that a monitor alone has reported."""
    customer = Customer(
        terms_with(outage_credit=Exact()), down(1, AGENT), down(21, KUMA), down(23, AGENT), up(43)
    )
    exclusion = replace(FLOOD, starts_at=at(21), ends_at=at(23), subscriptions=only)
    customer.story.record(exclusion)
    assert unconfirmed(customer.page.record(exclusion)) == ([(21, 23)] if only else [])
    assert bool(customer.under_review()) == is_doubtful
    credit = CreditTotal(
        subscription="S-1", credit="S-1/outage/2026-11-02T00:00:00.000Z", total=1, partition=0, offset=0
    )
    with replica_of(customer.story).reading() as histories:
        assert [*rest_on_monitors(histories, customer.watch.spans_until_now(), [credit])] == [is_doubtful]
