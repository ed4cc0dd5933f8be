"""Support is killed at every step between an email or an event and its answer, and at random pairs of steps.
Each email is one ticket, and each email of ours is sent."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import Future
from queue import Queue

import pytest

from tests.kit.failpoints import POINTS
from tests.kit.mail.relay import Relay
from tests.kit.mail.servers import MailServer
from tests.system.faults.crash_cases import Crashes, case_id, check_case, random_pairs, running_cases
from tests.system.faults.service_environment import Storage
from tests.system.faults.support_service import Servers, make_template, support_service

AT_ONCE = 12
SUPPORT = ("support.", "mailbox.", "email.", "notifications.", "status-notifications.")
SINGLE = [name for name in POINTS if name.startswith(SUPPORT)]
CASES: list[Crashes] = [*((name,) for name in SINGLE), *random_pairs(SINGLE, 3, 120)]


@pytest.fixture(scope="module")
def cases(
    request: pytest.FixtureRequest,
    kafka: str,
    mail: MailServer,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[dict[Crashes, Future[None]]]:
    home = tmp_path_factory.mktemp("support")
    template, servers = make_template(home), Servers(kafka, mail, Relay())
    mailboxes: Queue[str] = Queue()
    for _ in range(AT_ONCE):
        mailboxes.put(mail.new_user())

    def run(crashes: Crashes) -> None:
        address = mailboxes.get()
        try:
            with support_service(servers, address, Storage(home / case_id(crashes)), template) as service:
                for number, failpoint in enumerate(crashes):
                    service.receive(f"email-{number}")
                    service.notify()
                    service.die_at(failpoint)
                service.finish()
                service.check()
        finally:
            mailboxes.put(address)

    servers.relay.start()
    try:
        with running_cases(request, AT_ONCE, run) as results:
            yield results
    finally:
        servers.relay.stop()


@pytest.mark.parametrize("crashes", CASES, ids=case_id)
def test_after_a_death_at_a_failpoint_each_email_is_one_ticket_and_each_email_of_ours_is_sent(
    request: pytest.FixtureRequest, cases: dict[Crashes, Future[None]], crashes: Crashes
) -> None:
    check_case(request, cases[crashes])
