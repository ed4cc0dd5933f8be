"""One installation lives through story.py, and must pass checks.py at each stop."""

import time

import pytest

from garant.client import ServiceAway
from tests.kit.waiting import WITHIN_S
from tests.system.year.checks import CHECKS, check_booked
from tests.system.year.expected import Expected
from tests.system.year.installation import local_time, running_installation
from tests.system.year.story import OUTAGES, STARTS_AT, STOPS


def repeat_until_passed(check, *arguments):
    """Like `eventually`, but the failure shows what still differs."""
    deadline = time.monotonic() + WITHIN_S
    while True:
        try:
            return check(*arguments)
        except AssertionError, ServiceAway:
            if time.monotonic() > deadline:
                raise
        time.sleep(0.3)


def visit(stop, installation, expected):
    at = local_time(stop.at)
    if at.month != installation.now.month:  # the month's last states must be reported before it closes
        installation.move_to(at.replace(day=1, hour=0, minute=30))
    installation.move_to(at)
    if stop.action:
        stop.action(installation)
    expected.arrive_at(stop)
    repeat_until_passed(check_booked, installation, expected)
    installation.wait(minutes=30)  # invoices and emails wait for billing's quiet period
    expected.calculate(installation)
    for check in CHECKS:
        repeat_until_passed(check, installation, expected)
    if stop.check:
        repeat_until_passed(stop.check, installation)


@pytest.mark.scenario
@pytest.mark.deadline(1_800)
@pytest.mark.needs("cc")
def test_for_fourteen_months_all_that_garant_shows_agrees_with_the_oracle(relay, tmp_path, clean_environment):
    expected, starts_at = Expected(), local_time(STARTS_AT)
    with running_installation(tmp_path, relay, clean_environment, starts_at, OUTAGES) as installation:
        for stop in STOPS:
            try:
                visit(stop, installation, expected)
            except Exception as failure:
                failure.add_note(f"At the stop {stop.at}. The logs are in {tmp_path / 'home' / 'logs'}")
                raise
    rights = {name for name, month in expected.months.items() if "may_terminate" in month}
    assert rights == {("moser", "2027-01"), ("moser", "2027-10")}
