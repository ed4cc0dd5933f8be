"""What the forms for incidents send: only what staff have seen and ticked."""

import os
import re
from contextlib import ExitStack
from html import unescape
from types import SimpleNamespace

import pytest
from fastapi import FastAPI
from fastapi.responses import JSONResponse
from sqlalchemy import insert

from garant.client import STATUS, SUPPORT, RequestRefused, ServiceClient
from garant.client.status.incidents import GET_INCIDENT, UPDATE_INCIDENT
from garant.client.status.page import GET_PAGE
from garant.errors import Unavailable
from garant.time import format_instant
from services.console.screens.status_page import preview
from services.console.screens.status_page.incidents import choose_texts
from services.console.staff.picker import TargetOptions
from services.status.api import build_api
from services.status.impact.api import impact_routes
from services.status.page.subscribers.audience import audience_routes
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.registry.targets.api import target_routes
from services.status.registry.targets.latest_results import LatestResults
from services.status.registry.targets.target_view import TargetViews
from services.status.settings import DATABASE
from services.support.api import build_api as build_support
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from shared.database import write_transaction
from shared.settings import KafkaSettings
from shared.web.api import only_when
from shared.web.peer_client import PeerClient
from tests.cli.kit.commands import TOKEN, garant, refusal, serve_api
from tests.kit.databases import SetClock, migrated_database
from tests.services.audit.kit.replicas import replica_of
from tests.services.console.kit.console import form_token, new_console, open_form, sign_in, submitted_fields
from tests.services.sla.kit.story import Story, instant, observed, started, state
from tests.services.status.kit.projected_page import SILENT_AFTER, ProjectedPage, page_config
from tests.services.support.kit.basics import support_database

NOW = "2026-11-10 12:00"
NEW = "/status-page/incidents/new"


@pytest.fixture
def console(tmp_path, clean_environment):
    """The private target "bank" and the public "api-1" were down this morning. `is_behind` can be set."""
    clock, page = SetClock(), ProjectedPage({"api": ("api-1",), "web": ("web-1",)}, NOW)
    clock.now = instant(NOW)
    story = Story().at("2026-11-01 00:00")
    story.record(started("S-1", "A", ["bank"]), started("S-2", "B", ["api-1"]))
    for target in ("bank", "api-1"):
        changes = {"2026-11-01 00:00": "up", "2026-11-10 09:00": "down", "2026-11-10 09:30": "up"}
        page.record(*(state(at, to, target) for at, to in changes.items()), observed(NOW, target))
    projection, replica, results = (
        page.projection,
        replica_of(story),
        LatestResults(KafkaSettings(), clock, print),
    )
    views = TargetViews(projection, results, SILENT_AFTER)

    def check_caught_up():
        if browser.is_behind:
            raise Unavailable("Events are still being read.")

    with ExitStack() as stack:
        support = stack.enter_context(support_database("sqlite", tmp_path))
        engine = stack.enter_context(migrated_database("sqlite", tmp_path, DATABASE))
        stack.enter_context(
            serve_api(build_support(support, SupportSettings(), TOKEN, clock, list, list), "support")
        )
        for name in ("billing", "sla"):
            (empty := FastAPI()).get("/credits")(lambda: [])
            stack.enter_context(serve_api(empty, name))
        client = PeerClient(os.environ["GARANT_SUPPORT_URL"], lambda: TOKEN, "GARANT_STATUS_SUPPORT")
        routes = [
            audience_routes(engine, lambda: projection.config, replica, client, clock),
            impact_routes(engine, projection, views, replica, clock),
            target_routes(projection, views, results, SimpleNamespace(in_turn=lambda *_: []), clock),
        ]
        routes = [only_when(check_caught_up, one) for one in routes]
        api = build_api(engine, TOKEN, clock, lambda: projection.config, AddressRules(), list, list, routes)
        stack.enter_context(serve_api(api, "status"))
        browser = new_console(tmp_path, clock)
        browser.is_behind, browser.support, browser.page = False, support, page
        sign_in(browser)
        yield browser


