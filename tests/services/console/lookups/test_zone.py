"""Where the console and commands get their time zone from."""

import pytest
from fastapi import FastAPI

from cli.outages.options import read_period
from cli.terminal.typed_values import INSTANT
from garant.errors import OperatorError
from garant.time import MINUTE, parse_instant
from services.console.lookups.zone import ConsoleZone
from services.console.settings import ConsoleSettings
from shared.terms.zone import ask_zone
from tests.cli.kit.commands import serve_api
from tests.kit.databases import SetClock

BUILT_IN = {"effective_on": None, "terms": {"zone": "Europe/Zurich"}}


def version(zone, verdict="accepted"):
    return {"effective_on": "2026-01-01", "terms": {"zone": zone}, "verdict": verdict}


def answering(path, answer):
    api = FastAPI()
    api.get(path)(lambda: answer)
    return api


@pytest.fixture(autouse=True)
def _no_tokens(clean_environment, tmp_path):
    clean_environment.setenv("GARANT_HOME", str(tmp_path))


@pytest.fixture
def versions():
    """What the status service lists."""
    listed = [BUILT_IN]
    with serve_api(answering("/terms", listed), "status"):
        yield listed


def test_the_console_takes_the_zone_of_the_first_accepted_terms_unless_one_is_set(versions):
    clock = SetClock("2026-12-01T12:00:00.000Z")
    zone, fixed = (
        ConsoleZone(ConsoleSettings(), clock),
        ConsoleZone(ConsoleSettings(zone="Europe/Zurich"), clock),
    )
    versions.insert(0, version("Asia/Tokyo", "not judged yet"))
    assert zone.read() == "Europe/Zurich"
    versions[0] = version("Asia/Tokyo")
    zone.doubt()
    assert (zone.read(), fixed.read()) == ("Asia/Tokyo", "Europe/Zurich")
    versions.clear()
    clock.now += 60 * MINUTE
    assert zone.read() == "Asia/Tokyo"


def test_support_knows_the_zone_while_the_status_service_is_away():
    assert ask_zone() is None
    with serve_api(answering("/setup", {"terms_zone": "Asia/Tokyo"}), "support"):
        assert ask_zone() == "Asia/Tokyo"


def test_commands_read_dates_and_times_in_the_zone_of_the_terms(versions):
    versions.insert(0, version("Asia/Kathmandu"))
    assert read_period("2020-02-01", "2020-02-29", "")[0] == parse_instant("2020-01-31T18:15:00.000Z")
    with pytest.raises(OperatorError, match=r"2027-02-01T14:30:00\+05:45"):  # this machine is elsewhere
        INSTANT.convert("2027-02-01 14:30", None, None)
