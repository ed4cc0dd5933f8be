"""The checklist after a restore, which both the console and `garant archive review` show."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from stdnum import iban

from garant.choices import Language
from garant.client import quote_path
from garant.client.billing.seller import SellerResponse
from garant.client.status.incidents import IncidentResponse
from garant.client.support.backups import RestoreReview
from services.console.rendering import read_locale
from shared.locales.locale import Locale
from shared.profile.features import Feature

_LOSSES: dict[str, list[tuple[str, str | None, Feature | None]]] = {
    "database": [
        ("repeat_people", "support", None),
        ("repeat_settings", "support", None),
        ("repeat_billing", "billing", None),
        ("repeat_claims", "billing", "claims"),
        ("repeat_invoices", "billing", "invoices"),
        ("repeat_incidents", "status", None),
        ("repeat_status", "status", None),
        ("repeat_requests", "support", "tickets"),
    ],
    "kafka": [
        ("repeat_erasures", None, None),
        ("repeat_opt_outs", "support", None),
        ("repeat_unsubscriptions", "status", None),
        ("repeat_work", "support", "tickets"),
        ("repeat_subscriptions", "billing", None),
        ("repeat_batches", "billing", "batches"),
        ("repeat_targets", None, None),
        ("repeat_locations", None, None),
    ],
}
"""The checklist items about lost data, as (text key, database, feature). Items under "database" are about
data that only a database has. Items under "kafka" apply only if Kafka lost data too. An item is shown if its
database was restored and its feature is in use. None means any database or feature."""


class Line(NamedTuple):
    """A line of the checklist. The console links it to `url`, and the terminal names `command` instead."""

    text: str
    url: str = ""
    command: str = ""
    alarm: str = ""


class Section(NamedTuple):
    name: str
    title: str
    hint: str
    lines: list[Line]


def build_checklist(
    review: RestoreReview,
    language: Language,
    since: str | None,
    uses: Callable[[Feature], bool],
    seller: SellerResponse | None,
    incidents: Sequence[IncidentResponse] | None,
    is_held: bool,
) -> tuple[str, list[Section]]:
    """Returns a summary and the checklist's non-empty sections. `since` is the review's time, formatted for
    display. `seller` and the open `incidents` are None if their service does not answer."""
    locale, restored = read_locale(language, "status-page", "system", "today"), review.databases
    lines = {
        "incidents": [_describe_incident(locale, one) for one in incidents or ()],
        "bank": _list_bank_details(locale, seller) if seller else [],
        "waiting": list(_list_waiting(locale, review, is_held)),
    }
    for name in ("database",) if review.is_kafka_intact else _LOSSES:
        lines[name] = [
            Line(locale.text(key))
            for key, database, feature in _LOSSES[name]
            if database in (None, *restored) and (feature is None or uses(feature))
        ]
    if review.tickets:
        lines["database"].append(Line(locale.text("repeat_tickets", tickets=", ".join(review.tickets))))
    databases = locale.listing([locale.text(f"service_{name}") for name in restored])
    summary = locale.text(
        "restore_since" if since else "restore_since_backup", databases=databases, time=since
    )
    return f"{summary} {locale.text('restore_sent_replies' if uses('tickets') else 'restore_sent')}", [
        Section(name, locale.text(f"restore_{name}"), locale.text(f"restore_{name}_text"), found)
        for name, found in lines.items()
        if found
    ]


def _describe_incident(locale: Locale, incident: IncidentResponse) -> Line:
    audience = locale.text("private" if incident.is_private else "restore_public")
    return Line(
        incident.title.get(locale.language) or next(iter(incident.title.values())),
        f"/status-page/incidents/{quote_path(incident.incident)}",
        f"garant incident resolve {incident.incident}",
        f"{audience} · {locale.text(f'status_{incident.status}')}",
    )


def _list_bank_details(locale: Locale, found: SellerResponse) -> list[Line]:
    accounts = found.seller.accounts.items() if found.seller else ()
    details = [f"{locale.text('seller_iban', currency=code)} · {iban.format(one)}" for code, one in accounts]
    if found.seller and found.seller.payment_instructions:
        details.append(f"{locale.text('seller_payment_instructions')} · {found.seller.payment_instructions}")
    if found.invoiced_here and not details:
        details.append(found.problem or locale.text("restore_no_bank"))
    return [Line(text, "/system/seller", "garant seller set") for text in details]


def _list_waiting(locale: Locale, review: RestoreReview, is_held: bool) -> Iterator[Line]:
    if "support" in review.databases:
        yield Line(locale.text("restore_paused" if review.is_portal_paused else "restore_staff_paused"))
    if review.waiting_emails:
        yield Line(locale.count("restore_emails", review.waiting_emails))
    if is_held:
        yield Line(locale.text("restore_invoices"), "/today/invoicing", "garant invoice resume")
