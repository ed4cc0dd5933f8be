"""An empty `garant up` on a clock that the test moves, and the ways in which people reach it."""

import json
import re
import shlex
import smtplib
from contextlib import ExitStack, contextmanager
from datetime import datetime, timedelta
from email import message_from_bytes, policy
from functools import cache
from time import sleep
from typing import NamedTuple
from uuid import uuid4

import httpx2 as httpx
import lxml.html
import pypdfium2
import yaml
from rich.console import Console

from cli.local.empty.installation import own_file
from cli.local.local_kafka import fetch_kafka
from cli.local.ports import HOST, free_port
from garant.client import BILLING
from shared.settings import KafkaSettings
from shared.web.refusals import ignore_refusal
from tests.kit.garant_up import STAFF, empty_environment, running
from tests.kit.shifted_clock import MovableClock
from tests.kit.waiting import WITHIN_S, eventually
from tests.services.console.kit.console import OWN
from tests.services.support.kit.basics import OUR_SERVER
from tests.services.support.kit.basics import email as customer_email
from tests.system.oracle.clock import ZURICH, show, zone_named
from tests.system.year.journal_oracle import JournalOracle

STAFF_ADDRESS = "staff@vendor.example"
_SUPPORT_ADDRESS = "support@vendor.example"
_UNSOLD_TARGET = "website"
"""Its state is published again whenever the clock moves. Without such news, the public page would take a
minute to follow the clock."""


def local_time(text):
    """The time "2027-01-20 09:00" in the vendor's zone."""
    return datetime.fromisoformat(text).replace(tzinfo=zone_named(ZURICH))


def to_ms(time):
    return int(time.timestamp() * 1000)


def contact_address(account):
    return f"contact@{account}.example"


def page_text(element):
    """The words of an HTML element, with single spaces."""
    return " ".join(" ".join(element.itertext()).split())


def pdf_text(pdf):
    """The words of a PDF, with single spaces."""
    with pypdfium2.PdfDocument(pdf) as document:
        return " ".join(word for page in document for word in page.get_textpage().get_text_bounded().split())


class Email(NamedTuple):
    subject: str
    text: str
    pdf_text: str


@cache
def _read_email(raw):
    message = message_from_bytes(raw, policy=policy.default)
    pdfs = [part.get_content() for part in message.walk() if part.get_content_type() == "application/pdf"]
    text = " ".join(message.get_body(("plain",)).get_content().split())
    return Email(str(message["Subject"]), text, " ".join(map(pdf_text, pdfs)))


class Browser(httpx.Client):
    def __init__(self, port):
        headers = OWN | {"Accept-Language": "en", "Connection": "close"}
        super().__init__(base_url=f"http://{HOST}:{port}", headers=headers, timeout=WITHIN_S)

    def open_page(self, path):
        response = self.get(path, follow_redirects=True)
        assert response.status_code == 200, path
        assert response.url.path != "/sign-in", path
        return lxml.html.fromstring(response.text).find(".//main")

    def submit(self, path, **fields):
        response = self.post(path, data=fields)
        assert response.status_code in (200, 303), response.text
        return lxml.html.fromstring(response.text) if response.text else None

    def press(self, path, button):
        """Opens the page, and sends the form whose button has this text."""
        self.send_form(self.open_page(path), button)

    def send_form(self, page, button, typed=()):
        """`typed` has values by the labels of their fields. Returns the page that answers, if any."""
        forms = page.xpath(".//form[.//button[contains(., $text)]]", text=button)
        assert len(forms) == 1, f"{len(forms)} buttons '{button}' in: {page_text(page)}"
        named = forms[0].xpath(".//button[@name][contains(., $text)]", text=button)
        pressed = {one.get("name"): one.get("value") for one in named}
        for label in typed:
            (field,) = page.xpath(".//*[@id = //label[starts-with(., $text)]/@for]", text=label)
            field.value = typed[label]
        return self.submit(forms[0].action, **dict(forms[0].form_values()) | pressed)


