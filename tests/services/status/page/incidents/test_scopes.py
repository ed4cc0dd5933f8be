"""An incident or maintenance keeps what it concerned, whatever happens to its targets and components."""

import re

import pytest
from msgspec.structs import replace

from garant.events import MaintenanceAnnounced, SubscriptionChanged
from garant.time import DAY, HOUR, Instant
from services.status.page.content.config import PageConfig
from services.status.page.content.model import Scope
from services.status.page.content.scope import complete_maintenance
from services.status.page.history.projection import PageProjection
from services.status.page.incidents import store
from services.status.page.incidents.customers import find_affected
from services.status.page.maintenance_texts import (
    read_maintenance_texts,
    read_scopes,
    store_change,
    store_scope,
)
from services.status.page.scopes import store_scopes
from services.status.page.subscribers.customer_posts import find_parts
from services.status.page.subscribers.dispatch import Dispatcher
from services.status.tables import notifications
from shared.calendar import local_date
from shared.requests.status.page import MaintenancePlan, NewUpdate, Post
from tests.kit.waiting import until
from tests.services.audit.kit.replicas import replica_of
from tests.services.status.kit.basics import NOW, component, queued_calls, rows, site, subscribe
from tests.services.status.kit.customer_posts import (
    ANNA,
    BEAT,
    CARLA,
    CONFIG,
    NAMES,
    READER,
)
from tests.services.status.kit.customer_posts import vendor as vendor
from tests.services.status.kit.projected_page import ProjectedPage, page_config

WITHOUT_WEB = page_config({"api": ["api-1"]})


async def send(vendor, config: PageConfig, incidents=(), private=()):
    """Sends the news of a page that shows only the API. Returns the texts by recipient."""
    dispatcher = Dispatcher(
        vendor.engine, vendor.clock, lambda post: find_parts(config, NAMES.__getitem__, post), lambda: private
    )
    dispatcher.dispatch(site(component("api"), incidents=incidents))
    vendor.clock.now += 10
    async with vendor.delivering():
        await until(lambda: not rows(vendor.engine, notifications))
    return dict(vendor.emails())


async def test_the_customers_and_subscribers_of_a_target_that_was_removed_that_day_get_the_resolution(vendor):
    subscribe(vendor.engine, READER, ["web"], NOW - HOUR, "en")
    subscribe(vendor.engine, "other@demo.example", ["api"], NOW - HOUR, "en")
    incident = vendor.open(components=["web"], notify_customers=False, notify_subscribers=False)
    vendor.write(store.keep_scope, incident.id, CONFIG, {})
    today = local_date(NOW, "Europe/Zurich")
    vendor.story.record(SubscriptionChanged("C", "S-4", today, targets=("api-1",)))
    vendor.replica = replica_of(vendor.story)
    assert [one.account for one in find_affected(vendor.replica, ["web-1"], NOW, NOW)] == ["A"]

    resolved = NewUpdate(text={"en": "Over."}, status="resolved", components=["web"], notify_customers=True)
    vendor.write(store.update_incident, incident.id, resolved, ["api"], vendor.clock)
    incident = vendor.write(store.keep_scope, incident.id, WITHOUT_WEB, {"web-1": NOW + 1})

    emails = await send(vendor, WITHOUT_WEB, (incident,))
    assert list(emails) == [ANNA, CARLA, READER]
    assert "Affects: WEB" in emails[READER]


def test_a_stored_scope_is_read_again_only_when_it_has_grown(vendor):
    cache, grown = {}, Scope(hidden=("a", "b"))
    vendor.write(store_scope, "m", Scope(hidden=("a",)))
    assert vendor.write(read_scopes, cache)["m"] is vendor.write(read_scopes, cache)["m"]
    vendor.write(store_scope, "m", grown)
    assert vendor.write(read_scopes, cache) == {"m": grown}


async def test_private_maintenance_reaches_only_its_customers_even_after_its_target_is_shown(vendor):
    vendor.add_public()
    times = {"starts_at": "2026-11-24T13:00:00.000Z", "ends_at": "2026-11-24T14:00:00.000Z"}
    plan = MaintenancePlan.model_validate(times | {"title": {"en": "Disks"}, "text": {"en": "New ones."}})
    vendor.write(store_change, "m", "planned", NOW, plan, Post(notify_customers=True))
    page = ProjectedPage({"api": ["api-1"]})
    page.record(MaintenanceAnnounced("own-b", "m", Instant(NOW + HOUR), Instant(NOW + DAY), Instant(NOW)))
    await store_scopes(vendor.engine, page.projection)
    texts = vendor.write(read_maintenance_texts, 0)

    shown = PageProjection(page_config({"beta": ["own-b"]}), NOW, HOUR, page.projection.state)
    assert shown.site(NOW, (), texts).maintenance == ()
    emails = await send(vendor, shown.config, private=(*shown.planned_maintenance(NOW, texts).values(),))
    assert (list(emails), queued_calls(vendor.engine)) == ([BEAT], [])
    assert "Beta's server" in emails[BEAT]
    assert re.findall(r"status\.acme\.example/en/(\w*)", emails[BEAT]) == ["unsubscribe"]


@pytest.mark.parametrize(("last_name", "shown"), [("Web", "Web"), ("Meier's secret", "web")])
async def test_an_older_incident_finds_its_removed_target_and_shows_no_new_name(vendor, last_name, shown):
    incident = vendor.open(components=["api", "web"])
    projection = PageProjection(WITHOUT_WEB, NOW, HOUR)
    projection.state.removed["web"], projection.state.former_names["web"] = NOW + HOUR, last_name
    for _ in range(2):
        await store_scopes(vendor.engine, projection)
        scope = vendor.write(store.find_incident, incident.id).scope
        kept = {id: (one.name["fr"], one.targets) for id, one in scope.components.items()}
        assert kept == {"api": ("api", ("api-1",)), "web": (shown, ("web",))}
        assert scope.removed == {"web": NOW + HOUR}
        projection.config, projection.state.removed["web"] = CONFIG, NOW + DAY


def test_a_maintenances_scope_grows_only_by_new_targets():
    config = page_config({"api": ["a", "b", "c"]})
    scope = complete_maintenance(config, Scope(), ["a", "own"])
    assert (scope.components["api"].targets, scope.hidden) == (("a",), ("own",))
    assert complete_maintenance(page_config({"new": ["own"]}), scope, ["a", "own"]) == scope
    wider = {"api": replace(scope.components["api"], targets=("a", "b"))}
    assert complete_maintenance(config, scope, ["b"]) == replace(scope, components=wider)
