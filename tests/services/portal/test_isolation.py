"""A contact sees their own account and nothing else: every route of the portal, and every route that its
token opens, is tried against real services. A new route fails here until `PAGES` or `APIS` has it."""

import ast
import base64
import io
import json
import os
import re
from types import SimpleNamespace
from urllib.parse import quote, unquote, urlsplit

import pytest
from fastapi.routing import iter_route_contexts
from msgspec.structs import asdict
from pypdf import PdfReader

from cli.local.ports import free_port
from garant import client as api_client
from garant.client import BILLING, STATUS, SUPPORT, quote_path, send_request
from garant.client.status.explanations import GET_EXPLANATION
from garant.events import CreditAdjusted
from garant.events.codec import encode
from services.billing.credits.claims.store import list_claims
from services.console.screens.credits.customer_page import link_address
from services.status.page.text_watcher import WrittenTexts
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.source_files import ROOT
from tests.kit.waiting import eventually
from tests.services.console.kit.console import form_token, new_console
from tests.services.console.kit.console import sign_in as sign_staff_in
from tests.services.portal.kit.portal import new_portal, sign_in
from tests.services.portal.kit.portal_services import (
    CLAIMABLE,
    FOREIGN,
    incident,
    portal_services,
    publish_story,
)
from tests.services.support.kit.basics import ANNA

PAGES = {
    "GET /": "account",
    "GET /months/{month}": "month",
    "POST /months/{month}/claims/{subscription}": "subscription",
    "GET /hours/{starts_on}/{subscription}": "year",
    "GET /incidents/{incident}": "incident",
    "GET /tickets": "account",
    "GET /tickets/{ticket}": "ticket",
    "GET /tickets/{ticket}/files/{email}/{number}": "file",
    "GET /invoices": "account",
    "GET /invoices/{number}.pdf": "invoice",
    "GET /statements": "account",
    "GET /statements/{month}.pdf": "month",
    "GET /credits": "account",
    "GET /credits/{credit}": "credit",
    "GET /credits/{credit}/explanation": "credit",
    "POST /credits/{credit}/claim": "credit",
    "GET /evidence": "account",
    "GET /evidence/file": "account",
}
"""The portal's routes that need a session, each with the kind of `ids` that it takes."""
NEW_TICKET_PAGES = {"GET /tickets/new", "POST /tickets/new"}
"""These and their route in support are tried in test_new_ticket.py."""
OPEN_PAGES = {
    "GET /static/brand/{name}",
    *("GET /live", "GET /ready", "GET /metrics", "MOUNT /static", "POST /language", "POST /sign-out"),
    *("GET /sign-in", "POST /sign-in", "GET /sign-in/link", "HEAD /sign-in/link", "POST /sign-in/link"),
    *("GET /credits/shared/{link}", "GET /credits/shared/{link}/explanation"),
}
"""Those that show nothing of an account, and credit links, which have a test below."""
APIS = {
    "billing": {
        "GET ": "account",
        "GET /invoices": "account",
        "GET /invoices/{number}/pdf": "invoice",
        "GET /credits": "account",
        "GET /credits/{credit}": "credit",
        "POST /credits/{credit}/claim": "credit",
        "POST /early-claims/{credit}": "credit",
        "GET /credit-reviews": "account",
        "GET /statements": "account",
        "GET /statements/{month}": "month",
        "GET /statements/{month}/pdf": "month",
    },
    "support": {
        "GET /tickets": "account",
        "GET /tickets/{ticket}": "ticket",
        "GET /tickets/{ticket}/emails/{email}/attachments/{number}": "file",
        "GET /work-descriptions": "account",
    },
    "status": {
        "GET /months/{month}": "month",
        "GET /ticket-changes": "account",
        "GET /budgets": "account",
        "GET /incidents": "account",
        "GET /incidents/{incident}": "incident",
        "GET /evidence": "account",
        "GET /explanations/{credit}": "credit",
    },
}
"""The same for the services, below /portal/accounts/{account}."""
SIGN_IN_API = {
    *("GET /portal/vendor", "POST /portal/sign-in-links"),
    *("POST /portal/sessions", "POST /portal/sessions/check", "POST /portal/sessions/end"),
    "POST /portal/accounts/{account}/tickets",  # it takes a session
}
WIRED = {
    "billing": ["credit_review_routes", "portal_routes", "statements"],
    "status": [
        "account_budget_routes",
        "account_routes",
        "own_incident_routes",
        "portal_evidence_routes",
        "portal_explanation_routes",
    ],
    "support": ["portal_ticket_routes", "portal_work_routes", "sign_in_routes"],
}
"""What the services pass to `add_portal_routes`; `portal_services` must do the same."""
CLIENTS = {"billing": BILLING, "support": SUPPORT, "status": STATUS}
HIDDEN = re.compile(
    r"\bB-1\b|\bS-[2456]\b|T-000002|Other SA|(?i:carla)|\"other\"|internal note|staff-|checked by hand"
)
"""Other customers, and what staff wrote for themselves."""
ASKING_FOR_OTHERS = "?account=B-1&subscription=S-2&ticket=T-000002"


