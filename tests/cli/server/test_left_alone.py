"""What happens to one server in its first year. There is no Prometheus, and the settings name no staff: the
invited person who can mend a fault gets one email about it, which says what to do."""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest
import yaml

from cli.local.ports import HOST
from cli.local.run_state import read_run
from garant.client import BILLING, STATUS, SUPPORT
from tests.cli.kit.left_alone import UnattendedServer, WebServer, flatten, read_advice, web_server
from tests.kit.broker import new_prefix
from tests.kit.garant_up import empty_environment, garant_in, running
from tests.kit.mail.imap_proxy import ImapProxy, imap_proxy
from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import AUTHSERV_ID, MailServer
from tests.kit.waiting import eventually
from tests.system.faults.small_disk import SmallDisk, mounted, small_disk

OPERATOR, CLERK, ADMIN, LEAVER = (f"{name}@vendor.example" for name in ("olga", "ben", "ada", "rita"))
ZONE = "Europe/Zurich"


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[SmallDisk]:
    with small_disk(tmp_path / "disk", 900) as mounted_disk:
        yield mounted_disk


@pytest.fixture
def imap(mail: MailServer) -> Iterator[ImapProxy]:
    with imap_proxy(mail.imap_port) as proxy:
        yield proxy


@pytest.fixture
def site(
    kafka: str,
    mail: MailServer,
    imap: ImapProxy,
    relay: Relay,
    disk: SmallDisk,
    clean_environment: pytest.MonkeyPatch,
) -> Iterator[UnattendedServer]:
    """An installation on the small disk, which is not started yet. This process has its environment, too."""
    address = mail.new_user()
    support = {"ADDRESS": address, "AUTHSERV_ID": AUTHSERV_ID, "IMAP_PASSWORD": mail.users[address]}
    support |= {"IMAP_HOST": HOST, "IMAP_PORT": imap.port, "IMAP_TLS": "none", "IMAP_POLL_S": 0.5}
    support |= {"SMTP_HOST": HOST, "SMTP_PORT": relay.port, "SMTP_TLS": "none", "STAFF": ""}
    with web_server() as monitor:
        status = {"CONDITIONS_EVERY_S": 0.5, "HEARTBEAT_URL": f"{monitor.url}/ping/garant"}
        status |= {"WEBHOOK_ALLOW_HTTP": "true", "WEBHOOK_ALLOW_PRIVATE": "true"}
        environment = empty_environment(disk.folder / "home")
        environment |= {"GARANT_KAFKA_BOOTSTRAP": kafka, "GARANT_KAFKA_PREFIX": new_prefix()}
        environment |= {f"GARANT_SUPPORT_{name}": str(value) for name, value in support.items()}
        environment |= {f"GARANT_STATUS_{name}": str(value) for name, value in status.items()}
        environment["GARANT_BILLING_ISSUE_EVERY_S"] = "0.5"
        del environment["GARANT_EMPTY"]
        for name, value in environment.items():
            clean_environment.setenv(name, value)
        yield UnattendedServer(environment, relay, monitor)


def local_today() -> date:
    return datetime.now(ZoneInfo(ZONE)).date()


def nobody_is_invited(site: UnattendedServer) -> None:
    site.garant("settings", "set", "--country", "CH", "--language", "en", "--zone", ZONE)
    eventually(lambda: site.read_metric() == {"nobody_alerted"})
    site.expect_shown("nobody_alerted", "Nobody would be told")
    site.expect_no_heartbeat("nobody_alerted")
    assert site.monitor.gets == []

    site.garant("staff", "invite", OPERATOR, "--role", "operations")
    site.garant("staff", "invite", CLERK, "--role", "billing", "--role", "support")
    site.expect_heartbeats()
    assert set(site.monitor.gets) == {"/ping/garant"}
    assert "Nobody would be told" not in site.read_today()


def a_target_goes_down(site: UnattendedServer, shop: WebServer, folder: Path) -> None:
    shop.use_certificate(days_left=300)
    shop.authority.cert_pem.write_to_path(authority := str(folder / "authority.pem"))
    eventually(lambda: STATUS.get("/probing")["locations"])
    site.garant("target", "add", "Shop", shop.url, "--ca-file", authority, "--interval", "1")
    eventually(lambda: STATUS.get("/measuring") == {"shop": "measured"})

    shop.status = 503
    text = site.expect_email(OPERATOR, "Down: Shop").text
    assert "503" in text
    assert "End the outage" in text
    eventually(lambda: "target_down" in site.read_metric())
    assert "Shop is down" in site.read_today()
    assert read_advice("target_down") in site.read_warning("target_down")

    shop.status = 200
    site.expect_email(OPERATOR, "Back up: Shop")


