"""Lists a customer's credits that were held because the measured downtime was in doubt. The status service
uses the list to mark uptime figures as under review."""

from __future__ import annotations

from datetime import date

from sqlalchemy import Connection, select

from garant.client.billing.credits import CreditReviews
from garant.events.codec import decode_credit
from services.billing.credits.holds.reasons import find_review_reasons
from services.billing.credits.sums import UNCLAIMED_CREDITS, UNDER_REVIEW, is_expired, sum_open
from services.billing.tables import ledger_entries, releases, subscriptions, unconfirmed_credits

_MAX_REVIEWS = 200
"""The size limit of `CreditReviews.held` and `.released`. Both go into one URL for the status service."""


def read_credit_reviews(connection: Connection, account: str, today: date) -> CreditReviews:
    """Returns the account's latest credits that are held because of unconfirmed outages or unmeasured time,
    and the credits that staff have released despite unconfirmed outages. Other holds, such as a daily limit,
    are left out, because they cast no doubt on the measured uptime."""
    entry, mark = ledger_entries.c, unconfirmed_credits.c
    own = select(subscriptions.c.subscription).filter_by(account=account)
    of_account = UNDER_REVIEW.add_columns(entry.record).where(entry.subscription.in_(own))
    reviews = connection.execute(of_account.order_by(entry.sequence)).all()
    reasons = {review.credit: review.reason for review in reviews}
    if imported := [decode_credit(one.record.encode()) for one in reviews if one.reason == "imported"]:
        behind = find_review_reasons(connection, imported, are_owed=True)
        reasons.update(zip((one.credit for one in imported), behind, strict=True))
    held = [credit for credit, reason in reasons.items() if reason in ("unconfirmed", "unmeasured")]
    if held:  # nobody can release a declined, settled or expired credit, so its review would never end
        unclaimed = UNCLAIMED_CREDITS.c.credit
        expired = set(connection.scalars(select(unclaimed).where(unclaimed.in_(held), is_expired(today))))
        # A decline is stored as a settlement too.
        ended = entry.kind == "settlement", sum_open(entry.subscription, entry.credit) == 0
        closed = expired.union(connection.scalars(select(entry.credit).where(entry.credit.in_(held), *ended)))
        held = [credit for credit in held if credit not in closed]
    query = (
        select(entry.credit)
        .join_from(releases, ledger_entries, releases.c.through_entry == entry.sequence)
        .join(unconfirmed_credits, (mark.credit == entry.credit) & (mark.revision == entry.revision))
        .where(releases.c.subscription.in_(own))
        .order_by(entry.sequence)
    )
    released = [credit for credit in connection.scalars(query) if credit not in held]
    return CreditReviews(held=held[-_MAX_REVIEWS:], released=released[-_MAX_REVIEWS:])
