"""Decides whether a person must review a credit before it is paid, and why (ADR 0012).

The reason depends only on the credit's last revision and on the data that billing has now. The final result
is therefore the same in whatever order billing reads its topics.
"""

from __future__ import annotations

from collections.abc import Sequence

from sqlalchemy import Connection, func, select

from garant.events import Credit
from services.billing.credits.balances import ReviewReason
from services.billing.credits.holds.imported import rest_on_imports
from services.billing.credits.holds.mismatched import rest_on_mismatches
from services.billing.credits.holds.unmeasured import rest_on_gaps
from services.billing.credits.holds.unpromised import rest_on_built_in_terms
from services.billing.subscriptions.accepted_terms import accepted_terms
from services.billing.tables import ledger_entries, releases, unconfirmed_credits


def find_review_reasons(
    connection: Connection, credits: Sequence[Credit], *, are_owed: bool = False
) -> list[ReviewReason | None]:
    """Returns why each revision needs a review, or None for a revision that needs no review. Once staff have
    released a credit, a later revision needs no review unless its total exceeds the released total.
    With `are_owed`, returns the reason that would remain after the release of an imported credit."""
    terms = accepted_terms(connection)
    query = select(unconfirmed_credits).where(
        unconfirmed_credits.c.credit.in_({one.credit for one in credits})
    )
    marked = set(map(tuple, connection.execute(query)))
    found: dict[ReviewReason, list[bool]] = {
        # First, because nothing else matters for a credit that was paid already. Its release ends only this
        # hold, and the next reason then applies.
        "imported": [False] * len(credits) if are_owed else rest_on_imports(connection, credits),
        "unpromised": rest_on_built_in_terms(connection, credits, terms),
        "mismatched": [bool(one) for one in rest_on_mismatches(connection, credits, terms)],
        "unconfirmed": [(one.credit, one.revision) in marked for one in credits],
        "unmeasured": rest_on_gaps(connection, credits, terms),
    }
    reasons = [next((why for why in found if found[why][n]), None) for n in range(len(credits))]
    released = read_released_totals(connection, {one.subscription for one in credits}) if any(reasons) else {}
    return [
        reason if credit.total > released.get(credit.credit, 0) else None
        for credit, reason in zip(credits, reasons, strict=True)
    ]


def read_released_totals(connection: Connection, subscriptions: set[str]) -> dict[str, int]:
    c, entry = releases.c, ledger_entries.c
    query = (
        select(c.credit, func.max(entry.total))
        .join_from(releases, ledger_entries, c.through_entry == entry.sequence)
        .where(c.subscription.in_(subscriptions))
    )
    return dict(connection.execute(query.group_by(c.credit)).all())