@contextmanager
def nearly_full(disk: SmallDisk) -> Iterator[None]:
    """87% of the disk are used during the block. That leaves the 100 MB without which `garant up` stops."""
    usage = shutil.disk_usage(disk.folder)
    with (disk.folder / "ballast").open("wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, usage.total * 87 // 100 - usage.used)
    yield
    disk.make_room()


def the_disk_fills_up(site: UnattendedServer, disk: SmallDisk) -> None:
    with nearly_full(disk):
        site.expect_told(OPERATOR, "disk_filling", "The disk is")
        site.expect_heartbeats()  # Garant can still say so itself
    site.expect_end(OPERATOR, "disk_filling", "The disk is")


def the_certificate_ends_tomorrow(site: UnattendedServer, shop: WebServer) -> None:
    shop.use_certificate(days_left=1)
    site.expect_told(OPERATOR, "target_certificate_expiring", "certificate of the target shop")


def the_certificate_is_renewed(site: UnattendedServer, shop: WebServer) -> None:
    shop.use_certificate(days_left=300)
    site.expect_end(OPERATOR, "target_certificate_expiring", "certificate of the target shop")


def the_password_expires(site: UnattendedServer, imap: ImapProxy) -> None:
    refusal = b"NO [AUTHENTICATIONFAILED] Your password has expired."
    imap.answer = lambda line: refusal if re.match(rb"\S+ (LOGIN|AUTHENTICATE) ", line) else None
    imap.cut()
    # The check would try the password itself, and a refused login is an error there.
    site.expect_told(OPERATOR, "mailbox_unread", "mailbox can’t be read", "--no-outside")
    site.expect_no_heartbeat("mailbox_unread")
    eventually(lambda: "Your password has expired" in site.read_today())

    imap.answer = lambda _: None
    site.expect_end(OPERATOR, "mailbox_unread", "mailbox can’t be read")
    site.expect_heartbeats()


def the_holidays_run_out(site: UnattendedServer, folder: Path) -> None:
    """Garant warns 90 days before the list's last year ends, so until autumn the list ends with last year."""
    year = (local_today() + timedelta(90)).year - 1
    site.garant("staff", "invite", ADMIN, "--role", "admin")
    version = yaml.safe_load(site.garant("terms", "template", "--yaml", "--effective-on", f"{year}-01-01"))
    version["terms"]["support"]["holidays"] = [f"{year}-12-25"]
    version["terms"]["outage"]["longer_than_hours"] = 1
    version["terms"]["uptime"]["target_percent"] = 50  # so that an outage earns only its own credit
    (file := folder / "terms.yaml").write_text(yaml.safe_dump(version))
    site.garant("terms", "publish", str(file), "--built-in-applied", "no")
    site.expect_told(ADMIN, "holidays_ending", f"holidays in your terms end with {year}")


def a_credit_waits_to_be_deducted(site: UnattendedServer) -> None:
    site.garant("seller", "issuer", "other")
    sold = {"account": "A-1", "subscription": "S-1", "targets": ["shop"], "language": "en"}
    price = {"price": "3650.00", "currency": "CHF", "term": "year", "deployment": "cloud"}
    BILLING.post("/subscriptions", {**sold, **price, "starts_on": str(local_today() - timedelta(2))})
    start, end = (f"{datetime.now(UTC) - timedelta(hours=ago):%Y-%m-%dT%H:%M:%SZ}" for ago in (3, 1))
    site.garant("target", "correct", "shop", "down", "--from", start, "--until", end, "--reason", "Power cut")
    site.expect_told(CLERK, "credits_to_deduct", "Credits to deduct by hand")


def the_credit_is_deducted(site: UnattendedServer) -> None:
    (credit,) = BILLING.get_all("/credits")
    site.garant("credit", "settle", credit["credit"], credit["granted"], "--key", "1", "--document", "R-17")
    site.expect_end(CLERK, "credits_to_deduct", "Credits to deduct by hand")


def a_removed_person_has_an_urgent_ticket(site: UnattendedServer) -> None:
    site.garant("staff", "invite", LEAVER, "--role", "support")
    ids = {one["email"]: one["person"] for one in SUPPORT.get("/staff")}
    site.garant("ticket", "open", "--account", "A-1", "--severity", "down", "--ticket", "T-1")
    for person in (CLERK, LEAVER):
        site.expect_email(person, "Urgent ticket T-1")
    SUPPORT._replace(author=ids[LEAVER]).post("/tickets/T-1/assignee", {"assignee": ids[LEAVER]})
    site.garant("staff", "remove", LEAVER)
    site.expect_told(CLERK, "assignee_removed", "Ticket T-1 is assigned to a person who was removed")


def the_ticket_is_taken_over(site: UnattendedServer) -> None:
    (clerk,) = (one["person"] for one in SUPPORT.get("/staff") if one["email"] == CLERK)
    SUPPORT._replace(author=clerk).post("/tickets/T-1/assignee", {"assignee": clerk})
    site.expect_end(CLERK, "assignee_removed", "Ticket T-1 is assigned to a person who was removed")


@contextmanager
def dead_agent(site: UnattendedServer) -> Iterator[None]:
    """The agent is killed, and cannot start again during the block because its port is taken."""

    def kill_and_take_port() -> bool:
        (agent,) = (one for one in read_run(site.home).components if one.name == "probe")
        if agent.pid:
            with suppress(ProcessLookupError):
                os.kill(agent.pid, signal.SIGKILL)
        with suppress(OSError):
            blocker.bind((HOST, agent.ports[0]))
            return True
        return False

    # The socket does not listen, so requests are refused at once. It needs SO_REUSEADDR to get the port from
    # the agent's closed connections, but would share the port with the next agent if it kept the option.
    with socket.socket() as blocker:
        blocker.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        eventually(kill_and_take_port)
        blocker.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)
        yield


