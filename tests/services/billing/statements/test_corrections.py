"""Staff are told when a sent statement no longer holds, and customers get each correction once."""

import re
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace
from sqlalchemy import delete

from garant.client.billing.statements import Statement
from garant.client.support.contacts import Contact
from services.audit.figures.reported_spans import ReportedSpan
from services.billing.customers.email_switches import skip_after_restore
from services.billing.statements.emails.changes import find_changes, summarize
from services.billing.tables import counters, sent_statements
from services.support.mail.sending.due_emails import record_result, select_due_emails
from services.support.mail.sending.smtp_client import Accepted, Refused
from services.support.notifications import customer_emails
from shared.database import write_transaction
from tests.cli.kit.commands import TOKEN, garant, garant_json, serve_api
from tests.services.audit.kit.exclusions import CAUSE, excluded, withdrawn
from tests.services.billing.kit.basics import ON_BOTH, RULES, credit
from tests.services.billing.kit.corrected_statements import PATH, Desk, desk
from tests.services.billing.kit.customer_emails import NOVEMBER, attached, words
from tests.services.billing.kit.statement_services import closed_port, statement_services
from tests.services.console.kit.console import form_token, new_console, sign_in
from tests.services.sla.kit.story import instant
from tests.services.sla.kit.support_story import answered, opened
from tests.services.support.kit import basics as support_helper

__all__ = ["desk"]


@ON_BOTH
async def test_each_correction_is_sent_once_when_staff_ask_for_it(desk, monkeypatch):
    await desk.send_november()
    for language in ("de", "fr", "it"):
        desk.add(Contact(language, "A-1", (f"{language}@customer.example",), "", language))
    desk.correct("down")
    assert (await desk.outdated())["2026-11"]["uptime"] == ("met", "missed")
    assert desk.is_told()

    assert [desk.decide("send"), desk.decide("send")] == [1, 0]
    with monkeypatch.context() as patch:  # the outbox is full after the first language
        patch.setattr(customer_emails, "MOST_WAITING", 2)
        first = await desk.send()
    others = await desk.send()

    assert (len(first), len(others)) == (1, 3)
    emails = first | others
    assert "replaces the one of 1 December 2026" in words(emails["C-1"])
    assert "Missed" in attached(emails["C-1"])
    for language, word in (("de", "korrigierter"), ("fr", "corrigé"), ("it", "rettificato")):
        assert word in emails[language]["Subject"]
    assert not desk.is_told()
    assert desk.decide("send", account="A-1", month="2026-11") == 0

    desk.switch(statements=False)
    desk.services.pass_time("2027-06-10 00:00")
    desk.correct("up")
    assert (await desk.outdated())["2026-11"]["uptime"] == ("missed", "met")
    desk.decide("send")
    assert len(await desk.send()) == 4


async def test_a_change_waits_for_the_quiet_period_and_clears_itself_when_undone(desk):
    rules = replace(RULES, quiet_minutes=15)
    await desk.send_november()
    desk.correct("down")
    assert not await desk.outdated(10, rules)
    assert await desk.outdated(10, rules)
    desk.correct("up")
    assert not await desk.outdated()


async def test_an_exclusion_and_its_withdrawal_outdate_a_sent_statement(desk):
    story = desk.services.story
    desk.correct("down")
    await desk.send_november()
    for event, verdicts in (
        (excluded("2026-11-25 00:00", "2026-11-26 00:00"), ("missed", "met")),
        (withdrawn(story.now), ("met", "missed")),
    ):
        story.record(event)
        desk.services.catch_up()
        assert (await desk.outdated())["2026-11"]["uptime"] == verdicts
        desk.decide("send")
        assert CAUSE in attached((await desk.send())["C-1"])