@pytest.fixture(scope="module")
def services(tmp_path_factory):
    with portal_services(tmp_path_factory.mktemp("isolation"), portal_url="https://my.example") as running:
        billing, support = (one._replace(author="staff-bea") for one in (BILLING, SUPPORT))
        files = [{"name": "internal note.txt", "content": base64.b64encode(b"internal note").decode()}]
        support.post("/tickets/T-000001/notes", {"text": "Another internal note", "attachments": files})
        support.post("/tickets/T-000001/assignee", {"assignee": "staff-bea"})
        support.post("/tickets/T-000003/response", {"text": "We are looking into it."})
        support.post("/tickets/T-000001/work", {"entry": "E-0", "minutes": 15, "description": "Read the log"})
        support.post("/tickets/T-000002/work", {"entry": "E-0", "minutes": 15, "description": "Called Carla"})
        for subscription in ("S-1", "S-2"):  # so that both have a credit note
            number = billing.get("/invoices", subscription=subscription)[0]["number"]
            billing.post(f"/invoices/{number}/void", {"reason": "an internal note"})
        claim = {"claim": "C-1", "credit": CLAIMABLE, "author": "staff-bea", "reference": "an internal note"}
        billing.post("/subscriptions/S-1/claims", claim)
        times = "2026-11-10 10:00", "2026-11-13 10:00"
        private = (
            incident("own", *times, targets=("app",), is_private=True),
            incident("theirs", *times, targets=("other",), title={"en": "Carla"}, is_private=True),
        )
        public = (incident("both", times[0], components=("platform",), targets=("app", "other")),)
        running.written.texts = WrittenTexts(public, private_incidents=private)
        yield running


def ask(service, method, path, token=None):
    headers = {"Authorization": f"Bearer {token or os.environ['GARANT_PORTAL_TOKEN']}"}
    return send_request(
        method, CLIENTS[service].url + path, {"contact": "C-1"} if method != "GET" else None, headers
    )


def read_ids(account):
    """The values of an account for each kind of route."""

    def read(service, path):
        return ask(service, "GET", f"/portal/accounts/{account}{path}").json()

    tickets = [one["ticket"] for one in read("support", "/tickets")["tickets"]]
    documents = {one["kind"]: one["number"] for one in read("billing", "/invoices")}
    assert documents.keys() == {"invoice", "credit-note"}
    found = {
        "account": [{}],
        "month": [{"month": "2026-11"}],
        "subscription": [{"month": "2026-11", "subscription": "S-3" if account == "A-1" else "S-2"}],
        "year": [{"starts_on": "2026-10-01", "subscription": "S-1" if account == "A-1" else "S-2"}],
        "ticket": [{"ticket": one} for one in tickets],
        "file": [
            {"ticket": ticket, "email": email["id"], "number": file["number"]}
            for ticket in tickets
            for email in read("support", f"/tickets/{ticket}")["emails"]
            for file in email["attachments"]
        ],
        "invoice": [{"number": one} for one in documents.values()],
        "incident": [{"incident": "both"}, {"incident": "own"}]
        if account == "A-1"
        else [{"incident": "theirs"}],
        "credit": [{"credit": CLAIMABLE if account == "A-1" else FOREIGN}],
    }
    assert all(found.values())
    return found


