"""A vendor does one of everything, dumps the databases, and does one of everything again.

The two rounds are called "early" and "late". Each has its own target, customers and people who leave. A table
that is declared as rebuilt must change in the late round, so add to `_do_everything` what changes a new one.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, date, datetime, time, timedelta
from email import message_from_bytes, policy
from email.message import EmailMessage
from pathlib import Path
from typing import Any
from uuid import uuid4

import yaml

from garant.client import send_request
from garant.events import TargetObserved, TargetStateChanged, TicketClosed
from garant.time import HOUR, Instant
from shared.clock import wall_clock
from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import AUTHSERV_ID, MailServer
from tests.kit.waiting import eventually
from tests.system.faults.backup_installation import DATABASES, BackedUpServices

ROUNDS = ("early", "late")
_READER = "reader@public.example"
STAYING = (_READER, *(f"stays@{one}.example" for one in ROUNDS))
"""The subscriber and the customers' contacts who stay."""
UNSUBSCRIBED, OPTED_OUT, ERASED = (
    {one: f"{who}@{one}.example" for one in ROUNDS} for who in ("unsubscribes", "opts-out", "erased")
)
"""Who leaves in each round. The erased person is a contact, a subscriber and the address for invoices."""
WAITING_TEXT = "We have found the cause."
"""The post whose emails wait in the dump."""
_IBANS = {"early": "CH4431999123000889012", "late": "CH9300762011623852957"}
_ADDRESS = "--street Seeweg --number 7 --postal-code 3000 --town Bern --country CH"


def _first_of_month(day: date, months_ago: int) -> date:
    year, month = divmod(12 * day.year + day.month - 1 - months_ago, 12)
    return date(year, month + 1, 1)


def _instant(day: date) -> Instant:
    return Instant(int(datetime.combine(day, time(), UTC).timestamp()) * 1_000)