def the_agent_dies(site: UnattendedServer) -> None:
    with dead_agent(site):
        site.expect_no_heartbeat("unreachable")
        site.expect_told(OPERATOR, "unreachable", "probe service is unreachable")
    site.expect_end(OPERATOR, "unreachable", "probe service is unreachable")
    site.expect_heartbeats()


def the_relay_is_down(site: UnattendedServer, disk: SmallDisk, chat: WebServer) -> None:
    site.garant("webhook", "add", chat.url, "--alerts", "all", "--format", "slack", "--language", "en")
    site.relay.stop()
    with nearly_full(disk):
        (message,) = eventually(lambda: chat.posts)
        title, advice, _link = (flatten(one["text"]["text"]) for one in json.loads(message)["blocks"])
        assert title.startswith("Urgent: The disk is")
        assert read_advice("disk_filling") in advice
        site.relay.start()
        site.expect_email(OPERATOR, "Urgent: The disk is")
    site.expect_end(OPERATOR, "disk_filling", "The disk is")
    eventually(lambda: len(chat.posts) > 1)
    assert ["Resolved" in one for one in chat.posts] == [False, True]


def the_backup_fails(site: UnattendedServer, folder: Path) -> None:
    share = folder / "share"
    nightly = garant_in(site.environment | {"GARANT_BACKUP_TARGET": str(share / "garant")})
    share.touch()  # no folder can be made below a file
    nightly("backup", status=1)
    assert "Not a directory" in site.expect_told(OPERATOR, "backup_failed", "The backup failed").text

    share.unlink()
    (share / "garant").mkdir(parents=True)
    nightly("backup")
    site.expect_end(OPERATOR, "backup_failed", "The backup failed")


def the_restart_is_no_news(site: UnattendedServer) -> None:
    lasting = {"target_certificate_expiring", "holidays_ending", "credits_to_deduct", "assignee_removed"}
    eventually(lambda: site.read_metric() & {*lasting, "unreachable", "not_ready"} == lasting)
    # Three rounds take minutes in production. Here they can be over before every service has started.
    starting = "service is (unreachable|not ready)"
    assert [one for one in site.list_unexpected_emails() if not re.search(starting, one[1])] == []


@pytest.mark.slow
@mounted
def test_the_right_person_is_told_once_of_each_fault_and_of_its_end(
    site: UnattendedServer, imap: ImapProxy, disk: SmallDisk, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    del request  # `mounted` needs it
    with web_server() as shop, web_server() as chat:
        with running(site.environment, options=["--empty"]):
            nobody_is_invited(site)
            a_target_goes_down(site, shop, tmp_path)
            the_disk_fills_up(site, disk)
            the_password_expires(site, imap)
            the_agent_dies(site)
            the_certificate_ends_tomorrow(site, shop)
            the_holidays_run_out(site, tmp_path)
            a_credit_waits_to_be_deducted(site)
            a_removed_person_has_an_urgent_ticket(site)
            assert site.list_unexpected_emails() == []

        with running(site.environment):
            the_restart_is_no_news(site)
            the_certificate_is_renewed(site, shop)
            the_credit_is_deducted(site)
            the_ticket_is_taken_over(site)
            the_relay_is_down(site, disk, chat)
            the_backup_fails(site, tmp_path)
            assert site.list_unexpected_emails() == []