def publish(console, query, **changes):
    """Sends the form as a browser would, with `changes`; None unticks a box. Returns the incident."""
    form = console.get(f"{NEW}?{query}").text.partition('id="incident"')[2].partition("</form>")[0]
    fields = {"status": "investigating", "impact": "major", "text-en": "We are looking."}
    for tag in re.findall(r"<input [^>]*>", form):
        attributes = dict(re.findall(r'(\w+)="([^"]*)"', tag))
        if attributes.get("type") not in ("checkbox", "radio") or " checked" in tag:
            fields[attributes["name"]] = unescape(attributes.get("value", "on"))
    sent = {name: value for name, value in (fields | changes).items() if value is not None}
    return STATUS.get(console.post(NEW, data=sent).headers["location"].removeprefix("/status-page"))


def test_a_target_that_was_only_typed_makes_no_incident_private_unseen(console, monkeypatch):
    monkeypatch.setattr(TargetOptions, "_find", lambda _, typed: [typed.lower()])  # it has no list of targets
    sent = {"form": form_token(console.get(NEW).text), "status": "investigating", "impact": "major"}
    sent |= {"title-en": "Slow", "text-en": "We are looking.", "asks_audience": "on", "targets": "Bank"}

    page = console.post(NEW, data=sent).text

    assert "Check who is told now" in page
    assert "Private: this" in page
    assert STATUS.get("/incidents") == []


def list_outages(incident):
    outages = STATUS.get(f"/incidents/{incident['incident']}/impact")["outages"]
    return [outage["target"] for outage in outages if outage["is_included"]]


def test_a_form_for_a_private_target_keeps_its_name_out_of_the_title(console):
    incident = publish(console, "target=bank")
    assert (incident["is_private"], incident["targets"]) == (True, ["bank"])
    assert (incident["title"]["en"], incident["title"]["fr"]) == ("Service outage", "Panne du service")


def test_an_incident_takes_an_outage_that_has_just_ended_and_an_older_one_only_if_staff_add_it(console):
    incident = publish(console, "target=bank")
    assert list_outages(incident) == []
    outage = {"target": "bank", "starts_at": format_instant(instant("2026-11-10 09:00"))}
    assert list_outages(STATUS.post(f"/incidents/{incident['incident']}/outages", outage)) == ["bank"]
    console.page.record(state("2026-11-10 11:40", "down", "api-1"), state("2026-11-10 11:50", "up", "api-1"))
    recent = publish(console, "target=api-1")["incident"]
    outages = STATUS.get(f"/incidents/{recent}/impact")["outages"]
    assert [one["is_included"] for one in outages if one["target"] == "api-1"] == [False, True]


def test_an_incident_keeps_a_component_that_has_left_the_page(console):
    console.page.record(state("2026-11-10 11:40", "down", "api-1"), state("2026-11-10 11:50", "up", "api-1"))
    path = f"/incidents/{publish(console, 'target=api-1')['incident']}"
    before = STATUS.get(f"{path}/impact")
    console.page.projection.config = page_config({"web": ("web-1",)})

    page = console.get(f"/status-page{path}").text
    assert 'name="component-api" checked' in page
    assert "Affected customers <small>1</small>" in page
    sent = {"form": form_token(page), "status": "identified", "impact": "major", "text-en": "Over."}
    console.post(f"/status-page{path}", data=sent | {"component-api": "on", "then": "resolve"})
    assert (STATUS.get(path)["status"], STATUS.get(path)["components"]) == ("resolved", ["api"])
    assert STATUS.get(f"{path}/impact") == before
    assert [one["account"] for one in before["customers"]] == ["B"]


