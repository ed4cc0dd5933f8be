"""Which of two merged tickets stays, what the preview says, and what the real projection makes of it."""

from itertools import permutations
from types import SimpleNamespace

import pytest
from sqlalchemy import select

from garant import events
from garant.time import HOUR, MINUTE, Instant, format_instant
from services.audit.reports.report_months import tally_account
from services.support.tables import outgoing_emails
from services.support.tickets.merge_tickets import decide_merge
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.story import started
from tests.services.support.kit.basics import STAFF, email
from tests.services.support.kit.resolutions import TICKET, Desk
from tests.services.support.kit.tickets import NOVEMBER, responses

NOW, SECOND = 1_000, "T-000002"
ON_SQLITE = pytest.mark.parametrize("database", ["sqlite"], indirect=True)


def row(ticket, received_at, due_at, responded_at=None, **values):
    usual = {"covered": True, "without_support": False, "status": "open", "resolution_due_at": None}
    times = {"received_at": received_at, "due_at": due_at, "responded_at": responded_at}
    return SimpleNamespace(ticket=ticket, number=0, subscription="S-1", **times, **usual | values)


CLOSED_LATE = {"status": "closed", "resolution_due_at": 40, "closed_at": 50}
UNCOVERED = {"covered": False}


@pytest.mark.parametrize(
    ("first", "second", "others", "expected"),
    [
        # The waits overlap.
        (row("A", 10, 70, 30), row("B", 20, 80), [], ("A", 30, "met", True, ["B response"])),
        (row("A", 10, 70), row("B", 20, 80, 30), [], ("A", 30, "met", True, ["A response"])),
        (row("A", 10, 70), row("B", 20, 80, 75), [], ("A", 75, "late", True, ["A delay"])),
        (row("A", 10, 70), row("B", 900, 2_000), [], ("A", None, "missed", True, [])),
        (row("A", 10, 3_000), row("B", 900, 2_000), [], ("B", None, "waiting", True, [])),
        (row("A", 10, None), row("B", 900, 2_000), [], ("B", None, "waiting", True, [])),
        (row("A", 10, None), row("B", 20, None), [], ("A", None, None, True, [])),
        # The first ticket was answered before the second arrived.
        (row("A", 10, 70, 30), row("B", 100, 160), [], ("B", None, "missed", True, [])),
        (row("A", 10, 70, 30), row("B", 100, 160), [120], ("A", 30, "met", True, ["B response"])),
        (row("A", 10, 70, 30), row("B", 100, 160), [90, 170], ("B", 170, "late", True, ["B delay"])),
        (row("A", 10, 70, 30), row("B", 100, None), [], ("A", 30, "met", True, [])),
        (row("A", 10, 70, 80), row("B", 100, 160, 110), [], ("A", 80, "late", True, [])),
        (row("A", 10, 70, 80), row("B", 900, 2_000), [], ("B", None, "waiting", False, [])),
        (row("A", 10, 70, 30, **CLOSED_LATE), row("B", 900, 2_000), [], ("B", None, "waiting", False, [])),
        # Work counts only in a covered ticket.
        (row("A", 10, None, 30, **UNCOVERED), row("B", 100, 160, 110), [], ("B", 110, "met", True, [])),
        (
            row("A", 10, None, **UNCOVERED),
            row("B", 20, None, **UNCOVERED, without_support=True),
            [],
            ("B", None, None, True, []),
        ),
    ],
)
def test_a_merge_keeps_the_earlier_deadline_and_erases_no_separate_miss(first, second, others, expected):
    times = [*others, *filter(None, (first.responded_at, second.responded_at))]
    merge = decide_merge(first, second, times, NOW)
    lifted = [f"{one.ticket} {one.deadline}" for one in merge.lifted]
    assert (merge.stays, merge.responded_at, merge.response, merge.is_void, lifted) == expected
    assert decide_merge(second, first, times, NOW) == merge


@pytest.fixture
def desk(engine, clock):
    desk = Desk(engine, "down")
    desk.story.record(events.RulesCorrected())
    clock.now = desk.clock.now
    desk.inbox.clock = desk.clock = clock
    return desk


def write(desk, after_ms, subject="[down] Export", **more):
    desk.wait(after_ms)
    number = desk.inbox.uid + 1
    fetched = email(subject, f"Text {number}", message_id=f"<{number}@demo.example>", **more)
    ticket = desk.inbox.receive_one(fetched).ticket
    desk.wait()
    return ticket


