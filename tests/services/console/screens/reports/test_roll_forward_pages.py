"""The roll-forward as a controller gets it: on the screen, from the command, and in a spreadsheet."""

from __future__ import annotations

import json
import re
from datetime import date
from html import unescape

from click.testing import CliRunner

from cli.commands.roll_forward import show_roll_forward
from garant.choices import LANGUAGES
from garant.client import STATUS
from garant.money import Amount, format_amount
from services.audit.figures.expected_api import expected_credit_routes
from services.billing.credits.offsets import offset_credits
from services.billing.invoices.settlements import settle_credit
from services.billing.restore.history import note_backdated, note_restore
from shared.database import write_transaction
from tests.services.audit.kit.reported_story import Reported
from tests.services.audit.kit.reports import NAME, rows_of
from tests.services.billing.kit.basics import credit
from tests.services.console.kit.roll_forward import it
from tests.services.sla.kit.story import Story, close_month, granted, instant, started, state
from tests.services.status.kit.served_routes import serve_status

__all__ = ["it"]

PAGE = "/reports/roll-forward"


def run(*arguments):
    return CliRunner().invoke(show_roll_forward, arguments)


def figures(*arguments):
    sums = json.loads(run("--json", *arguments).stdout)["currencies"]["CHF"]
    return {name: amount for name, amount in sums.items() if amount != "0.00"}


def test_an_expected_credit_becomes_one_that_was_booked_later_and_nothing_else_changes(it):
    fixed = {"granted": "1250.50", "paid_out": "-50.00", "closing": "1200.50", "open": "1200.50"}
    fixed["owed"] = fixed["closing_by_documents"] = "1200.50"
    assert figures() == fixed | {"expected": "3.29"}
    assert "expected" not in figures("--month", "2026-12")
    (concluded,) = granted(close_month(it.reported.story))
    it.billing.clock.now = it.reported.follow().story.now
    it.billing.book(concluded)
    assert figures("--from", "2026-11-01", "--to", "2026-11-30") == fixed | {"booked_later": "3.29"}
    assert re.search(r"closing balance +1200.50", run().stdout)
    assert ("booked later" in run().stdout, "_" in run().stdout) == (True, False)
    assert re.search(r"paid out +2026-11-01 +A-1 +S-1/uptime/2026-10", run("--rows", "paid_out").stdout)
    assert (run().stderr, "provisional" in run("--month", "2026-12").stderr) == ("", True)


def test_an_ongoing_outage_is_expected_to_earn_what_it_would_if_it_ended_now():
    story = Story()
    story.at("2026-11-01 00:00").record(started())
    story.observe("2026-11-01 00:00", "2026-11-10 10:00")
    story.record(state(story.now, "down"))
    story.observe("2026-11-10 10:00", "2026-11-12 10:00", ("2026-11-10 10:00", "2026-11-13 10:00"))
    with serve_status(expected_credit_routes(Reported(story).follow().replica, lambda: story.now)):
        expected = {one["credit"]: one["amount"] for one in STATUS.get("/expected-credits")}
    emitted = story.observe(story.now, "2026-12-01 00:00") + close_month(story)
    assert expected == {one.credit: format_amount(one.total) for one in granted(emitted)}
    assert {name.split("/")[1] for name in expected} >= {"outage"}


def test_each_figure_opens_its_rows_and_the_download_is_that_of_the_command(it):
    page = it.console.get(PAGE).text
    link = re.search(r'id="figure-paid_out".*?href="([^"]+)">[^<]*50.00', page, re.S)[1]
    rows = it.console.get(PAGE + unescape(link)).text.partition('id="results"')[2]
    assert ('href="/credits/S-1/uptime/2026-10"' in rows, "&lt;b&gt;" in rows, "1,250" in rows) == (
        True,
        True,
        False,
    )
    download = it.console.get(f"{PAGE}?figure=all&csv_format=decimal-comma").content
    assert download == run("--rows", "all", "--extended", "--csv-format", "decimal-comma").stdout_bytes
    assert [(row["figure"], row["name"], row["amount"]) for row in rows_of(download, ";")] == [
        (figure, f"'{NAME}", amount)
        for figure, amount in (
            ("granted", "1250,50"),
            ("paid_out", "-50,00"),
            ("closing", "1200,50"),
            ("open", "1200,50"),
            ("expected", "3,29"),
            ("owed", "1200,50"),
            ("closing_by_documents", "1200,50"),
        )
    ]
    for language in LANGUAGES:
        assert it.console.get(f"{PAGE}?figure=all", headers={"Accept-Language": language}).status_code == 200


def test_every_form_tells_of_a_restore_and_never_shows_an_unknown_figure_as_0(it):
    it.reported.replica.problem = "the journal is still being read"
    with write_transaction(it.billing.engine) as connection:
        note_restore(connection, instant("2026-10-31 23:00"), instant("2026-01-10 12:00"))
        note_restore(connection, instant("2026-12-01 00:30"), instant("2026-01-20 12:00"))
    assert figures()["expected"] is None
    assert re.search(r"restore on 2026-12-01 may.*\n.*expected is unknown: status answered 503", run().stderr)
    for arguments, column in (
        ((), "expected"),
        (("--rows", "all"), "amount"),
        (("--rows", "expected"), "amount"),
    ):
        line = rows_of(run("--csv", *arguments).stdout_bytes)[-1]
        assert (line[column], line["may_be_changed_by_restore_on"]) == ("unknown", "2026-12-01")
    (empty,) = rows_of(run("--csv", "--month", "2026-01").stdout_bytes)
    assert (empty["expected"], empty["may_be_changed_by_restore_on"]) == ("unknown", "2026-10-31 2026-12-01")
    page = it.console.get(PAGE).text
    assert (page.count("A restore from a backup"), ">Unknown<" in page) == (1, True)


