"""What happens in an installation before it becomes a fixture. It comes on top of the demonstration's 90
days, and uses commands and APIs only, so that any release can be made to live through it."""

from __future__ import annotations

import json
import os
from datetime import date, timedelta
from pathlib import Path

import httpx2 as httpx

from garant.client import BILLING, STATUS, SUPPORT
from garant.terms import BUILT_IN
from shared.calendar import add_months, local_date, month_of
from shared.database import wall_clock
from tests.kit.garant_up import Garant
from tests.kit.waiting import eventually

WAIVED_RISE = "rise-then-ended"
"""A subscription whose price rose inside an invoiced term, and which has ended since."""
_CORRECTED = "cloud-zurich"
_ADDRESS = ("--street", "Seeweg", "--number", "1", "--postal-code", "8002", "--town", "Zürich")


def live_through_story(garant: Garant, folder: Path) -> None:
    """The environment of this process names the installation. `folder` is for files that commands read."""
    month = month_of(local_date(wall_clock(), BUILT_IN.zone))
    _settle_batch(garant)
    _change_prices(garant, month)
    _decide_credits(garant, month)
    _void_invoices(garant)
    _exclude_downtime(garant, month)
    _give_goodwill(garant)
    _sell_by_usage(garant, month)
    _publish_terms(garant, folder, month)
    _write_to_support(garant, folder)
    _organise_support(month)
    _tell_the_public(garant)
    _close_incidents(garant, folder)
    _import_subscribers(garant, folder)
    _publish_what_is_rejected(garant, folder)
    _set_up_company(garant, folder)
    _let_people_leave(garant)
    garant("customer", "emails", "--statements", "on", "--credits", "on")
    garant("demo", "break")
    garant("demo", "mend")
    eventually(lambda: "demo-app/outage/" in garant("invoice", "next", "demo-app"))
    # The demonstration's servers are a port of this run, which is somebody else's when the fixture is opened.
    for target in STATUS.get_all("/targets"):
        if target["target"] != "demo-app":
            STATUS.delete(f"/targets/{target['target']}?force=true")


def _settle_batch(garant: Garant) -> None:
    """Another system issues the invoices for a moment. This comes first, because Garant resumes invoicing
    only when no credit is left to deduct."""
    garant("credit", "give", "huber-metallbau", "--amount", "15.00", "--key", "g-1", "--reason", "Welcome")
    garant("seller", "issuer", "other")
    garant("credit", "batch", "make", "--key", "b-1")
    (batch,) = BILLING.get_all("/credit-batches")
    options = {"format": "xero", "notation": "dmy", "account_code": "200", "taxes": {"CH": "VAT 8.1%"}}
    BILLING.request("POST", f"/credit-batches/{batch['batch']}/downloads", options)
    garant("credit", "batch", "settle", batch["batch"])
    garant("seller", "issuer", "garant")


def _change_prices(garant: Garant, month: date) -> None:
    """Yearly subscriptions at 1,200.00 whose price changes after their invoice. Three of them end."""
    start, change, ended = (str(add_months(month, -months)) for months in (2, 1, 0))
    for name, price, ends_on in (
        (WAIVED_RISE, "2400.00", ended),
        ("fall-then-ended", "600.00", ended),
        ("rise-then-ending", "2400.00", str(add_months(month, 10))),
        ("rise-running", "2400.00", None),
    ):
        garant("customer", "put", name, "--name", f"{name} AG", *_ADDRESS, "--email", f"ap@{name}.example")
        plan = {"price": "1200.00", "term": "year", "starts_on": start, "invoice_from": start}
        where = {
            "deployment": "cloud",
            "language": "de",
            "targets": [_CORRECTED if "fall" in name else "demo-app"],
        }
        BILLING.post("/subscriptions", {"account": name, "subscription": name, **plan, **where})
        garant("invoice", "issue", "--through", start, "--subscription", name)
        garant("subscription", "change", name, change, "--price", price)
        if ends_on:
            garant("subscription", "cancel", name, ends_on)


