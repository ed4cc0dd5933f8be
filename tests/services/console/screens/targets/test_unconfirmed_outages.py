"""From an outage that only a monitor has reported to its credit, through all services and a real browser."""

import time

from playwright.sync_api import expect

from garant.client import BILLING, STATUS
from garant.events import Check, Evidence, ProbeResult, TargetDeclared, TargetObserved, TargetStateChanged
from garant.events.codec import encode
from garant.time import DAY, HOUR, MINUTE, Instant, format_instant
from tests.kit.garant_up import garant_in
from tests.kit.waiting import eventually
from tests.services.console.kit.running import find_accessibility_problems

KUMA = (Evidence("monitor", "kuma", "reported by Uptime Kuma"),)


def test_a_credit_that_rests_on_a_monitor_waits_until_the_outage_is_confirmed(olga, installation, tmp_path):
    name, start = f"kuma-{time.time_ns()}", (int(time.time() * 1_000) - 10 * DAY) // HOUR * HOUR
    sold = {"deployment": "cloud", "price": "1200.00", "term": "year", "language": "en", "targets": [name]}
    starts_on = format_instant(start - DAY)[:10]
    BILLING.post("/subscriptions", sold | {"account": name, "subscription": name, "starts_on": starts_on})
    hours = {-48: "up", 0: "down", 30: "up", 40: "down", 41: "up"}
    changes = [(Instant(start + hour * HOUR), state) for hour, state in hours.items()]
    history = [TargetStateChanged(name, at, state, at, KUMA * (state == "down")) for at, state in changes]
    lines = map(encode, [*history, TargetObserved(name, Instant(start + 10 * DAY))])
    (tmp_path / "history.jsonl").write_bytes(b"\n".join(lines))
    garant_in(installation)("publish", str(tmp_path / "history.jsonl"))

    def read_credits():
        return [one for one in BILLING.get("/credits", account=name) if one["cause"] == "outage"]

    (credit,) = eventually(read_credits)
    assert (credit["status"], credit["review"]) == ("held", "unconfirmed")
    explained = garant_in(installation)("explain", credit["credit"])
    assert "because: reported by Uptime Kuma from kuma" in " ".join(explained.split()), explained
    assert f"CHF {credit['open']} is on hold until staff release it" in explained
    olga.goto(f"/customers/{name}")
    expect(olga.get_by_text("Under review:")).to_be_visible()
    olga.goto(f"/credits/{credit['credit']}")
    expect(olga.get_by_text("Downtime reported by Uptime Kuma (location kuma).")).to_be_visible()
    olga.get_by_role("link", name="Confirm or correct them").click()
    expect(olga.get_by_text("Reported only by kuma")).to_have_count(1)
    assert "/decide?start=" in olga.get_by_role("link", name="Correct it instead").get_attribute("href")
    assert find_accessibility_problems(olga) == []
    olga.get_by_role("button", name="Confirm the selected outages").click()
    expect(olga.get_by_text("No unconfirmed outages in this period")).to_be_visible()
    eventually(lambda: not read_credits()[0]["held"])
    assert read_credits()[0]["granted"] != "0.00"

    olga.goto("/today")
    olga.get_by_role("link", name=f"Outages of {name} that only a monitor has reported: 1").click()
    expect(olga.get_by_role("heading", name="Unconfirmed outages")).to_be_visible()
    olga.get_by_role("button", name="Confirm the selected outages").click()
    expect(olga.get_by_text("Outages confirmed: 1.")).to_be_visible()
    assert STATUS.get("/unconfirmed-outages", target=name) == []
    eventually(lambda: "Under review:" not in olga.request.get(f"/customers/{name}").text())


def test_a_disagreement_leads_from_today_to_downtime_and_is_recorded_once(olga, installation, tmp_path):
    name, start = f"split-{time.time_ns()}", (int(time.time() * 1_000) - 30 * MINUTE) // MINUTE * MINUTE
    votes = {"oslo": "down", "riga": "down", "kiel": "up", "graz": "up"}
    target = TargetDeclared(name, name, 60, (Check("icmp", True),), (*votes,), 2, 2, Instant(start))
    results = [
        ProbeResult(name, "icmp", location, Instant(start + minute * MINUTE), outcome, None, None)
        for minute in range(12)
        for location, outcome in votes.items()
    ]
    (tmp_path / "results.jsonl").write_bytes(b"\n".join(map(encode, [target, *results])))
    garant = garant_in(installation)
    garant("publish", str(tmp_path / "results.jsonl"))

    alert = "Targets that count as up although oslo saw them down"
    eventually(lambda: alert in olga.request.get("/today").text())
    assert "riga" in garant("location", "disagreements", "--target", name)
    olga.goto("/today")
    olga.get_by_role("link", name=alert).click()
    assert find_accessibility_problems(olga) == []
    olga.get_by_role("listitem").filter(has_text="according to riga").get_by_role(
        "button", name="Dismiss"
    ).click()
    expect(olga.get_by_text("according to riga")).to_have_count(0)

    olga.goto(f"/targets/{name}")
    with olga.expect_request(lambda one: one.method == "POST") as sent:
        olga.get_by_role("button", name="Record as downtime").click()
    expect(olga.get_by_text("Confirmed the report of oslo · Olga")).to_be_visible()
    again = olga.request.post(sent.value.url, data=sent.value.post_data, headers=sent.value.all_headers())
    assert again.ok
    (correction,) = STATUS.get(f"/targets/{name}")["corrections"]
    assert (correction["state"], correction["starts_at"]) == ("down", format_instant(start))
    assert STATUS.get("/disagreements", target=name) == []
