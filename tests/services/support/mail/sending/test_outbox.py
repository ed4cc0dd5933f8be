"""The outbox in the database: each email is queued once, and what the relay and bounces say of it is kept."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from msgspec.structs import replace
from sqlalchemy import Connection, Engine, insert
from sqlalchemy.exc import IntegrityError

from garant.client.support.outbox import ListedEmail
from garant.errors import InvalidRequest
from garant.time import DAY, HOUR, MINUTE, SECOND, Instant
from services.support.mail.sending.bounces import Bounce, new_return_token
from services.support.mail.sending.due_emails import DueEmail, record_result, select_due_emails
from services.support.mail.sending.outbox import (
    cancel_emails,
    erase_recipient,
    list_emails,
    queue_email,
    resend_email,
)
from services.support.mail.sending.record_bounce import record_bounce
from services.support.mail.sending.smtp_client import Accepted, Deferred, Refused
from services.support.tables import notifications
from shared.database import write_transaction
from tests.services.support.kit.basics import ANNA, SetClock
from tests.services.support.kit.outgoing_emails import outgoing_email, queue

ONE = outgoing_email("one")
ACCEPTED = Accepted("2.0.0 OK")


@pytest.fixture
def connection(engine: Engine) -> Iterator[Connection]:
    with write_transaction(engine) as connection:
        yield connection


@pytest.fixture
def clock() -> SetClock:
    return SetClock()


def wait(clock: SetClock, ms: int) -> None:
    clock.now = Instant(clock.now + ms)


def due_email(connection: Connection, clock: SetClock) -> DueEmail:
    (email,) = select_due_emails(connection, clock(), 10, ())
    return email


def send(connection: Connection, clock: SetClock, *, own_return_address: bool = True) -> DueEmail:
    """Queue email one; the relay accepts it."""
    queue(connection, clock())
    email = due_email(connection, clock)
    if not own_return_address:
        email = replace(email, return_token=None)
    record_result(connection, email, ACCEPTED, clock())
    return email


def listed(connection: Connection) -> ListedEmail:
    (email,) = list_emails(connection)
    return email


def bounce(*tokens: str | None, message_id: str | None = None, permanent: bool = True) -> Bounce:
    status = "5.1.1" if permanent else "4.4.1"
    return Bounce(message_id, status, permanent, "no such user", tuple(filter(None, tokens)))


def test_an_id_is_queued_once_and_a_message_id_belongs_to_one_email(engine: Engine, clock: SetClock) -> None:
    with write_transaction(engine) as connection:
        assert queue(connection, clock())
        assert not queue(connection, clock(), to="eve@evil.example")
        assert listed(connection).recipient == ANNA
    with pytest.raises(IntegrityError), write_transaction(engine) as connection:
        queue_email(connection, "test/two", "test", ONE)


def test_emails_are_due_in_order_and_those_in_progress_are_left_out(
    connection: Connection, clock: SetClock
) -> None:
    for name in ("one", "two", "three"):
        queue(connection, clock(), name)
        wait(clock, 1)
    due = select_due_emails(connection, clock(), 2, ["test/one"])
    assert [email.id for email in due] == ["test/two", "test/three"]


def test_a_deferred_email_is_tried_less_and_less_often_and_given_up_after_five_days(
    connection: Connection, clock: SetClock
) -> None:
    queue(connection, clock())
    first, waits = clock(), []
    while (email := listed(connection)).state == "waiting":
        clock.now = Instant(email.next_attempt_at or 0)
        record_result(connection, due_email(connection, clock), Deferred(451, "4.3.0 later"), clock())
        waits.append((listed(connection).next_attempt_at or clock()) - clock())
    assert waits[:4] == [MINUTE, 2 * MINUTE, 4 * MINUTE, 8 * MINUTE]
    assert max(waits) == HOUR
    assert 5 * DAY <= clock() - first < 5 * DAY + HOUR
    assert (email.state, email.reason) == ("refused", "given up after five days: 451 4.3.0 later")


def test_a_broken_connection_is_tried_again_within_a_second(connection: Connection, clock: SetClock) -> None:
    queue(connection, clock())
    record_result(connection, due_email(connection, clock), Deferred(None, "it broke"), clock())
    assert listed(connection).next_attempt_at == clock() + SECOND


def test_a_relay_that_is_away_counts_as_no_attempt(connection: Connection, clock: SetClock) -> None:
    queue(connection, clock())
    away = Deferred(None, "the relay cannot be reached", relay_available=False)
    record_result(connection, due_email(connection, clock), away, clock())
    assert (listed(connection).attempts, listed(connection).reason) == (0, away.text)
    assert due_email(connection, clock).id == "test/one"


def test_a_bounce_to_its_own_return_address_marks_an_email_and_a_delay_does_not(
    connection: Connection, clock: SetClock
) -> None:
    token = send(connection, clock).return_token
    assert record_bounce(connection, bounce(token, permanent=False), clock) == "test/one"
    assert (listed(connection).state, listed(connection).reason) == (
        "accepted",
        "delayed: 4.4.1 no such user",
    )
    assert record_bounce(connection, bounce(token), clock) == "test/one"
    assert (listed(connection).state, listed(connection).bounced_at) == ("bounced", clock())


@pytest.mark.parametrize("tokens", [(), (new_return_token(),)], ids=["no address", "another address"])
def test_a_bounce_that_only_quotes_our_message_id_may_be_forged(
    connection: Connection, clock: SetClock, tokens: tuple[str, ...]
) -> None:
    send(connection, clock)
    assert record_bounce(connection, bounce(*tokens, message_id=ONE.message_id), clock) is None
    assert listed(connection).state == "accepted"


def test_without_a_return_address_of_its_own_the_quoted_message_id_counts(
    connection: Connection, clock: SetClock
) -> None:
    send(connection, clock, own_return_address=False)
    assert record_bounce(connection, bounce(message_id=ONE.message_id), clock) == "test/one"
    assert listed(connection).state == "bounced"


def test_a_bounce_may_come_before_the_relays_answer_is_stored(
    connection: Connection, clock: SetClock
) -> None:
    queue(connection, clock())
    email = due_email(connection, clock)
    record_bounce(connection, bounce(email.return_token), clock)
    record_result(connection, email, ACCEPTED, clock())
    assert listed(connection).state == "bounced"


def test_staff_send_a_failed_email_again_with_a_new_return_address(
    connection: Connection, clock: SetClock
) -> None:
    email = send(connection, clock)
    with pytest.raises(InvalidRequest, match="is accepted"):
        resend_email(connection, "test/one", clock)
    record_bounce(connection, bounce(email.return_token), clock)
    resend_email(connection, "test/one", clock)
    again = due_email(connection, clock)
    assert again.return_token != email.return_token
    assert record_bounce(connection, bounce(email.return_token), clock) is None
    record_result(connection, again, Refused(550, "5.7.1 no"), clock())
    assert (listed(connection).state, listed(connection).reason) == ("refused", "550 5.7.1 no")


def test_emails_of_a_cancelled_notification_are_not_sent_unless_one_was_on_its_way(
    connection: Connection, clock: SetClock
) -> None:
    row = {
        "notification": "at-risk/T-1",
        "kind": "at-risk",
        "account": "A-1",
        "event": "{}",
        "state": "written",
    }
    row |= {"recorded_at": 0, "next_attempt_at": 0, "reason": ""}
    connection.execute(insert(notifications).values(**row))
    for name in ("one", "two"):
        queue(connection, clock(), name, notification="at-risk/T-1")
    on_its_way, _ = select_due_emails(connection, clock(), 2, ())
    cancel_emails(connection, "at-risk/T-1", "answered in time")
    assert select_due_emails(connection, clock(), 2, ()) == []
    record_result(connection, on_its_way, ACCEPTED, clock())
    assert {one.state for one in list_emails(connection)} == {"accepted", "cancelled"}


def test_the_relays_answer_about_an_email_to_somebody_erased_meanwhile_is_not_stored(
    connection: Connection, clock: SetClock
) -> None:
    queue(connection, clock())
    on_its_way = due_email(connection, clock)
    erase_recipient(connection, "anna")
    record_result(connection, on_its_way, Accepted(f"2.1.5 <{ANNA}> OK"), clock())
    assert (listed(connection).state, listed(connection).reason) == ("accepted", "erased")