def test_the_preview_of_a_short_maintenance_has_the_end_that_was_typed(console, monkeypatch):
    monkeypatch.setattr(preview, "_render", lambda _request, _path, body, **_: JSONResponse(body))
    sent = {"form": form_token(console.get(NEW).text), "starts_at": "2026-11-12T20:00"}
    body = console.post(
        "/status-page/preview/maintenance", data=sent | {"ends_at": "2026-11-12T20:20"}
    ).json()
    assert body["ends_at"] == format_instant(instant("2026-11-12 20:20"))


def test_the_form_for_maintenance_of_a_hidden_target_counts_its_customers(console):
    page = console.get("/status-page/maintenance/new?target=bank").text
    assert 'name="picked" value="bank"' in page
    assert "Private: this" in page
    assert "Affected customers <small>1</small>" in page


def test_what_was_suggested_goes_when_staff_write_a_title_and_tick_another_target(console):
    changes = {"title-en": "Slow network", "component-api": None, "target-bank": "on"}
    incident = publish(console, "target=api-1", **changes)
    assert set(incident["title"].values()) == {"Slow network"}
    incident = publish(console, "target=bank", **{"picked": "", "component-api": "on"})
    assert (incident["is_private"], list_outages(incident)) == (False, [])


def test_a_typed_target_that_is_not_configured_is_published_only_once_confirmed(console):
    assert publish(console, "target=api-1", targets="bank", targets_confirmed="bank")["targets"] == ["bank"]
    sent = {"form": form_token(console.get(NEW).text), "status": "identified", "impact": "minor"}
    answer = console.post(NEW, data=sent | {"title-en": "T", "text-en": "T", "targets": "bank"})
    assert (answer.status_code, len(STATUS.get("/incidents", private=True))) == (422, 1)


@pytest.mark.parametrize(
    ("typed", "published"),
    [
        ({"en": "Over.", "fr": "Fini."}, {"en": "Over.", "fr": "Fini."}),
        ({"en": "Found.", "fr": "Trouvé."}, {"en": "Over.", "fr": "Fini."}),
        ({"en": "Over.", "fr": "Fini. Sauf à Genève."}, {"fr": "Fini. Sauf à Genève."}),
        ({"en": "Not yet.", "fr": "Pas encore."}, {"en": "Not yet.", "fr": "Pas encore."}),
        ({}, {}),
    ],
)
def test_an_offered_sentence_contradicts_neither_the_status_nor_what_was_written(typed, published):
    sentences = {
        "en": {"identified": "Found.", "resolved": "Over."},
        "fr": {"identified": "Trouvé.", "resolved": "Fini."},
    }
    assert choose_texts(typed, "resolved", sentences) == published


def test_the_offered_sentences_resolve_an_incident_and_its_post_mortem_does_not(console):
    path = f"/incidents/{publish(console, 'target=api-1')['incident']}"
    page = console.get(f"/status-page{path}").text
    offered = dict(re.findall(r'<textarea [^>]*name="(text-\w+)"[^>]*>([^<]*)', page))
    assert offered["text-de"].startswith("Wir untersuchen")
    sent = {"form": form_token(page), "status": "investigating", "impact": "major", "then": "resolve"}
    console.post(f"/status-page{path}", data=sent | offered)
    assert STATUS.get(path)["updates"][0]["text"]["fr"].startswith("Cet incident est résolu.")
    STATUS.request("PUT", f"{path}/post-mortem", {"text": {"en": "# Cause"}})
    labels = re.findall(r"<header><b>(.*?)</b>", console.get(f"/status-page{path}").text)
    assert labels == ["Post-mortem", "Resolved", "Investigating"]


def open_update(console):
    """Publishes an incident, and returns its path in the API and the fields of its update form."""
    path = f"/incidents/{publish(console, 'component=api', **{'title-en': 'Slow'})['incident']}"
    return path, open_form(console, f"/status-page{path}", "update") | {"text-en": "Still looking."}