def test_a_range_that_is_none_is_refused(it):
    for arguments in (("--from", "2026-11-02"), ("--from", "2026-11-02", "--to", "2026-11-01")):
        assert "give a first day and a last day" in str(run(*arguments).exception)
    assert "Choose either --month" in run("--month", "2026-11", "--to", "2026-11-30").stderr
    for query in ("from=2026-11-02&to=2026-11-01", "from=soon", "to=", "to=9999-12-31", "from=0001-01-01"):
        page = it.console.get(f"{PAGE}?{query}")
        assert (page.status_code, 'aria-invalid="true"' in page.text) == (422, True), query


def offset_an_excess(billing):
    """October's credit falls to 20.00 after 50.00 were paid, and a new credit covers the excess."""
    billing.book(credit("-1230.50", total="20.00", revision=2, period="2026-10"))
    billing.book(credit("30.00", period="2026-09"))
    with write_transaction(billing.engine) as connection:
        offset_credits(connection, "S-1", billing.clock())


def test_rows_without_a_document_say_what_they_are_but_quote_no_reason(it):
    offset_an_excess(it.billing)
    it.billing.book(credit("7.00", period="2026-08"))
    old = it.billing.engine, "S-1", "S-1/uptime/2026-08", Amount(7_00)
    settle_credit(*old, "paid-before/K/1", "ask Vera", it.billing.clock, is_paid_before=True)
    arguments = "--from", "2026-11-01", "--to", "2026-12-31", "--rows", "all"
    rows = rows_of(run(*arguments, "--csv").stdout_bytes)
    assert [(row["figure"], row["amount"], row["kind"]) for row in rows if row["kind"]] == [
        ("deducted", "-30.00", "offset"),
        ("deducted", "30.00", "offset"),
        ("paid_out", "-7.00", "paid_before"),
    ]
    assert re.search(r"-7.00 +CHF +paid before Garant", run(*arguments).stdout)
    page = it.console.get(f"{PAGE}?from=2026-11-01&to=2026-12-31&figure=all").text
    assert [page.count(text) for text in ("Offset between credits", "Paid before Garant", "Vera")] == [
        2,
        1,
        0,
    ]


def test_a_restore_is_named_only_for_ranges_that_end_after_the_restored_records(it):
    def restores(month):
        found = json.loads(run("--json", "--month", month).stdout)["restores"]
        return {restore["day"]: restore["intact_until"] for restore in found}

    with write_transaction(it.billing.engine) as connection:
        note_restore(connection, instant("2026-12-01 00:30"))
    it.billing.book(credit("5.00", period="2026-09"))
    with write_transaction(it.billing.engine) as connection:
        note_restore(connection, it.billing.clock())  # the same restore, after it has booked again
    assert [restores(f"2026-{month}") for month in (10, 11, 12)] == [{}, *[{"2026-12-01": "2026-11-01"}] * 2]
    assert "restore on 2026-12-01 may have changed what was booked since 2026-11-01" in run().stderr
    assert rows_of(run("--csv").stdout_bytes)[0]["rebuilt_since"] == "2026-11-01"
    assert re.search(r"on 1.Dec\w*.2026\. What was booked since 1.Nov", it.console.get(PAGE).text)
    with write_transaction(it.billing.engine) as connection:
        note_backdated(connection, instant("2026-10-31 12:00"))
    assert restores("2026-10") == {"2026-12-01": "2026-10-31"}
    with write_transaction(it.billing.engine) as connection:
        note_backdated(connection, 0)  # as after a restore into an empty database
    assert restores("2026-10") == {"2026-12-01": "2026-10-01"}


def test_the_reconciliation_has_its_rows_on_the_page_and_in_the_files(it):
    of_credit = it.billing.engine, "S-1", "S-1/uptime/2026-10"
    settle_credit(
        *of_credit,
        Amount(100_00),
        "A",
        "-",
        it.billing.clock,
        document="X-1",
        document_date=date(2026, 11, 30),
    )
    settle_credit(*of_credit, Amount(7_00), "B", "-", it.billing.clock, document="X-2")
    (totals,) = rows_of(run("--csv").stdout_bytes)
    assert [totals[name] for name in ("deducted", "booked_outside", "documents")] == [
        "0.00",
        *["-100.00"] * 2,
    ]
    assert list(totals)[:21:20] == ["currency", "rebuilt_since"]  # where release 0.5.0 had them
    (row,) = rows_of(run("--csv", "--rows", "booked_outside").stdout_bytes)
    assert (row["document"], row["day"], row["document_date"]) == ("X-1", "2026-12-01", "2026-11-30")
    assert re.search(r"X-1 <small>dated 30.Nov", it.console.get(f"{PAGE}?figure=documents").text)
    assert totals["closing_by_documents"] == "1100.50"
    link = re.search(r'href="([^"]+)">Deductions that may belong[^<]*: 1<', it.console.get(PAGE).text)[1]
    assert "X-2 <small>date unknown" in it.console.get(PAGE + unescape(link)).text
    assert ["without a date" in run("--month", f"2026-{n}").stderr for n in ("09", 11, 12)] == [
        False,
        True,
        True,
    ]


def test_a_program_of_release_0_5_meets_no_new_figure_among_all_rows(it):
    assert {row["figure"] for row in json.loads(run("--json", "--rows", "all").stdout)["rows"]} == {
        "granted",
        "paid_out",
        "closing",
        "open",
        "expected",
    }
