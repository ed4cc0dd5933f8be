"""What a period, an outage or a ticket has earned, and what the minimum or a cap has left of it."""

from garant.client.status.verdicts import EarnedCredit
from garant.events import Credit
from garant.money import parse_amount
from services.audit.explanations.fee_and_cap import derive_cap
from services.audit.figures.period_figures import month_of_credit
from services.sla.projections.measures.availability import SubscriptionView
from shared.figures.credit_calculation import earned_amount
from shared.terms.credit_periods import is_credit_promised


def describe_earned(view: SubscriptionView, credit: Credit | None) -> EarnedCredit | None:
    """Describes a credit from `recalculate`. Returns None if nothing was earned, even before the limits."""
    if credit is None or not is_credit_promised(view.terms, credit.period, view.subscription.starts_on):
        return None
    if not (earned := parse_amount(earned_amount(credit))):
        return None
    minimum, cap = credit.calculation.get("minimum"), derive_cap(view, credit)
    return EarnedCredit(
        credit=credit.credit,
        month=month_of_credit(credit, view.zone, view.subscription.ends_on),
        currency=credit.currency,
        total=credit.total,
        earned=earned,
        limit="minimum" if minimum else "cap" if cap else None,
        limit_amount=parse_amount(minimum or credit.calculation.get("cap", {}).get("limit", "0")),
        used_by={one.credit: one.total for one in cap.used_by} if cap else {},
    )
