"""Incidents and maintenance in the portal. test_isolation.py tries other customers' ids."""

import os
import re
from contextlib import contextmanager
from urllib.parse import parse_qs, urlsplit

import pytest
from msgspec.structs import replace
from playwright.sync_api import expect

from garant.choices import LANGUAGES
from garant.client.status.own_incidents import GET_OWN_INCIDENT, LIST_OWN_INCIDENTS
from services.portal.customer_request import STATUS
from services.status.page.content.model import (
    MaintenanceText,
    OutageChoice,
    PostedComponent,
    PostMortem,
    Scope,
)
from services.status.page.text_watcher import WrittenTexts
from services.status.registry.targets.target_view import TargetViews
from shared.web.api import new_api
from tests.cli.kit.commands import serve_api
from tests.kit.waiting import eventually
from tests.services.audit.kit.replicas import replica_of
from tests.services.console.kit.running import find_accessibility_problems
from tests.services.portal.kit.pages import browsing
from tests.services.portal.kit.portal import new_portal, sign_in
from tests.services.portal.kit.portal_services import (
    NOW,
    add_incidents,
    incident,
    portal_services,
    publish_story,
)
from tests.services.sla.kit.story import (
    Story,
    announced,
    changed,
    instant,
    maintenance_cancelled,
    started,
    state,
)
from tests.services.status.kit.service import start  # noqa: F401
from tests.services.status.kit.targets import ask
from tests.services.support.kit.basics import ANNA

pytestmark = pytest.mark.usefixtures("kafka")  # Kafka cannot start after the browser

OPEN = incident(
    "open",
    "2026-12-15 09:45",
    components=("platform",),
    title={"en": "No <b>sign-in</b>", "de": "Kein Login"},
)
NOVEMBER = incident(
    "november",
    "2026-11-10 10:30",
    "2026-11-12 09:00",
    components=("platform",),
    edited_at=instant("2026-11-13 09:00"),
    post_mortem=PostMortem({"en": "# Cause\n\n- A *full* disk\n- <script>"}, instant("2026-11-14 09:00")),
)


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    with portal_services(tmp_path_factory.mktemp("incidents"), portal_url="https://my.example") as running:
        running.page.record(
            announced("2026-12-15 09:00", "2026-12-15 11:00", name="running", target="shop"),
            announced("2026-12-20 02:00", "2026-12-20 04:00", name="coming", target="db"),
            announced("2026-12-20 01:00", "2026-12-20 05:00", name="coming", target="other"),
            announced("2026-12-21 02:00", "2026-12-21 04:00", name="foreign", target="other"),
            announced("2026-12-01 02:00", "2026-12-01 04:00", name="over", target="db"),
            announced("2026-12-22 02:00", "2026-12-22 04:00", name="cancelled", target="db"),
            maintenance_cancelled("2026-12-14 10:00", "cancelled", "db"),
        )
        yield running


@pytest.fixture(autouse=True)
def publish(services):
    """A function that replaces the incidents. There are none at first."""
    texts = {"coming": MaintenanceText({"en": "Database upgrade"}, {"en": "Expect two short breaks."}, 0)}

    def publish_incidents(*incidents):
        private = tuple(one for one in incidents if one.is_private)
        public = tuple(one for one in incidents if not one.is_private)
        services.written.texts = WrittenTexts(public, texts, private_incidents=private)

    publish_incidents()
    return publish_incidents


def read(services, path, account="A-1", language="en"):
    answer = new_portal(account, language, services.clock).get(path)
    assert answer.status_code == 200
    return answer.text.partition("<main")[2]


def words(html):
    return " ".join(re.sub(r"<[^>]*>", " ", html).split())


def list_targets(account):
    return {one.incident: [*one.targets] for one in STATUS.call(LIST_OWN_INCIDENTS, account).incidents}


def test_the_present_month_opens_with_open_incidents_and_the_own_maintenance(services, publish):
    publish(OPEN, NOVEMBER)

    top = words(read(services, "/").partition('id="news"')[2].partition("</section>")[0])

    assert re.search(r"No &lt;b&gt;sign-in&lt;/b&gt; Investigating .* We are looking. Affects: app Main", top)
    assert top.partition("Affects: app ")[2] == (
        "Maintenance Maintenance in progress 15 Dec 2026, 09:00 – 11:00 · Affects: shop "
        "Database upgrade Scheduled maintenance Expect two short breaks. "
        "20 Dec 2026, 02:00 – 04:00 · Affects: db"
    )
    assert "Kein Login Wird untersucht" in words(read(services, "/", language="de"))
    assert 'id="news"' not in read(services, "/months/2026-11")
    assert STATUS.call(LIST_OWN_INCIDENTS, "ended").maintenance == []


