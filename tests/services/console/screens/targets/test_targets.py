"""Adding a server, and correcting downtime, in a real browser: from the form to the agents, the status page
and the log."""

from __future__ import annotations

from datetime import UTC, datetime, time, timedelta
from zoneinfo import ZoneInfo

import pytest
from playwright.sync_api import Page, expect

from garant.client import BILLING, STATUS, RequestRefused
from garant.events import DowntimeCorrected, RequestsCounted
from garant.events.codec import decode_event, encode
from garant.time import HOUR, MINUTE, Instant, format_instant
from shared.calendar import day_start
from shared.clock import wall_clock
from shared.kafka.blocking_reader import read_topic
from shared.settings import KafkaSettings
from shared.topics import UPTIME_CHANGES
from shared.web.refusals import ignore_refusal
from tests.kit.garant_up import garant_in
from tests.kit.waiting import eventually
from tests.services.console.kit.running import find_accessibility_problems, pick, public_page

ZONE = "Europe/Zurich"


def test_a_server_is_tried_added_and_seen_within_seconds(olga: Page, installation: dict[str, str]) -> None:
    port = installation["GARANT_DEMO_HTTP_PORT"]
    olga.get_by_role("link", name="Targets").click()
    olga.get_by_role("link", name="Add target").click()
    olga.get_by_label("Name").fill("Webshop Müller")
    olga.get_by_label("Ports").fill("http")
    olga.get_by_role("button", name="Run test").click()
    expect(olga.get_by_text("port numbers from 1 to 65535")).to_be_visible()
    expect(olga.get_by_label("Name")).to_have_value("Webshop Müller")

    olga.get_by_label("Host", exact=True).fill(f"http://127.0.0.1:{port}/")  # as it is copied from a browser
    olga.get_by_label("Ports").fill(installation["GARANT_DEMO_TCP_PORT"])
    olga.get_by_role("button", name="Run test").click()
    expect(olga.get_by_text("Reachable from all locations.")).to_be_visible()
    expect(olga.locator("#trial td .up")).to_have_count(6)

    olga.get_by_role("button", name="Add target").click()
    expect(olga.get_by_role("heading", name="Webshop Müller")).to_be_visible()
    eventually(lambda: "Webshop Müller" in public_page(installation))
    expect(olga.locator("#now-found td .up")).to_have_count(6)
    expect(olga.get_by_text("up since")).to_be_visible()
    (added,) = STATUS.get("/targets", q="Webshop")
    assert (added["author"], added["state"], added["source"]) == ("olga", "up", "console")

    olga.get_by_role("link", name="Remove").click()
    olga.get_by_role("button", name="Remove").click()
    expect(olga.get_by_text("is no longer monitored")).to_be_visible()
    eventually(lambda: "Webshop Müller" not in public_page(installation))


def test_a_change_keeps_what_is_folded_away(olga: Page, installation: dict[str, str]) -> None:
    port = installation["GARANT_DEMO_HTTP_PORT"]
    checks = [(f"http:{port}/", True), (f"http:{port}/login", True), ("icmp", False)]
    settings = {
        "host": "127.0.0.1",
        "checks": [{"check": check, "required": required} for check, required in checks],
        "locations": ["zurich"],
        **{"interval_s": 20, "confirm_down": 5, "confirm_up": 3, "page_group": None},
    }
    target = STATUS.post("/targets", settings | {"name": "Shop"})["target"]
    olga.goto(f"/targets/{target}/change")
    olga.get_by_text("Options").click()
    expect(olga.get_by_text(f"http:{port}/login")).to_be_visible()
    olga.get_by_label("Name").fill("Webshop")
    olga.get_by_role("button", name="Save").click()
    expect(olga.get_by_role("heading", name="Webshop")).to_be_visible()
    changed = STATUS.get(f"/targets/{target}")
    changed["checks"].sort(key=lambda one: [check for check, _ in checks].index(one["check"]))
    assert {name: changed[name] for name in settings} == settings
    olga.goto("/targets")  # its own page would look for it
    STATUS.delete(f"/targets/{target}")


def test_options_are_tried_and_a_wrong_one_opens_its_fold(olga: Page, installation: dict[str, str]) -> None:
    olga.goto("/targets/new")
    olga.get_by_label("Name").fill("With options")
    olga.get_by_label("Host", exact=True).fill(f"http://127.0.0.1:{installation['GARANT_DEMO_HTTP_PORT']}/")
    options, fold = olga.locator("#options > summary"), olga.locator("#web-fold")
    options.click()
    fold.locator("summary").click()
    fold.get_by_label("Required text").fill("not on that page")
    fold.get_by_label("Request headers").fill("X-Api-Key: abc")
    options.click()
    olga.get_by_role("button", name="Run test").click()
    expect(olga.get_by_text("X-Api-Key looks like a secret")).to_be_visible()
    fold.get_by_label("Request headers").fill("Accept-Language: de")
    olga.get_by_role("button", name="Run test").click()
    expect(olga.locator("#trial td .down")).to_have_text(["required text missing"] * 3)
    expect(olga.get_by_text("Compare the text with the page source")).to_be_visible()
    assert find_accessibility_problems(olga) == []