@pytest.mark.parametrize("author", ["anna", "ben"])
@pytest.mark.parametrize("status", ["identified", "resolved"])
def test_an_older_form_undoes_nothing_of_a_later_update(console, author, status):
    path, form = open_update(console)
    later = {"status": status, "impact": "critical", "components": ["api", "web"], "targets": ["bank"]}
    STATUS._replace(author=author).post(f"{path}/updates", later | {"text": {"en": "It has spread."}})

    page = console.post(f"/status-page{path}", data=form).text
    assert "posted an update while you were writing" in page
    assert console.post(f"/status-page{path}", data=submitted_fields(page, "update")).status_code == 303

    incident = STATUS.get(path)
    assert later.items() <= incident.items()
    assert incident["updates"][0]["text"]["en"] == "Still looking."


@pytest.mark.parametrize("is_added_first", [True, False])
def test_an_update_names_the_target_of_an_outage_only_if_its_form_showed_it(console, is_added_first):
    path, form = open_update(console)
    STATUS.post(
        f"{path}/outages", {"target": "bank", "starts_at": format_instant(instant("2026-11-10 09:00"))}
    )
    if is_added_first:
        form = open_form(console, f"/status-page{path}", "update")
        console.is_behind = True

    assert console.post(f"/status-page{path}", data=form | {"then": "resolve"}).status_code == 303
    assert STATUS.get(path)["targets"] == ["bank"] * is_added_first


def test_an_update_waits_neither_for_the_impact_nor_for_other_services(console, monkeypatch):
    path, form = open_update(console)
    calls, call = [], ServiceClient.call

    def record(client, endpoint, *args, **more):
        calls.append(endpoint)
        return call(client, endpoint, *args, **more)

    monkeypatch.setattr(ServiceClient, "call", record)
    assert console.post(f"/status-page{path}", data=form).status_code == 303
    assert {one.path for one in calls} == {one.path for one in (GET_INCIDENT, GET_PAGE, UPDATE_INCIDENT)}


def test_an_update_that_is_sent_twice_is_published_once(console):
    path, form = open_update(console)
    answers = [console.post(f"/status-page{path}", data=form | {"then": "resolve"}) for _ in range(2)]
    assert ([one.status_code for one in answers], len(STATUS.get(path)["updates"])) == ([303, 303], 2)


def test_a_post_mortem_does_not_replace_another_unseen(console):
    path, _ = open_update(console)
    address = f"/status-page{path}/edit/post-mortem"
    form = open_form(console, address, "edit") | {"text-en": "A disk was full."}
    STATUS.request("PUT", f"{path}/post-mortem", {"text": {"en": "A cable was cut."}})

    page = console.post(address, data=form).text
    assert "Saved in the meantime: A cable was cut." in page
    console.post(address, data=submitted_fields(page, "edit"))
    assert STATUS.get(path)["post_mortem"]["text"]["en"] == "A disk was full."


def test_customers_are_told_even_while_they_cannot_be_counted(console):
    console.is_behind = True
    assert "cannot be counted now" in console.get(NEW).text
    incident = publish(console, "target=api-1")
    assert incident["updates"][0]["notify_customers"]
    assert console.get(f"/status-page/incidents/{incident['incident']}/edit/post-mortem").status_code == 200
    assert not publish(console, "target=api-1", notify_customers=None)["updates"][0]["notify_customers"]


def test_an_outage_that_is_over_stays_with_the_incident_that_was_about_it(console):
    def post(at, **more):
        return STATUS.post(
            "/incidents",
            {
                "title": {"en": "T"},
                "text": {"en": "T"},
                "impact": "minor",
                "components": ["api"],
                "at": format_instant(instant(at)),
                **more,
            },
        )

    late = post("2026-11-10 09:45")
    assert list_outages(late) == ["api-1"]
    first = post("2026-11-10 09:10", status="resolved")
    assert (list_outages(first), list_outages(late)) == (["api-1"], [])