def test_nothing_is_green_above_what_is_down_or_has_an_open_incident(services, publish):
    assert '<span class="tag ">Within the allowance' in read(services, "/")
    assert '<span class="tag up">Within the allowance' in read(services, "/", "B-1")

    publish(OPEN)

    page = read(services, "/", "B-1")
    assert "Within the allowance other Up, incident open" in words(page)
    assert re.findall(r'class="(?:tag|state) up"', page) == []


def test_an_outage_links_to_its_incident_and_one_without_an_outage_is_listed(services, publish):
    publish(OPEN, NOVEMBER, incident("slow", "2026-11-25 10:00", "2026-11-25 11:00"))

    page = read(services, "/months/2026-11")

    outages = re.findall(r'<li id="outage-(S-\d).*?</li>', page, re.DOTALL)
    linked = re.findall(r'<li id="outage-(S-\d)(?:(?!</li>).)*/incidents/(\w+)', page, re.DOTALL)
    assert (outages, linked) == (["S-1", "S-3"], [("S-1", "november")])
    assert re.findall(r'<li id="incident-(\w+)', page) == ["slow", "november"]
    assert "/incidents/" not in read(services, "/months/2026-10")


def test_an_incident_has_its_updates_marks_own_outages_and_post_mortem(services, publish):
    resolved, first = NOVEMBER.updates
    news = replace(resolved, id="news", at=NOVEMBER.post_mortem.at, text={"en": "We have published it."})
    publish(replace(NOVEMBER, updates=(news, resolved, replace(first, edited_at=instant(NOW)))))

    page = read(services, "/incidents/november")

    assert "We have published it." not in page
    assert "november Resolved edited Affects: app Post-mortem" in words(page)
    assert re.search(r"Resolved \d.* It works again. Investigating edited .* We are looking.", words(page))
    assert "Outages 10 Nov 2026, 10:00 – 15:00 app 5 h Time zone" in words(page)
    assert "<h3>Cause</h3>\n<ul>\n<li>A <em>full</em> disk</li>\n<li>&lt;script&gt;</li>" in page
    assert "Outages 12 Nov 2026, 02:00 – 08:00 other 6 h Time" in words(
        read(services, "/incidents/november", "B-1")
    )


def test_a_word_after_the_resolution_is_a_follow_up(services, publish):
    later = replace(NOVEMBER.updates[0], id="later", at=instant(NOW), text={"en": "Exports are complete."})
    publish(replace(NOVEMBER, updates=(later, *NOVEMBER.updates)))

    page = words(read(services, "/incidents/november"))

    assert re.search(r"Follow-up .* Exports are complete. Resolved \d.* It works again.", page)


def test_who_sees_an_incident_follows_its_targets_its_time_and_the_outages_that_staff_chose(publish):
    added = OutageChoice("db", instant("2026-12-03 14:05"), instant("2026-12-03 16:25"), True)
    private = incident("private", "2026-12-04 10:00", "2026-12-04 11:00", targets=("other",), is_private=True)
    publish(OPEN, NOVEMBER, incident("general", "2026-12-05 10:00"), private)
    assert list_targets("basic") == {"general": ["db"]}
    assert list_targets("ended") == {"november": ["app"]}
    assert list_targets("new") == list_targets("unknown") == {}

    publish(replace(private, outage_choices=(added,)))
    assert (list_targets("basic"), list_targets("B-1")) == ({}, {"private": ["other"]})

    publish(replace(OPEN, outage_choices=(added,)))
    assert list_targets("basic") == {"open": ["db"]}

    publish(replace(OPEN, outage_choices=(added, replace(added, included=False))))
    assert list_targets("basic") == {}


@contextmanager
def incidents_of(story, clock, folder):
    api = new_api("status")
    page, written = add_incidents(api, story, replica_of(story), clock, folder)
    with serve_api(api, "status"):
        yield page, written


def test_the_next_customer_of_a_target_does_not_see_its_earlier_incident(services, tmp_path):
    story = Story().at("2026-11-01 00:00")
    story.record(
        started(), started("S-2", "B-1", ("other",)), changed("2026-12-10", targets=("app", "other"))
    )
    story.at("2026-12-05 09:00").record(state("2026-12-05 09:00", "down", "other"))
    story.at("2026-12-12 09:00").record(state("2026-12-12 09:00", "up", "other"))
    earlier = incident("earlier", "2026-12-05 10:00", "2026-12-06 10:00", targets=("other",), is_private=True)
    with incidents_of(story, services.clock, tmp_path) as (_, written):
        written.texts = WrittenTexts(private_incidents=(earlier,))

        assert (list_targets("A-1"), list_targets("B-1")) == ({}, {"earlier": ["other"]})
        assert new_portal("A-1", clock=services.clock).get("/incidents/earlier").status_code == 404


