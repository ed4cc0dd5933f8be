"""Lines, VAT and total of invoices agree, whatever is open and whenever the rate changes."""

from __future__ import annotations

from datetime import date, timedelta
from random import Random

from msgspec.structs import replace

from garant.client.billing.seller import SWISS_RATES, RateFrom
from garant.money import Amount
from services.billing.credits.balances import CreditBalance
from services.billing.customers.vat import NO_SWISS_VAT, VatRate, sum_vat, total_with_vat
from services.billing.invoices.draft import InvoiceDraft, PriceChange, draft_invoice
from shared.calendar import add_months
from tests.kit.effort import tries

SWISS_VAT = tuple(VatRate(one.since, one.percent) for one in map(RateFrom.model_validate, SWISS_RATES))

INVOICES = 10_000


def balance(open_amount: int, period: str, cause: str = "uptime") -> CreditBalance:
    amount = Amount(open_amount)
    credit = f"S-1/{cause}/{period}"
    return CreditBalance("A-1", "S-1", credit, cause, period, "CHF", amount, (1,), amount)


def random_draft(random: Random) -> tuple[InvoiceDraft, int]:
    """An invoice around New Year 2024, when the rate changed, and what it comes to without any credit."""
    start = date(2023, random.randint(1, 12), random.randint(1, 28))
    term = (start, add_months(start, random.choice((1, 12))))
    credits = [
        balance(
            random.choice((-1, 1, 1, 1)) * random.randint(1, 60_000),
            f"{2022 + number // 12}-{number % 12 + 1:02}",
        )
        for number in random.sample(range(36), random.randint(0, 5))
    ]
    earlier = add_months(start, -12)
    change = PriceChange(
        earlier, Amount(random.randint(-50_000, 20_000)), earlier + timedelta(days=200), start
    )
    fee = Amount(random.choice((0, random.randint(1, 500_000))))
    rates = random.choice((SWISS_VAT, SWISS_VAT, NO_SWISS_VAT, ()))
    changes = [change] if change.amount and random.random() < 0.5 else []

    def draft(open_credits: list[CreditBalance]) -> InvoiceDraft:
        return draft_invoice(
            "S-1",
            term,
            fee,
            "CHF",
            open_credits,
            changes,
            round_to_5_cents=rounds,
            vat_rates=rates,
        )

    rounds = random.random() < 0.5
    return draft(credits), draft([]).total


def test_lines_vat_and_total_agree_on_random_invoices() -> None:
    random = Random(17)
    for _ in range(tries(INVOICES)):
        invoice, without_credits = random_draft(random)
        net, vat = sum(line.amount for line in invoice.lines), sum(one.vat for one in invoice.vat)
        assert invoice.total == net + vat
        assert 0 <= invoice.total <= without_credits + 2, "nobody pays more than fee, price change and VAT"
        for one in invoice.vat:
            of_rate = sum(line.amount for line in invoice.lines if line.vat_percent == one.percent)
            assert one.net == of_rate
            assert abs(1_000 * one.vat - round(float(one.percent) * 10) * one.net) <= 500
        assert invoice.carried_over >= 0


def test_the_date_of_a_supply_decides_its_rate() -> None:
    """A year from July 2023 on has 184 days at 7.7 % and 182 at 8.1 %."""
    credits = [
        balance(1_000, "2023-12"),
        balance(1_000, "2024-01"),
        balance(1_000, "2023-12-31T23:30:00.000Z", "outage"),  # already 2024 in Zurich
    ]
    term = (date(2023, 7, 1), date(2024, 7, 1))
    invoice = draft_invoice(
        "S-1",
        term,
        Amount(366_00),
        "CHF",
        credits,
        [],
        round_to_5_cents=False,
        vat_rates=SWISS_VAT,
        zone="Europe/Zurich",
    )
    assert [(line.amount, line.vat_percent) for line in invoice.lines] == [
        (184_00, "7.7"),
        (182_00, "8.1"),
        (-1_000, "7.7"),
        (-1_000, "8.1"),
        (-1_000, "8.1"),
    ]
    assert [(one.percent, one.net, one.vat) for one in invoice.vat] == [
        ("8.1", 162_00, 13_12),
        ("7.7", 174_00, 13_40),
    ]


def test_credits_use_up_fee_and_vat_and_no_more() -> None:
    """A credit of 2023 gives back less VAT than the fee of 2024 costs, so a little more of it is deducted."""
    term = (date(2024, 1, 1), date(2024, 2, 1))
    credits = [balance(500_00, "2023-12")]
    invoice = draft_invoice(
        "S-1", term, Amount(100_00), "CHF", credits, [], round_to_5_cents=False, vat_rates=SWISS_VAT
    )
    deducted = invoice.lines[1]
    assert (invoice.total, deducted.amount) == (0, -100_37)
    assert invoice.carried_over == 500_00 - 100_37
    one_more = replace(deducted, amount=Amount(deducted.amount - 1))
    assert total_with_vat([invoice.lines[0], one_more]) < 0
    assert sum_vat(invoice.lines) == invoice.vat
