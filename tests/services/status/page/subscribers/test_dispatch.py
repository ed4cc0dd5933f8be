"""What is new on the page is announced once, also after restarts and by several instances."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace
from sqlalchemy import Engine, text

from garant.client.status.maintenance import Phase
from garant.client.status.targets import UptimeStatus
from garant.time import DAY, HOUR, MINUTE, format_instant
from services.status.page.content.model import Correction, Site
from services.status.page.subscribers import dispatch
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.page.subscribers.paced_changes import STALE_MS
from services.status.page.subscribers.webhooks import store as hooks
from services.status.page.subscribers.webhooks.store import add_webhook
from services.status.tables import metadata
from shared.database import write_transaction
from tests.kit.broken_steps import break_for
from tests.kit.databases import SetClock
from tests.services.status.kit.basics import (
    ANNA,
    BEAT,
    NOW,
    ON_BOTH,
    change,
    clock,
    component,
    incident,
    maintenance,
    outage,
    queued_calls,
    queued_emails,
    same,
    site,
    subscribe,
    update,
)

DOWN, UP, UNMEASURED = UptimeStatus.DOWN, UptimeStatus.UP, UptimeStatus.UNMEASURED
EARLIER = NOW - HOUR
API, WEB = component("api"), component("web")


def new_dispatcher(engine: Engine, at: SetClock | None = None) -> Dispatcher:
    return Dispatcher(engine, at or clock())


def started_dispatcher(engine: Engine, first: Site | None = None) -> Dispatcher:
    """Dispatcher that has seen a page before. Anna wants everything, Beat the component web."""
    dispatcher = new_dispatcher(engine)
    assert dispatcher.dispatch(first or site(API, WEB)) == 0
    subscribe(engine, ANNA, None, EARLIER)
    subscribe(engine, BEAT, ["web"], EARLIER, "de")
    return dispatcher


def kinds(engine: Engine) -> list[tuple[str, str]]:
    return sorted((who, about["kind"]) for who, about in queued_emails(engine))


@ON_BOTH
def test_the_migrations_make_the_tables_of_the_code(engine: Engine) -> None:
    with engine.connect() as connection:
        assert compare_metadata(MigrationContext.configure(connection), metadata) == []


def test_at_the_first_start_everything_is_history(engine: Engine) -> None:
    subscribe(engine, ANNA, None, NOW + HOUR)
    page = site(API, changes=[change(DOWN)], incidents=(incident(update()),), maintenance=(maintenance(),))
    first = new_dispatcher(engine)
    assert first.dispatch(page) == 0
    assert queued_emails(engine) == []
    assert first.dispatch(site(API, changes=[change(DOWN), change(UP, NOW + MINUTE)])) == 1


@ON_BOTH
@pytest.mark.parametrize("by_email", [True, False])
def test_what_happens_after_somebody_subscribed_is_news_even_on_the_first_page(engine, by_email):
    if by_email:
        subscribe(engine, ANNA, None, EARLIER)
    else:
        with write_transaction(engine) as connection:
            add_webhook(connection, "https://a.example/", None, None, clock(EARLIER))
    past = [change(DOWN, EARLIER - 2 * MINUTE), change(UP, EARLIER - MINUTE, before=DOWN)]
    page = site(API, changes=[*past, change(DOWN)], maintenance=(maintenance(Phase.CANCELLED),))
    assert new_dispatcher(engine).dispatch(page) == 1
    assert new_dispatcher(engine).dispatch(page) == 0
    emails = [about["condition"] for _, about in queued_emails(engine)]
    calls = [call["data"]["condition"] for call in queued_calls(engine)]
    assert (emails, calls) == ((["down"], []) if by_email else ([], ["down"]))


def test_subscribers_of_a_component_that_goes_down_are_notified_once(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    page = site(API, WEB, changes=[change(DOWN)])
    assert dispatcher.dispatch(page) == 1
    announced = queued_emails(engine)
    assert [who for who, _ in announced] == [ANNA]
    assert announced[0][1] == {
        "kind": "change",
        "condition": "down",
        "components": [{"name": "API", "at": "2026-11-24T12:00:00.000Z", "lasted_ms": None, "gap_ms": 0}],
        "unlisted": 0,
    }
    assert dispatcher.dispatch(page) == 0
    assert dispatcher.dispatch(site(API, WEB, changes=[change(DOWN)])) == 0
    assert new_dispatcher(engine).dispatch(page) == 0  # after a restart
    assert queued_emails(engine) == announced


def test_up_again_says_how_long_the_outage_lasted(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    dispatcher.dispatch(site(API, WEB, changes=[change(DOWN, of="web")]))
    whole = component("web", outages=(outage(NOW, NOW + 5 * MINUTE, "web"),))
    again = [change(DOWN, of="web"), change(UP, NOW + 5 * MINUTE, "web", before=DOWN)]
    assert dispatcher.dispatch(site(API, whole, changes=again)) == 1
    ups = [(who, about) for who, about in queued_emails(engine) if about["condition"] == "up"]
    assert sorted(who for who, _ in ups) == [ANNA, BEAT]
    assert {about["components"][0]["lasted_ms"] for _, about in ups} == {5 * MINUTE}


def test_unmeasured_time_is_not_announced_but_a_change_after_it_is(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    history = [change(UP, EARLIER), change(UNMEASURED, NOW), change(UP, NOW + 1, before=UNMEASURED)]
    assert dispatcher.dispatch(site(API, WEB, changes=history)) == 0
    history += [change(DOWN, NOW + 2), change(UNMEASURED, NOW + 3), change(UP, NOW + 4, before=UNMEASURED)]
    assert dispatcher.dispatch(site(API, WEB, changes=history)) == 2
    # Both in one look: the mail of the last turn tells of both, and none can overtake it.
    assert [about["condition"] for _, about in queued_emails(engine)] == ["up"]


def test_components_that_go_down_together_are_one_email_with_those_that_were_chosen(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    assert dispatcher.dispatch(site(API, WEB, changes=[change(DOWN), change(DOWN, NOW + 1, "web")])) == 2
    announced = dict(queued_emails(engine))
    assert len(queued_emails(engine)) == 2
    assert [one["name"] for one in announced[ANNA]["components"]] == ["API", "WEB"]
    assert [one["name"] for one in announced[BEAT]["components"]] == ["WEB"]


def test_nobody_is_notified_of_what_is_older_than_the_subscription(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    old = change(DOWN, EARLIER - MINUTE)
    assert dispatcher.dispatch(site(API, WEB, changes=[old])) == 1
    assert queued_emails(engine) == []


def test_nobody_is_notified_of_what_happened_days_ago(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    with write_transaction(engine) as connection:
        connection.execute(text("UPDATE subscribers SET confirmed_at = 1"))
    assert dispatcher.dispatch(site(API, WEB, changes=[change(DOWN, NOW - STALE_MS - MINUTE)])) == 0
    assert queued_emails(engine) == []


def test_the_past_of_a_component_that_is_new_on_the_page_is_history(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    mail = component("mail")
    history = [change(DOWN, NOW, "mail"), change(DOWN, NOW)]
    assert dispatcher.dispatch(site(API, WEB, mail, changes=history)) == 1
    assert kinds(engine) == [(ANNA, "change")]
    assert dispatcher.dispatch(site(API, WEB, mail, changes=[*history, change(UP, NOW + 1, "mail")])) == 1


def test_each_update_of_an_incident_is_an_email_with_its_paragraphs(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    assert dispatcher.dispatch(site(API, WEB, incidents=(incident(update(), components=()),))) == 1
    assert kinds(engine) == [(ANNA, "incident"), (BEAT, "incident")]
    more = incident(update(), update("u2", NOW + 1, "Found."))
    assert dispatcher.dispatch(site(API, WEB, incidents=(more,))) == 1
    announced = [about for who, about in queued_emails(engine) if who == ANNA]
    assert sorted(about["paragraphs"] for about in announced) == [["Found."], ["We look.", "More soon."]]
    assert {about["url"] for about in announced} == {"https://status.acme.example/fr/incidents/i1/"}


@pytest.mark.parametrize(
    ("phases", "announced"),
    [
        ([Phase.ANNOUNCED, Phase.RUNNING, Phase.DONE], ["announced", "done", "running"]),
        ([Phase.ANNOUNCED, Phase.CANCELLED], ["announced", "cancelled"]),
        ([Phase.RUNNING], ["running"]),  # the page was off when it was announced
        ([Phase.DONE], ["done"]),
    ],
)
def test_each_phase_of_maintenance_is_announced_once(
    engine: Engine, phases: list[Phase], announced: list[str]
) -> None:
    dispatcher = started_dispatcher(engine)
    for phase in phases:
        assert dispatcher.dispatch(site(API, WEB, maintenance=(maintenance(phase),))) == 1
        assert new_dispatcher(engine).dispatch(site(API, WEB, maintenance=(maintenance(phase),))) == 0
    assert sorted(about["phase"] for _, about in queued_emails(engine)) == announced


def test_subscribers_are_notified_when_maintenance_without_texts_is_moved(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    moved = replace(maintenance(starts_at=NOW + DAY), announced_at=NOW + MINUTE)
    for one in (maintenance(), moved):
        assert dispatcher.dispatch(site(API, WEB, maintenance=(one,))) == 1
    assert {about["starts_at"] for _, about in queued_emails(engine)} == {
        format_instant(NOW + HOUR),
        format_instant(NOW + DAY),
    }


def test_subscribers_are_notified_when_running_maintenance_is_prolonged(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    begun = replace(maintenance(Phase.RUNNING, starts_at=NOW + 1), moved=True)  # before it began
    prolonged = replace(begun, announced_at=NOW + MINUTE, ends_at=NOW + DAY)
    for one in (begun, prolonged):
        assert dispatcher.dispatch(site(API, WEB, maintenance=(one,))) == 1
        assert new_dispatcher(engine).dispatch(site(API, WEB, maintenance=(one,))) == 0
    emails = sorted((about["ends_at"], about["moved"]) for _, about in queued_emails(engine))
    assert emails == [(format_instant(begun.ends_at), False), (format_instant(prolonged.ends_at), True)]


def test_corrections_of_the_past_are_announced_by_day_or_else_by_month(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    with write_transaction(engine) as connection:
        add_webhook(connection, "https://a.example/", ["web"], None, clock(EARLIER))
    long_ago = Correction(NOW, "api", NOW - 120 * DAY, NOW - 118 * DAY)
    lately = Correction(NOW, "web", NOW - DAY, NOW)
    earlier = Correction(EARLIER - MINUTE, "web", NOW - 3 * DAY, NOW - 2 * DAY)
    api, web = component("api", corrections=(long_ago,)), component("web", corrections=(earlier, lately))
    page = site(api, web, changes=[change(DOWN, NOW - DAY, "web", corrected=True)])
    assert dispatcher.dispatch(page) == 3
    days = ["2026-11-23", "2026-11-24"]
    anna = {"kind": "corrected", "components": ["API", "WEB"], "periods": ["2026-07", *days]}
    beat = {"kind": "corrected", "components": ["WEB"], "periods": days}
    assert sorted(queued_emails(engine), key=lambda one: one[0]) == [(ANNA, anna), (BEAT, beat)]
    (call,) = queued_calls(engine)
    assert call["type"] == "component.corrected"
    assert call["data"] == {"component": "web", "name": same("WEB"), "periods": days}
    assert new_dispatcher(engine).dispatch(page) == 0


def test_webhooks_get_each_announcement_that_they_want(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    with write_transaction(engine) as connection:
        add_webhook(connection, "https://a.example/", None, None, clock(EARLIER))
        add_webhook(connection, "https://b.example/", ["web"], None, clock(EARLIER))
        add_webhook(connection, "https://c.example/", None, None, clock(NOW + HOUR))
    dispatcher.dispatch(
        site(
            API,
            WEB,
            changes=[change(DOWN), change(DOWN, NOW + 1, "web")],
            incidents=(incident(update()),),
            maintenance=(maintenance(),),
        )
    )
    announced = queued_calls(engine)
    types = ["component.changed"] * 3 + ["incident.updated", "maintenance.announced"]
    assert sorted(one["type"] for one in announced) == types
    (down,) = [one for one in announced if one["data"].get("component") == "api"]
    assert down["data"]["condition"] == "down"
    assert down["data"]["name"] == same("API")


def test_without_an_address_of_the_page_no_emails_are_queued(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    assert dispatcher.dispatch(site(API, WEB, changes=[change(DOWN)], url="")) == 1
    assert queued_emails(engine) == []


@ON_BOTH
def test_two_instances_that_see_the_same_change_at_once_announce_it_once(engine: Engine) -> None:
    started_dispatcher(engine)
    pages = [site(API, WEB, changes=[change(DOWN, NOW + n), change(DOWN, NOW + n, "web")]) for n in range(5)]
    with ThreadPoolExecutor(4) as pool:
        instances = [new_dispatcher(engine) for _ in range(4)]
        announced = [sum(pool.map(lambda one, page=page: one.dispatch(page), instances)) for page in pages]
    assert announced[0] == 2
    assert len({who for who, _ in queued_emails(engine)}) == 2


def test_a_failed_transaction_has_notified_nobody_and_is_repeated(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    page = site(API, WEB, changes=[change(DOWN)])
    with write_transaction(engine) as connection:
        connection.execute(text("ALTER TABLE notifications RENAME TO away"))
    try:
        with pytest.raises(Exception, match="notifications"):
            dispatcher.dispatch(page)
    finally:
        with write_transaction(engine) as connection:
            connection.execute(text("ALTER TABLE away RENAME TO notifications"))
    assert dispatcher.dispatch(page) == 1
    assert kinds(engine) == [(ANNA, "change")]


def test_a_page_without_news_does_not_need_the_database(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    page = site(API, changes=[change(DOWN)], incidents=(incident(update()),), maintenance=(maintenance(),))
    assert dispatcher.dispatch(page) == 3
    with write_transaction(engine) as connection:
        connection.execute(text("DROP TABLE announced"))
    assert dispatcher.dispatch(page) == 0


moves = st.lists(
    st.tuples(st.sampled_from(["api", "web"]), st.sampled_from([DOWN, UP, UNMEASURED])), max_size=8
)


@pytest.mark.slow
@given(moves, st.lists(st.booleans(), min_size=9, max_size=9))
@settings(max_examples=25, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
def test_restarts_and_repeated_pages_change_nothing_of_what_is_sent(
    engine: Engine, moves: list[tuple[str, UptimeStatus]], restarts: list[bool]
) -> None:
    pages = [
        site(API, WEB, changes=[change(what, NOW + n, of) for n, (of, what) in enumerate(moves[:length])])
        for length in range(len(moves) + 1)
    ]

    def notified(restarting: bool) -> list[tuple[str, str]]:
        with write_transaction(engine) as connection:
            for table in reversed(metadata.sorted_tables):
                connection.execute(table.delete())
        dispatcher = started_dispatcher(engine)
        for page, restart in zip(pages, restarts, strict=False):
            if restarting and restart:
                dispatcher = new_dispatcher(engine)
                dispatcher.dispatch(page)
            dispatcher.dispatch(page)
        return sorted((who, str(about)) for who, about in queued_emails(engine))

    assert notified(True) == notified(False) == expected(moves)


def expected(moves: list[tuple[str, UptimeStatus]]) -> list[tuple[str, str]]:
    """The same, computed in another way: of each component the last turn waits, up to its third outage."""
    emails = []
    for id, recipients in (("api", [ANNA]), ("web", [ANNA, BEAT])):
        turns: list[tuple[int, UptimeStatus]] = []
        for number, move in enumerate(moves):
            if move == (id, UP if len(turns) % 2 else DOWN):
                turns.append((number, move[1]))
        for number, status in turns[:5][-1:]:
            components = [
                {
                    "name": id.upper(),
                    "at": f"2026-11-24T12:00:00.{number:03d}Z",
                    "lasted_ms": None,
                    "gap_ms": 0,
                }
            ]
            about = {"kind": "change", "condition": status.value, "components": components, "unlisted": 0}
            emails += [(who, str(about)) for who in recipients]
    return sorted(emails)


def test_announcements_that_are_long_gone_from_the_page_are_deleted(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    dispatcher.dispatch(site(API, WEB, changes=[change(DOWN)]))
    late = Dispatcher(engine, clock(NOW + 430 * DAY))
    late.dispatch(site(API, WEB, incidents=(incident(update(at=NOW + 430 * DAY)),)))
    with write_transaction(engine) as connection:
        left = set(connection.execute(text("SELECT key FROM announced")).scalars())
    assert left == {"began", "component/api", "component/web", "incident/i1/u1"}


def test_only_the_latest_change_of_a_component_is_in_the_email(engine: Engine) -> None:
    dispatcher = started_dispatcher(engine)
    with write_transaction(engine) as connection:
        add_webhook(connection, "https://a.example/", None, None, clock(EARLIER))
    history = [change(DOWN, NOW), change(DOWN, NOW + 1, "web"), change(UP, NOW + 2, before=DOWN)]
    history.append(change(DOWN, NOW + 3))
    assert dispatcher.dispatch(site(API, WEB, changes=history)) == 4
    anna = [about for who, about in queued_emails(engine) if who == ANNA]
    assert [(about["condition"], len(about["components"])) for about in anna] == [("down", 2)]
    assert len(queued_calls(engine)) == 4  # programs are announced of each


def test_a_message_that_cannot_be_written_holds_up_no_other(engine, monkeypatch):
    dispatcher = started_dispatcher(engine)
    with write_transaction(engine) as connection:
        bad, _ = (
            add_webhook(connection, f"https://{one}.example/", None, None, clock(EARLIER))[0] for one in "ab"
        )
    break_for(monkeypatch, dispatch, "change_body", ", 'de'), {})")
    break_for(monkeypatch, hooks, "_append_calls", bad)
    assert dispatcher.dispatch(site(API, WEB, incidents=(incident(update(), components=("web",)),))) == 1
    assert [who for who, _ in queued_emails(engine)] == [ANNA]
    assert len(queued_calls(engine)) == 1