def test_the_last_customer_of_a_target_keeps_an_incident_from_the_day_of_its_removal(services, tmp_path):
    story = Story().at("2026-11-01 00:00")
    story.record(started(targets=("app", "own")), changed("2026-12-05", targets=("app",)))
    story.record(started("S-2", "B-1", ("other",)))
    kept = Scope(
        {"own": PostedComponent({"en": "Own"}, ("own",))}, removed={"own": instant("2026-12-05 12:00")}
    )
    last = incident("last", "2026-12-05 10:00", "2026-12-05 13:00", components=("own",), scope=kept)
    with incidents_of(story, services.clock, tmp_path) as (_, written):
        written.texts = WrittenTexts((last,))

        assert (list_targets("A-1"), list_targets("B-1")) == ({"last": ["own"]}, {})
        assert new_portal("A-1", clock=services.clock).get("/incidents/last").status_code == 200


def test_outages_are_computed_again_only_after_a_change(services, tmp_path, monkeypatch):
    computed, history = [], TargetViews.history
    monkeypatch.setattr(TargetViews, "history", lambda *given: computed.append(given[1]) or history(*given))
    with incidents_of(services.story, services.clock, tmp_path) as (page, written):
        written.texts = WrittenTexts((OPEN,))
        for _ in range(3):
            assert list_targets("A-1") == {"open": ["app"]}
        assert computed == ["app"]

        page.record(state("2026-12-15 09:55", "up"))

        assert STATUS.call(GET_OWN_INCIDENT, "A-1", "open").outages[0].down_ms == 15 * 60_000


def test_the_month_opens_without_incidents(services, monkeypatch):
    monkeypatch.setattr(services.written, "known", False)
    page = read(services, "/")
    assert 'class="note warn" role="status"' in page
    assert "Uptime so far" in page


def test_signing_in_leads_back_to_the_incident(services, publish):
    publish(OPEN)
    portal = new_portal(clock=services.clock)

    after = parse_qs(urlsplit(portal.get("/incidents/open").headers["location"]).query)["after"][0]

    assert sign_in(portal, services.inbox.engine, ANNA, after).headers["location"] == "/incidents/open"
    assert portal.get("/incidents/open").status_code == 200


def test_the_pages_fit_a_phone_and_follow_the_incident_until_it_is_withdrawn(browser, services, publish):
    publish(OPEN, NOVEMBER)
    with browsing(browser, services) as page:
        page.set_viewport_size({"width": 360, "height": 740})
        for language in reversed(LANGUAGES):
            cookie = {"name": "garant-portal-language", "value": language}
            page.context.add_cookies([cookie | {"url": os.environ["GARANT_PORTAL_URL"]}])
            for path in ("/", "/months/2026-11", "/incidents/november"):
                page.goto(path)
                assert page.evaluate("document.documentElement.scrollWidth") <= 360, (language, path)
                assert language != "en" or find_accessibility_problems(page) == []
        publish()
        page.clock.install()
        page.goto("/")
        publish(OPEN)
        page.clock.fast_forward(31_000)
        page.locator("#news").get_by_role("link").click()
        expect(page.locator("#outages")).to_be_visible()
        page.wait_for_load_state()
        publish()
        page.clock.fast_forward(31_000)
        expect(page.locator("#updates")).to_have_count(0)


@pytest.mark.slow
def test_the_running_service_shows_what_staff_publish_until_they_withdraw_it(
    services,
    topics,
    start,  # noqa: F811
    monkeypatch,
):
    publish_story(topics, services.story)
    service = start()
    monkeypatch.setenv("GARANT_STATUS_URL", f"http://127.0.0.1:{service.api_port}")
    portal = new_portal("A-1")
    new = {"title": {"en": "Slow answers"}, "text": {"en": "We are looking."}, "impact": "minor"}
    address = f"/incidents/{ask(service, 'POST', '/incidents', new).json()['incident']}"

    eventually(lambda: "Slow answers" in portal.get(address).text)
    assert address in portal.get("/").text
    assert new_portal("ended").get(address).status_code == 404

    assert ask(service, "POST", f"{address}/withdrawal", {}).is_success
    eventually(lambda: portal.get(address).status_code == 404)


def test_a_recovered_component_keeps_its_incident_and_is_green_again(services, publish):
    publish(OPEN.with_components([]))
    page = words(read(services, "/", "B-1"))
    assert "Affects: other · Recovered: other" in page
    assert "incident open" not in page


def test_a_target_is_in_maintenance_until_the_maintenance_overruns(services):
    services.page.record(announced("2026-12-15 08:00", "2026-12-15 09:58", name="late", target="app"))
    assert "app In maintenance" in words(read(services, "/"))

    services.page.record(announced("2026-12-15 08:00", "2026-12-15 09:50", name="late", target="app"))
    page = words(read(services, "/"))
    services.page.record(maintenance_cancelled("2026-12-14 10:00", "late", "app"))

    assert "Maintenance overrunning" in page
    assert "app Down" in page
