"""A statement has late credits, caps, resolution times, failed requests and the right to terminate."""

from msgspec.structs import replace

from garant.events import TicketClosed
from garant.terms import BUILT_IN, Severities, SeverityWords, Termination, Texts
from tests.kit.stored_terms import store_terms
from tests.services.billing.kit.capped_credits import capped_terms, late
from tests.services.billing.kit.restated_figures import TIERED
from tests.services.billing.kit.statement_services import statement_services
from tests.services.billing.kit.statements import close_november, read
from tests.services.sla.kit.held_batches import counted
from tests.services.sla.kit.other_terms import publish
from tests.services.sla.kit.story import instant, started
from tests.services.sla.kit.support_story import answered, opened, severity


def test_it_says_what_each_promise_came_to(billing, tmp_path_factory):
    terms = capped_terms(measure="requests", whole_period=True, termination=(Termination(1, 1),))
    support = replace(terms.support, resolution=terms.support.first_response)
    terms = replace(
        terms, support=replace(support, late_credit=replace(support.late_credit, every_minutes=10))
    )
    store_terms(billing.engine, terms, "t")
    with statement_services(billing, tmp_path_factory.mktemp("support")) as services:
        services.story.record(publish(terms))
        services.subscribe(started(price="3000.00", term="month", starts_on="2026-11-16"))
        services.story.observe("2026-11-01 00:00", "2026-12-01 00:00")
        services.story.record(
            counted("2026-11-20 10:00", 600, 100, 20),
            *late("T-1", "T-2"),
            TicketClosed("A-1", "T-1", instant("2026-11-27 16:45")),
        )
        services.pass_time("2026-12-01 07:00")
        text = read(services.http)
    for part in (
        "failed requests account for 2 h of the downtime",
        "did not run (15 days) counts as uptime",
        "You may terminate S-1. Uptime was below the promised level in November 2026",
        "Credit: late response to ticket T-1",
        "3 × 2% of CHF 1,500.00, the fee for the month",
        "capped at CHF 120.00 for the month",
        "Credit: uptime in November 2026",
        "No credit: the SLA’s cap is reached",
        "27 Nov 2026, 16:45",
        "Resolved on time: 0 of 2.",
    ):
        assert part in text


def test_it_has_no_credit_for_a_punctual_ticket_that_was_entered_afterwards(billing, tmp_path_factory):
    store_terms(billing.engine, capped_terms(), "t")
    with statement_services(billing, tmp_path_factory.mktemp("support")) as services:
        services.story.record(publish(capped_terms()))
        services.subscribe(started())
        close_november(services)
        services.story.record(opened("2026-11-27 15:00"))
        services.story.at("2026-12-01 07:01").record(answered("2026-11-27 15:30"))
        services.pass_time("2026-12-01 08:00")
        assert billing.open_amounts() == {"S-1/response/T-1": "0.00"}
        assert "No credits for this month" in read(services.http)


def test_it_has_the_uptime_that_chose_the_tier(billing, tmp_path_factory):
    store_terms(billing.engine, TIERED, "t")
    with statement_services(billing, tmp_path_factory.mktemp("support")) as services:
        services.story.record(publish(TIERED))
        services.subscribe(started())
        outages = ("2026-11-10 08:00", "2026-11-11 14:00"), ("2026-11-20 08:00", "2026-11-20 13:00")
        close_november(services, *outages)
        text = read(services.http)
    assert "95.138% instead of 99.9%; long outages are credited separately, so 99.305% counts" in text


def test_it_has_a_tickets_first_deadline_and_its_changes_of_severity(billing, tmp_path_factory):
    store_terms(billing.engine, replace(BUILT_IN, severities=Severities(SeverityWords(Texts("P1 {x}")))), "t")
    with statement_services(billing, tmp_path_factory.mktemp("support")) as services:
        services.subscribe(started())
        services.story.at("2026-11-02 10:00").record(opened("2026-11-02 10:00"))
        services.story.at("2026-11-02 11:04").record(
            severity("moderate", "2026-11-02 11:00"),
            answered("2026-11-02 11:03"),
            severity("down", "2026-11-02 11:04"),
        )
        services.pass_time("2026-12-01 07:00")
        text = read(services.http)
    assert "first due 2 Nov 2026, 11:00" in text
    assert "2 Nov 2026, 11:00: severity changed from P1 {x} to “moderate”. Response due 3 Nov 2026" in text
    assert "2 Nov 2026, 11:04: severity changed from “moderate” to P1 {x}." in text
    assert "“down”" not in text
