"""Staff sign in by a link, and admins manage them, against a real support service without mail settings."""

import asyncio
import secrets

import pytest
import requests
from click.testing import CliRunner
from fastapi.testclient import TestClient
from playwright.sync_api import expect
from sqlalchemy import select

from cli.commands.staff import app as staff_command
from cli.local.ports import free_port
from cli.platform.check_outside import _diagnose_links
from cli.platform.check_settings import ServiceInputs
from garant.client import SUPPORT
from garant.client.support.staff import LIST_STAFF, LIST_TICKET_EMAILS, PUT_STAFF_MEMBER
from garant.errors import Conflict, NotFound
from garant.time import HOUR, MINUTE
from services.console.access.roles import roles_of
from services.console.settings import ConsoleSettings, SignInMissing
from services.console.staff.email_sign_in import while_unchanged
from services.support.installation.backups.review import start_review
from services.support.mail.reading.parse_email import parse_email
from services.support.people.sign_in import links
from services.support.people.staff import staff_access
from services.support.tables import outgoing_emails
from shared.database import wall_clock, write_transaction
from shared.requests.support.staff import StaffLinkRequest, StaffLinkUse
from shared.security.link_secrets import LINK_SECRET
from tests.cli.kit.commands import garant, run
from tests.kit.waiting import WITHIN_S
from tests.services.console.kit.console import OWN, form_token, new_console, sign_in
from tests.services.console.kit.running import find_accessibility_problems, follow_main_action
from tests.services.portal.kit.portal import new_portal, read_link
from tests.services.support.kit.basics import (
    STAFF,
    TOKEN,
    empty_tables,
    serve_api,
    support_database,
    support_settings,
)
from tests.services.support.kit.tickets import do

PUBLIC, EVE, MAX = "https://console.acme.example", "eve@acme.example", "max@acme.example"
SETTINGS = support_settings(console_url=PUBLIC, portal_url="https://my.acme.example")


@pytest.fixture(scope="module")
def support(tmp_path_factory):
    with (
        support_database("sqlite", tmp_path_factory.mktemp("support")) as engine,
        serve_api(engine, wall_clock, SETTINGS) as url,
    ):
        yield engine, url


@pytest.fixture(autouse=True)
def engine(support, clean_environment, tmp_path):
    engine, url = support
    empty_tables(engine)
    for name, value in {"HOME": tmp_path, "SUPPORT_URL": url, "SUPPORT_TOKEN": TOKEN}.items():
        clean_environment.setenv(f"GARANT_{name}", str(value))
    return engine


@pytest.fixture
def visit(tmp_path):
    """Opens a new browser, and uses the link if there is one."""
    app = new_console(tmp_path, wall_clock, email_sign_in=True, public_url=PUBLIC).app

    def open_browser(link=None):
        browser = TestClient(app, PUBLIC, follow_redirects=False, headers=OWN)
        assert link is None or use(browser, link).status_code == 303
        return browser

    return open_browser


def staff(line):
    result = CliRunner().invoke(staff_command, line, env={"GARANT_CONSOLE_EMAIL_SIGN_IN": "true"})
    assert result.exit_code == 0, result.output
    return result.stdout.strip()


def use(browser, link):
    return browser.post("/sign-in/link", data={"link": link})


def change(browser, path="/people", **fields):
    return browser.post(path, data={"form": form_token(browser.get("/people").text), **fields})


def id_of(address):
    return next(one.person for one in SUPPORT.call(LIST_STAFF) if one.email == address)


def emails(engine):
    with engine.connect() as connection:
        found = connection.scalars(select(outgoing_emails.c.data).order_by(outgoing_emails.c.created_at))
        return [parse_email(one).text for one in found]


def ask(engine, now):
    asked = StaffLinkRequest(address=EVE, browser=secrets.token_urlsafe(32), language="de")
    do(engine, staff_access.send_link, SETTINGS, asked, now)
    return asked


def redeem(engine, text, asked, now):
    return do(
        engine, staff_access.start_session, StaffLinkUse(secret=LINK_SECRET.search(text)[0], asked=asked), now
    )


@pytest.mark.parametrize("console", ["by email", "without email", "stopped"])
def test_no_link_is_printed_that_the_console_does_not_know(console, engine, start_console, clean_environment):
    port, is_dead = free_port(), console == "without email"
    address = f"http://127.0.0.1:{port}"
    if console != "stopped":
        kafka = f"127.0.0.1:{free_port()}"
        start_console(port, GARANT_CONSOLE_EMAIL_SIGN_IN=str(not is_dead), GARANT_KAFKA_BOOTSTRAP=kafka)
    with serve_api(engine, wall_clock, support_settings(console_url=address)) as url:
        clean_environment.setenv("GARANT_SUPPORT_URL", url)
        for result in (run(f"staff invite {EVE} --role admin"), run(f"staff link {EVE}")):
            assert result.exit_code == 0
            assert result.stdout.partition("#")[0] == address + ("/sign-in\n" if is_dead else "/sign-in/link")
            assert ("GARANT_CONSOLE_EMAIL_SIGN_IN=true" in result.stderr) == is_dead