def _decide_credits(garant: Garant, month: date) -> None:
    """An outage of five days is stated and then shortened. Its credits are released, paid out, deducted
    elsewhere, or left as they are."""
    days = [add_months(month, -1) + timedelta(days=number) for number in (2, 7)]
    reason = ("--reason", "The agents missed it", "--by", "olga")
    until = ("--until", f"{days[1]}T12:00:00Z")
    garant("target", "correct", _CORRECTED, "down", "--from", f"{days[0]}T06:00:00Z", *until, *reason)
    _wait_for_revision(1)
    garant("target", "correct", _CORRECTED, "up", "--from", f"{days[1]}T00:00:00Z", *until, *reason)
    _wait_for_revision(2)
    held = next(one for one in BILLING.get_all("/held") if one["subscription"] == "huber-metallbau")
    garant(
        "credit", "release", held["credit"], "--key", "r-1", "--reason", "It was our fault", "--by", "rita"
    )
    paid, deducted = (_largest_credit(one) for one in ("gartenbau-zingg", "studio-bernasconi"))
    garant("credit", "settle", paid["credit"], paid["open"], "--key", "s-1", "--reason", "Paid by bank")
    document = ("--document", "ERP-4711", "--document-date", str(month))
    garant("credit", "settle", deducted["credit"], "5.00", "--key", "s-2", *document)


def _wait_for_revision(revision: int) -> None:
    for name in ("huber-metallbau", "gartenbau-zingg", "studio-bernasconi", "fall-then-ended"):
        path = f"/subscriptions/{name}/ledger"
        eventually(lambda path=path: any(one["revision"] == revision for one in BILLING.get_all(path)))


def _largest_credit(subscription: str) -> dict[str, str]:
    return max(BILLING.get(f"/subscriptions/{subscription}/credits"), key=lambda one: float(one["open"]))


def _void_invoices(garant: Garant) -> None:
    """One that deducted a credit is replaced, another is answered with a credit note."""
    deducting = next(
        invoice
        for invoice in BILLING.get_all("/invoices")
        if any(line["kind"] == "deduction" for line in invoice["lines"])
    )
    garant("invoice", "void", deducting["number"], "--reason", "Wrong address", "--replace")
    last = BILLING.get_all("/invoices", subscription="baeckerei-aeschbacher")[-1]
    garant("invoice", "void", last["number"], "--reason", "A month for free")
    eventually(lambda: BILLING.get_all("/credit-notes", account="fall-then-ended"))


def _exclude_downtime(garant: Garant, month: date) -> None:
    """The first day of the stated outage does not count for one subscription."""
    day = add_months(month, -1) + timedelta(days=2)
    interval = ("--from", f"{day}T06:00:00Z", "--until", f"{day + timedelta(days=1)}T12:00:00Z")
    why = ("--reason", "The customer's firewall", "--subscription", "studio-bernasconi", "--by", "olga")
    path = "/subscriptions/studio-bernasconi/ledger"
    garant("target", "exclude", _CORRECTED, *interval, *why)
    eventually(lambda: any(one["revision"] == 3 for one in BILLING.get_all(path)))


def _give_goodwill(garant: Garant) -> None:
    """Three subscriptions get it. One keeps it, one's is taken back, and one's is declined."""
    names = ("rise-running", "rise-then-ending", "gartenbau-zingg")
    garant("credit", "give", *names, "--amount", "20.00", "--key", "g-2", "--reason", "Slow exports")
    garant("credit", "take-back", _goodwill(names[1]), "--reason", "Given by mistake")
    garant("credit", "decline", _goodwill(names[2]), "--reason", "An invoice is overdue")


def _goodwill(subscription: str) -> str:
    credits = BILLING.get(f"/subscriptions/{subscription}/credits")
    return next(one["credit"] for one in credits if one["cause"] == "goodwill")


def _sell_by_usage(garant: Garant, month: date) -> None:
    garant("subscription", "product", "huber-metallbau", "Seeblick API")
    garant("usage", "set", "huber-metallbau", f"{add_months(month, -1):%Y-%m}", "310.00")


