"""The email about new terms says what changes for that customer, and nothing of other plans."""

import asyncio
import signal
from datetime import date, timedelta
from decimal import Decimal
from html import escape

import pytest
from msgspec.structs import replace

from cli.local.ports import free_port
from garant import events
from garant.choices import LANGUAGES
from garant.events.codec import encode
from garant.events.terms import terms_event
from garant.terms import BUILT_IN, BUILT_IN_SUPPORT, BUILT_IN_UPTIME, Cap, CreditTerms, Plan
from garant.time import MINUTE
from services.support.app import serve
from services.support.notifications.terms_notices import NoticeGate
from services.support.notifications.write_notifications import write_due_notifications
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE
from shared.calendar import local_date
from shared.database import migrate, open_engine, wall_clock
from shared.kafka.publish import publish_events
from shared.terms.wording.describe import describe_terms
from shared.topics import NOTICES
from tests.kit.ordered_producer import ordered_producer
from tests.kit.own_words import EXCLUSIONS, MARKUP, URL, clause, with_words
from tests.kit.stored_terms import store_terms
from tests.kit.waiting import until
from tests.services.support.kit.notifications import YEAR, Support, notice, subscribed
from tests.services.support.kit.outgoing_emails import OTHER_TERMS, render_terms
from tests.services.support.kit.status_emails import ANNA

DAY = date(2027, 1, 1)


def uptime(percent):
    return replace(BUILT_IN_UPTIME, target_percent=Decimal(percent))


def terms(base="99.5", **plans):
    return replace(BUILT_IN, uptime=uptime(base), plans={k: Plan(uptime=uptime(v)) for k, v in plans.items()})


def on_plan(plan, subscription="S-1"):
    return replace(subscribed(YEAR), plan=plan, subscription=subscription)


@pytest.fixture
def support(engine):
    return Support(engine, ANNA)


def email(support, before, after, *subscription_events, version="v2"):
    """The email's text in one line: what changes, and the complete terms."""
    store_terms(support.engine, before)
    store_terms(support.engine, after, version, DAY)
    support.consume(*subscription_events, notice(version=version))
    (id,) = support.write()
    changes, _, complete = " ".join(support.emails()[id].text.split()).partition("Your terms in full")
    return changes, complete


def test_it_says_what_changes_for_the_plan_and_nothing_of_others(support):
    before, after = terms(gold="99.9", acme="99.98"), terms("98", gold="99.95", acme="99.987")
    changes, complete = email(support, before, after, on_plan("gold"), version="2027-acme")
    assert "What changes for you (plan gold)" in changes
    assert "Before: We promise an uptime of at least 99.9% in each calendar month. New: " in changes
    assert "at least 99.95%" in changes
    assert "Maintenance" not in changes
    assert "Maintenance" in complete
    assert not [word for word in ("acme", "98", "99.5") if word in changes + complete]


def test_it_says_so_if_nothing_changes_for_them(support):
    before = replace(terms(gold="99.9"), support=replace(BUILT_IN_SUPPORT, holidays=(date(2026, 8, 1),)))
    changes, complete = email(support, before, terms(gold="99.95"), on_plan("unknown"))
    assert "(version v2)" in changes
    assert "Nothing changes for you" in changes
    assert "at least 99.5%" in complete
    assert "plan" not in changes + complete


@pytest.mark.parametrize(
    ("plan", "later", "is_told"),
    [
        (None, [], False),
        ("gold", [], True),
        ("gold", [events.SubscriptionCancelled("A-1", "S-1", DAY)], False),
        ("gold", [events.SubscriptionChanged("A-1", "S-1", DAY, plan=None)], False),
        (None, [events.SubscriptionChanged("A-1", "S-1", date(2027, 3, 1), plan="gold")], True),
    ],
)
def test_staff_can_tell_only_those_for_whom_something_changes(support, plan, later, is_told):
    store_terms(support.engine, terms(gold="99.9"))
    support.consume(on_plan(plan), *later, notice(version="v2"))
    assert not support.write()  # the notice has overtaken the terms, which carry the choice
    store_terms(support.engine, terms(gold="99.95", acme="99.99"), "v2", DAY, only_affected=True)
    support.clock.now += MINUTE
    assert ["99.95%" in support.emails()[id].text for id in support.write()] == [True] * is_told


