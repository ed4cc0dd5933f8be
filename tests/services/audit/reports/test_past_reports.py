"""The report as of an earlier time: from the API, from the command and on the screen."""

import json
import os
import re
from html import unescape
from threading import Event

import click
import pytest
from click.testing import CliRunner

from cli.commands.report import report as command
from garant.choices import LANGUAGES
from garant.client import BILLING, STATUS
from garant.errors import OperatorError
from garant.time import MINUTE, format_instant
from services.audit.reports import past_reports
from services.billing.credits.api.goodwill import goodwill_routes
from tests.kit.databases import SetClock
from tests.kit.waiting import eventually
from tests.services.audit.kit.reported_story import Reported
from tests.services.audit.kit.reports import rows_of
from tests.services.billing.kit.basics import Billing, billing_database
from tests.services.console.kit.console import new_console, sign_in
from tests.services.sla.kit.story import close_month, corrected, november, started
from tests.services.status.kit.served_routes import serve_status

FIVE_HOURS = ("2026-11-10 10:00", "2026-11-10 15:00")
BEFORE, BEFORE_IN_ZURICH = "2026-12-05T08:00:00.000Z", "2026-12-05T09:00"


class Replays:
    """Counts the replays, which run in this process, and holds them back or lets them fail."""

    def __init__(self):
        self.count, self.may_end, self.problem = 0, Event(), ""
        self.may_end.set()

    def __call__(self, tasks, *_):
        self.count += 1
        self.may_end.wait()
        if self.problem:
            raise OperatorError(self.problem)
        return [(0, *tasks[0]()), (0, None)]


@pytest.fixture
def replays(monkeypatch):
    monkeypatch.setattr(past_reports, "run_tasks", replays := Replays())
    yield replays
    replays.may_end.set()


@pytest.fixture
def story():
    """A-1's November earns a credit, until a correction on 10 December takes the outage away."""
    story = november(FIVE_HOURS)
    story.record(*(started(f"S-c{number}", f"c{number:02d}", ()) for number in range(30)))
    close_month(story)
    story.at("2026-12-10 09:00").record(corrected(*FIVE_HOURS, "up"))
    story.pass_time("2027-01-15 12:00")
    with serve_status(Reported(story).routes()):
        yield story


@pytest.fixture
def console(tmp_path):
    browser = new_console(tmp_path, SetClock("2027-01-15T11:00:00.000Z"))
    sign_in(browser, "aude")
    return browser


def run(*arguments):
    return CliRunner().invoke(command, arguments)


def status_of(as_of):
    return STATUS.request("GET", "/report", query={"as_of": as_of}).status


def test_a_correction_changes_todays_report_but_not_that_of_the_time_before(story):
    today, then = (json.loads(run("--json", *more).stdout) for more in ((), ("--as-of", BEFORE)))
    assert [one["total"]["credits"][0]["credits"] for one in (today, then)] == ["0.00", "3.29"]
    assert (today["last_month"], today["is_past"]) == ("2026-12", False)
    assert (then["last_month"], then["is_past"], then["as_of"]) == ("2026-11", True, BEFORE)
    assert run("--as-of", BEFORE).stdout.startswith(f"As of {BEFORE}.")
    rows = rows_of(run("--as-of", BEFORE, "--csv-format", "decimal-comma").stdout_bytes, ";")
    assert (rows[-1]["credits_CHF"], rows[-1]["as_of"]) == ("3,29", BEFORE)


def test_the_report_as_of_now_is_the_live_one_and_is_replayed_again_once_it_has_settled(story, replays):
    live = STATUS.get("/report", to="2027-01")
    query = {"to": "2027-01", "as_of": format_instant(story.now)}
    assert STATUS.get("/report", **query) == live | {"is_past": True, "is_updating": True}
    story.record(started("S-2", "on-its-way"))
    story.at(story.now + MINUTE)
    settled = STATUS.get("/report", **query)
    assert (settled["customer_count"], settled["is_updating"]) == (live["customer_count"] + 1, False)


def test_before_the_first_entry_there_is_no_subscription_and_no_advice(story, replays, console):
    assert run("--as-of", "1970-01-01T00:00:00Z").stdout.endswith("in service from 1969-01 to 1969-12.\n")
    page = console.get("/reports?as_of=2020-01-01T00:00").text
    assert ("No subscriptions in this period" in page, "Go to customers" in page) == (True, False)


def test_a_time_that_is_in_the_future_or_unreadable_is_refused_without_a_replay(story, replays, console):
    assert "is in the future" in str(run("--as-of", format_instant(story.now + 1)).exception)
    for unreadable in ("soon", "1796457600", ""):
        with pytest.raises(OperatorError, match="as_of"):
            status_of(unreadable)
    for path in ("/reports", "/reports/csv"):
        assert "This is in the future." in console.get(f"{path}?as_of=2027-02-01T00:00").text
        assert console.get(f"{path}?as_of=soon").status_code == 422
    assert replays.count == 0