def figures(desk):
    """The responses on the statement and in the report, and the credits."""
    desk.wait()
    totals = {one.credit: one.total for one in desk.story.emitted if isinstance(one, events.Credit)}
    report = tally_account(replica_of(desk.story), "A-1", NOVEMBER)[NOVEMBER].responses
    return [(one.ticket, one.outcome) for one in responses(desk, "A-1")], report, sum(totals.values())


@ON_SQLITE
def test_a_duplicate_that_was_answered_late_counts_nowhere_after_the_previewed_merge(desk, http):
    write(desk, 5 * MINUTE)
    desk.wait(15 * MINUTE)
    desk.do(events.FirstResponseSent)
    desk.wait(2 * HOUR)
    path, body = f"/tickets/{SECOND}/merge", {"ticket": TICKET}
    http.post(f"/tickets/{SECOND}/response", json={})
    before = figures(desk)
    assert before[1:] == ({"down met": 1, "down late": 1}, 329)

    preview = http.post(path, json=body | {"dry_run": True}).json()["preview"]
    assert (preview["stays"], preview["response"], figures(desk)) == (TICKET, "met", before)
    assert preview["lifted"] == [
        {"ticket": SECOND, "deadline": "response", "credit": f"S-1/response/{SECOND}"}
    ]
    confirmed = [http.post(path, json=body | {"previewed": preview["digest"]}) for _ in range(2)]
    assert [one.status_code for one in confirmed] == [201, 200]
    assert figures(desk) == ([(TICKET, "met")], {"down met": 1}, 0)
    assert http.post(path, json=body | {"dry_run": True}).json()["preview"] is None


@ON_SQLITE
def test_a_confirmation_is_refused_if_the_outcome_has_changed(desk, http):
    write(desk, 5 * MINUTE)
    changes = (("merge", {"ticket": TICKET}), ("withdraw", {"spam": True}))
    dry_runs = [
        http.post(f"/tickets/{SECOND}/{path}", json=body | {"dry_run": True}) for path, body in changes
    ]
    desk.wait(2 * HOUR)
    for (path, body), dry_run in zip(changes, dry_runs, strict=True):
        previewed = {"previewed": dry_run.json()["preview"]["digest"]}
        assert http.post(f"/tickets/{SECOND}/{path}", json=body | previewed).status_code == 409
    assert desk.wait(ticket=SECOND).status == "open"


@ON_SQLITE
@pytest.mark.parametrize("way", ["console", "email", "phone"])
def test_a_second_response_to_an_old_ticket_answers_a_newer_one(desk, http, way):
    desk.do(events.FirstResponseSent)
    write(desk, HOUR)
    desk.wait(10 * MINUTE)
    if way == "email":
        write(desk, 0, f"Re: [{TICKET}]", sender=STAFF)
    else:
        http.post(f"/tickets/{TICKET}/response", json={"text": "Again"} if way == "console" else {})
    desk.wait(2 * HOUR)
    http.post(f"/tickets/{SECOND}/merge", json={"ticket": TICKET})
    assert figures(desk) == ([(SECOND, "met")], {"down met": 1}, 0)


@ON_SQLITE
@pytest.mark.parametrize("is_separate", [False, True])
def test_an_open_outage_stays_urgent_when_it_is_merged_with_an_older_ticket(desk, http, is_separate):
    question = write(desk, 0)
    outage = None if is_separate else write(desk, MINUTE)
    http.post(f"/tickets/{question}/response", json={})
    http.post(f"/tickets/{question}/severity", json={"severity": "limited"})
    outage = outage or write(desk, HOUR)
    http.post(f"/tickets/{outage}/response", json={})
    before = desk.wait(ticket=outage)
    stays = http.post(f"/tickets/{outage}/merge", json={"ticket": question}).json()["ticket"]
    after = desk.wait(ticket=stays)
    assert stays == (outage if is_separate else question)
    assert after.severity == "down"
    assert after.resolution_due_at <= before.resolution_due_at


@ON_SQLITE
def test_a_late_response_stays_on_record_if_a_new_request_is_merged_into_its_ticket(desk, http):
    desk.wait(2 * HOUR)
    desk.do(events.FirstResponseSent)
    write(desk, MINUTE)
    assert http.post(f"/tickets/{SECOND}/merge", json={"ticket": TICKET}).json()["ticket"] == SECOND
    http.post(f"/tickets/{TICKET}/response", json={})
    assert figures(desk)[1:] == ({"down late": 1, "down met": 1}, 329)