@pytest.fixture(scope="module")
def ids(services):
    return {account: read_ids(account) for account in ("A-1", "B-1")}


def fill(route, values):
    method, path = route.split(" ")
    return method, path.format(**{name: quote(str(value), safe="/") for name, value in values.items()})


def foreign_requests(route, kind, ids):
    """Requests that must find nothing: first one for what does not exist, then those with the other account's
    ids, alone and mixed with the own ones, and those that try to step into that account."""
    if kind == "account":
        return []
    (method, path), own = route.split(" "), ids["A-1"][kind][0]
    tried = [{name: str(value).replace("0", "9") + "9" for name, value in own.items()}]
    for other in ids["B-1"][kind]:
        differing = [name for name in own if own[name] != other[name]]
        tried += [other] if differing else []
        tried += [own | {name: other[name]} for name in differing]
    requests = [fill(route, values) for values in tried]
    folder = path.split("/")[1]
    for name, value in ids["B-1"][kind][0].items():
        away = f"../../B-1/{folder}/{value}"
        steps = (away, f"{own[name]}/../{value}", away.replace("/", "\\"), quote_path(away))
        for trick in (*steps, f"{own[name]}?account=B-1", f"{own[name]}#", f"{own[name]}\0", ".."):
            requests.append((method, path.format(**own | {name: quote_path(trick).replace(".", "%2E")})))
    return requests


def find_hidden(body):
    if body.startswith(b"%PDF"):
        return HIDDEN.findall(" ".join(page.extract_text() for page in PdfReader(io.BytesIO(body)).pages))
    return HIDDEN.findall(re.sub(r'name="(form|key|after)" value="[^"]*"', "", body.decode()))


def list_routes(app):
    routes = iter_route_contexts(app.routes)
    return {
        f"{method} {one.path.replace(':path', '')}" for one in routes for method in one.methods or ["MOUNT"]
    }


@pytest.fixture
def portal(services, kafka_settings):
    """Anna's browser; she is a contact of A-1."""
    browser = new_portal(clock=services.clock, console_url=f"http://127.0.0.1:{free_port()}")
    sign_in(browser, services.inbox.engine, ANNA)
    browser.post("/language", data={"language": "en"})
    return browser


@pytest.fixture
def calls(portal, monkeypatch):
    """The path and the token of each request to a service from now on."""
    made = []

    def send(method, url, body, headers, timeout_s):
        if headers["Authorization"] != f"Bearer {TOKEN}" or "/portal/" in url:  # billing asks others, too
            made.append((unquote(urlsplit(url).path), headers["Authorization"]))
        return send_request(method, url, body, headers, timeout_s)

    monkeypatch.setattr(api_client, "send_request", send)
    return made


def list_portal_routers(node):
    """The routers that this piece of code puts below `/portal`."""
    if isinstance(node, ast.FunctionDef) and node.name == "list_portal_routes":
        return node.body[-1].value.elts
    called = ast.unparse(node.func) if isinstance(node, ast.Call) else ""
    if called == "add_portal_routes":
        return [one for one in node.args[1:] if not isinstance(one, ast.Starred)]
    return node.args if called.endswith(".portal_routes.append") else []


def test_every_route_is_tried_here(services):
    assert list_routes(new_portal().app) == PAGES.keys() | OPEN_PAGES | NEW_TICKET_PAGES
    for service, api in services.apis.items():
        known = {route.replace(" ", " /portal/accounts/{account}") for route in APIS[service]}
        found = {route for route in list_routes(api) if " /portal" in route}
        assert found == known | (SIGN_IN_API if service == "support" else set())
    wired = {}
    for path in (ROOT / "services").rglob("*.py"):
        source = path.read_text()
        service = path.relative_to(ROOT).parts[1].replace("audit", "status")
        for node in ast.walk(ast.parse(source if "portal_routes" in source else "")):
            if routers := list_portal_routers(node):
                names = [ast.unparse(one).partition("(")[0] for one in routers]
                wired[service] = sorted([*wired.get(service, []), *names])
    assert wired == WIRED