def test_a_tcp_address_is_added_once_and_an_older_form_keeps_a_later_change(
    olga: Page, installation: dict[str, str]
) -> None:
    port = installation["GARANT_DEMO_TCP_PORT"]

    def add(host: str) -> None:
        olga.goto("/targets/new")
        olga.get_by_label("Name").fill("Ledger")
        olga.get_by_label("Host").first.fill(host)
        olga.get_by_role("button", name="Add target").click()

    add(f"ssh://127.0.0.1:{port}")
    expect(olga.get_by_text("ssh:// is not supported")).to_be_visible()
    add(f"tcp://127.0.0.1:{port}")
    expect(olga.get_by_role("heading", name="Ledger")).to_be_visible()
    assert [one["check"] for one in STATUS.get("/targets/ledger")["checks"]] == [f"tcp:{port}"]
    add("127.0.0.1")
    expect(olga.get_by_text("This name is taken").get_by_role("link", name="Ledger")).to_be_visible()

    olga.goto("/targets/ledger/change")
    garant_in(installation)("target", "change", "ledger", "--timeout", "3")
    olga.get_by_label("Name").fill("General ledger")
    olga.get_by_role("button", name="Save").click()
    expect(olga.get_by_role("heading", name="General ledger", exact=True)).to_be_visible()
    assert STATUS.get("/targets/ledger")["checks"][0]["options"]["timeout_s"] == 3
    garant_in(installation)("target", "remove", "ledger")


def test_a_server_is_tried_and_added_on_the_command_line(address: str, installation: dict[str, str]) -> None:
    del address
    garant, port = garant_in(installation), installation["GARANT_DEMO_HTTP_PORT"]
    refused = garant("target", "add", "Archive", "127.0.0.1", "--check", "tcp:1", "--try", status=1)
    assert "Nothing is added" in refused
    assert refused.count("down") == 3
    added = garant("target", "add", "Archive", "127.0.0.1", "--check", f"http:{port}/", "--try")
    assert "target: archive" in added
    eventually(lambda: "Archive" in public_page(installation))
    garant("target", "remove", "archive")
    assert STATUS.get("/targets", q="archive") == []


def test_downtime_is_corrected_by_keyboard(olga: Page, installation: dict[str, str]) -> None:
    target = eventually(lambda: STATUS.get("/targets", q="demo-app", state="up"))[0]["target"]
    olga.keyboard.press("g")
    olga.keyboard.press("s")
    olga.wait_for_url("**/targets")
    olga.keyboard.press("/")
    olga.keyboard.type("Demo application")
    expect(olga.locator("#results li")).to_have_count(1)
    olga.locator("[type=search]").first.blur()
    olga.keyboard.press("j")
    olga.keyboard.press("Enter")
    olga.wait_for_url(f"**/targets/{target}")
    expect(olga.get_by_text("in the agents’ configuration file")).to_be_visible()
    olga.keyboard.press("c")
    expect(olga.get_by_text("The measurement was wrong")).to_be_visible()
    olga.keyboard.press("c")
    olga.wait_for_url("**/correct")

    yesterday = datetime.now(ZoneInfo(ZONE)).date() - timedelta(days=1)
    olga.get_by_label("From").fill(f"{yesterday}T12:00")
    olga.get_by_label("To", exact=True).fill(f"{yesterday}T13:00")
    olga.get_by_label("Reason").fill("The firewall dropped our probes")
    olga.get_by_label("Reason").press("Enter")
    expect(olga.get_by_role("heading", name="Resulting credits")).to_be_visible()
    olga.keyboard.press("Control+Enter")
    expect(olga.get_by_text("Uptime and credits are being recalculated")).to_be_visible()
    expect(olga.get_by_text("The firewall dropped our probes · Olga")).to_be_visible()
    settings = KafkaSettings(bootstrap=f"127.0.0.1:{installation['GARANT_BROKER_PORT']}")
    events = [decode_event(record.value or b"") for record in read_topic(settings, UPTIME_CHANGES)]
    noon = int(datetime.combine(yesterday, time(12), ZoneInfo(ZONE)).timestamp()) * 1_000
    corrected = next(one for one in events if isinstance(one, DowntimeCorrected) and one.target == target)
    assert (corrected.author, corrected.state, format_instant(corrected.starts_at)) == (
        "olga",
        "up",
        format_instant(noon),
    )