def test_a_printed_link_works_once_and_signing_out_ends_the_session_at_support(visit, engine, tmp_path):
    link = staff(f"invite {EVE} --role all")
    eve, copy = visit(link), new_console(tmp_path, wall_clock, email_sign_in=True)
    assert (use(visit(), link).status_code, emails(engine)) == (410, [])
    assert "support, billing, operations, auditor, admin" in staff("list")
    copy.cookies["garant"] = eve.cookies["__Host-garant"]
    assert copy.get("/people").status_code == 200
    change(eve, "/sign-out")
    assert copy.get("/people").status_code == 303


def test_an_emailed_link_waits_for_the_browser_that_asked(visit, engine):
    staff(f"invite {EVE} --role support")
    eve, other = visit(), visit()
    unknown = eve.post("/sign-in", data={"address": MAX, "after": "/people"})
    known = eve.post("/sign-in", data={"address": EVE, "after": "/people"})
    assert (known.text, known.headers.keys()) == (unknown.text.replace(MAX, EVE), unknown.headers.keys())
    link = read_link(engine, EVE)
    assert "only in the browser that asked" in use(other, link).text
    other.post("/sign-in", data={"address": EVE})
    assert read_link(engine, EVE) != link
    assert use(other, link).status_code == 409
    assert use(eve, link).headers["location"] == "/people"


def test_many_requests_neither_flood_a_mailbox_nor_lock_its_owner_out(engine):
    staff(f"invite {EVE} --role support")
    start = wall_clock()
    *_, last = [ask(engine, start + minute * MINUTE) for minute in range(30)]
    sent, now = emails(engine), start + 30 * MINUTE
    assert len(sent) == 8
    for text, asked in ((sent[0], last), (sent[-1], None)):
        with pytest.raises(Conflict):
            redeem(engine, text, asked, now)
    with pytest.raises(NotFound):
        redeem(engine, sent[-1], last, now + HOUR)
    assert redeem(engine, sent[-1], last, now).member.email == EVE


def test_the_portal_and_the_outbox_give_no_staff_access(visit, engine, support, tmp_path):
    link, now = staff(f"invite {EVE} --role admin"), wall_clock()
    assert use(new_portal(), link).status_code == 410
    portal_token = {"Authorization": f"Bearer {(tmp_path / 'portal.token').read_text().strip()}"}
    for path in ("", "/sessions", "/sign-in-links", f"/{id_of(EVE)}/link"):
        answer = requests.post(f"{support[1]}/staff{path}", json={}, headers=portal_token, timeout=WITHIN_S)
        assert answer.status_code == 401
    eve, asked = visit(link), ask(engine, now)
    [text] = emails(engine)
    with write_transaction(engine) as connection:
        id = connection.scalar(select(outgoing_emails.c.id))
        links.revoke_links(connection, links.find_quoted_links(connection, b"", text, now))
    page = eve.get(f"/tickets/emails/sent/{id}")
    assert (page.status_code, LINK_SECRET.search(page.text)) == (200, None)
    with pytest.raises(NotFound):
        redeem(engine, text, asked, now)


def test_only_admins_manage_people_and_changes_hold_at_once(visit, engine):
    eve = visit(staff(f"invite {EVE} --role admin"))
    page = change(eve, address="Max Roth <MAX@acme.example>", support="on")
    [invitation] = emails(engine)
    assert (PUBLIC in invitation, LINK_SECRET.search(invitation)) == (True, None)
    assert "Everything else needs a passkey" in " ".join(invitation.split())
    assert "already has access" in change(eve, address=EVE, support="on").text
    colleague, spare = visit(LINK_SECRET.search(page.text)[0]), staff(f"link {EVE}")
    assert change(colleague, person=id_of(MAX), admin="on").status_code == 403
    for field in ("remove", "billing"):
        assert "last admin" in change(eve, person=id_of(EVE), **{field: "on"}).text
    change(eve, person=id_of(MAX), admin="on")
    assert change(colleague, person=id_of(EVE), remove="yes").status_code == 303
    staff(f"invite {EVE} --role auditor")
    assert (eve.get("/people").status_code, use(eve, spare).status_code) == (303, 410)
    staff(f"remove {MAX}")
    assert "Max Roth" in staff("list")


def test_live_updates_stop_with_a_removal(visit):
    eve = visit(staff(f"invite {EVE} --role admin"))
    session = eve.app.state.console.sessions.read(eve.cookies)

    async def updates():
        yield b"before"
        staff(f"remove {EVE}")
        yield b"after"

    async def receive():
        return [one async for one in while_unchanged(updates(), session)]

    assert asyncio.run(receive()) == [b"before"]