async def test_what_changes_again_needs_a_new_decision(desk):
    await desk.send_november()
    desk.correct("down")
    await desk.outdated()
    assert desk.decide("dismiss", outdated_by="2026-12-01T00:00:00Z") == 0
    assert desk.decide("dismiss", account="B-1") == 0
    assert desk.decide("dismiss") == 1
    assert not await desk.outdated()
    assert desk.decide("send") == 0
    assert desk.decide("send", account="A-1", month="2026-11") == 1

    desk.billing.book(credit("5.00", cause="outage", period="2026-11-05T08:00:00.000Z"))

    assert await desk.outdated()
    assert desk.is_told()


@ON_BOTH
async def test_correcting_an_earlier_month_takes_a_later_right_away(desk):
    desk.services.at("2026-11-26 00:00")
    desk.correct("down")
    await desk.send_november()
    desk.services.story.observe(
        "2026-12-01 00:00", "2027-01-01 00:00", ("2026-12-05 00:00", "2026-12-05 09:00")
    )
    desk.services.pass_time("2027-01-01 07:00")
    assert "You may terminate" in attached((await desk.send())["C-1"])

    desk.correct("up")

    assert (await desk.outdated())["2026-12"]["termination"] == ("granted", None)
    following = desk.http.get(PATH, params={"limit": 1}).links["next"]["url"]
    assert [row["month"] for row in desk.http.get(PATH + following).json()] == ["2026-12"]


async def test_a_release_is_a_change_and_an_invoice_is_not_even_compared(desk, billing, monkeypatch):
    desk.close_november()
    billing.book(credit("12000.00", period="2026-11"))
    assert await desk.send()
    billing.release(NOVEMBER)
    assert await desk.outdated() == {"2026-11": {"uptime-credit": ("12000.00", "12000.00")}}
    desk.decide("send")
    assert await desk.send()

    with monkeypatch.context() as patch:
        patch.setattr(desk.services.sources, "fetch_figures", fetch := AsyncMock())
        billing.issue("2026-11-01")
        assert not await desk.outdated(10_000)
        fetch.assert_not_called()
    desk.correct("down", until="00:01")
    assert not await desk.outdated()


async def test_a_response_that_is_entered_late_changes_a_verdict_without_any_credit(desk):
    desk.services.story.record(opened("2026-11-02 10:00"))
    await desk.send_november()
    desk.services.story.record(answered("2026-11-02 10:05"))
    desk.services.catch_up()
    assert await desk.outdated(24 * 60) == {"2026-11": {"response": ("missed", None)}}


def test_the_credit_of_a_year_corrects_only_the_statement_that_judges_the_year(desk, billing):
    desk.close_november()
    billing.book(credit("10.00", period="2026"))
    statement = Statement.model_validate(desk.services.http.get("/accounts/A-1/statements/2026-11").json())
    (month,) = statement.subscriptions
    cases = (None, 0, []), (None, 60_000, ["downtime"]), (False, 60_000, ["uptime", "uptime-credit"])
    for met, down_ms, kinds in cases:
        uptime = month.uptime.model_copy(update={"down_ms": down_ms})
        year = uptime.model_copy(update={"period": "2026", "met": met})
        statement.subscriptions = [month.model_copy(update={"uptime": uptime, "year": year})]
        assert [change.kind for change in find_changes("[]", summarize(statement))] == kinds


def test_a_deadline_that_runs_out_after_the_statement_corrects_nothing():
    summary = '[[["response", "S-1", "T-1", ""], ["{}", false]]]'.format
    assert not find_changes(summary("waiting"), summary("missed"))
    assert find_changes(summary("missed"), summary("waiting"))


async def test_a_correction_that_nobody_would_get_returns_to_staff(desk):
    await desk.send_november()
    desk.add(Contact("C-1", "A-1", ("anna@customer.example",), "Anna", "en", notifications=False))
    desk.correct("down")
    await desk.outdated()
    desk.decide("send")
    assert not await desk.send()
    assert desk.http.get(PATH).json()[0]["problem"] == "no-recipient"
    assert desk.is_told()


