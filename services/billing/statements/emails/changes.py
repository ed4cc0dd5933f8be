"""Finds out whether a sent statement is outdated: whether a result, termination right or amount changed."""

from __future__ import annotations

from msgspec import json

from garant.client.billing.statements import Statement, StatementChange
from garant.money import format_amount
from shared.locales.durations import format_downtime
from shared.terms.credit_periods import split_credit_id

_Result = tuple[str, bool]
"""One result on a statement (such as "missed", "granted" or an amount), and whether it is under review."""


def summarize(statement: Statement) -> str:
    """Returns the statement's results that the customer relies on, as JSON. It omits routine changes, such as
    which invoice deducts a credit. Summaries are stored, so a new format would outdate every statement."""
    results: dict[tuple[str, str, str, str], _Result] = {}
    for figures in statement.subscriptions:
        id, uptime = figures.subscription, figures.year or figures.quarter or figures.uptime
        if uptime and uptime.met is not None:
            verdict = "met" if uptime.met else "missed"
            results["uptime", id, uptime.period, ""] = verdict, uptime.is_under_review
        # downtime counts towards the quarter's or year's result
        elif (month := figures.uptime) and month.down_ms:
            is_doubted = any(outage.is_under_review for outage in figures.outages)
            results["downtime", id, month.period, ""] = format_downtime(month.down_ms), is_doubted
        if right := figures.termination:
            results["termination", id, "", ""] = "granted", right.is_under_review
    for response in statement.responses:
        for kind, deadline in (("response", response), ("resolution", response.resolution)):
            if deadline and deadline.outcome in ("late", "missed", "waiting"):
                verdict = "waiting" if deadline.outcome == "waiting" else "missed"
                results[kind, response.subscription or "", response.ticket, ""] = verdict, False
    for credit in statement.credits:
        id, cause, name = split_credit_id(credit.credit)
        # A year's credit appears on all twelve statements once it is granted. That corrects none of them.
        is_judged_later = credit.is_of_month and cause == "uptime" and ("uptime", id, name, "") not in results
        if credit.total and not is_judged_later:
            amount = format_amount(
                credit.total - sum(one.amount for one in credit.parts if one.decline_reason)
            )
            results[f"{cause}-credit", id, name, credit.currency] = amount, credit.is_under_review
    return json.encode(list(results.items())).decode()


def find_changes(sent: str, present: str) -> list[StatementChange]:
    """Returns the differences between two results of `summarize`. A deadline that was still running in `sent`
    is ignored, because it had no result to correct."""
    old, new = ({tuple(key): result for key, result in json.decode(text)} for text in (sent, present))
    changes = []
    for key in old | new:
        before, after = old.get(key, [None, False]), new.get(key, [None, False])
        if before != after and before[0] != "waiting":
            fields = zip(StatementChange.model_fields, (*key, *before, *after), strict=True)
            changes.append(StatementChange(**dict(fields)))
    return changes
