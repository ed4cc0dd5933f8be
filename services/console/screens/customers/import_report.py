"""Translates and groups the results of a customer import for the report page."""

from __future__ import annotations

import json
from collections import defaultdict
from datetime import timedelta
from functools import partial
from typing import Any

from garant.events import SubscriptionStarted
from garant.money import format_amount
from services.console.screens.customers.subscriptions import describe_credits
from services.console.staff.request import RequestContext
from shared.imports.customers.findings import Finding
from shared.imports.customers.report import PlannedInvoice, Price, Report, sum_totals
from shared.imports.customers.sla_preview import add_sla_preview
from shared.locales.locale import Locale
from shared.locales.mistakes import word_mistake

_STATES = ("due", "waiting", "approval", "blocked", "later")
_UNREADABLE = {
    "id": "form_id",
    "count": "form_whole",
    "currency": "form_currency_code",
    "text": "form_invalid",
}
_LABELS = {
    "name": "company",
    "state": "state_or_province",
    "reference": "customer_reference",
    "email": "invoice_email",
    "language": "language_of_customer",
}


def describe_report(request: RequestContext, report: Report) -> dict[str, Any]:
    """Returns the template values for `import_report.html`."""
    locale, rows = request.locale, defaultdict(list)
    for row in report.rows:
        rows[row.outcome].append(row)
    by_state = {state: [one for one in report.invoices if one.state == state] for state in _STATES}
    started = {one.subscription: one for one in report.events if isinstance(one, SubscriptionStarted)}
    prices = {id: Price(format_amount(one.price), one.currency, one.term) for id, one in started.items()}
    prices |= {row.subscription: row.price for row in report.rows if row.price}
    accepted = [row for row in report.rows if not row.problems]
    changes = (one for row in accepted for one in row.changes if one.column == "targets")
    ids = {id for one in changes for id in f"{one.before} {one.after}".split()}
    ids |= {id for one in started.values() for id in one.targets}
    targets = request.pickers["targets"].read_names(ids)
    return {
        "report": report,
        "target_names": targets,
        "rows": rows,
        "lines": {(row.account, id): row.line for row in accepted for id in (row.subscription, None)},
        "ending": [row for row in report.rows if any(c.column == "ends_on" and c.after for c in row.changes)],
        "warned": [row for row in report.rows if row.warnings and not row.problems],
        "starts": {id: _describe_start(locale, event, targets) for id, event in started.items()},
        "invoices": {state: planned for state, planned in by_state.items() if planned},
        "totals": partial(_list_totals, locale),
        "period": partial(_name_period, locale),
        "prices": {id: _describe_price(locale, price) for id, price in prices.items()},
        "name_column": partial(name_column, locale),
        "explain": partial(explain_finding, locale),
    }


def describe_with_credits(request: RequestContext, report: Report) -> dict[str, Any]:
    """Like `describe_report`, but adds the credits that past outages earn for backdated subscriptions."""
    if not report.events:
        return describe_report(request, report)
    following = describe_credits(request, report.events)
    if credits := following.get("credits"):
        report = add_sla_preview(report, request.support, credits.credited, credits.quota_warnings)
        if not request.uses("invoicing"):
            report.warnings = [one for one in report.warnings if one.code != "credit_notes_follow"]
    return describe_report(request, report) | following


def explain_finding(locale: Locale, finding: Finding) -> str:
    """Returns the translated message for an import's problem or warning, with advice on what to do."""
    keys = f"finding_{finding.code}_{finding.values.get('kind')}", f"finding_{finding.code}"
    key = next((one for one in keys if one in locale.translations), None)
    column = name_column(locale, finding.column)
    values = dict(finding.values)
    if values.get("kind") in ("conflict", "kept"):
        values |= {side: values[side] or locale.text("import_no_value") for side in ("garant", "sheet")}
    if finding.code == "unreadable" and (sentence := _UNREADABLE.get(values.get("kind", ""))):
        values["reason"] = locale.text(sentence)
    if "mistake" in values:
        values["reason"] = values["why"] = word_mistake(locale, json.loads(values["mistake"]))
    return locale.text(key, column=column, **values) if key else finding.message


def name_column(locale: Locale, column: str) -> str:
    """Returns the translated label of an import column, or `column` itself if it has none."""
    keys = (key for key in (f"column_{column}", _LABELS.get(column, column)) if key in locale.translations)
    return next(map(locale.text, keys), column)


def _describe_price(locale: Locale, price: Price) -> str:
    """The price per month and per billing period: "$100.00 per month · $1,200.00 per year". Seeing both, a
    person notices an amount that was read for the wrong period."""
    amounts = {"month": price.per_month, price.term: price.amount}.items()
    return " · ".join(
        locale.text(f"per_{term}", price=locale.money(one, price.currency)) for term, one in amounts
    )


def _describe_start(locale: Locale, event: SubscriptionStarted, targets: dict[str, str]) -> str:
    """Summarises a new subscription: "Starts on 1 Feb 2027 · shop"."""
    plan = [] if event.plan is None else [locale.text("plan_named", plan=event.plan)]
    begins = locale.text("begins", day=locale.short_day(event.starts_on))
    return " · ".join((begins, *plan, *(targets[id] for id in event.targets)))


def _list_totals(locale: Locale, invoices: list[PlannedInvoice]) -> str:
    return locale.listing([locale.money(total, currency) for currency, total in sum_totals(invoices).items()])


def _name_period(locale: Locale, invoice: PlannedInvoice) -> str:
    last_day = max(invoice.term_start, invoice.term_end - timedelta(days=1))
    return f"{locale.short_day(invoice.term_start)} – {locale.short_day(last_day)}"