def test_pages_show_only_the_own_account_and_find_no_id_of_another(services, ids, topics, portal, calls):
    publish_story(topics, services.story)
    form = {"form": form_token(portal.get("/tickets").text)}

    def send(method, path):
        return portal.request(method, path, data=form if method == "POST" else None)

    def words(answer):
        return answer.status_code, answer.text.partition("<h1")[2].partition("</main>")[0].strip()

    explanation = f"/credits/{CLAIMABLE}/explanation?after=9"  # it waits until it is complete
    eventually(lambda: "hx-get" not in portal.get(explanation).text)
    assert "Verified" in portal.get(explanation).text
    assert "Component 1" not in portal.get(explanation).text  # it has the id that the overview shows
    eventually(lambda: "content-disposition" in portal.get("/evidence/file").headers)
    for route, kind in PAGES.items():
        for values in ids["A-1"][kind]:
            method, path = fill(route, values)
            answer = send(method, path + ASKING_FOR_OTHERS)
            assert (answer.status_code, find_hidden(answer.content)) == (
                200 if method == "GET" else 303,
                [],
            ), path
        answers = {path: words(send(method, path)) for method, path in foreign_requests(route, kind, ids)}
        missing = next(iter(answers.values()), (404, ""))
        assert missing[0] == 404, route
        assert [path for path, answer in answers.items() if answer != missing] == []
    assert services.billing.read(list_claims, "S-2") == []
    assert {token for _, token in calls} == {f"Bearer {os.environ['GARANT_PORTAL_TOKEN']}"}
    allowed = r"/portal/(vendor|sessions/check|accounts/A-1(/(?!\.\.?(/|$))[^/]*)*)"
    assert [path for path, _ in calls if not re.fullmatch(allowed, path)] == []


@pytest.mark.parametrize("who", ["nobody", "a made-up session", "signed out", "removed"])
def test_without_a_session_no_page_asks_a_service_about_an_account(ids, portal, calls, who):
    form, cookies = {"form": form_token(portal.get("/tickets").text)}, dict(portal.cookies)
    if who == "signed out":
        portal.post("/sign-out", data=form)
    elif who == "removed":
        contact = SUPPORT.get("/contacts/C-1")
        SUPPORT.post("/contacts/C-1/remove")
        SUPPORT.put(
            "/contacts/C-1", {name: contact[name] for name in ("account", "addresses", "name", "language")}
        )
    else:
        cookies = {} if who == "nobody" else dict.fromkeys(cookies, "x" * 43)
    portal.cookies = cookies
    calls.clear()
    for route, kind in PAGES.items():
        method, path = fill(route, ids["A-1"][kind][0])
        answer = portal.request(method, path, data=form if method == "POST" else None)
        assert (answer.status_code, urlsplit(answer.headers["location"]).path) == (303, "/sign-in"), route
    assert {path for path, _ in calls} <= {"/portal/sessions/check"}


@pytest.mark.parametrize("service", APIS)
def test_services_tell_the_portal_only_of_the_account_in_the_path(services, ids, topics, service):
    publish_story(topics, services.story)
    for route, kind in APIS[service].items():
        for values in ids["A-1"][kind]:
            method, path = fill(route, values)
            answer = ask(service, method, f"/portal/accounts/A-1{path}")
            assert (answer.status, find_hidden(answer.body)) == (200, []), path
        if kind == "account":
            assert find_hidden(ask(service, method, f"/portal/accounts/A-1{path}?ticket=T-000002").body) == []
        for method, path in foreign_requests(route, kind, ids):
            assert ask(service, method, f"/portal/accounts/A-1{path}").status in (404, 405, 422), path
    assert services.billing.read(list_claims, "S-2") == []


