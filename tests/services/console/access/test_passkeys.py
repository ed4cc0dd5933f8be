"""Staff need a passkey for more than reading, tickets and incidents. Support is real, and the browser is
played by a test client with a software authenticator."""

import pytest
from fastapi import FastAPI, Response
from fastapi.testclient import TestClient
from sqlalchemy import select

from garant.client import SUPPORT, RequestRefused
from garant.client.support import staff
from garant.client.support.tickets import GET_TICKET, OPEN_TICKET
from garant.time import DAY, HOUR, MINUTE, format_instant
from services.support.api import build_api as build_support
from services.support.installation.backups.review import add_to_review, start_review
from services.support.people.sign_in.sessions import store_session
from services.support.people.staff.passkeys import CHALLENGE_MS
from services.support.tables import activity, notes, staff_passkeys, staff_sessions
from shared.requests.support.backups import RestoreReport
from shared.security.link_secrets import LINK_SECRET
from tests.cli.kit.commands import TOKEN, garant, serve_api
from tests.kit.databases import KINDS, SetClock
from tests.services.console.kit.authenticator import Authenticator
from tests.services.console.kit.console import OWN, form_token, new_console
from tests.services.portal.kit.portal import read_link
from tests.services.support.kit.basics import (
    TICKET,
    Inbox,
    add_customers,
    email,
    empty_tables,
    set_deadline,
    support_database,
    support_settings,
)
from tests.services.support.kit.tickets import do

PUBLIC, EVE, MAX = "https://console.acme.example", "eve@acme.example", "max@acme.example"
ON_BOTH = pytest.mark.parametrize("database", KINDS, indirect=True)


@pytest.fixture(scope="module")
def clock():
    return SetClock("2026-11-23T10:00:00.000Z")


@pytest.fixture(scope="module")
def database(request, tmp_path_factory):
    with support_database(getattr(request, "param", "sqlite"), tmp_path_factory.mktemp("support")) as engine:
        yield engine


def serve_support(engine, clock, console_url):
    settings = support_settings(console_url=console_url)
    return serve_api(build_support(engine, settings, TOKEN, clock, list, list), "support")


@pytest.fixture
def engine(database, clean_environment, clock):
    """The database of a support service that runs. The other services are unavailable."""
    empty_tables(database)
    away = FastAPI(exception_handlers={404: lambda *_: Response(status_code=503)})
    with (
        serve_support(database, clock, PUBLIC),
        serve_api(away, "billing"),
        serve_api(away, "sla"),
        serve_api(away, "status"),
    ):
        yield database


class Device(TestClient):
    """A browser with an authenticator. Each challenge takes a second."""

    def __init__(self, app, clock):
        super().__init__(app, PUBLIC, follow_redirects=False, headers=OWN)
        self.clock, self.key = clock, Authenticator(PUBLIC)

    def use_link(self, link):
        return self.post("/sign-in/link", data={"link": link})

    def submit(self, path, **fields):
        return self.post(path, data={"form": form_token(self.get("/people/passkeys").text), **fields})

    def create_passkey(self, name="Laptop", **fields):
        self.clock.now += 1_000
        options = self.submit("/people/passkeys/options").json()
        return self.submit("/people/passkeys", response=self.key.create(options), name=name, **fields)

    def answer_challenge(self):
        self.clock.now += 1_000
        return self.key.get(self.post("/sign-in/passkey/options").json())

    def use_passkey(self, response=None, **fields):
        return self.post("/sign-in/passkey", data={"response": response or self.answer_challenge(), **fields})

    @property
    def access(self):
        if self.get("/people/passkeys").status_code == 303:
            return "none"
        return {200: "full", 303: "restricted"}[self.submit("/people/passkeys/options").status_code]


@pytest.fixture
def new_device(tmp_path, engine, clock):
    """Opens a new browser. With a person's id, it signs in with an unemailed link and creates a passkey."""
    app = new_console(tmp_path, clock, email_sign_in=True, public_url=PUBLIC).app

    def open_device(person=None, name="Laptop"):
        device = Device(app, clock)
        if person:
            device.use_link(make_link(person))
            assert device.create_passkey(name).status_code == 303
        return device

    return open_device


def invite(address, *roles):
    return SUPPORT.call(staff.INVITE_STAFF_MEMBER, body={"address": address, "roles": roles}).person


@pytest.fixture
def eve(engine):
    return invite(EVE, "admin", "support")


def make_link(person):
    return SUPPORT.call(staff.MAKE_STAFF_LINK, person).url


def sign_in_by_email(device, engine):
    device.post("/sign-in", data={"address": EVE})
    assert device.use_link(read_link(engine, EVE)).headers["location"] == "/"
    return device


def read_column(engine, column):
    with engine.connect() as connection:
        return connection.scalars(select(column)).all()