class Vendor:
    """The people who use an installation. Emails come in through `mail`, and go out through `relay`."""

    def __init__(self, installation: BackedUpServices, mail: MailServer, relay: Relay, mailbox: str) -> None:
        self.it, self._mail, self._relay, self._mailbox = installation, mail, relay, mailbox
        self._today = datetime.now(UTC).date()
        self._starts_on = _first_of_month(self._today, 3)
        self._month_of_outage = _first_of_month(self._today, 2)

    def garant(self, command: str) -> str:
        """Runs `garant COMMAND`, which must succeed, and returns what it prints."""
        return self.it.garant(*shlex.split(command))

    def get(self, service: str, path: str) -> Any:
        return self.it.request(service, "GET", path)

    def count_emails(self) -> int:
        return len(self._relay.accepted)

    def emails_to(self, address: str, text: str = "", since: int = 0) -> list[EmailMessage]:
        """The emails with `text` that the relay has accepted for `address`, after its first `since`."""
        raws = [one.raw for one in self._relay.accepted[since:] if address in one.recipients]
        emails = [message_from_bytes(raw, policy=policy.default) for raw in raws]
        return [one for one in emails if text in one.get_body(("plain",)).get_content()]

    def post_incident(self, text: str) -> str:
        """Opens an incident, waits until those who stay have its email, and returns its id."""
        known = {one["incident"] for one in self.get("status", "/incidents")}
        self.garant(
            f"incident open --title Trouble --text '{text}' --component early --component late "
            "--notify-customers"
        )
        eventually(lambda: all(self.emails_to(one, text) for one in STAYING))
        (incident,) = {one["incident"] for one in self.get("status", "/incidents")} - known
        return str(incident)

    def import_sheets(self) -> None:
        """Imports the customers and subscribers as they were before anybody left."""
        customers, subscribers = self.it.home / "customers.csv", self.it.home / "subscribers.csv"
        rows = [
            f"{one},{one},12000,CHF,year,{self._starts_on},{self._starts_on},{one},en,{one.title()} AG,"
            f"Seeweg,7,3000,Bern,CH,{ERASED[one]},stays@{one}.example; {OPTED_OUT[one]}; {ERASED[one]}"
            for one in ROUNDS
        ]
        header = (
            "subscription,account,price,currency,term,starts_on,invoice_from,targets,language,name,"
            "street,building_number,postal_code,town,country,email,contacts"
        )
        customers.write_text("\n".join([header, *rows]))
        subscribers.write_text("\n".join(["email", _READER, *UNSUBSCRIBED.values(), *ERASED.values()]))
        self.it.garant("subscription", "import", str(customers), "--allow-unknown-targets")
        self.it.garant("subscriber", "import", str(subscribers), "--yes")

    def put_customer(self, account: str) -> None:
        """Enters the address of a customer who is not in the sheet."""
        self.garant(f"customer put {account} --name Newcomer {_ADDRESS} --language en")

    def live_through_story(self) -> None:
        """Leaves the dumps of all databases, and an installation that has gone on since."""
        self.garant(
            "settings set --company Alpenblick --country CH --currency CHF --zone Europe/Zurich --language en"
        )
        self._publish_terms("first", date(2020, 1, 1), major=False)
        self.garant(
            f"seller set --name Alpenblick {_ADDRESS} --vat-number CHE-107.787.577 --iban {_IBANS['early']}"
        )
        self.import_sheets()
        eventually(lambda: len(self.get("support", "/contacts")) == 3 * len(ROUNDS))
        incident = self.post_incident("We are looking into it.")
        self._do_everything("early")
        ticket = self._open_ticket("early")
        eventually(lambda: self.emails_to("stays@early.example", ticket))  # its acknowledgement
        eventually(lambda: not self.get("support", "/outbox?state=waiting"))

        self._relay.stop()
        self.garant(
            f"incident update {incident} --text '{WAITING_TEXT}' --status identified --notify-customers"
        )
        waiting = {*STAYING, UNSUBSCRIBED["late"], OPTED_OUT["late"], ERASED["late"]}
        eventually(
            lambda: waiting <= {one["recipient"] for one in self.get("support", "/outbox?state=waiting")}
        )
        self.it.dump(*DATABASES)
        self._relay.start()
        eventually(lambda: all(self.emails_to(address, WAITING_TEXT) for address in waiting))

        self._work_on(ticket, minutes=30)
        self._publish_terms("second", self._today + timedelta(days=90), major=True)
        self.garant(f"seller set --iban {_IBANS['late']}")
        self._do_everything("late")
        self.garant(f"incident resolve {incident} --text 'All is well again.' --notify-customers")
        eventually(lambda: all(self.emails_to(one, "All is well again.") for one in STAYING))

    def _do_everything(self, name: str) -> None:
        """`name` is also the id of the round's target, and of a customer in the sheet."""
        self._report_outage(name)
        self._sell_and_credit(f"{name}-new", name)
        self.garant(f"invoice issue --subscription {name}")
        eventually(lambda: self.emails_to(ERASED[name], "nvoice"))
        self._work_on(self._write_to_support(f"stays@{name}.example"), minutes=300)
        self._work_on(self._open_ticket(name), minutes=300)
        eventually(lambda: self.get("billing", f"/subscriptions/{name}/quota-warnings"))
        rejected = len(self.get("support", "/rejections"))
        self.it.publish(TicketClosed(name, "never-opened", wall_clock()))
        eventually(lambda: len(self.get("support", "/rejections")) > rejected)
        self._leave(name)

    def _publish_terms(self, version: str, effective_on: date, *, major: bool) -> None:
        terms = yaml.safe_load(Path(__file__).with_name("restore_terms.yaml").read_text())
        file = self.it.home / "terms.yaml"
        file.write_text(
            yaml.safe_dump(terms | {"version": version, "effective_on": effective_on, "major": major})
        )
        self.it.garant("terms", "publish", str(file), *([] if major else ["--built-in-applied", "no"]))

    def _report_outage(self, target: str) -> None:
        """Five hours in a month that is over, as the vendor's own monitoring reports them."""
        down = _instant(self._month_of_outage.replace(day=10))
        states = {_instant(self._starts_on - timedelta(days=1)): "up", down: "down", down + 5 * HOUR: "up"}
        changes = [
            TargetStateChanged(target, Instant(at), state, Instant(at), ()) for at, state in states.items()
        ]
        self.it.publish(*changes, TargetObserved(target, wall_clock()))

    def _sell_and_credit(self, subscription: str, target: str) -> None:
        month = f"{self._month_of_outage:%Y-%m}"
        credit = f"{subscription}/uptime/{month}"
        self.put_customer(subscription)
        self.garant(
            f"subscription start {subscription} --account {subscription} --target {target} --price 6000 "
            f"--currency CHF --term year --language en --starts-on {self._starts_on} "
            f"--invoice-from {self._starts_on} --allow-unknown-targets"
        )
        self.garant(f"subscription change {subscription} {self._today + timedelta(days=2)} --plan basic")
        self.garant(f"usage set {subscription} {self._starts_on:%Y-%m} 200")
        eventually(lambda: self.it.credits(subscription) and self.it.credits(target))
        self.garant(f"credit claim {credit} --key call")
        self.garant(f"credit settle {credit} 20 --key bank --reason 'by bank transfer'")
        self.garant(f"credit give {subscription} --amount 40 --key sorry-{target} --reason Sorry")
        self.garant(f"invoice issue --subscription {subscription}")

    def _write_to_support(self, sender: str) -> str:
        """Returns the ticket that the email opens."""
        subject, domain = f"Question {uuid4().hex}", sender.partition("@")[2]
        email = EmailMessage()
        email["From"], email["To"], email["Subject"] = sender, self._mailbox, subject
        email["Message-ID"] = f"<{uuid4()}@{domain}>"
        email.set_content("Please have a look.")
        self._mail.set_verdict(sender, f"dkim=pass header.d={domain}")
        self._mail.deliver(email.as_bytes(policy=policy.SMTP), sender, self._mailbox)
        found = eventually(
            lambda: [one for one in self.get("support", "/tickets") if one["subject"] == subject]
        )
        return str(found[0]["ticket"])

    def _open_ticket(self, account: str) -> str:
        contacts = self.get("support", "/contacts")
        (contact,) = (one["contact"] for one in contacts if f"stays@{account}.example" in one["addresses"])
        body = {"account": account, "contact": contact, "severity": "limited", "subject": "A phone call"}
        return str(self.it.request("support", "POST", "/tickets", body)["ticket"])

    def _work_on(self, ticket: str, minutes: int) -> None:
        steps = {
            "response": {"text": "We have mended it."},
            "kind": {"kind": "account"},
            "work": {"minutes": minutes, "description": "Mending"},
            "close": {},
        }
        for step, body in steps.items():
            self.it.request("support", "POST", f"/tickets/{ticket}/{step}", body)

    def _leave(self, name: str) -> None:
        self._work_on(self._write_to_support(ERASED[name]), minutes=5)
        eventually(lambda: self.emails_to(ERASED[name], "We have mended it."))
        for address in (UNSUBSCRIBED[name], OPTED_OUT[name]):
            links = eventually(
                lambda to=address: [
                    one["List-Unsubscribe"] for one in self.emails_to(to) if one["List-Unsubscribe"]
                ]
            )
            (link,) = re.findall(r"<(http[^>]+)>", links[0])
            assert send_request("POST", link).status == 200
        self.garant(f"contact erase {self.find_contact(ERASED[name])['contact']}")
        eventually(lambda: not self.find_contact(OPTED_OUT[name])["incident_emails"])
        eventually(lambda: not self.get("support", "/outbox?state=waiting"))

    def find_contact(self, address: str) -> Any:
        (contact,) = (one for one in self.get("support", "/contacts") if address in one["addresses"])
        return contact


