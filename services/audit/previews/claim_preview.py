"""Checks a credit preview's claim deadlines with billing, which decides whether a deadline is renewed."""

from __future__ import annotations

from msgspec.structs import replace

from garant.client import ServiceClient
from garant.client.billing.credits import PREVIEW_DEADLINES
from garant.errors import OperatorError
from garant.events.codec import encode
from services.audit.previews.credit_preview import CreditPreview


def confirm_deadlines(billing: ServiceClient, preview: CreditPreview) -> CreditPreview:
    """Returns the preview with the claim deadlines that billing would book. A customer who has already had a
    chance to claim a credit gets no new time. If billing cannot be asked, the preview is unchanged."""
    renewed = {one.subscription for one in preview.revisions if one.journal in preview.renewals}
    revisions = [
        [encode(one).decode(), (day := preview.renewals.get(one.journal)) and str(day)]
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
