"""Today finds the subscriptions that nobody measures without fetching every target each time."""

from __future__ import annotations

import random
from datetime import date

import pytest
from fastapi.testclient import TestClient
from msgspec.structs import replace

from garant.client.billing.overview import GET_OVERVIEW
from garant.client.status.targets import GET_MEASURING_PROBLEMS
from garant.events import SubscriptionChanged, TargetDeclared, TargetsObserved, TargetStateChanged
from garant.time import MINUTE, Instant
from services.billing.api import build_api
from services.billing.subscriptions.store import record_event
from services.console.lookups.target_lists import TargetLists
from services.console.screens.today.subscription_tasks import find_unmeasured
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.measuring import measuring_routes
from services.status.registry.targets.target_view import TargetViews
from shared.settings import KafkaSettings
from tests.cli.kit.commands import TOKEN
from tests.kit.databases import SetClock
from tests.services.billing.kit.basics import RULES, billing_database, started
from tests.services.status.kit.gauges import CHECKS, NOON
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage

TARGETS = [f"T-{number}" for number in range(8)]


@pytest.mark.slow
def test_the_kept_lists_give_what_the_whole_lists_give_whatever_happens(tmp_path):
    chance, clock, page = random.Random(1), SetClock(), ProjectedPage({"shop": ["T-0"]})
    clock.now, projection = NOON, page.projection
    views = TargetViews(projection, LatestResults(KafkaSettings(), clock, print), SILENT_AFTER)

    def report(target):
        state = chance.choice(("up", "up", "down", "unmeasured"))
        page.record(TargetStateChanged(target, Instant(clock()), state, Instant(clock()), ()))

    def declare(target):
        projection.note_declaration(TargetDeclared(target, target, 60, CHECKS, ("zurich",), 2, 2, clock()))

    def observe(_):
        page.record(TargetsObserved(tuple(chance.sample(TARGETS, 5)), Instant(clock())))

    def subscribe(target):
        targets = chance.choice([(target,), (target,), ()])
        subscriptions.append(f"S-{clock()}")
        record_event(engine, replace(started(subscriptions[-1]), targets=targets), clock)

    def move(target):
        if subscriptions:
            change = SubscriptionChanged(
                "A-1", chance.choice(subscriptions), date(2025, 1, 1), targets=(target,)
            )
            record_event(engine, change, clock)

    subscriptions = []
    with billing_database("sqlite", tmp_path) as engine:
        api = build_api(engine, RULES, TOKEN, clock, list, list)
        api.include_router(measuring_routes(projection, views, clock))
        actions = [
            *(report, report, observe, observe, observe, declare),
            *(subscribe, move),
            lambda target: chance.random() < 0.3 and projection.state.removed.update({target: clock()}),
            lambda _: projection.restart(projection.state if chance.random() < 0.8 else None),
        ]
        lists, reasons, left_out = TargetLists(), set(), 0
        with TestClient(api, headers={"Authorization": f"Bearer {TOKEN}"}) as http:
            for _ in range(120):
                chance.choice(actions)(chance.choice(TARGETS))
                clock.now += chance.randrange(1, 30) * MINUTE
                overview = GET_OVERVIEW.read(
                    http.get(f"/overview?targets_version={lists.dependents_version}").json()
                )
                answer = GET_MEASURING_PROBLEMS.read(
                    http.get(f"/measuring-problems?reported_version={lists.reported_version}").json()
                )
                lists = lists.renew(overview, answer)
                found = find_unmeasured(lists.list_unmeasured(answer.problems), answer.problems)

                measuring = http.get("/measuring", params={"target": TARGETS}).json()
                whole = GET_OVERVIEW.read(http.get("/overview").json()).targets
                assert lists.dependents == {one.target: one for one in whole}
                assert found == find_unmeasured(whole, measuring)
                assert {*lists.sample_measuring(answer.problems).values()} == {*measuring.values()}
                assert http.get("/measuring").json() == measuring
                down = [one.target for one in views.list_targets(clock()) if one.status == "down"]
                assert [one.target for one in views.list_down(clock())] == down
                reasons |= {one.reason for one in found}
                left_out += bool(
                    lists.dependents and lists.reported and not (overview.targets or answer.reported)
                )
    assert reasons == {"missing", "unknown", "silent", "removed"}
    assert left_out > 30