def test_other_ways_of_signing_in_give_no_access(engine, tmp_path):
    local, by_email = (
        new_console(tmp_path, wall_clock, email_sign_in=one, local_sign_in=True) for one in (False, True)
    )
    sign_in(local, "ida")
    assert [one.roles for one in SUPPORT.call(LIST_STAFF)] == [["admin"]]
    assert change(local, address=MAX, admin="on").status_code == 404
    by_email.cookies = local.cookies
    assert by_email.post("/sign-in", data={"person": "ida"}).status_code == 422
    assert by_email.get("/people").status_code == 303
    SUPPORT.call(PUT_STAFF_MEMBER, "idp/7", body={"name": "Eve", "email": EVE, "roles": ["admin"]})
    ask(engine, wall_clock())
    assert emails(engine) == []
    staff(f"invite {EVE} --role support")
    assert SUPPORT.call(PUT_STAFF_MEMBER, "idp/7", body={"name": "Eve", "roles": ["admin"]}).roles == [
        "support"
    ]


def test_settings_make_no_admin_unasked_and_mistakes_are_named():
    claims = {"groups": ["", "/", "garant-admin"]}
    assert roles_of(claims, ConsoleSettings()) == ()
    assert roles_of(claims, ConsoleSettings(admin_group="garant-admin")) == ("admin",)
    with pytest.raises(SignInMissing, match="not both"):
        ConsoleSettings(email_sign_in=True, oidc_issuer=PUBLIC).check_sign_in()
    assert "GARANT_SUPPORT_CONSOLE_URL" in str(
        _diagnose_links(
            ConsoleSettings(public_url=PUBLIC), [ServiceInputs("support", settings=support_settings())]
        )
    )


@pytest.mark.slow
def test_an_admin_signs_in_and_invites_in_a_browser(browser, start_console, engine):
    address = start_console(GARANT_CONSOLE_EMAIL_SIGN_IN="true")
    staff(f"invite {EVE} --role admin --name Eve")
    with browser.new_context(locale="en-GB", reduced_motion="reduce") as context:
        page = context.new_page()
        page.goto(f"{address}/people")
        page.get_by_label("Email address").fill(EVE)
        page.get_by_role("button", name="Email me a link").click()
        page.goto(read_link(engine, EVE).replace(PUBLIC, address))
        page.get_by_role("button").click()
        page.get_by_role("link", name="Use a passkey").click()
        page.goto(staff(f"link {EVE}").replace(PUBLIC, address))
        page.get_by_role("button").click()
        page.get_by_role("link", name="Not now").click()
        follow_main_action(page, "Invite a colleague")
        form = page.locator("#invite")
        expect(form.get_by_label("Email address")).to_be_focused()
        form.get_by_label("Email address").fill(MAX)
        form.get_by_label("Billing").check()
        form.get_by_role("button").click()
        page.get_by_role("link", name="Done").click()
        expect(page.get_by_role("heading", name=MAX)).to_be_visible()
        page.get_by_text("Change roles").first.click()
        assert find_accessibility_problems(page) == []


def test_after_a_restore_only_a_new_printed_link_works_until_somebody_confirms(visit, engine):
    eve, unused = visit(staff(f"invite {EVE} --role admin")), staff(f"link {EVE}")
    do(engine, start_review, wall_clock())
    assert (eve.get("/people").status_code, use(eve, unused).status_code) == (303, 410)
    assert "paused" in eve.post("/sign-in", data={"address": EVE}).text
    ask(engine, wall_clock())
    assert emails(engine) == []
    assert "Restored from a backup" in visit(staff(f"link {EVE}")).get("/today/restore").text
    garant("archive review --confirm")
    ask(engine, wall_clock())
    assert len(emails(engine)) == 1


def test_each_person_switches_their_own_emails_about_tickets(visit, tmp_path):
    def switched_off():
        return [one.address for one in SUPPORT.call(LIST_TICKET_EMAILS) if not one.is_on]

    staff(f"invite {MAX} --role auditor")
    browser, path = visit(staff(f"link {MAX}")), "/people/ticket-emails"
    assert change(browser, path, address=MAX).status_code == 303
    assert change(browser, path, address=STAFF).status_code == 404
    assert switched_off() == [MAX]
    assert f"{MAX} does not get these emails." in browser.get("/people").text
    change(browser, path, address=MAX, on="yes")
    local = new_console(tmp_path, wall_clock, local_sign_in=True)
    sign_in(local, "anna")  # who has no address, so only the settings say where her emails go
    assert change(local, path, address=MAX).status_code == 404
    assert change(local, path, address=STAFF).status_code == 303
    assert switched_off() == [STAFF]
