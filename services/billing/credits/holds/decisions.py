"""Records the decision of staff to decline credits, or to take a decline back."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from sqlalchemy import Connection, Engine

from garant.errors import Conflict
from garant.events import CreditDecision
from garant.money import Amount, format_amount
from services.billing.credits.balances import DECLINE, CreditBalance, compute_balances
from services.billing.credits.email_queue import queue_credits
from services.billing.credits.events import publish_all_approved
from services.billing.credits.ledger import read_entries, reverse_write_offs
from services.billing.credits.search import credit_subscription, read_credit
from services.billing.credits.write_offs.declines import book_decline, end_increase_hold
from services.billing.credits.write_offs.entries import book_write_offs
from shared.database import Clock, lock_names, write_transaction


def decline_credits(engine: Engine, credits: Collection[str], author: str, clock: Clock) -> list[str]:
    """Writes off the given credits if they are on hold because the vendor never promised them. Returns the
    ids of the credits that it wrote off."""
    subscriptions = {credit_subscription(one) for one in credits}
    with write_transaction(engine) as connection:
        lock_names(connection, subscriptions)
        balances = compute_balances(read_entries(connection, *subscriptions))
        held = [one for one in balances if one.credit in credits and one.held]
        declined = [one for one in held if one.review == "unpromised"]
        book_write_offs(connection, [(one, one.open) for one in declined], clock(), declined_by=author)
    return [one.credit for one in declined]


def decide_declines(
    engine: Engine, credits: Mapping[str, Amount | None], author: str, reason: str, clock: Clock
) -> list[str]:
    """Declines the unpaid part of each credit, or withdraws the declines if `reason` is empty. Returns the
    ids of the changed credits. `credits` maps each id to its expected unpaid amount, or None for any amount.
    Raises NotFound for an unknown credit, and Conflict for missing revisions or an unexpected amount."""
    changed = []
    with write_transaction(engine) as connection:
        lock_names(connection, {credit_subscription(one) for one in credits})
        for credit, expected in credits.items():
            balance, _ = read_credit(connection, credit)
            unpaid = balance.open + balance.claimable
            if not (unpaid > 0 if reason else balance.decline_reason or balance.is_unpromised_write_off):
                continue
            if balance.incomplete:
                raise Conflict(f"revisions of {credit} are missing; try again later, or run `garant verify`")
            if expected not in (None, unpaid):
                raise Conflict(f"{format_amount(unpaid)} of {credit} is unpaid now; review and decline that")
            amount = Amount(balance.granted - balance.used - balance.settled if reason else 0)
            _decide(connection, balance, CreditDecision(DECLINE, amount, reason, author, clock()))
            changed.append(credit)
    return changed


def _decide(connection: Connection, balance: CreditBalance, decision: CreditDecision) -> None:
    book_decline(connection, balance, decision)
    end_increase_hold(connection, balance.credit)
    reverse_write_offs(connection, balance.subscription, decision.at)
    balance, _ = read_credit(connection, balance.credit)
    publish_all_approved(connection, [balance], lambda: decision.at, decision)
    queue_credits(connection, (), [balance], lambda: decision.at)
