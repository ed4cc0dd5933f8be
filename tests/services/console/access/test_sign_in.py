"""Who may sign in, when a session ends, and which forms are refused."""

from __future__ import annotations

from pathlib import Path

import pytest
from fastapi import FastAPI

from cli.platform.check_settings import Secrets, collect_inputs
from garant.client.tokens import Token
from garant.errors import Unavailable
from garant.time import HOUR, MINUTE
from services.console.access.sessions import Sessions
from services.console.people import LOCAL_PEOPLE
from services.console.settings import ConsoleSettings, SignInMissing
from services.console.staff.sign_in import local_path
from shared.web.api import guarded, new_api
from tests.cli.kit.commands import serve_api
from tests.kit.databases import SetClock
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.status.kit.basics import clock as clock_at


@pytest.fixture
def clock() -> SetClock:
    return clock_at()


@pytest.fixture(autouse=True)
def no_services(clean_environment: pytest.MonkeyPatch) -> None:
    """Every service is away."""
    for name in ("SLA", "BILLING", "SUPPORT", "STATUS"):
        clean_environment.setenv(f"GARANT_{name}_URL", "http://127.0.0.1:1")
        clean_environment.setenv(f"GARANT_{name}_TOKEN", "none")


def test_who_is_not_signed_in_comes_back_to_the_page_that_was_wanted(tmp_path: Path, clock: SetClock) -> None:
    browser = new_console(tmp_path, clock)
    answer = browser.get("/system?a=1")

    assert answer.headers["location"] == "/sign-in?after=%2Fsystem%3Fa%3D1"
    page = browser.get(answer.headers["location"]).text
    assert 'name="after" value="/system?a=1"' in page
    signed_in = browser.post("/sign-in", data={"person": "olga", "after": "/system?a=1"})
    assert signed_in.headers["location"] == "/system?a=1"
    assert "Olga" in browser.get("/system").text


def test_a_reload_in_place_leads_to_the_sign_in_as_a_whole(tmp_path: Path, clock: SetClock) -> None:
    headers = {"HX-Request": "true", "HX-Current-URL": "http://127.0.0.1/today"}
    answer = new_console(tmp_path, clock).get("/today", headers=headers)

    assert (answer.status_code, answer.headers["hx-redirect"]) == (401, "/sign-in?after=%2Ftoday")


def test_a_form_that_is_sent_after_the_session_leads_to_the_sign_in(tmp_path: Path, clock: SetClock) -> None:
    headers = {"HX-Request": "true", "HX-Current-URL": "http://127.0.0.1/tickets/T-1"}
    answer = new_console(tmp_path, clock).post("/tickets/T-1/work", headers=headers)

    assert (answer.status_code, answer.headers["hx-redirect"]) == (401, "/sign-in?after=%2Ftickets%2FT-1")


@pytest.mark.parametrize(
    "address", ["https://evil.example", "//evil.example", "/\\evil.example", "/\t/evil", ""]
)
def test_a_link_cannot_lead_elsewhere_after_the_sign_in(address: str) -> None:
    assert local_path(address) == "/"


def test_a_session_ends_after_an_hour_without_use_and_after_twelve_hours(
    tmp_path: Path, clock: SetClock
) -> None:
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    for _ in range(12):
        assert browser.get("/system").status_code == 200
        clock.now += 59 * MINUTE
    assert browser.get("/system").status_code == 200
    clock.now += 13 * MINUTE
    assert browser.get("/system").status_code == 303

    sign_in(browser)
    clock.now += HOUR
    assert browser.get("/system").status_code == 303


def test_pages_that_reload_by_themselves_do_not_keep_a_session(tmp_path: Path, clock: SetClock) -> None:
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    clock.now += 40 * MINUTE
    assert browser.get("/system", headers={"garant-live": "1"}).status_code == 200
    browser.head("/events")  # a GET would not end
    clock.now += 20 * MINUTE
    assert browser.get("/system").status_code == 303


def test_a_copy_of_the_cookie_is_worth_nothing_after_the_sign_out(tmp_path: Path, clock: SetClock) -> None:
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    cookie = browser.cookies["garant"]
    answer = browser.post("/sign-out", data={"form": form_token(browser.get("/system").text)})

    assert answer.headers["location"] == "/sign-in"
    assert "garant" not in browser.cookies
    browser.cookies["garant"] = cookie
    assert browser.get("/system").status_code == 303


