"""Staff get a few emails about an expiring certificate, however often support looks."""

from __future__ import annotations

from email import message_from_bytes, policy

from sqlalchemy import Engine, select

from garant.time import DAY, parse_instant
from services.support.deprecated import queue_certificate_alerts
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from shared.clock import fixed_clock
from shared.security.certificate_watch import Expiry


def test_staff_are_reminded_a_week_and_a_day_before_and_at_the_expiry(engine: Engine) -> None:
    settings = SupportSettings(staff="ops@vendor.example", staff_language="en")
    expiry = Expiry("GARANT_KAFKA_CA_FILE", parse_instant("2027-03-20T12:00:00Z"), True)
    for day in range(-13, 3):
        queue_certificate_alerts(engine, settings, [expiry], fixed_clock(expiry.at + day * DAY))

    with engine.connect() as connection:
        rows = connection.execute(select(outgoing_emails).order_by(outgoing_emails.c.created_at)).all()
    assert [(expiry.at - row.created_at) // DAY for row in rows] == [13, 7, 1, 0]
    first, *_, last = (message_from_bytes(row.data, policy=policy.default)["Subject"] for row in rows)
    assert "The certificate of GARANT_KAFKA_CA_FILE expires on 20" in first
    assert "expired on 20" in last
