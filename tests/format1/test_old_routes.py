"""The routes of format 1 answer, or say what to use; today's answer as before."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import httpx2 as httpx
import pytest
from fastapi.testclient import TestClient
from sqlalchemy import update
from starlette.routing import compile_path

from cli.format1.successors.routes import RouteTable, add_old_routes
from cli.format1.successors.rows import Route
from cli.format1.successors.table import ROUTES
from cli.local.ports import free_port
from services.billing.credits.limits import CreditLimits
from services.status.pages.page_files import SiteFiles
from services.status.pages.renderer import PageRenderer
from services.support.tables import outgoing_emails
from shared.database import write_transaction
from shared.web.limits import MAX_BODY_BYTES
from tests.billing.helper import RULES, credit
from tests.commands.helper import TOKEN
from tests.format1.old_names import Services, build_services
from tests.format1.old_surface import list_page_patterns, list_routes, read_old_surface
from tests.status import sites
from tests.support.helper import open_ticket
from tests.support.outgoing_emails import queue_all
from tests.upgrade import surface
from tests.waiting import eventually

OLD = read_old_surface()
AUTHORIZED = {"Authorization": f"Bearer {TOKEN}"}
CONTACT = {"account": "A-1", "language": "fr"}


@pytest.fixture(scope="module")
def services(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Services]:
    with build_services(tmp_path_factory.mktemp("services")) as built:
        yield built


def connect(services: Services, name: str, *, old_answers: bool = False) -> TestClient:
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("GARANT_FORMAT1_ANSWERS", str(old_answers))
        return TestClient(
            add_old_routes(name, services.apis[name]), headers=AUTHORIZED, follow_redirects=False
        )


def fill(route: str) -> str:
    return re.sub(r"{[^}]*}", "7", route)


def find_row(service: str, route: str) -> Route | None:
    method, path = fill(route).split()
    table = RouteTable([row for row in ROUTES if row.service == service])
    found = table.find({"method": method, "path": path, "query_string": b""})
    return found and found[0]


def rename(field: str, names: dict[str, str]) -> str:
    parts = field.split(".")
    return ".".join(names.get(".".join(parts[:end]), part) for end, part in enumerate(parts, 1))


@pytest.mark.slow
@pytest.mark.parametrize("old_service", OLD["apis"])
def test_each_route_leads_to_all_its_fields_or_says_what_to_use(services: Services, old_service: str) -> None:
    service, lost = old_service.replace("notify", "support"), set()
    today = list_routes(services.apis[service].openapi())
    for route, old in OLD["apis"][old_service].items():
        method, path = route.split()
        row = find_row(service, route) or Route(service, route, path)
        if not row.new:
            answer = connect(services, service).request(method, fill(path))
            assert (answer.status_code, fill(row.note) in answer.json()["detail"]) == (410, True)
            continue
        wanted = f"/{method} {fill(row.new).partition('?')[0]}"
        new = next(one for name, one in today.items() if compile_path(f"/{name}")[0].match(wanted))
        for part, names in (("query", {}), ("body", row.body), ("answer", row.answer)):
            lost |= {one for one in old[part].split() if rename(one, names) not in new[part].split()}
        assert row.paged == ("limit" in new["query"] and "limit" not in old["query"]), route
        # The inside of an event has no schema.
        assert {rename(one, row.answer) for one in row.answer} <= {
            *new["answer"].split(),
            "events.event.type",
        }
    assert lost == ({"subscription", "copy_seen_at"} if old_service == "notify" else set())


@pytest.mark.slow
def test_links_in_sent_emails_and_other_plain_routes_exist_and_no_route_of_today_is_hidden() -> None:
    today = {fill(name).removeprefix("route ") for name, _ in surface._routes() if len(name.split()) == 4}
    assert set(map(fill, OLD["plain_routes"])) <= today
    assert [one for one in today if (row := find_row(*one.split(" ", 1))) and not row.has_stayed] == []


def test_the_public_page_has_all_its_old_addresses() -> None:
    files = [
        one
        for site in (sites.one_down(), sites.many())
        for one in SiteFiles(site, "en", PageRenderer()).all()
    ]
    assert set(OLD["page_files"]) <= set(list_page_patterns(one.path for one in files))


def test_the_port_of_notify_says_where_its_routes_are() -> None:
    unanswered = {route for route in OLD["apis"]["notify"] if find_row("console", route) is None}
    assert unanswered == {"GET /live", "GET /ready", "GET /metrics"}


def test_old_routes_need_the_token(services: Services) -> None:
    for row in ROUTES:
        if row.new and row.service in services.apis and "zammad" not in row.old:
            http = connect(services, row.service, old_answers=True)
            answer = http.request(*fill(row.old).split(), json={}, headers={"Authorization": "Bearer wrong"})
            assert answer.status_code == 401, row.old


def test_todays_answers_keep_their_bytes_unless_old_ones_are_asked_for(services: Services) -> None:
    plain, wrapped = TestClient(services.apis["support"], headers=AUTHORIZED), connect(services, "support")
    ticket = f"/tickets/{open_ticket(plain)}"
    for path in ("/openapi.json", "/worklist", "/contacts", ticket):
        assert wrapped.get(path).content == plain.get(path).content
    http, today = connect(services, "support", old_answers=True), plain.get(ticket).json()
    old = http.get(ticket).json()
    assert {name: old[name] for name in today} == today
    assert (old["standing"], old["revision"], old["facts"][0]["fact"]["type"]) == (
        "unheard",
        0,
        "RequestOpened",
    )
    assert http.get("/worklist").json()["waiting"][0]["standing"] == "unheard"
    assert http.get(ticket, headers={"Garant-Author": "eva"}).json() == today
    assert http.get("/tickets/none").json() == plain.get("/tickets/none").json()
    erased = "/contacts/status-7"  # its answer has fewer fields than a contact's
    assert http.delete(erased).json()["letters"] == 0


def test_a_contact_is_answered_in_the_words_of_the_request(services: Services) -> None:
    http = connect(services, "support")
    assert http.put("/contacts/eva", json=CONTACT | {"letters": False}).json()["letters"] is False
    assert http.get("/contacts/eva").json()["notifications"] is False
    assert "letters" not in http.put("/contacts/eva", json=CONTACT | {"notifications": True}).json()


@pytest.mark.slow
def test_a_wrong_body_is_refused_by_the_service(services: Services) -> None:
    http, headers = connect(services, "support"), {"Content-Type": "application/json"}
    both = json.dumps(CONTACT | {"letters": False, "notifications": True})
    bodies = (both, "{", "[]", "", iter([b" " * MAX_BODY_BYTES, b'{"letters": true}']))
    statuses = [http.put("/contacts/eva", content=body, headers=headers).status_code for body in bodies]
    assert statuses == [422, 422, 422, 422, 413]


def test_old_lists_are_whole(services: Services) -> None:
    billing, limits = services.billing, CreditLimits(0, None, RULES.zone)
    for number in range(101):
        billing.start(f"S-{number}")
        billing.book(credit("1.00", subscription=f"S-{number}"), limits)
    http, old = connect(services, "billing"), connect(services, "billing", old_answers=True)
    owed = http.get("/owed")
    assert len({one["credit"] for one in owed.json()["credits"]}) == 101
    assert {one["reason"] for one in owed.json()["credits"]} == {"beyond-cap"}
    assert "link" not in owed.headers
    answers = (http.get("/held"), old.get("/held"), old.get("/held?limit=5"))
    assert [len(one.json()) for one in answers] == [100, 101, 5]
    assert {one["cap"] for one in answers[1].json()} == {"0.00"}
    for name in ("S-1", "S-2"):
        http.post("/invoices", json={"through": "2026-01-15", "subscription": name})
    assert {one["subscription"] for one in http.get("/subscriptions/S-2/invoices").json()} == {"S-2"}


def test_letters_are_the_emails_of_the_outbox(services: Services) -> None:
    queue_all(services.support, "one", "50%")
    with write_transaction(services.support) as connection:
        connection.execute(update(outgoing_emails).values(state="refused"))
    http = connect(services, "support")
    assert http.post("/letters/test/one/resend").json()["state"] == "waiting"
    assert http.post("/letters/test%2F50%25/accepted").json()["letter"] == "test/50%"
    assert [one["letter"] for one in http.get("/letters?state=waiting").json()] == ["test/one"]
    assert http.get("/letters?limit=5&state=doubtful").status_code == 410


def test_an_incident_is_resolved_once(services: Services) -> None:
    http, text = connect(services, "status"), {"text": {"en": "We know."}}
    incident = http.post("/incidents", json=text | {"title": {"en": "Slow"}, "impact": "minor"}).json()
    path = f"/incidents/{incident['incident']}/resolve"
    answers = [http.post(path, json=text, headers={"Idempotency-Key": "k"}) for _ in range(2)]
    assert [(one.status_code, one.json()["status"]) for one in answers] == [
        (201, "resolved"),
        (200, "resolved"),
    ]


def test_links_to_the_desk_lead_to_the_console(services: Services, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GARANT_SUPPORT_CONSOLE_URL", "https://console.example/")
    places = [
        connect(services, "support").get(path).headers["location"] for path in ("/", "/tickets/T-1/page")
    ]
    assert places == ["https://console.example/tickets", "https://console.example/tickets/T-1"]


@pytest.mark.usefixtures("topics")
def test_a_service_that_is_started_the_old_way_has_old_settings_and_routes(tmp_path: Path) -> None:
    port = free_port()
    settings = {
        "GARANT_HOME": str(tmp_path),
        "GARANT_STATUS_TOKEN": TOKEN,
        "GARANT_UP_STATUS_API_PORT": str(port),
    }
    command = [Path(sys.executable).with_name("garant"), "status", "serve", "--port", str(free_port())]

    def ask() -> httpx.Response | None:
        assert process.poll() is None
        try:
            return httpx.get(f"http://127.0.0.1:{port}/subscribers/count", trust_env=False)
        except httpx.TransportError:
            return None

    with subprocess.Popen(command, env=os.environ | settings) as process:
        try:
            answer = eventually(ask)
        finally:
            process.terminate()
    assert (answer.status_code, "garant_status_subscribers" in answer.text) == (410, True)
