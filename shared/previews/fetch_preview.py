"""Asks the status service for a preview of credits. Status has no token for billing, so this module also asks
billing whether all subscriptions are published, which credits it would hold, and which would be payable."""

import time
from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace

from garant.client import RequestRefused, ServiceClient
from garant.client.billing.credits import PREVIEW_DEADLINES, PREVIEW_LIMITS
from garant.client.status.previews import PREVIEW_CREDITS
from garant.client.status.targets import ExclusionResponse
from garant.client.tokens import TokenMissing
from garant.errors import OperatorError
from garant.events import DowntimeExcluded, Event, ExclusionWithdrawn
from garant.events.codec import decode_as, encode
from garant.money import format_amount, parse_amount
from garant.time import Instant, parse_instant
from shared.previews.credit_preview import CreditPreview

PREVIEW_TIMEOUT_S = 600.0
"""A large preview takes a minute, and may have to wait for others."""
_WAIT_S = 30.0


def fetch_preview(status: ServiceClient, billing: ServiceClient, events: Sequence[Event]) -> CreditPreview:
    """Returns the credits that would follow from `events`. Raises RequestRefused and TokenMissing."""
    body = {"events": [encode(event).decode() for event in events]}
    answer = status.call(PREVIEW_CREDITS, body=body, timeout_s=PREVIEW_TIMEOUT_S)
    return mark_held(billing, decode_as(CreditPreview, encode(answer)))


def wait_for_subscriptions(billing: ServiceClient) -> None:
    """Waits for billing to publish its subscription changes: a preview only sees what is on Kafka. Raises
    OperatorError if that takes too long. Returns at once if billing cannot be asked."""
    deadline = time.monotonic() + _WAIT_S
    with suppress(RequestRefused, TokenMissing):
        while missing := billing.call(PREVIEW_LIMITS, body={"revisions": []}).unpublished_events:
            if time.monotonic() >= deadline:
                raise OperatorError(
                    f"Billing has not published {missing} changes of subscriptions yet, so their credits "
                    "cannot be shown. Try again in a moment."
                )
            time.sleep(0.2)


def mark_held(billing: ServiceClient, preview: CreditPreview) -> CreditPreview:
    """Returns the preview, marked with the credits that billing would hold today and the amounts that would
    become payable. If billing cannot be asked, `knows_holds` stays False."""
    preview = confirm_deadlines(billing, preview)
    revisions = [
        [each.account, each.credit, each.currency, format_amount(each.amount)] for each in preview.revisions
    ]
    booked = {one.credit for one in preview.revisions if one.revision > 1}
    restrictions = {
        one.credit: [format_amount(one.after), one.needs_claim, one.claim_until, one.forfeits]
        for one in preview.changes
        if one.credit in booked and one.after
    }
    body = {"revisions": revisions} | ({"conditions": restrictions} if restrictions else {})
    try:
        answer = billing.call(PREVIEW_LIMITS, body=body) if revisions else PREVIEW_LIMITS.read({"held": []})
    except OperatorError:
        return preview
    held, unclaimed, changes = set(answer.held), answer.unclaimed, []
    for one in preview.changes:
        needs_claim, is_expired = one.needs_claim, one.is_expired
        if one.credit in unclaimed:
            needs_claim, is_expired = unclaimed[one.credit] is not None, unclaimed[one.credit] == "expired"
        payable = int(parse_amount(answer.payable.get(one.credit, "0"))) if one.before else 0
        # A credit that needs a claim uses up the limits when it is booked, but is held only once claimed.
        is_new = one.after > parse_amount(answer.released.get(one.credit, "0"))
        needs_review = (one.is_due_to_gaps or one.is_imported or not one.is_promised) and is_new
        is_held = (one.credit in held or needs_review) and not needs_claim
        marked = replace(one, held=is_held, needs_claim=needs_claim, is_expired=is_expired, payable=payable)
        deducted = int(parse_amount(answer.deducted.get(one.credit, "0")))
        changes.append(replace(marked, deducted=deducted, is_imported=one.is_imported and is_new))
    return replace(preview, changes=changes, knows_holds=True)


def confirm_deadlines(billing: ServiceClient, preview: CreditPreview) -> CreditPreview:
    """Returns the preview with the claim deadlines that billing would book. A customer who has already had a
    chance to claim a credit gets no new time. If billing cannot be asked, the preview is unchanged."""
    renewals = dict(preview.renewals)
    renewed = {one.subscription for one in preview.revisions if one.journal in renewals}
    revisions = [
        [encode(one).decode(), (day := renewals.get(one.journal)) and str(day)]
        for one in preview.revisions
        if one.subscription in renewed
    ]
    try:
        answer = billing.call(PREVIEW_DEADLINES, body={"revisions": revisions}) if revisions else []
    except OperatorError:
        return preview
    booked = {one.credit: one for one in answer}
    changes = [
        replace(one, claim_until=str(its.claim_until), is_expired=its.is_over)
        if not one.before and (its := booked.get(one.credit))
        else one
        for one in preview.changes
    ]
    return replace(preview, changes=changes)


def exclusion_event(target: str, one: ExclusionResponse, at: int, *, withdraws: bool = False) -> Event:
    """Builds a preview's event that excludes a target's downtime, or that `withdraws` the exclusion."""
    if withdraws:
        return ExclusionWithdrawn(one.exclusion, target, "", Instant(at))
    times, only = (parse_instant(one.starts_at), parse_instant(one.ends_at)), tuple(one.subscriptions or ())
    return DowntimeExcluded(one.exclusion, target, *times, one.cause, "", Instant(at), only or None)