@contextmanager
def running_vendor(home: Path, mail: MailServer) -> Iterator[Vendor]:
    """A vendor whose installation runs, and is empty."""
    mailbox, relay, page = mail.new_user(), Relay(), home / "status.yaml"
    components = [{"id": name, "name": name, "targets": [name]} for name in ROUNDS]
    groups = [{"id": "services", "name": "Services", "components": components}]
    page.write_text(
        yaml.safe_dump({"vendor": "Garant", "product": "Garant", "language": "en", "groups": groups})
    )
    support = {
        "ADDRESS": mailbox,
        "AUTHSERV_ID": AUTHSERV_ID,
        "AUTH_RESULTS_BELOW_RECEIVED": mail.auth_results_below_received,
        "RECEIVED_HOPS": mail.received_hops,
        "IMAP_HOST": mail.host,
        "IMAP_PORT": mail.imap_port,
        "IMAP_USER": mailbox,
        "IMAP_PASSWORD": mail.users[mailbox],
        "IMAP_TLS": "none",
        "IMAP_POLL_S": 0.5,
        "SMTP_HOST": relay.host,
        "SMTP_PORT": relay.port,
        "SMTP_TLS": "none",
    }
    settings = {f"GARANT_SUPPORT_{name}": str(value) for name, value in support.items()}
    settings |= {"GARANT_STATUS_CONFIG": str(page), "GARANT_STATUS_GATHER_S": "0"}
    installation = BackedUpServices(home, settings)
    try:
        relay.start()
        installation.start()
        yield Vendor(installation, mail, relay, mailbox)
    finally:
        installation.close()
        relay.stop()