@pytest.mark.parametrize("service", ["billing", "support"])
def test_the_token_of_the_portal_opens_no_other_route_and_no_other_token_opens_its_routes(services, service):
    routes = list_routes(services.apis[service])
    for route in routes - {
        "GET /live",
        "GET /ready",
        "GET /metrics",
        "GET /conditions",
        "GET /openapi.json",
        "HEAD /openapi.json",
        "POST /zammad",
    }:
        method, path = re.sub(r"\{\w+\}", "1", route).split(" ")
        token = TOKEN if path.startswith("/portal/") else None
        assert ask(service, method, path, token).status in (401, 403), route
    for path in ("/portal/../tickets", "/portal/%2e%2e/invoices", "/portal//credits"):
        assert ask(service, "GET", path).status == 404


def test_a_credit_link_works_at_the_portal_and_leads_to_nothing_else_of_the_console(
    services, topics, tmp_path
):
    publish_story(topics, services.story)
    console = new_console(tmp_path, services.clock).app
    number = BILLING.put(f"/credits/{CLAIMABLE}/link", {})["number"]
    link = urlsplit(link_address(console.state.console, number)).path
    with serve_api(console, "console"):
        portal = new_portal(console_url=os.environ["GARANT_CONSOLE_URL"])
        page = portal.get(link, headers={"Accept-Language": "de"})
        assert (page.status_code, '<html lang="de-CH">' in page.text) == (200, True)
        assert "set-cookie" not in page.headers
        for asset in re.findall(r'"(/static/[^"]+)"', page.text):
            assert portal.get(asset).status_code == 200
        eventually(lambda: "What happened" in portal.get(f"{link}/explanation").text)
        assert "Component 1" in portal.get(f"{link}/explanation").text
        assert find_hidden(portal.get(link).content) == []
        forged = link[:-1] + ("A" if link[-1] != "A" else "B")
        for path in (
            forged,
            f"{link}%3Fx",
            "/credits/shared/%2E%2E",
            "/today",
            "/customers",
            "/events",
            "/search",
        ):
            assert portal.get(path).status_code == 404, path
        BILLING.delete(f"/credits/{CLAIMABLE}/link")
        assert portal.get(link).status_code == 404


@pytest.mark.parametrize("portal_url", ["", "https://my.example"])
def test_staff_see_that_a_contact_can_sign_in_and_where(services, tmp_path, portal_url):
    console = new_console(tmp_path, services.clock, portal_url=portal_url)
    sign_staff_in(console)
    page = console.get("/customers/A-1/contacts/C-1")
    assert (page.status_code, 'id="portal"' in page.text) == (200, bool(portal_url))
    assert not portal_url or f'<a href="{portal_url}">' in page.text


def test_a_credit_is_not_explained_with_that_of_another_account_that_used_the_same_id(
    services, topics, portal
):
    """The SLA service cannot refuse the id where the two accounts are in different journal partitions."""
    credits = [one for one in services.story.emitted if getattr(one, "credit", None) == CLAIMABLE]
    theirs = CreditAdjusted(**asdict(credits[-1]) | {"account": "B-1", "revision": 9})
    emitted, data = [*services.story.emitted, theirs], [*services.story.emitted_bytes, encode(theirs)]
    publish_story(
        topics, SimpleNamespace(entries=services.story.entries, emitted=emitted, emitted_bytes=data)
    )

    explanation = f"/credits/{CLAIMABLE}/explanation?after=9"
    eventually(lambda: "hx-get" not in portal.get(explanation).text)
    assert "Verified" in portal.get(explanation).text, "the other account's revision was taken as the last"


def test_an_explanation_for_the_portal_lacks_what_only_staff_see(services, topics):
    publish_story(topics, services.story)
    staff = STATUS.call(GET_EXPLANATION, CLAIMABLE)
    own = ask("status", "GET", f"/portal/accounts/A-1/explanations/{CLAIMABLE}").json()["explanation"]
    (correction,) = staff.explanation.corrections
    assert own["replay_agrees"]
    for text in (f'"{correction.author}"', correction.reason):
        assert (text in json.dumps(staff), text in json.dumps(own)) == (True, False), text

    unknown = ask("status", "GET", f"/portal/accounts/A-1/explanations/{FOREIGN}")
    assert (unknown.status, unknown.json()) == (404, {"detail": "The credit cannot be explained."})