@ON_BOTH
def test_an_emailed_link_restricts_and_the_passkey_leads_back_to_the_page(new_device, eve, engine):
    device = sign_in_by_email(new_device(), engine)
    assert device.access == "restricted"
    assert "you have none yet" in device.get("/sign-in?after=/people").text
    assert device.use_link(make_link(eve)).headers["location"] == "/people/passkeys?after=%2Fpeople"
    assert device.create_passkey(after="/people").headers["location"] == "/people"
    assert sign_in_by_email(device, engine).access == "restricted"
    assert "need your passkey" in device.get("/sign-in?after=/people").text
    assert device.use_passkey(after="/people").headers["location"] == "/people"
    assert device.access == "full"


def test_a_lasting_session_needs_the_passkey_again_after_twelve_hours(new_device, eve, clock):
    device = new_device(eve)
    assert device.use_passkey(stay_signed_in="on", after="//elsewhere.example").headers["location"] == "/"
    clock.now += 12 * HOUR - 1
    assert device.access == "full"
    clock.now += 3 * DAY
    assert device.access == "restricted"
    device.use_passkey()
    assert device.access == "full"


def test_support_and_not_the_cookie_decides_that_a_session_of_the_last_release_is_restricted(
    new_device, eve, engine, clock
):
    device = new_device(eve)
    sessions = device.app.state.console.sessions
    secret = do(engine, lambda connection: store_session(connection, staff_sessions, clock.now, person=eve))
    session = sessions.read(device.cookies)
    old = type(session)(secret, session.person, clock.now, clock.now)
    device.cookies = {sessions.cookie_name: sessions.cookie(old)["value"]}
    assert device.access == "restricted"


@pytest.mark.parametrize("session", ["emailed", "old", "a colleague's"])
def test_support_adds_a_passkey_only_for_a_full_session_of_its_owner(session, new_device, eve, engine, clock):
    person, at = invite(MAX, "admin") if session == "a colleague's" else eve, clock.now
    values = {"person": person, "is_full": session != "emailed", "ends_at": at + DAY}
    secret = do(engine, lambda connection: store_session(connection, staff_sessions, at, **values))
    clock.now += 12 * HOUR if session == "old" else 0
    made = SUPPORT.call(staff.BEGIN_PASSKEY_REGISTRATION, eve)
    body = {"challenge": made.challenge, "response": new_device().key.create(made.options), "name": "Mine"}
    with pytest.raises(RequestRefused, match="only a full session"):
        SUPPORT.call(staff.ADD_PASSKEY, eve, body=body | {"secret": secret})


def test_a_challenge_works_once_for_ten_minutes_in_its_own_browser(new_device, eve, clock):
    device, other = new_device(eve), new_device()
    response = device.answer_challenge()
    assert other.use_passkey(response).status_code == 403
    other.answer_challenge()
    assert other.use_passkey(response).status_code == 403
    clock.now += CHALLENGE_MS - MINUTE
    assert [device.use_passkey(response).status_code for _ in range(2)] == [303, 403]
    response = device.answer_challenge()
    clock.now += CHALLENGE_MS
    assert device.use_passkey(response).status_code == 403


@pytest.mark.parametrize(
    "change",
    [
        {"origin": "https://status.console.acme.example"},
        {"origin": f"{PUBLIC}:8443"},
        {"verifies_user": False},
    ],
)
def test_another_origin_or_a_missing_pin_neither_signs_in_nor_registers(change, new_device, eve):
    device = new_device(eve)
    vars(device.key).update(change)
    assert device.use_passkey().status_code == 403
    device.key.id = b"another credential"
    assert "could not be saved" in device.create_passkey().text


def test_unknown_and_malformed_responses_are_refused(new_device, eve):
    device, stranger = new_device(eve), new_device()
    assert "not accepted" in stranger.use_passkey().text
    stranger.key.id = device.key.id
    assert stranger.use_passkey().status_code == 403
    for response in ("?", "[]", "null", '{"rawId": 1, "response": {}}', "[" * 20_000):
        assert stranger.use_passkey(response).status_code == 403
        assert device.submit("/people/passkeys", response=response).status_code == 422
    assert stranger.access == "none"


def test_a_colleague_cannot_take_over_or_remove_a_passkey(new_device, eve):
    device, colleague = new_device(eve), new_device(invite(MAX, "support"))
    colleague.key.id = device.key.id
    assert colleague.create_passkey().status_code == 422
    colleague.submit("/people/passkeys/remove", passkey=SUPPORT.call(staff.LIST_PASSKEYS)[0].passkey)
    for field in ("link", "remove_passkeys"):
        assert colleague.submit("/people", person=eve, **{field: "yes"}).status_code == 403
    assert (device.access, device.use_passkey().status_code) == ("full", 303)


@ON_BOTH
def test_removing_an_own_passkey_signs_the_other_devices_out(new_device, eve):
    laptop, phone = new_device(eve), new_device(eve, "Phone")
    lost = SUPPORT.call(staff.LIST_PASSKEYS)[1]
    for _ in range(2):
        assert laptop.submit("/people/passkeys/remove", passkey=lost.passkey).status_code == 303
    assert [one.name for one in SUPPORT.call(staff.LIST_PASSKEYS)] == ["Laptop"]
    assert (laptop.access, phone.access, phone.use_passkey().status_code) == ("full", "none", 403)