@pytest.mark.parametrize("cause", ["upgrade", "restore"])
async def test_statements_that_only_support_knows_of_are_watched_too(desk, billing, cause):
    await desk.send_november()
    desk.in_billing(lambda connection: connection.execute(delete(sent_statements)))
    if cause == "restore":
        desk.in_billing(skip_after_restore, billing.clock())
    else:
        desk.in_billing(
            lambda connection: connection.execute(delete(counters).filter_by(name="statements.checked"))
        )
    assert not await desk.outdated()
    desk.correct("down")
    assert await desk.outdated()


async def test_staff_decide_in_the_console_or_by_command(clean_environment, desk, billing, tmp_path):
    await desk.send_november()
    desk.correct("down")
    await desk.outdated()
    with serve_api(desk.api, "billing"), closed_port() as nowhere, pytest.MonkeyPatch.context() as patch:
        for service in ("SLA", "SUPPORT", "STATUS"):
            patch.setenv(f"GARANT_{service}_URL", nowhere)
        patch.setenv("GARANT_SUPPORT_TOKEN", TOKEN)
        assert "S-1 uptime 2026-11: met -> missed" in garant("customer corrections --account A-1")
        for person, status in (("anna", 403), ("bruno", 303)):
            browser = new_console(tmp_path, billing.clock)
            sign_in(browser, person)
            page = browser.get("/statements").text
            assert "/customers/A-1/statements/2026-11.pdf" in page
            assert "Email: <span>Unknown</span>" in page.replace("\n", "")  # support does not answer
            assert "S-1" not in page  # the customer's only subscription needs no name
            form = dict(re.findall(r'name="(account|month|outdated_by)" value="([^"]+)"', page))
            answer = browser.post("/statements/dismiss", data=form | {"form": form_token(page)})
            assert answer.status_code == status
        assert garant_json("customer corrections") == []
        assert "queued" in garant("customer corrections send --account A-1 --month 2026-11 --by carla")

    assert await desk.send()
    assert {
        (row["action"], row["author"], row["subject"])
        for row in desk.http.get("/activity?account=A-1").json()
    } == {
        ("statement.dismissed", "bruno", "A-1/2026-11"),
        ("statement.corrected", "carla", "A-1/2026-11"),
    }


async def test_the_end_of_a_review_is_noticed_although_no_credit_is_held(billing, tmp_path_factory):
    outage = "2026-11-20 08:00", "2026-11-20 13:00"
    reported = [ReportedSpan("app", *map(instant, outage), ["kuma"])]
    with statement_services(billing, tmp_path_factory.mktemp("support"), reported) as services:
        desk = Desk(services)
        services.story.observe("2026-11-01 00:00", "2026-12-01 00:00", outage)
        services.pass_time("2026-12-01 07:00")
        assert "Under review" in attached((await desk.send())["C-1"])
        reported.clear()
        assert await desk.outdated(60) == {"2026-11": {"uptime": ("missed", "missed")}}


async def test_the_console_shows_the_delivery_of_the_latest_edition(
    clean_environment, desk, billing, tmp_path
):
    def relay(answer):
        with write_transaction(desk.services.support) as connection:
            for email in select_due_emails(connection, billing.clock(), 10, ()):
                record_result(connection, email, answer, billing.clock())

    def shown():
        browser = new_console(tmp_path, billing.clock)
        sign_in(browser, "bruno")
        return re.search(r"Email:\s*<span[^>]*>([\w ()]+)", browser.get("/statements").text)[1].strip()

    await desk.send_november()
    desk.correct("down")
    await desk.outdated()
    with serve_api(desk.api, "billing"), closed_port() as nowhere, pytest.MonkeyPatch.context() as patch:
        for service in ("SLA", "STATUS"):
            patch.setenv(f"GARANT_{service}_URL", nowhere)
        patch.setenv("GARANT_SUPPORT_URL", desk.services.urls["support_url"])
        patch.setenv("GARANT_SUPPORT_TOKEN", support_helper.TOKEN)
        assert shown() == "Waiting"
        relay(Accepted("queued"))
        assert shown() == "Sent"
        desk.decide("send")
        assert await desk.send()
        relay(Refused(550, "no such user"))
        desk.correct("up")
        assert await desk.outdated()
        assert shown() == "Failed (refused)"
