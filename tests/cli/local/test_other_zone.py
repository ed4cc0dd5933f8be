"""The services as processes, started before any terms: the first ones move all of them to Auckland."""

import os
import subprocess
from datetime import datetime, time, timedelta
from zoneinfo import ZoneInfo

import msgspec
import pytest
from msgspec.structs import replace

from cli.local.child_process import stop_process
from cli.local.programs import DEMO_SELLER
from garant.client import BILLING, SLA, STATUS, SUPPORT, send_request
from garant.events import TargetObserved, TargetStateChanged
from garant.terms import BUILT_IN
from garant.time import Instant, format_instant, parse_instant
from shared.calendar import add_months, local_date, month_of
from shared.database import wall_clock
from shared.topics import UPTIME_CHANGES
from tests.kit.garant_up import GARANT, new_environment
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.billing.kit.invoice_documents import text_of
from tests.services.billing.kit.service import publish
from tests.services.console.kit.console import new_console, sign_in
from tests.services.console.kit.running import is_ready

ZONE = "Pacific/Auckland"


@pytest.fixture
def home(topics, tmp_path, clean_environment):
    environment = new_environment(tmp_path) | {
        "GARANT_KAFKA_BOOTSTRAP": topics.bootstrap,
        "GARANT_KAFKA_PREFIX": topics.prefix,
        "GARANT_BILLING_ISSUE_INVOICES": "false",
        "GARANT_BILLING_SELLER_FILE": str(DEMO_SELLER),
    }
    support = f"http://127.0.0.1:{environment['GARANT_SUPPORT_PORT']}"
    environment |= {"GARANT_BILLING_SUPPORT_URL": support, "GARANT_STATUS_SUPPORT_URL": support}
    for name, value in environment.items():
        clean_environment.setenv(name, value)
    services = (SLA, BILLING, SUPPORT, STATUS)
    processes = [subprocess.Popen([GARANT, "run", one.name]) for one in services]
    try:
        eventually(lambda: all(is_ready(f"{one.url}/ready") for one in services))
        yield tmp_path
    finally:
        for process in processes:
            process.terminate()
        for process in processes:
            stop_process(process, WITHIN_S)


def local(day, hour, minute=0):
    return Instant(int(datetime.combine(day, time(hour, minute), ZoneInfo(ZONE)).timestamp()) * 1_000)


def plain(text):
    return " ".join(text.split())


def test_months_credits_invoices_emails_and_pages_are_in_the_zone_of_the_terms(home, topics):
    first = add_months(month_of(local_date(wall_clock(), ZONE)), -3)
    second = add_months(first, 1)
    eve = second - timedelta(days=1)
    console = new_console(home, wall_clock)
    sign_in(console, "olga")
    assert console.get("/today").status_code == 200

    terms = msgspec.to_builtins(replace(BUILT_IN, zone=ZONE))
    STATUS.post("/terms", {"version": "nz", "effective_on": "2020-01-01", "major": False, "terms": terms})
    eventually(lambda: SUPPORT.get("/setup")["terms_zone"] == ZONE)
    sold = {"account": "A-1", "subscription": "S-1", "targets": ["demo-app"], "language": "en"}
    price = {"price": "3650.00", "currency": "CHF", "term": "year", "deployment": "cloud"}
    BILLING.post("/subscriptions", {**sold, **price, "starts_on": str(first)})

    # In Zurich it begins a day earlier, and hardly reaches the second month.
    down, up = local(eve, 6), local(second, 12)
    changes = ((local(first, 0), "up"), (down, "down"), (up, "up"))
    states = [TargetStateChanged("demo-app", at, state, at, ()) for at, state in changes]
    publish(topics, UPTIME_CHANGES, [*states, TargetObserved("demo-app", wall_clock())])
    down_ms = {f"{first:%Y-%m}": local(second, 0) - down, f"{second:%Y-%m}": up - local(second, 0)}

    def closed():
        return {one["month"]: one["down_ms"] for one in BILLING.get("/months", account="A-1", since=first)}

    def granted():
        return {one["period"]: one["granted"] for one in BILLING.get("/subscriptions/S-1/credits")}

    eventually(lambda: down_ms.items() <= closed().items())
    two_days = {365: "20.00", 366: "19.95"}[(add_months(first, 12) - first).days]
    eventually(lambda: granted().get(format_instant(down)) == two_days)
    BILLING.put("/customers/A-1", {"name": "Muster AG", "postal_code": "3011", "town": "Bern"})
    (number,) = BILLING.post("/invoices", {"through": str(first)})["issued"]
    invoice = BILLING.get(f"/invoices/{number}")
    assert invoice["issued_on"] == str(local_date(parse_instant(invoice["issued_at"]), ZONE))
    assert f"outage on {eve.day} {eve:%b}" in plain(
        text_of(BILLING.request("GET", f"/invoices/{number}/pdf").body)
    )

    monday = second + timedelta(days=7 - second.weekday())
    SUPPORT.put("/contacts/C-1", {"account": "A-1", "addresses": ["kiri@customer.example"], "language": "en"})
    eventually(lambda: any(one["subscriptions"] for one in SUPPORT.get("/accounts")))
    asked = {"account": "A-1", "contact": "C-1", "severity": "down", "subject": "Down"}
    ticket = SUPPORT.post("/tickets", asked | {"received_at": format_instant(local(monday, 16, 30))})[
        "ticket"
    ]
    (email,) = eventually(
        lambda: [one for one in SUPPORT.get("/outbox") if one["purpose"] == "acknowledgement"]
    )
    tuesday = monday + timedelta(days=1)
    due = f"Tuesday, {tuesday.day} {tuesday:%B %Y}, at 08:30 ({ZONE})"
    assert due in plain(SUPPORT.get(f"/outbox/{email['id']}")["text"])

    page = f"http://127.0.0.1:{os.environ['GARANT_STATUS_PORT']}/en/components/app/"
    began = f"{eve.day} {eve:%b %Y}, 06:00"
    eventually(lambda: began in plain(send_request("GET", page).text))
    assert "New Zealand Time" in send_request("GET", page).text
    eventually(lambda: began in plain(console.get("/targets/demo-app").text))
    assert f"· {ZONE}</p>" in console.get("/today").text
    assert f"({ZONE})</label>" in console.get("/status-page/maintenance/new").text
    assert f"{tuesday.day} {tuesday:%b %Y}, 08:30" in plain(console.get(f"/tickets/{ticket}").text)