def test_an_admin_replaces_lost_passkeys_on_record(new_device, eve, engine):
    admin, person = new_device(eve), invite(MAX, "billing")
    assert "No passkey yet" in admin.get("/people").text
    lost = new_device(person, "Phone")
    lost.use_passkey()
    assert "Passkeys: Phone" in admin.get("/people").text
    kept = LINK_SECRET.search(SUPPORT.call(staff.MAKE_STAFF_LINK, person).url)  # by whoever has the phone
    admin.submit("/people", person=person, remove_passkeys="yes")
    assert lost.use_link(kept[0]).status_code == 410
    assert (admin.access, lost.access, lost.use_passkey().status_code) == ("full", "none", 403)
    first, second = (
        LINK_SECRET.search(admin.submit("/people", person=person, link="yes").text) for _ in "12"
    )
    assert [lost.use_link(link[0]).status_code for link in (first, second)] == [410, 303]
    assert lost.access == "full"
    with engine.connect() as connection:
        rows = connection.execute(select(activity).filter_by(subject=person)).all()
    assert sorted((one.action, one.author) for one in rows if one.author) == [
        *[("person.link", eve)] * 2,
        ("person.passkey_added", person),
        ("person.passkey_removed", eve),
    ]


@pytest.mark.parametrize("ending", ["removal", "erasure"])
def test_passkeys_are_deleted_with_their_person(ending, new_device, eve, engine):
    new_device(eve)
    if ending == "removal":
        SUPPORT.call(staff.REMOVE_STAFF_MEMBER, eve, body={"force": True})
    else:
        SUPPORT.call(staff.ERASE_STAFF_MEMBER, eve)
    assert read_column(engine, staff_passkeys.c.passkey) == []


def test_after_a_move_to_another_host_name_a_link_starts_anew(new_device, eve, engine, clock):
    device = new_device(eve)
    with serve_support(engine, clock, "https://Konsole.Zürich.example:443"):
        assert "No passkey yet" in device.get("/people").text
        assert "Works only at console.acme.example" in device.get("/people/passkeys").text
        moved = new_device()
        moved.key = Authenticator("https://konsole.xn--zrich-kva.example")
        moved.use_link(make_link(eve))
        assert (moved.create_passkey().status_code, moved.use_passkey().status_code) == (303, 303)


def test_only_a_restore_of_supports_database_pauses_passkeys(new_device, eve, engine, clock):
    device = new_device(eve)
    report = RestoreReport(database="billing", restored_at=clock.now, since=clock.now, is_kafka_intact=True)
    do(engine, add_to_review, report)
    assert "Sign in with a passkey" in new_device().get("/sign-in").text
    assert device.use_passkey().status_code == 303
    do(engine, start_review, clock.now)
    assert "Passkeys and emailed links are paused" in device.use_passkey().text
    assert device.access == "none"
    device.use_link(make_link(eve))
    assert device.access == "full"
    garant("archive review --confirm")
    assert device.use_passkey().status_code == 303


@pytest.mark.parametrize("headers", [[], ["Auto-Submitted: auto-replied"]])
def test_an_unemailed_link_is_revoked_when_it_reaches_the_mailbox(headers, new_device, eve, engine, clock):
    add_customers(engine, clock)
    link = make_link(eve)
    Inbox(engine, clock).receive(email("Your link", link, more=headers))
    assert new_device().use_link(link).status_code == 410


def test_a_link_that_staff_paste_into_a_ticket_is_hidden(new_device, eve, engine, clock):
    add_customers(engine, clock)
    device, ticket = new_device(eve), SUPPORT.call(OPEN_TICKET, body=TICKET).ticket
    device.submit(f"/tickets/{ticket}/notes", note=make_link(eve), key="note-1")
    assert read_column(engine, notes.c.text) == [f"{PUBLIC}/sign-in/link#[hidden]"]


@pytest.mark.parametrize(
    ("path", "fields"),
    [
        ("new", {"account_picked": "A-1", "subject": "Down", "received_at": "2026-11-02T09:00"}),
        ("{}/response", {"answered_at": "2026-11-02T09:00"}),
        ("{}/withdraw", {"spam": "on"}),
        ("{}/merge", {"ticket": "T-000002"}),
        ("{}/account", {"suggested": "A-2"}),
    ],
)
def test_a_restricted_session_changes_no_credit_through_a_ticket(
    path, fields, new_device, eve, engine, clock
):
    add_customers(engine, clock)
    for hours in (5, 6):
        body = TICKET | {"received_at": format_instant(clock.now - hours * HOUR)}
        due_at = format_instant(clock.now - (hours - 1) * HOUR)
        set_deadline(engine, SUPPORT.call(OPEN_TICKET, body=body).ticket, due_at, due_at)
    device, before = sign_in_by_email(new_device(), engine), SUPPORT.call(GET_TICKET, "T-000001")
    refusal = device.submit(f"/tickets/{path.format('T-000001')}", key="first", **fields)
    assert refusal.headers["location"].startswith("/sign-in?")
    assert SUPPORT.call(GET_TICKET, "T-000001") == before
    device.submit("/tickets/T-000001/response", key="second")
    assert SUPPORT.call(GET_TICKET, "T-000001").responded_at == clock.now
