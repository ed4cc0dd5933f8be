"""Builds the bodies of notifications for the support service, in the subscriber's language. They are queued
without the subscriber's address."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from garant.choices import Language
from garant.client.status.targets import UptimeStatus
from garant.time import HOUR, format_instant
from services.status.page.content.model import (
    Correction,
    Incident,
    MaintenanceWindow,
    PostedUpdate,
    Scope,
    Site,
    StatusChange,
    Texts,
    in_every_language,
)
from services.status.page.rendering.locale import LOCALES
from services.status.page.subscribers.announcements import Announcement, ended_outage, merge_corrections
from shared.requests.support import status_notifications as messages
from shared.requests.support.status_notifications import MAX_NAME_LENGTH, MAX_TEXT_LENGTH

CONFIRM_WITHIN_MS = 48 * HOUR
_PARAGRAPHS_MOST = 100
_NAMES_MOST = 1_000
_CHANGES_MOST = 50  # support takes so long to write longer emails that an incident's emails would wait


def change_body(site: Site, group: tuple[Announcement, ...], language: Language) -> dict[str, Any]:
    post = {"post": group[0].key} if group[0].is_post else {}
    return _body(site, language, _about(site, group, language)) | post


def reworded(body: dict[str, Any], title: Texts, text: Texts) -> dict[str, Any]:
    """Returns a post's notification with a new title and text, or unchanged if `title` is empty. A
    post-mortem's text goes into `post_mortem`, not `paragraphs`. Support prints the first as Markdown, and
    the second only if the first is empty."""
    title_now, text_now = (in_every_language(one)[body["language"]] for one in (title, text))
    wording = {"title": _clip(title_now), "paragraphs": _paragraphs(text_now)} if title else {}
    if title and body["about"].get("is_post_mortem"):
        wording = {"title": _clip(title_now), "post_mortem": text_now}
    return body | {"about": body["about"] | wording}


def confirm_body(
    site: Site, language: Language, url: str, components: Sequence[str] | None
) -> dict[str, Any]:
    """Builds the email that asks somebody to confirm a subscription at `url`."""
    names = () if components is None else _names(site, components, language)
    hours = CONFIRM_WITHIN_MS // HOUR
    return _body(site, language, messages.ConfirmSubscription(confirm_url=url, hours=hours, components=names))


def addressed(
    body: dict[str, Any], id: str, recipient: str, address: str, unsubscribe_token: str
) -> dict[str, Any]:
    """Adds the recipient and the unsubscribe link to a notification. Without a token, the link is ""."""
    unsubscribe = f"{body['page_url']}unsubscribe/{unsubscribe_token}" if unsubscribe_token else ""
    about = {"id": id, "contact": contact_id(recipient), "to": address, "unsubscribe_url": unsubscribe}
    return body | about


def contact_id(recipient: str) -> str:
    """The support service's contact id for a subscriber, or for somebody who has asked to subscribe."""
    return f"status-{recipient}"


def _body(site: Site, language: Language, about: messages.About) -> dict[str, Any]:
    """Builds a notification from `about` and the fields that all notifications have, except the recipient."""
    return {
        "language": language,
        "vendor": _clip(site.vendor),
        "product": _clip(site.product[language]),
        "zone": site.zone,
        "page_url": site.url and f"{site.url}/{language}/",
        "about": about.model_dump(mode="json"),
    }


def _about(site: Site, group: tuple[Announcement, ...], language: Language) -> messages.About:
    subject = group[0].subject
    match subject:
        case StatusChange():
            return _components_changed(site, group, language)
        case PostedUpdate():
            return _incident_update(site, subject, language)
        case MaintenanceWindow():
            began_as_announced = (
                subject.shown_phase == "running" and subject.announced_at <= subject.starts_at
            )
            is_back = subject.resumed and subject.shown_phase == "announced"  # perhaps with the same times
            return messages.MaintenanceUpdate(
                phase=subject.shown_phase,
                starts_at=format_instant(subject.starts_at),
                ends_at=format_instant(subject.ends_at),
                components=_names(site, subject.components, language, subject.scope),
                title=_clip(subject.title.get(language, "")),
                paragraphs=_paragraphs(subject.text.get(language, "")),
                moved=subject.moved and not began_as_announced and not is_back,
            )
        case Correction():
            components, periods = merge_corrections(site, group)
            return messages.HistoryCorrected(
                components=_names(site, components, language), periods=tuple(periods)
            )


def _describe_change(site: Site, change: StatusChange, language: Language) -> messages.ComponentChange:
    """A recovery states the outage's length, unless an earlier outage ended within an hour before this one
    began. Rate limiting may have hidden that outage, so the length would understate the downtime."""
    component, outage = site.components[change.component], ended_outage(site, change)
    if outage and any(0 <= outage.starts_at - (one.ends_at or 0) < HOUR for one in component.outages):
        outage = None
    return messages.ComponentChange(
        name=_clip(component.name[language]),
        at=format_instant(change.at),
        lasted_ms=outage.down_ms if outage else None,
        gap_ms=outage.gap_ms if outage else 0,
    )


def _components_changed(
    site: Site, group: Sequence[Announcement], language: Language
) -> messages.ComponentsChanged:
    changes = [one.subject for one in group if isinstance(one.subject, StatusChange)]
    in_order = sorted(changes, key=lambda one: one.at)[:_CHANGES_MOST]
    return messages.ComponentsChanged(
        condition="down" if in_order[0].status is UptimeStatus.DOWN else "up",
        components=tuple(_describe_change(site, one, language) for one in in_order),
        unlisted=len(changes) - len(in_order),
    )


def _incident_update(site: Site, posted: PostedUpdate, language: Language) -> messages.IncidentUpdate:
    incident, update = posted.incident, posted.update
    shown = site.name_components(incident.all_components, incident.scope)
    names = [mark_recovered(incident, id, name) for id, name in shown.items()]
    return messages.IncidentUpdate(
        title=_clip(incident.title[language]),
        status=update.status,
        is_post_mortem=bool(incident.post_mortem and incident.post_mortem.at == update.at),
        paragraphs=_paragraphs(update.text[language]),
        at=format_instant(update.at),
        components=clip_names(names, language),
        url=f"{site.url}/{language}/incidents/{incident.id}/" if site.url and not incident.is_private else "",
    )


def mark_recovered(incident: Incident, component: str, name: Texts) -> Texts:
    """The component's name for an email: "Shop (recovered)" if it has recovered but the incident is open."""
    if component not in incident.recovered_components:
        return name
    names = in_every_language(name)
    return {code: f"{names[code]} ({locale.text('recovered')})" for code, locale in LOCALES.items()}


def _paragraphs(text: str) -> tuple[str, ...]:
    paragraphs = [_clip(one, MAX_TEXT_LENGTH) for one in text.split("\n\n") if one.strip()]
    return tuple(paragraphs[:_PARAGRAPHS_MOST])


def _names(site: Site, ids: Sequence[str], language: Language, scope: Scope | None = None) -> tuple[str, ...]:
    return clip_names([*site.name_components(ids, scope or Scope()).values()], language)


def clip_names(names: Sequence[Texts], language: Language) -> tuple[str, ...]:
    """Returns the names in `language`, limited to the number and length that support accepts."""
    return tuple(
        _clip(name.get(language) or in_every_language(name)[language]) for name in names[:_NAMES_MOST]
    )


def _clip(text: str, most: int = MAX_NAME_LENGTH) -> str:
    """Shortens the text to `most` characters with an ellipsis, to keep the email readable."""
    text = text.encode("utf-8", "replace").decode()
    return text if len(text) <= most else text[: most - 1] + "…"