class YearLongServices:
    """Garant's agent cannot probe the time that the clock skips. So the vendor's own monitoring publishes the
    states of the targets in `outages`, which has the start and end of each outage by target."""

    def __init__(self, folder, environment, garant, clock, relay, outages, stack):
        self._folder, self._environment, self._garant = folder, environment, garant
        self._clock, self._relay, self._stack = clock, relay, stack
        self._browsers = {}
        self._reported_targets = list(outages)
        midnight = self.now.replace(hour=0, minute=0, second=0, microsecond=0)
        self._unreported = [(midnight, target, "up") for target in outages] + sorted(
            (local_time(time), target, state)
            for target in outages
            for outage in outages[target]
            for time, state in zip(outage, ("down", "up"), strict=True)
        )
        self.oracle = JournalOracle(KafkaSettings(bootstrap=f"{HOST}:{environment['GARANT_BROKER_PORT']}"))

    @property
    def now(self):
        return self._clock.now().astimezone(zone_named(ZURICH))

    def garant(self, command):
        """Runs `garant COMMAND`, which must succeed, and returns what it prints."""
        return self._garant(*shlex.split(command))

    def move_to(self, time):
        """Moves the clock forward, and reports what the targets did meanwhile."""
        skipped = time - self.now
        assert skipped > timedelta(0), f"it is {self.now} already"
        self._clock.move_to(time)
        self._report_targets(time)
        if skipped >= timedelta(hours=23):  # billing distrusts a clock that jumps by a day
            with ignore_refusal(409):  # it has not read the clock since the last jump
                BILLING.post("/invoice-hold/release", {"last_number": ""})

    def wait(self, **duration):
        """Lets this much time pass at once, such as `minutes=20`."""
        self.move_to(self.now + timedelta(**duration))

    def hurry_until(self, check):
        """Lets the clock run at double speed until `check` is true. A faster clock looks to the SLA service
        like a broker that does not answer, and the service then stops timing the silence of targets."""

        def tick():
            self._clock.move_to(self.now + timedelta(seconds=1))
            sleep(0.9)
            return check()

        eventually(tick, 2 * WITHIN_S)

    def _report_targets(self, until):
        events, through = [], show(to_ms(until))
        self._unreported.insert(0, (until, _UNSOLD_TARGET, "up"))
        while self._unreported and self._unreported[0][0] <= until:
            time, target, state = self._unreported.pop(0)
            times = dict.fromkeys(("at", "confirmed_at"), show(to_ms(time)))
            change = {"type": "TargetStateChanged", "target": target, "state": state, "because": []}
            events.append(change | times)
        for target in self._reported_targets:
            events.append({"type": "TargetObserved", "target": target, "through": through})
        file = self._folder / "states.jsonl"
        file.write_text("\n".join(map(json.dumps, events)))
        self._garant("publish", str(file))
        eventually(lambda: self.oracle.has_recorded(events))

    def write_to_support(self, account, subject):
        """Hands support an email from the account's contact, as the vendor's mail server does."""
        sender, port = contact_address(account), int(self._environment["GARANT_SUPPORT_SMTP_LISTEN_PORT"])
        raw = customer_email(
            subject, sender=sender, to=_SUPPORT_ADDRESS, message_id=f"<{uuid4()}@mail.example>"
        )
        with smtplib.SMTP(HOST, port, "localhost", WITHIN_S) as server:
            server.sendmail(sender, _SUPPORT_ADDRESS, raw)

    def emails_to(self, address):
        """All emails that the mail server has accepted for `address`, the oldest first."""
        return [_read_email(email.raw) for email in self._relay.accepted if address in email.recipients]

    def _browser(self, site, person=None):
        if (site, person) not in self._browsers:
            browser = Browser(self._environment[f"GARANT_{site}_PORT"])
            self._browsers[site, person] = self._stack.enter_context(browser)
        return self._browsers[site, person]

    def public_page(self, path="/"):
        return self._browser("STATUS").open_page(path)

    def console(self):
        """The browser of a member of staff, signed in."""
        browser = self._browser("CONSOLE")
        browser.submit("/sign-in", person=STAFF)
        return browser

    def portal(self, account):
        """The browser of the account's contact, who asks for a link by email when her session has ended."""
        browser, address = self._browser("PORTAL", account), contact_address(account)

        def find_links():
            return re.findall(
                r"signin[0-9a-f]{40}", " ".join(email.text for email in self.emails_to(address))
            )

        if browser.get("/sign-in").status_code == 200:
            used = len(find_links())
            browser.submit("/sign-in", address=address)
            browser.submit("/sign-in/link", link=eventually(lambda: find_links()[used:])[-1])
        return browser


@contextmanager
def running_installation(folder, relay, monkeypatch, starts_at, outages, *, has_mailbox=True):
    """Yields an `YearLongServices` with a Kafka of its own, because the broker must share its clock."""
    fetch_kafka(Console())  # on the story's dates, a download could fail on the server's certificate
    home, clock = folder / "home", MovableClock(folder)
    clock.move_to(starts_at)
    environment = empty_environment(home)
    del environment["GARANT_BILLING_QUIET_MINUTES"]  # here it costs nothing to wait for the quiet period
    environment |= {
        "GARANT_BILLING_ISSUE_EVERY_S": "1",
        "GARANT_PORTAL_PUBLIC_URL": f"http://{HOST}:{environment['GARANT_PORTAL_PORT']}",
        "GARANT_STATUS_CONDITIONS_EVERY_S": "5",
        "GARANT_STATUS_GATHER_S": "1",
        "GARANT_SUPPORT_ADDRESS": _SUPPORT_ADDRESS,
        "GARANT_SUPPORT_AUTHSERV_ID": OUR_SERVER,
        "GARANT_SUPPORT_STAFF": STAFF_ADDRESS,
        "GARANT_SUPPORT_SMTP_HOST": HOST,
        "GARANT_SUPPORT_SMTP_LISTEN_PORT": str(free_port() if has_mailbox else 0),
        "GARANT_SUPPORT_SMTP_PORT": str(relay.port),
        "GARANT_SUPPORT_SMTP_TLS": "none",
    }
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    _show_on_public_page(home, [*outages, _UNSOLD_TARGET])
    with running(environment | clock.environment) as garant, ExitStack() as stack:
        yield YearLongServices(folder, environment, garant, clock, relay, outages, stack)


def _show_on_public_page(home, targets):
    file = own_file(home, "status.yaml")
    page = yaml.safe_load(file.read_text())
    page["groups"][0]["components"] = [{"id": name, "name": name, "targets": [name]} for name in targets]
    file.write_text(yaml.safe_dump(page))