def test_the_email_about_own_terms_waits_until_every_subscription_has_them(support):
    store_terms(support.engine, terms(gold="99.9"))
    moves, new = {"S-1": "acme", "S-2": "acme"}, terms(gold="99.9", acme="99.99")
    store_terms(support.engine, new, "v2", DAY, only_affected=True, plan_changes=moves)
    support.consume(on_plan("gold"), on_plan("gold", "S-2"), notice(version="v2"))
    for name in moves:
        assert not support.write()
        support.consume(events.SubscriptionChanged("A-1", name, DAY, plan="acme"))
        support.clock.now += MINUTE
    (id,) = support.write()
    assert "Before: We promise an uptime of at least 99.9% " in support.emails()[id].text


def test_each_plan_of_the_account_has_its_part_but_none_that_ends_before(support):
    changes, _ = email(
        support,
        terms(gold="99.9", old="97"),
        terms("99", gold="99.9", old="96"),
        *(on_plan("gold"), on_plan(None, "S-2"), on_plan(None, "S-3"), on_plan("old", "S-4")),
        events.SubscriptionCancelled("A-1", "S-4", DAY),
    )
    gold, base = changes.split("What changes for you ")[1:]
    assert gold.startswith("(S-1, plan gold)")
    assert "Nothing changes" in gold
    assert base.startswith("(S-2, S-3)")
    assert "at least 99%" in base


def test_a_customer_whose_subscription_ends_before_is_told_that(support):
    ends = events.SubscriptionCancelled("A-1", "S-1", DAY)
    changes, complete = email(support, terms(), terms("99"), on_plan(None), ends)
    assert "your subscription ends before that day" in changes
    assert not complete


def test_a_new_plan_is_compared_with_the_one_that_they_leave(support):
    moves = events.SubscriptionChanged("A-1", "S-1", DAY, plan="acme")
    changes, _ = email(support, terms(gold="99.9"), terms(gold="99.9", acme="99.99"), on_plan("gold"), moves)
    assert "Before: We promise an uptime of at least 99.9% " in changes
    assert "at least 99.99%" in changes


def test_it_compares_with_the_accepted_version_that_would_otherwise_apply(support):
    store_terms(support.engine, terms("91"), "first")
    store_terms(support.engine, terms("92"), "december", date(2026, 12, 1))
    store_terms(support.engine, replace(terms("93"), zone="UTC"), "rejected", date(2026, 12, 15))
    store_terms(support.engine, terms("94"), "later", date(2027, 6, 1))
    changes, _ = email(support, terms("90"), terms("99"), on_plan(None))
    assert "Before: We promise an uptime of at least 92%" in changes


@pytest.mark.parametrize(
    ("zone", "day", "is_compared"),
    [(BUILT_IN.zone, DAY, True), (BUILT_IN.zone, YEAR, False), ("UTC", DAY, False)],
)
def test_first_terms_are_compared_with_the_built_in_ones_only_if_those_applied(
    support, zone, day, is_compared
):
    store_terms(support.engine, replace(terms("99"), zone=zone), "v2", day)
    support.consume(on_plan(None), replace(notice(), effective_on=day))
    (id,) = support.write()
    assert ("99.5" in support.emails()[id].text) == is_compared


def test_it_tells_of_a_new_cap(support):
    capped = replace(BUILT_IN, credits=CreditTerms(caps=(Cap("period", Decimal(30)),)))
    changes, _ = email(support, BUILT_IN, capped, on_plan(None))
    assert "credits for a calendar month will not exceed 30% of the monthly fee" in changes


