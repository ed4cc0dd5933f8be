"""Follows docs/how-to/move-in.md, with the commands and the sheet that stand on that page."""

import json
import re
import shlex
import time
from datetime import date, timedelta
from decimal import Decimal
from pathlib import Path
from subprocess import check_output

import pytest
from openpyxl import Workbook

from garant.client import BILLING, STATUS, SUPPORT
from shared.calendar import add_months, local_date
from tests.cli.kit.vendors import STEPS, mailbox_settings, vendors_server
from tests.kit.broker import new_prefix
from tests.kit.garant_up import GARANT, STAFF, empty_environment, running
from tests.kit.waiting import eventually
from tests.services.console.kit.crawler import signed_in_client
from tests.services.console.kit.running import console_address

CUSTOMERS, INVOICED_HERE, INVOICED_LATER = 200, 5, 10


def commands(step, word):
    return [shlex.split(line)[1:] for line in STEPS[step - 1].splitlines() if line.startswith(f"    {word} ")]


def write_customers(today):
    """The page's row, 200 times. They began over two years ago, and none renews within ten days."""
    header, _, example = (
        [cell.strip().replace("\\", "") for cell in line.split("|")[1:-1]]
        for line in STEPS[6].splitlines()
        if line.startswith("|")
    )
    workbook = Workbook()
    workbook.active.append(["Our customers"])
    workbook.active.append(header)
    for number in range(CUSTOMERS):
        starts_on = add_months(today, -36) + timedelta(10 + number)
        row = {
            name: cell.replace("mueller", f"mueller{number}")
            for name, cell in zip(header, example, strict=True)
        }
        row |= {"Subscription": f"S-{number}", "Start date": f"{starts_on:%d.%m.%Y}"}
        if number < INVOICED_HERE + INVOICED_LATER:
            row["Invoice from"] = add_months(starts_on, 24 if number < INVOICED_HERE else 36)
        if number % 4 == 3:
            row["Targets"] = "API"
        workbook.active.append(list(row.values()))
    workbook.save("customers.xlsx")


def write_outages(year):
    rows = [
        "Target;Start;End",
        f"Shop;10.02.{year} 09:00;10.02.{year} 22:00",
        f"API;3.6.{year} 9:00;3.6.{year} 9:05",
    ]
    Path("outages.csv").write_text("\r\n".join(rows), encoding="cp1252")


@pytest.mark.scenario
def test_a_vendor_moves_in_and_nothing_follows_that_a_preview_did_not_show(
    kafka, mail, relay, tmp_path, clean_environment
):
    assert len(STEPS) <= 10
    today = local_date(time.time_ns() // 1_000_000, "Europe/Zurich")
    year = today.year - (1 if today > date(today.year, 1, 2) else 2)  # its December must be closed
    environment = empty_environment(tmp_path / "home") | mailbox_settings(mail, relay)
    environment |= {"GARANT_KAFKA_BOOTSTRAP": kafka, "GARANT_KAFKA_PREFIX": new_prefix()}
    environment |= {"GARANT_BILLING_ISSUE_EVERY_S": "1"}
    del environment["GARANT_EMPTY"]
    for name, value in environment.items():
        clean_environment.setenv(name, value)
    clean_environment.chdir(tmp_path)
    ((_, *options),) = commands(2, "garant")

    with (
        vendors_server() as server,
        running(environment, options=options) as garant,
        signed_in_client(console_address(environment), STAFF, "en") as console,
    ):

        def follow(step):
            """Runs the step's commands. Returns what each has printed."""
            printed = []
            for words in commands(step, "garant"):
                words = [re.sub(r"https://\w+\.vendor\.example", server, one) for one in words]
                words = [one.replace("2026-", f"{year}-") for one in words]
                if ">" in words:
                    Path(words[-1]).write_bytes(check_output([GARANT, *words[:-2]]))
                elif "--dry-run" in words and "import" in words:
                    printed.append(json.loads(check_output([GARANT, *words, "--json"])))
                else:
                    printed.append(garant(*words))
            return printed

        def steps_left():
            return re.findall(r'<li id="step-(\w+)"', console.get("/today").text)

        eventually(lambda: steps_left() == ["terms", "seller", "targets", "customers", "sign_in", "portal"])
        follow(3)
        terms = Path("terms.yaml")
        terms.write_text(re.sub(r"(longer_than_hours:) \d+", r"\1 12", terms.read_text()))
        assert re.search(r"old \(none\)(?s:.*)longer.than.*12", follow(4)[0])
        follow(5)
        eventually(lambda: STATUS.get("/probing")["locations"])
        follow(6)

        write_customers(today)
        customers, _ = follow(7)
        assert (customers["counts"], customers["credits"]) == ({"started": CUSTOMERS}, [])
        shown_invoices = {
            (one["subscription"], one["term_start"], one["total"])
            for one in customers["invoices"]
            if one["state"] == "due"
        }
        assert {total for _, _, total in shown_invoices} == {"5188.80"}  # 4,800 and 8.1 % VAT
        assert len(shown_invoices) == len(customers["emails"]) == INVOICED_HERE
        eventually(lambda: len(relay.accepted) >= INVOICED_HERE)
        waiting = CUSTOMERS - INVOICED_HERE - INVOICED_LATER
        assert f"{3 * waiting} billing period(s) of {waiting} subscription(s)" in follow(8)[1]
        assert BILLING.get_all("/credits") == []

        write_outages(year)
        outages, _ = follow(9)
        shown_credits = {one["credit"]: one["after"] for one in outages["credits"]}
        assert len(shown_credits) == CUSTOMERS * 3 // 4  # five minutes of the API cost nothing
        assert {one["cause"] for one in outages["credits"]} == {"outage"}  # 13 hours, by the vendor's terms
        eventually(lambda: len(BILLING.get_all("/credits")) >= len(shown_credits))

        follow(10)
        eventually(lambda: "not monitored" not in console.get("/today").text)
        assert steps_left() == ["references", "sign_in", "portal"]  # only a terminal asks for them
        assert {one["credit"]: one["granted"] for one in BILLING.get_all("/credits")} == shown_credits
        issued = BILLING.get_all("/invoices")
        assert {(one["subscription"], one["term_start"], one["total"]) for one in issued} == shown_invoices
        assert BILLING.get("/drafts") == SUPPORT.get("/notifications/pending") == []
        iban_alert = "eve@vendor.example"  # staff are told of the seller's first IBAN
        shown_emails = sorted([iban_alert, *(one["to"] for one in customers["emails"])])
        assert sorted(one["recipient"] for one in SUPPORT.get("/outbox")) == shown_emails
        assert sorted(to for one in relay.accepted for to in one.recipients) == shown_emails

        held = BILLING.get_all("/held")
        assert ({one["credit"] for one in held}, {one["review"] for one in held}) == (
            set(shown_credits),
            {"imported"},
        )
        total = sum(Decimal(one["amount"]) for one in held)
        garant("credit", "paid-before", "--amount", f"CHF={total}")

        # Staff change something, and somebody moves in a second time.
        garant("subscription", "change", "S-20", str(today), "--price", "8000")
        garant("subscription", "cancel", "S-21", str(today + timedelta(400)))
        assert follow(7)[1].count(": unchanged") == CUSTOMERS
        assert follow(9)[0]["credits"] == []
        assert BILLING.get("/subscriptions/S-20")["price"] == "8000.00"
        assert BILLING.get("/subscriptions/S-21")["ends_on"] == str(today + timedelta(400))
        assert BILLING.get_all("/held") == []
        assert sorted(one["recipient"] for one in SUPPORT.get("/outbox")) == shown_emails
