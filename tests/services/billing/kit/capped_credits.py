"""Terms with caps, and the credits for late responses under them."""

from decimal import Decimal

from garant.events.codec import decode_emitted_event
from garant.terms import Cap, CreditTerms, LateCredit
from tests.services.billing.kit.missed_months import TIERS, TWO_HOURS, consume
from tests.services.sla.kit.other_terms import promise, run_november, uptime
from tests.services.sla.kit.story import instant
from tests.services.sla.kit.support_story import answered, hours, opened

TEXTS = {
    60: "Credit: late response to ticket T-1 (2 % of the monthly fee)",
    180: "Credit: uptime in November 2026 (99.722 % instead of 99.9 %: capped at CHF 240.00 for the month, "
    "less CHF 60.00 of earlier credits)",
}
"""By their amounts, the credits of a November with the late ticket T-1."""


def capped_terms(claim=None, after=None, **fields):
    return promise(
        uptime(credit=TIERS, **fields),
        support=hours(late_credit=LateCredit(Decimal(2), after=after)),
        credits=CreditTerms(claim=claim, caps=(Cap("period", Decimal(8)),)),
    )


def late(*tickets):
    """The events of tickets that are all due on 27 November at 16:00."""
    return [
        event
        for one in tickets
        for event in (opened("2026-11-27 15:00", ticket=one), answered("2026-11-27 16:30", one))
    ]


def by_amount(pairs):
    """Pairs of an amount and a text, in the form of `TEXTS`."""
    return {Decimal(amount): " ".join(text.split()) for amount, text in pairs}


def november(billing, terms, *tickets, account="A-1", subscription="S-1"):
    billing.clock.now = instant("2026-12-02 09:00")
    billing.start(
        subscription, account=account, term="month", price="3000.00", starts_on="2026-11-01", language="en"
    )
    story = run_november(terms, TWO_HOURS)
    story.record(*late(*tickets))
    texts = (one.decode().replace("A-1", account).replace("S-1", subscription) for one in story.emitted_bytes)
    consume(billing, [decode_emitted_event(one.encode()) for one in texts])
    return story