@ON_SQLITE
@pytest.mark.parametrize("order", list(permutations(range(3))))
def test_three_tickets_become_the_same_request_in_any_order(desk, http, order):
    ids = [TICKET, write(desk, MINUTE), write(desk, MINUTE)]
    desk.wait(MINUTE)
    http.post(f"/tickets/{ids[2]}/response", json={})
    desk.wait(2 * HOUR)
    stays = ids[order[0]]
    for number in order[1:]:
        stays = http.post(f"/tickets/{stays}/merge", json={"ticket": ids[number]}).json()["ticket"]
        desk.wait()
    assert figures(desk) == ([(TICKET, "met")], {"down met": 1}, 0)
    repeated = http.post(f"/tickets/{ids[1]}/merge", json={"ticket": ids[2]})
    assert (repeated.status_code, repeated.json()["ticket"]) == (200, TICKET)


@ON_SQLITE
@pytest.mark.parametrize(
    ("body", "report", "credit"), [({}, {"down missed": 1}, 329), ({"spam": True}, {}, 0)]
)
def test_only_spam_loses_its_miss_when_it_is_withdrawn(desk, http, body, report, credit):
    desk.wait(2 * HOUR)
    path, emails = f"/tickets/{TICKET}/withdraw", select(outgoing_emails.c.id).filter_by(ticket=TICKET)
    preview = http.post(path, json=body | {"dry_run": True}).json()["preview"]
    assert [one["deadline"] for one in preview["lifted"]] == ["response"] * bool(body)
    with desk.engine.connect() as connection:
        sent = connection.scalars(emails).all()
    assert [http.post(path, json=body).status_code for _ in range(2)] == [201, 200]
    desk.wait(20 * 24 * HOUR)  # November is closed
    assert figures(desk)[1:] == (report, credit)
    assert desk.wait().sla_status == "withdrawn"
    with desk.engine.connect() as connection:
        assert connection.scalars(emails).all() == sent


@ON_SQLITE
@pytest.mark.parametrize(
    "steps",
    [
        [(20, "severity", "down"), (50, "response", None)],
        [(20, "severity", "down"), (10, "severity", "serious"), (10, "response", None)],
        [(5, "severity", "down"), (5, "response", None), (5, "severity", "serious")],
        [(5, "severity", "down"), (5, "response", None), (5, "close", None), (30, "reopen", None)],
        [(5, "severity", "down"), (90, "severity", "serious")],
        [(20, "severity", "down"), (90, "response", None)],
        [(5, "severity", "down"), (5, "response", None), (5, "severity", "moderate"), (900, "close", None)],
    ],
)
def test_a_ticket_that_is_moved_back_has_the_deadlines_that_it_had(desk, http, steps):
    ticket = write(desk, 0, "[limited] Slow")
    for minutes, path, severity in steps:
        desk.wait(minutes * MINUTE)
        at = {"at": format_instant(Instant(desk.clock()))}
        http.post(f"/tickets/{ticket}/{path}", json=at | ({"severity": severity} if severity else {}))
    fields = {"due_at", "response", "severity", "resolution", "resolution_due_at", "status"}
    before = desk.wait(MINUTE, ticket).model_dump(include=fields)
    seen = {"A-1": before}
    for account in ("A-2", "A-1", "A-2"):
        ticket = http.post(f"/tickets/{ticket}/assign", json={"account": account}).json()["ticket"]
        after = desk.wait(MINUTE, ticket).model_dump(include=fields)
        assert after == seen.setdefault(account, after)


@ON_SQLITE
@pytest.mark.parametrize("way", [["A-2"], ["A-2", "A-1"]])
def test_a_ticket_that_returns_to_another_subscription_keeps_its_raise(desk, http, way):
    other = started("S-9")
    desk.story.record(other)
    desk.consume(other)
    ticket = write(desk, 0, "[moderate] Slow")
    desk.wait(3 * HOUR)
    http.post(f"/tickets/{ticket}/severity", json={"severity": "down"})
    http.post(f"/tickets/{ticket}/response", json={})
    for body in (*({"account": one} for one in way), {"account": "A-1", "subscription": "S-9"}):
        desk.wait(MINUTE)
        ticket = http.post(f"/tickets/{ticket}/assign", json=body).json()["ticket"]
    assert desk.wait(MINUTE, ticket).response == "met"