def test_forms_of_other_sites_and_other_sessions_are_refused(tmp_path: Path, clock: SetClock) -> None:
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    token = form_token(browser.get("/system").text)

    for headers in (
        {"Sec-Fetch-Site": "cross-site"},
        {"Sec-Fetch-Site": "", "Origin": "https://evil.example"},
        {"Sec-Fetch-Site": ""},
    ):
        assert browser.post("/sign-out", data={"form": token}, headers=headers).status_code == 403
    assert browser.post("/sign-out").status_code == 403
    sign_in(browser)  # another session of the same person
    refused = browser.post("/sign-out", data={"form": token})
    assert refused.status_code == 403
    assert "This form has expired" in refused.text


def test_a_page_of_an_earlier_session_is_loaded_anew_when_it_asks_for_news(
    tmp_path: Path, clock: SetClock
) -> None:
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    headers = {"HX-Request": "true", "garant-form": form_token(browser.get("/system").text)}
    sign_in(browser)
    answer = browser.post("/tickets/T-1/presence", headers=headers)
    assert (answer.status_code, answer.headers["hx-refresh"], answer.text) == (403, "true", "")


def test_nobody_can_write_a_cookie(tmp_path: Path, clock: SetClock) -> None:
    browser = new_console(tmp_path, clock)
    other = Sessions("another key, which is long enough", secure=False, clock=clock)
    for value in ("", "a.b.c", other.cookie(other.start(LOCAL_PEOPLE[0]))["value"]):
        browser.cookies["garant"] = value
        assert browser.get("/system").status_code == 303


def test_behind_https_the_cookie_is_secure_and_bound_to_the_host(tmp_path: Path, clock: SetClock) -> None:
    browser = new_console(tmp_path, clock, public_url="https://127.0.0.1")
    browser.base_url = "https://127.0.0.1"
    cookie = browser.post("/sign-in", data={"person": "anna"}).headers["set-cookie"]
    signed_out = browser.post("/sign-out", data={"form": form_token(browser.get("/system").text)})
    deletion = signed_out.headers["set-cookie"]

    for one in (cookie, deletion):
        assert one.startswith("__Host-garant=")
        assert {"HttpOnly", "Path=/", "SameSite=lax", "Secure"} <= set(one.split("; "))
    assert "Max-Age=0" in deletion


def test_a_foreign_name_that_points_to_this_machine_gets_nothing(tmp_path: Path, clock: SetClock) -> None:
    answer = new_console(tmp_path, clock).get("/sign-in", headers={"Host": "evil.example:28085"})
    assert answer.status_code == 421


def test_without_an_identity_provider_only_this_machine_can_reach_it(
    clean_environment: pytest.MonkeyPatch,
) -> None:
    ConsoleSettings().check_sign_in()
    ConsoleSettings(host="::1").check_sign_in()
    ConsoleSettings(host="0.0.0.0", local_sign_in=True).check_sign_in()  # noqa: S104
    with pytest.raises(SignInMissing, match="GARANT_CONSOLE_OIDC_ISSUER"):
        ConsoleSettings(host="0.0.0.0").check_sign_in()  # noqa: S104
    with pytest.raises(SignInMissing, match="GARANT_CONSOLE_PUBLIC_URL"):
        ConsoleSettings(oidc_issuer="https://login.example", oidc_client_id="console").check_sign_in()


def test_a_public_address_needs_an_identity_provider_or_the_operator_s_word() -> None:
    ConsoleSettings(public_url="http://localhost:9000", customer_url="https://my.example").check_sign_in()
    ConsoleSettings(public_url="https://console.example", local_sign_in=True).check_sign_in()
    for in_pod in (False, True):
        with pytest.raises(SignInMissing, match=r"PUBLIC_URL.*OIDC_ISSUER.*LOCAL_SIGN_IN=true"):
            ConsoleSettings(public_url="https://console.example", tunnel_sign_in=in_pod).check_sign_in()


def test_the_check_finds_a_public_console_without_sign_in(clean_environment: pytest.MonkeyPatch) -> None:
    clean_environment.setenv("GARANT_CONSOLE_PUBLIC_URL", "https://console.example")
    (mistake,) = collect_inputs("console", ["console"], Secrets(None), several=False).mistakes
    assert "has no sign-in" in mistake