def test_links_forms_and_downloads_keep_the_time_and_need_one_replay(story, replays, console):
    page = console.get(f"/reports?as_of={BEFORE_IN_ZURICH}").text
    assert all(text in page for text in ("You are looking at the past", 'data-live=""', "CHF\u00a03.29"))
    content = page[page.index('<div class="report">') : page.index("</main>")]
    links = re.findall(r'href="((?:/reports)?\?[^"]*)"', content)
    assert len(links) > 25
    assert [link for link in links if "as_of=2026-12-05T09%3A00" not in link] == []
    assert content.count(f'value="{BEFORE_IN_ZURICH}"') == content.count("<form")
    following = console.get(unescape(re.search(r'href="([^"]+)">Next page', page)[1])).text
    assert "Customers 26–31 of 31" in following
    for language in LANGUAGES:
        address = f"/reports?as_of={BEFORE_IN_ZURICH}&account=A-1"
        assert 'id="past"' in console.get(address, headers={"Accept-Language": language}).text
    download = console.get(f"/reports/csv?as_of={BEFORE_IN_ZURICH}")
    assert "2026-11-as-of-2026-12-05T080000Z" in download.headers["content-disposition"]
    assert rows_of(download.content)[-1]["as_of"] == BEFORE
    assert replays.count == 1


def test_the_screen_and_the_command_wait_for_a_slow_replay(story, replays, console, monkeypatch):
    monkeypatch.setattr(past_reports, "_WAIT_S", 0.01)
    replays.may_end.clear()
    assert "data-waiting" in console.get(f"/reports?as_of={BEFORE_IN_ZURICH}").text
    assert console.get(f"/reports/csv?as_of={BEFORE_IN_ZURICH}").status_code == 503
    echo = click.echo

    def end_replay_once_announced(message, **options):
        echo(message, **options)
        replays.may_end.set()

    monkeypatch.setattr("click.echo", end_replay_once_announced)
    result = run("--as-of", BEFORE)
    assert ("Replaying" in result.stderr, "CHF 3.29" in result.stdout, replays.count) == (True, True, 1)


def test_other_times_do_not_push_out_a_replay_that_somebody_waits_for(story, replays, monkeypatch):
    monkeypatch.setattr(past_reports, "_WAIT_S", 0.01)
    replays.may_end.clear()
    times = [f"2026-12-0{day}T00:00:00Z" for day in (2, 3, 4)]
    assert [status_of(one) for one in times * 2] == [202] * 6
    replays.may_end.set()
    for one in times:
        eventually(lambda one=one: status_of(one) == 200)
    assert replays.count == 3


def test_a_failed_replay_ends_the_wait_and_is_tried_again_later(story, replays, console, monkeypatch):
    monkeypatch.setattr(past_reports, "_FAILURE_KEPT_S", 3_600)
    replays.problem = "Check its memory limit."
    assert replays.problem in str(run("--as-of", BEFORE).exception)
    page = console.get(f"/reports?as_of={BEFORE_IN_ZURICH}")
    assert (page.status_code, replays.problem in page.text, "data-waiting" in page.text) == (200, True, False)
    assert replays.count == 1
    replays.problem = ""
    monkeypatch.setattr(past_reports, "_FAILURE_KEPT_S", 0)
    assert status_of(BEFORE) == 200


def test_goodwill_counts_as_it_stood_then(story, replays, console, tmp_path):
    with billing_database("sqlite", tmp_path) as engine:
        clock = SetClock("2026-11-15T12:00:00.000Z")
        billing = Billing(engine, clock)
        billing.start()
        with serve_status(Reported(story).routes(), goodwill_routes(engine, billing.limits, clock)):
            os.environ["GARANT_BILLING_URL"] = os.environ["GARANT_STATUS_URL"]
            why = {"reason": "Sorry", "author": "anna"}
            given = BILLING.post(
                "/goodwill", why | {"goodwill": "G", "amount": "20", "subscriptions": ["S-1"]}
            )
            clock.now = story.now
            BILLING.post("/goodwill/withdrawals", why | {"credit": given["credits"][0]["credit"]})
            totals = [
                json.loads(run("--json", "--to", "2026-11", *more).stdout)["goodwill"]["total"]
                for more in (("--as-of", "2026-11-15T11:59:59Z"), ("--as-of", BEFORE), ())
            ]
            assert totals == [{}, {"CHF": "20.00"}, {"CHF": "0.00"}]
            assert "CHF\u00a020.00" in console.get(f"/reports?as_of={BEFORE_IN_ZURICH}").text