def _publish_terms(garant: Garant, folder: Path, month: date) -> None:
    """Terms of form 5. They begin in ten years, so that the demonstration's terms apply in the tests."""
    draft = json.loads(garant("terms", "template", "tiers", "--effective-on", str(add_months(month, 120))))
    draft["terms"]["uptime"]["targets"] = "worst"
    draft["terms"]["credits"]["claim"] = {"within_months": 2, "from": "outage"}
    draft["terms"]["plans"] = {"dedicated": {}}  # a customer of the demonstration has it
    file = folder / "terms.json"
    file.write_text(json.dumps(draft | {"major": False}))
    garant("terms", "publish", str(file))


def _write_to_support(garant: Garant, folder: Path) -> None:
    garant("demo", "write", "The export fails", "--text", "It stops at page 3.")
    (ticket,) = (one["ticket"] for one in SUPPORT.get("/tickets", account="demo"))
    trace = folder / "trace.txt"
    trace.write_text("Seite 3: Überlauf\n")
    garant("ticket", "note", ticket, "It is the page break.", "--attach", str(trace))
    garant("ticket", "log", ticket, "25", "--description", "Traced the export")


def _organise_support(month: date) -> None:
    """The reminder is due in ten years, so that it still waits in the tests."""
    (ticket,) = SUPPORT.get("/tickets", account="demo")
    SUPPORT.post(f"/tickets/{ticket['ticket']}/reminder", {"at": f"{add_months(month, 120)}T08:00:00Z"})
    SUPPORT.post("/accounts/demo/domains", {"domain": "branch.demo.example"})
    SUPPORT.put("/signatures/olga", {"text": "Olga\nSeeblick support"})


def _tell_the_public(garant: Garant) -> None:
    garant("incident", "open", "--title", "Slow exports", "--text", "We are looking into it.")
    form = f"http://127.0.0.1:{os.environ['GARANT_STATUS_PORT']}/en/subscribe/"
    httpx.post(form, data={"email": "anna@demo.example"}, trust_env=False).raise_for_status()


def _close_incidents(garant: Garant, folder: Path) -> None:
    """A private one gets a post-mortem, and a public one is withdrawn."""
    resolved = ("--text", "It is over.", "--status", "resolved")
    garant(
        "incident", "open", "--title", "Lost jobs", *resolved, "--target", _CORRECTED, "--notify-customers"
    )
    garant("incident", "open", "--title", "False alarm", *resolved, "--no-notify")
    ids = {one["title"]["en"]: one["incident"] for one in STATUS.get("/incidents", private=True)}
    file = folder / "post-mortem.md"
    file.write_text("## Cause\n\nA **full** disk.\n")
    garant("incident", "post-mortem", ids["Lost jobs"], str(file))
    garant("incident", "withdraw", ids["False alarm"])


def _import_subscribers(garant: Garant, folder: Path) -> None:
    file = folder / "subscribers.csv"
    file.write_text("email,language\nbeat@demo.example,de\ncarla@demo.example,it\n")
    garant("subscriber", "import", str(file))
    garant("subscriber", "remove", "carla@demo.example")


def _set_up_company(garant: Garant, folder: Path) -> None:
    garant("settings", "set", "--product", "Seeblick", "--colour", "#0b5fa5")
    garant("staff", "invite", "rita@vendor.example", "--role", "billing", "--name", "Rita")
    garant("location", "add", "own-monitor", "--monitor", "json", "--not-trusted", "--silent-after", "0")
    garant("evidence", "huber-metallbau", "--output", str(folder / "evidence.jsonl"))  # makes the signing key


def _let_people_leave(garant: Garant) -> None:
    """A contact and a staff member each opt out of some emails, and another contact is erased."""
    contact = ("--account", "demo", "--address")
    garant("contact", "put", "quiet", *contact, "quiet@demo.example", "--no-incident-emails")
    garant("contact", "put", "gone", *contact, "gone@demo.example")
    garant("contact", "erase", "gone")
    SUPPORT.put("/ticket-emails", {"address": "rita@vendor.example", "is_on": False})


def _publish_what_is_rejected(garant: Garant, folder: Path) -> None:
    file = folder / "events.jsonl"
    event = {"type": "SubscriptionCancelled", "account": "nobody", "subscription": "none", "ends_on": None}
    file.write_text(json.dumps(event) + "\n")
    garant("publish", str(file))