@pytest.mark.parametrize("proxied", [{"X-Forwarded-For": "203.0.113.7"}, {"Host": "credits.example"}])
def test_through_a_proxy_only_credit_links_work_without_a_password(
    tmp_path: Path, clock: SetClock, proxied: dict[str, str], clean_environment: pytest.MonkeyPatch
) -> None:
    clean_environment.setenv("GARANT_PRIVATE_PROXY", "true")  # which is about metrics only
    browser = new_console(tmp_path, clock, customer_url="https://credits.example")
    sign_in(browser)
    browser.headers.update({**proxied, "Cookie": f"garant={browser.cookies['garant']}"})

    chosen = browser.post("/sign-in", data={"person": "anna"})
    for answer in (browser.get("/sign-in"), chosen, browser.get("/system")):
        assert (answer.status_code, answer.headers.get("set-cookie")) == (403, None)
        assert "GARANT_CONSOLE_LOCAL_SIGN_IN=true" in answer.text
    assert browser.get("/static/console.css").status_code == 200
    unknown_link = browser.get("/credits/shared/1-unknown")
    assert (unknown_link.status_code, "Anna" in unknown_link.text) == (404, False)


def test_the_operator_can_open_the_console_to_a_proxy(tmp_path: Path, clock: SetClock) -> None:
    browser = new_console(tmp_path, clock, local_sign_in=True)
    browser.base_url = "http://console.example"
    browser.headers["X-Forwarded-For"] = "203.0.113.7"
    sign_in(browser)
    assert browser.get("/system").status_code == 200


def test_a_console_in_a_pod_opens_through_a_tunnel_only(tmp_path: Path, clock: SetClock) -> None:
    browser = new_console(tmp_path, clock, tunnel_sign_in=True)
    browser.base_url = "http://localhost:9000"
    sign_in(browser)

    browser.base_url = "http://garant-console.example:28085"
    assert browser.get("/sign-in", headers={"Host": "localhost"}).status_code == 403
    statuses = [browser.get(path).status_code for path in ("/ready", "/metrics", "/credits/shared/1-unknown")]
    assert statuses == [200, 200, 404]


def test_sessions_without_a_password_end_once_there_is_a_provider(tmp_path: Path, clock: SetClock) -> None:
    before = new_console(tmp_path, clock)
    sign_in(before)
    for issuer, status in (("", 200), ("https://login.example", 303)):
        restarted = new_console(tmp_path, clock, oidc_issuer=issuer)
        restarted.cookies = before.cookies
        assert restarted.get("/system").status_code == status


def test_a_screen_names_the_services_that_are_away_and_shows_the_rest(
    tmp_path: Path, clock: SetClock
) -> None:
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    page = browser.get("/today").text

    assert "Currently unreachable: Support, Billing and Status page" in page
    assert "The support service is unreachable" in page
    assert browser.get("/system").text.count("Unreachable") == 4


def test_a_page_whose_service_is_away_appears_when_that_is_back(tmp_path: Path, clock: SetClock) -> None:
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    answer = browser.get("/tickets/T-1")
    assert answer.status_code == 503
    assert "This page will reload automatically" in answer.text
    assert 'data-live="system"' in answer.text  # it is reloaded when a service is back


def test_a_service_with_another_token_takes_no_other_part_of_a_screen_away(
    tmp_path: Path, clock: SetClock
) -> None:
    billing = FastAPI(dependencies=guarded(Token("billing", "GARANT_BILLING_TOKEN"), "another token"))
    billing.add_api_route("/{path:path}", list)
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    with serve_api(billing, "billing"):
        page = browser.get("/today")

    assert page.status_code == 200
    assert "Currently unreachable: Support, Billing and Status page" in page.text


def test_a_service_that_cannot_at_present_is_quoted(tmp_path: Path, clock: SetClock) -> None:
    def refuse() -> None:
        raise Unavailable("Events are still being read.")

    support = new_api("support")
    support.add_api_route("/{path:path}", refuse)
    browser = new_console(tmp_path, clock)
    sign_in(browser)
    with serve_api(support, "support"):
        page = browser.get("/tickets/T-1")

    assert page.status_code == 503
    assert "Events are still being read." in page.text
    assert 'data-live="system"' in page.text