def test_it_shows_the_rows_that_differ_and_promises_that_end(support):
    rows = BUILT_IN_SUPPORT.first_response
    faster = replace(BUILT_IN_SUPPORT, first_response=replace(rows, cloud=replace(rows.cloud, down="30m")))
    changes, _ = email(support, BUILT_IN, replace(BUILT_IN, support=faster, quota=None), on_plan(None))
    assert "down in production: 1 hour (Cloud), 4 hours (On-premises). New: " in changes
    assert "down in production: 30 minutes (Cloud)" in changes
    assert "Limited impact" not in changes
    assert "No longer applies: Each subscription year includes" in changes


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_complete_terms_are_complete(language):
    text = " ".join(render_terms(language, OTHER_TERMS).text.split())
    for section in describe_terms(OTHER_TERMS, language):
        for line in section.lines(" : " if language == "fr" else ": "):
            assert line.replace("\xa0", " ") in text


async def test_a_notice_that_overtakes_a_change_of_plan_waits_for_it(support):
    def write():
        support.clock.now += MINUTE
        write_due_notifications(support.engine, support.settings, support.clock, gate.is_released)
        return list(support.emails().values())

    async def catch_up():
        asked.set()
        await caught_up.wait()

    asked, caught_up = asyncio.Event(), asyncio.Event()
    store_terms(support.engine, terms(gold="99.9"), "v2", DAY)
    support.consume(on_plan(None), notice())
    gate = NoticeGate(support.engine, catch_up)
    running = asyncio.create_task(gate.run())
    await asked.wait()
    assert write() == []
    support.consume(events.SubscriptionChanged("A-1", "S-1", DAY, plan="gold"))
    caught_up.set()
    await until(write)
    running.cancel()
    assert "plan gold" in write()[0].text


async def test_the_service_writes_the_email_from_what_is_on_the_topics(topics, tmp_path):
    settings = SupportSettings(port=free_port())
    engine = open_engine(settings.engine_url(tmp_path), SUPPORT_DATABASE)
    migrate(engine, SUPPORT_DATABASE)
    support = Support(engine, ANNA)
    day = local_date(wall_clock(), BUILT_IN.zone) + timedelta(days=30)
    new = terms_event("v2", day, True, terms(gold="99.9"))
    await publish_events(topics, [on_plan("gold"), new], "/garant/test")
    producer = ordered_producer(topics.bootstrap)
    producer.send(topics.topic(NOTICES), key=b"A-1", value=encode(replace(notice(), effective_on=day)))
    producer.close()
    service = asyncio.create_task(serve(settings, topics, tmp_path))
    await until(lambda: service.done() or support.emails())
    assert not service.done(), service.exception()
    signal.raise_signal(signal.SIGTERM)
    await service
    text = " ".join(support.emails()["terms/v2/A-1/C-1"].text.split())
    engine.dispose()
    assert "Before: We promise an uptime of at least 99.5% in each calendar month. New: We promise" in text


def test_a_version_that_changes_only_words_says_which(support):
    long = "Start " + "of a long paragraph " * 400 + "end."
    before = with_words(clauses=[clause("Stays.", "Kept"), clause("Goes.", "Dropped")])
    after = with_words(
        clauses=[clause(f"{EXCLUSIONS}\n|= x\n{long}", "Added"), clause("Stays.", "Kept")],
        severities={"down": {"name": {"de": "Notfall"}, "definition": {"en": "All is down."}}},
        binding_url="https://fjord.example/new",
    )
    changes, _, summary = email(support, before, after, on_plan(None))[0].partition("Your terms in summary")
    assert f"Before: {URL} New: https://fjord.example/new" in changes
    assert "Dropped ------- No longer applies: Goes." in changes
    assert "Notfall: All is down. " in changes
    assert ("Stays." in changes, "Stays." in summary) == (False, True)
    assert all(MARKUP in part and long in part for part in (changes, summary))


def test_the_vendors_words_are_text_with_their_lines():
    rendered = render_terms("en", with_words())
    assert "\n- your own acts\n" in rendered.text
    assert escape(MARKUP) in rendered.html
    assert f'<a href="{escape(URL)}">' in rendered.html