def test_a_recovered_component_keeps_its_outage_and_its_customers(console):
    console.page.record(state("2026-11-10 11:40", "down", "api-1"), state("2026-11-10 11:50", "up", "api-1"))
    incident = publish(console, "target=api-1&component=web")["incident"]
    updated = STATUS.post(
        f"/incidents/{incident}/updates", {"text": {"en": "The API is back."}, "components": ["web"]}
    )
    assert (updated["former_components"], list_outages(updated)) == (["api"], ["api-1"])
    assert [one["account"] for one in STATUS.get(f"/incidents/{incident}/impact")["customers"]] == ["B"]
    form = console.get(f"/status-page/incidents/{incident}/edit/post-mortem").text
    assert "Affected customers <small>1</small>" in form


def test_an_edit_asks_about_a_language_that_still_has_the_old_text(console):
    incident = publish(console, "target=api-1", **{"text-en": "Only Acme.", "text-de": "Nur Acme."})
    path = f"/status-page/incidents/{incident['incident']}/edit/{incident['updates'][0]['update']}"
    sent = {"form": form_token(console.get(path).text), "text-en": "One customer.", "text-de": "Nur Acme."}
    assert "You have not changed the text in Deutsch." in console.post(path, data=sent).text
    assert console.post(path, data=sent | {"text-de": ""}).status_code == 303
    assert "Acme" not in str(STATUS.get(f"/incidents/{incident['incident']}"))
    german = console.get(path, headers={"Accept-Language": "de"}).text
    assert re.findall(r'name="text-(\w+)"[^>]*>One customer', german) == ["de"]


@pytest.mark.parametrize(
    ("text", "french", "english"),
    [("|a|\n|-|\n|b|c|", "La ligne 3 a plus", "Line 3 has more"), (">" * 50, "trop complexe", "too complex")],
)
def test_a_post_mortem_that_cannot_be_shown_whole_is_refused_and_stays_in_its_tab(
    console, text, french, english
):
    incident = f"/incidents/{publish(console, 'target=api-1')['incident']}"
    path = f"/status-page{incident}/edit/post-mortem"
    sent = {"form": form_token(console.get(path).text), "language": "fr", "text-fr": "Bien.", "text-de": text}
    page = unescape(console.post(path, data=sent, headers={"Accept-Language": "fr"}).text)
    assert all(part in page for part in (french, text, "Bien.", 'value="de" checked'))
    with pytest.raises(RequestRefused, match=rf"\(de\).*{english}"):
        STATUS.request("PUT", f"{incident}/post-mortem", {"text": {"de": text}})
    assert STATUS.get(incident)["post_mortem"] is None


def test_staff_see_paused_contacts_and_resume_them_in_the_console_or_by_command(console):
    bounce = {"purpose": "credit", "state": "bounced", "reason": "5.1.1 <b>gone", "attempts": 1}
    for name in ("eva", "max"):
        address = f"{name}@demo.example"
        SUPPORT.request(
            "PUT", f"/contacts/{name}", {"account": "B", "addresses": [address], "language": "en"}
        )
        emails = insert(outgoing_emails).values(**bounce, recipient=address, created_at=instant(NOW))
        with write_transaction(console.support) as connection:
            connection.execute(emails, [{"id": name + n, "message_id": name + n} for n in "123"])
    assert "are paused" in console.get("/customers/B/contacts/eva").text
    page = console.get("/status-page/subscribers").text
    assert page.count("5.1.1 &lt;b&gt;gone") == 2
    console.post(
        "/status-page/subscribers/resume", data={"form": form_token(page), "address": "eva@demo.example"}
    )
    assert "are paused" not in console.get("/customers/B/contacts/eva").text
    assert re.findall(r"\w+@", garant("subscriber paused")) == ["max@"]
    garant("subscriber resume max@demo.example")
    assert "Paused addresses" not in console.get("/status-page/subscribers").text
    assert "not paused" in refusal("subscriber resume nobody@demo.example")
    assert "demo.example" not in str(SUPPORT.get("/activity"))