def test_a_correction_can_be_undone_and_stated_again(olga: Page) -> None:
    today = datetime.now(UTC).date()  # the clocks went back on the longest day
    days = (today - timedelta(days=n) for n in range(1, 367))
    longest = max(days, key=lambda day: day_start(day + timedelta(days=1), ZONE) - day_start(day, ZONE))
    start = day_start(longest, ZONE) + 3 * HOUR + 10 * MINUTE  # 02:10 for the second time
    outage = {"starts_at": format_instant(start), "ends_at": format_instant(start + 30 * MINUTE)}

    def correct(state: str) -> None:
        olga.goto(f"/targets/demo-app/correct?start={outage['starts_at']}&end={outage['ends_at']}")
        olga.get_by_label("Actual status").select_option(state)
        olga.get_by_label("Reason").fill("As we know now")
        olga.get_by_role("button", name="Preview credits").click()
        olga.get_by_role("button", name="Correct").click()

    for state in ("up", "down", "up"):
        correct(state)
        expect(olga.get_by_text("Uptime and credits are being recalculated")).to_be_visible()
    correct("up")
    expect(olga.get_by_text("Already done by Olga")).to_be_visible()
    corrections = STATUS.get("/targets/demo-app")["corrections"]
    found = [one["state"] for one in corrections if outage.items() <= one.items()]
    assert found == ["up", "down", "up"]


@pytest.mark.parametrize(
    ("pasted", "path"), [("/health?x=1", "/health?x=1"), ("/my page", "/my%20page"), ("", "/")]
)
def test_a_pasted_url_is_probed_as_it_is(
    olga: Page, installation: dict[str, str], pasted: str, path: str
) -> None:
    port = installation["GARANT_DEMO_HTTP_PORT"]
    olga.goto("/targets/new")
    olga.get_by_label("Name").fill("Pasted")
    olga.get_by_label("Host", exact=True).fill(f"http://127.0.0.1:{port}{pasted}")
    olga.locator("[value=try]").click()
    expect(olga.locator("#trial tbody th")).to_have_text(f"http:{port}{path}")
    expect(olga.locator("#trial td .state")).to_have_count(3)  # the agents have reported under that name
    shown = [olga.locator(f"#field-{name}").input_value() for name in ("host", "web", "page")]
    assert shown == ["127.0.0.1", "http", f":{port}{path}"]


def test_a_wrong_url_is_refused_at_its_own_field(olga: Page) -> None:
    for typed in (":24080 /health", ":99999/", ":port/", f"/{'ä' * 400}"):
        olga.goto("/targets/new")
        olga.get_by_label("Name").fill("Pasted")
        olga.get_by_label("Host", exact=True).fill(f"http://127.0.0.1{typed}")
        olga.locator("[value=try]").click()
        expect(olga.locator(".error")).to_have_id("field-host-error")
        expect(olga.get_by_label("Host", exact=True)).to_have_value(f"http://127.0.0.1{typed}")


def test_removing_a_target_first_names_its_subscriptions(olga: Page, installation: dict[str, str]) -> None:
    garant, port = garant_in(installation), installation["GARANT_DEMO_HTTP_PORT"]
    garant("target", "add", "Ledger", f"http://127.0.0.1:{port}/my page?x=1", "--not-public")
    assert [one["check"] for one in STATUS.get("/targets/ledger")["checks"]] == [f"http:{port}/my%20page?x=1"]
    sold = {"deployment": "cloud", "targets": ["ledger"], "price": "1.00", "term": "year", "language": "de"}
    later = str(datetime.now(UTC).date() + timedelta(days=400))
    BILLING.post("/subscriptions", {**sold, "account": "bank", "subscription": "bank-1", "starts_on": later})
    olga.goto("/targets/ledger")
    olga.get_by_role("link", name="Remove").click()
    expect(olga.get_by_text("subscription depends on this target")).to_be_visible()
    expect(olga.get_by_role("listitem").filter(has_text="bank")).to_be_visible()
    assert find_accessibility_problems(olga) == []

    def is_known_to_status() -> bool:
        with ignore_refusal(404, 503):
            return STATUS.get("/accounts/bank/budgets") == []
        return False

    eventually(is_known_to_status)
    with pytest.raises(RequestRefused, match="bank-1 still has the target ledger"):
        STATUS.delete("/targets/ledger")
    olga.get_by_role("button", name="Remove").click()
    expect(olga.get_by_text("would lose its last target")).to_be_visible()
    pick(olga, "Replacement", "Demo application")
    olga.get_by_role("button", name="Remove", exact=True).click()
    expect(olga.get_by_text("ledger is no longer monitored.")).to_be_visible()
    assert BILLING.get("/subscriptions/bank-1")["targets"] == ["demo-app"]


def test_a_target_shows_its_failed_requests_and_that_the_terms_ignore_them(olga, installation, tmp_path):
    file = tmp_path / "counts.jsonl"
    file.write_bytes(encode(RequestsCounted("counted", Instant(wall_clock() - HOUR), wall_clock(), 800, 30)))
    assert "counted is not monitored" in garant_in(installation)("publish", str(file))
    eventually(lambda: "counted" in STATUS.get("/measuring"))
    olga.goto("/targets/counted")
    card = olga.get_by_role("region", name="Recent failed requests")
    expect(card).to_contain_text("30 of 800")
    expect(card).to_contain_text("Your terms measure uptime by time")
    expect(olga.get_by_text("needs probes too")).to_have_count(0)
