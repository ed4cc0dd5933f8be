"""Time is logged with the ticket's kind, and only for a day on which it can count."""

import pytest
from msgspec.structs import replace

from garant.terms import BUILT_IN, Plan
from tests.kit.stored_terms import store_terms
from tests.services.sla.kit.story import cancelled, started
from tests.services.support.kit.basics import open_ticket, set_deadline
from tests.services.support.kit.notifications import Support

FIRST, END = started(starts_on="2026-03-01"), cancelled("2026-11-01")
SUCCESSOR = started("S-2", starts_on="2026-11-01")
RECEIVED, TICKET = "2026-10-20T12:00:00Z", "/tickets/T-000001"


def log(http, day, path="work", **more):
    return http.post(f"{TICKET}/{path}", json={"minutes": 30, "at": f"{day}T12:00:00Z", **more})


@pytest.mark.parametrize(
    ("published", "day", "possible"),
    [
        ([FIRST], "2026-03-01", None),
        ([FIRST], "2026-02-28", "2026-03-01 to 2026-11-27"),
        ([FIRST, END], "2026-10-31", None),
        ([FIRST, END], "2026-11-01", "2026-03-01 to 2026-10-31"),
        ([FIRST, END, SUCCESSOR], "2026-11-01", None),
        ([FIRST, END, SUCCESSOR, cancelled("2026-11-10", "S-2")], "2026-11-10", "2026-03-01 to 2026-11-09"),
        ([FIRST, cancelled("2026-10-01")], "2026-11-01", None),  # the ticket is uncovered
        ([replace(FIRST, plan="free"), END], "2026-11-01", None),
        ([], "2020-01-01", None),
    ],
)
def test_a_day_that_counts_in_no_quota_year_is_refused(engine, http, published, day, possible):
    store_terms(engine, replace(BUILT_IN, plans={"free": Plan(quota=None)}))
    Support(engine).consume(*published)
    open_ticket(http, received_at=RECEIVED)
    response, shown = log(http, day, kind="account"), http.get(TICKET).json()
    if possible:
        assert (response.status_code, shown["work"], shown["kind"]) == (422, [], "unclassified")
        assert f"enter a day from {possible}" in response.text
    else:
        assert (response.status_code, len(shown["work"]), shown["kind"]) == (201, 1, "account")


def test_an_entry_whose_day_no_longer_counts_can_be_repeated_moved_and_cancelled(engine, http):
    support = Support(engine)
    support.consume(FIRST)
    set_deadline(engine, open_ticket(http, received_at=RECEIVED), None, None)
    assert log(http, "2026-11-05", entry="e").status_code == 201
    support.consume(END)
    assert log(http, "2026-11-05", entry="e").status_code == 200
    corrections = (("2026-11-06", 30), ("2026-11-05", 0), ("2026-10-30", 30))
    statuses = [
        log(http, day, "work/corrections", entry="e", minutes=n).status_code for day, n in corrections
    ]
    assert statuses == [422, 201, 201]


def test_a_late_retry_does_not_undo_a_new_kind(http):
    open_ticket(http)
    log(http, "2026-11-05", entry="e", kind="account")
    http.post(f"{TICKET}/kind", json={"kind": "bug"})
    assert log(http, "2026-11-05", entry="e", kind="account").json()["kind"] == "bug"


def test_a_subscription_whose_currency_the_quota_does_not_list_takes_any_day(engine, http):
    store_terms(engine, replace(BUILT_IN, quota=replace(BUILT_IN.quota, per_hour={"JPY": 100_000})))
    Support(engine).consume(FIRST)
    open_ticket(http)
    assert (http.get(TICKET).json()["has_quota"], log(http, "2026-01-01").status_code) == (False, 201)
