"""Records and lists the claims with which customers ask for their credits."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from typing import Any

from msgspec import Struct
from sqlalchemy import Connection, Engine, Row, insert, select

from garant.client.author import CONTACT_PREFIX
from garant.client.billing.portal import EarlyClaim
from garant.errors import Conflict, InvalidRequest, NotFound
from garant.time import format_instant
from services.billing.credits.balances import CreditBalance, compute_balances
from services.billing.credits.claims.coverage import apply_claims, hold_claim, publish_claimed
from services.billing.credits.ledger import read_entries
from services.billing.subscriptions.store import check_subscription
from services.billing.tables import claims, subscriptions
from shared.calendar import local_date
from shared.database import Clock, lock_name, write_transaction
from shared.terms.credit_periods import credit_day, period_dates, split_credit_id


class Claim(Struct, frozen=True):
    """A customer's request for `credit`.

    `asked_on` is the local date on which the customer asked, and None means today. `author` is the person who
    records the claim. With a `reason`, the claim is accepted even after the deadline.
    """

    credit: str
    author: str
    asked_on: date | None = None
    reference: str | None = None
    reason: str | None = None


def record_claim(
    engine: Engine, subscription: str, claim: Claim, key: str, zone: str, clock: Clock, review: bool = False
) -> bool:
    """Records a customer's claim, so that invoices may deduct the credit and all its later revisions, unless
    the credit is on hold. A claim for a period that has no credit yet is stored, and applies once the credit
    is granted. With `review`, the credit is held until staff approve the claim.

    `key` is an idempotency key: the function returns False if the same claim was already recorded with it.
    Raises NotFound for an unknown credit, and Conflict if the key was used for a different claim. Raises
    InvalidRequest if the claim is late, or if the credit needs no claim or is claimed already.
    """
    with write_transaction(engine) as connection:
        lock_name(connection, subscription)
        check_subscription(connection, subscription)
        recorded, now = list_claims(connection, subscription), clock()
        if earlier := next((one for one in recorded if one.claim_key == key), None):
            if earlier.credit != claim.credit or claim.asked_on not in (None, earlier.asked_on):
                raise Conflict(f"claim {key!r} was already used for a different request; choose a new ID")
            return False
        today = local_date(now, zone)
        asked_on, period = claim.asked_on or today, claim.credit.rpartition("/")[2]
        balance = next((one for one in _read(connection, subscription) if one.credit == claim.credit), None)
        if balance and not balance.granted and claim.author.startswith(CONTACT_PREFIX):
            balance = None  # a withdrawn credit may be granted again, with a later deadline
        if balance is None and (
            claim.credit != f"{subscription}/uptime/{period}" or not period_dates(period)
        ):
            raise NotFound(
                f"no credit {claim.credit} of {subscription}; see `garant credit claimable`. Only a month, "
                f"quarter or year can be claimed before its credit is granted, as in "
                f"{subscription}/uptime/{today:%Y-%m}"
            )
        period = period if balance is None else balance.period
        if not (credit_day(period, zone) or date.min) <= asked_on <= today:
            raise InvalidRequest(
                f"the customer cannot have asked on {asked_on}; give a date from the first day of {period} "
                "until today"
            )
        if balance is not None:
            _check_claim(balance, asked_on, claim.reason, recorded, zone)
        connection.execute(
            insert(claims).values(
                subscription=subscription,
                credit=claim.credit,
                asked_on=asked_on,
                reference=claim.reference,
                reason=claim.reason,
                accepted=balance is not None,
                claim_key=key,
                author=claim.author,
                recorded_at=now,
            )
        )
        balances = _read(connection, subscription)
        claimed = [one for one in balances if balance and one.credit == claim.credit]
        if review:
            claimed = [hold_claim(connection, one, claim.author, asked_on, now) for one in claimed]
        publish_claimed(connection, claimed + apply_claims(connection, balances, now, review), now)
        return True


def _read(connection: Connection, subscription: str) -> list[CreditBalance]:
    return compute_balances(read_entries(connection, subscription))


def _check_claim(
    balance: CreditBalance, asked_on: date, reason: str | None, recorded: Sequence[Row[Any]], zone: str
) -> None:
    if first := next((one for one in recorded if one.credit == balance.credit and one.accepted), None):
        raise InvalidRequest(
            f"{balance.credit} is claimed already: {first.author} recorded that at "
            f"{format_instant(first.recorded_at)}"
        )
    if not balance.needs_claim:
        raise InvalidRequest(f"{balance.credit} needs no claim: the customer gets it without asking")
    if reason is None and balance.is_late(asked_on):
        granted_on = local_date(balance.booked_at, zone)
        excuse = f", and was granted only on {granted_on}" if balance.is_late(granted_on) else ""
        raise InvalidRequest(
            f"{balance.credit} had to be claimed by {balance.claim_until}{excuse}. Give the date on which "
            "the customer asked, if that was in time, or a reason to accept the late claim"
        )


def list_claims(connection: Connection, subscription: str) -> Sequence[Row[Any]]:
    """The claims of a subscription, in the order in which they were recorded."""
    c = claims.c
    return connection.execute(select(claims).where(c.subscription == subscription).order_by(c.sequence)).all()


def list_early_claims(connection: Connection, account: str) -> list[EarlyClaim]:
    """Returns the claims that the account made before their credits were granted, oldest first."""
    c, own = claims.c, select(subscriptions.c.subscription).filter_by(account=account)
    early = select(*c["subscription", "credit", "asked_on"]).where(c.subscription.in_(own), ~c.accepted)
    rows = connection.execute(early.order_by(c.asked_on, c.sequence))
    return [EarlyClaim(**one._mapping, period=split_credit_id(one.credit)[2]) for one in rows]
