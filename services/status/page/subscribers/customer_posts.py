"""Queues posts (incident updates and maintenance announcements) for the affected customers.

Each post waits as one row of `notifications`, however many customers it affects. The customers are looked up
only when the row is sent to support, so subscribers never wait for the replica of the journal.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

from msgspec import Struct, to_builtins
from msgspec.structs import replace
from sqlalchemy import Connection, func, select

from garant.choices import LANGUAGES, Language
from services.audit.replay.replica import JournalReplica
from services.status.page.content.config import PageConfig
from services.status.page.content.model import Incident, MaintenanceWindow, PostedUpdate, Site, Texts
from services.status.page.content.scope import complete_incident
from services.status.page.incidents.customers import affected_targets, find_affected
from services.status.page.subscribers.announcements import Announcement, announce_updates, find_announcements
from services.status.page.subscribers.notifications import change_body, clip_names, mark_recovered
from services.status.page.subscribers.posts import mark_overrun_end, read_audience
from services.status.tables import announced, notifications
from shared.database import insert_missing
from shared.database.queues import setting_aside

CUSTOMERS = "customers"
"""The `recipient` of customer posts in `notifications`, and the prefix of their keys in `announced`."""
_NEVER_DUE = 2**62
"""Customer posts get a `due_at` above this value, so they are ordered but never due. They share a table
with the emails to subscribers, where a due post would be deleted as an email to an unknown subscriber."""


class AffectedPart(Struct, frozen=True):
    """One thing that a post affects: a component with its affected targets, or a single target that belongs
    to none of the post's components."""

    name: Texts
    targets: frozenset[str]
    component: str = ""


class CustomerPost(Struct, frozen=True):
    """A queued post for the customers who use one of the affected `parts` (None: anything) between `start`
    and `end` (ms). It is sent to support in order of account id, and `handed_until` is the last id done."""

    post: str
    is_private: bool
    texts: dict[Language, dict[str, Any]]
    parts: list[AffectedPart] | None
    start: int
    end: int
    handed_until: str = ""
    is_for_everybody: bool = False
    """Whether unaffected customers get the post too, because they were notified of the incident's start."""
    failed: list[str] = []
    """The accounts for which the submission failed in this pass. Another pass follows for `only` these."""
    only: list[str] = []
    removed: Mapping[str, int] = {}
    """As in `Scope`."""

    @property
    def targets(self) -> set[str] | None:
        """The targets whose customers get the post, or None if all customers do."""
        is_general = self.parts is None or self.is_for_everybody
        return None if is_general else {target for part in self.parts or () for target in part.targets}


FindParts = Callable[[Incident | MaintenanceWindow], list[AffectedPart] | None]


def find_parts(
    config: PageConfig, name_target: Callable[[str], str], post: Incident | MaintenanceWindow
) -> list[AffectedPart] | None:
    """Returns the parts that the incident or maintenance affects, or None for everything."""
    if isinstance(post, Incident):
        scope, ids, targets = complete_incident(config, post), post.all_components, post.targets
    else:
        scope, ids, targets = post.scope, post.components, post.scope.hidden
    if (affected := affected_targets(scope, ids, targets)) is None:
        return None
    if isinstance(post, MaintenanceWindow) and post.overrunning:
        affected &= post.still_down  # the other customers' service is back
    named = ((id, scope.components[id]) for id in ids if id in scope.components)
    parts = [AffectedPart(one.name, affected.intersection(one.targets), id) for id, one in named]
    others = sorted(affected.difference(*(part.targets for part in parts)))
    return parts + [AffectedPart({"en": name_target(one) or one}, frozenset([one])) for one in others]


def find_customers(
    replica: JournalReplica, targets: Collection[str] | None, start: int, end: int, removed: Mapping[str, int]
) -> dict[str, set[str]]:
    """Maps each account that `find_affected` finds, sorted, to the affected targets that it uses."""
    customers = defaultdict[str, set[str]](set)
    for subscription in find_affected(replica, targets, start, end, removed):
        customers[subscription.account] |= subscription.targets
    return dict(sorted(customers.items()))


def name_own_parts(post: CustomerPost, targets: set[str]) -> dict[Language, tuple[str, ...]]:
    """Returns, by language, the affected services to name in the email to a customer who uses `targets`. If
    the customer uses none of `post.parts`, the email names the post's public components instead."""
    own = [part.name for part in post.parts or () if not part.targets.isdisjoint(targets)]
    if not own:
        return {language: text["about"]["components"] for language, text in post.texts.items()}
    return {language: clip_names(own, language) for language in LANGUAGES}


def find_customer_posts(
    site: Site, private: Sequence[Incident | MaintenanceWindow], found: Sequence[Announcement], since: int
) -> dict[str, Announcement]:
    """Returns the posts that may be due to customers, keyed as in the table `announced`. Maintenance posts
    come from the `private` news after `since` (ms), or else from `found`, the subscribers' news. Incident
    updates with `notify_customers` count however old, because staff have asked for them to be sent."""
    incidents = [one for one in private if isinstance(one, Incident)]
    windows = tuple(one for one in private if isinstance(one, MaintenanceWindow))
    unlisted = replace(site, components={}, changes={}, incidents=(), maintenance=windows)
    ids = {one.id for one in windows}
    posts = [news for news, one in announce_updates((*site.incidents, *incidents)) if one.notify_customers]
    posts += [
        one for one in found if isinstance(one.subject, MaintenanceWindow) and one.subject.id not in ids
    ]
    return {_name_post(news): news for news in (*posts, *find_announcements(unlisted, since))}


def _name_post(news: Announcement) -> str:
    """The key of a post to customers in the table `announced`."""
    if not isinstance(news.subject, MaintenanceWindow):
        return f"{CUSTOMERS}/{news.key}"
    # A maintenance's targets arrive one by one, so the page may at first lack some components.
    size = len(news.components) if news.subject.shown_phase in ("announced", "running") else 0
    return f"{CUSTOMERS}/{news.key}/{size}"


def queue_customer_posts(
    connection: Connection, site: Site, due: Sequence[Announcement], find: FindParts, now: int
) -> None:
    """Records the posts as announced, and appends the new ones to the queue for customers."""
    posts = {_name_post(one): one for one in (mark_overrun_end(connection, x, f"{CUSTOMERS}/") for x in due)}
    new = set(insert_missing(connection, announced, [{"key": key, "at": now} for key in posts]))
    last = connection.scalar(select(func.max(notifications.c.due_at)).filter_by(recipient=CUSTOMERS))
    fresh = (news for key, news in posts.items() if key in new)
    for due_at, news in enumerate(fresh, (last or _NEVER_DUE) + 1):
        with setting_aside("status.new-customer-posts", news.key, connection):
            match news.subject:
                case PostedUpdate(incident):
                    is_private, to_all = incident.is_private, "customers" in incident.general_audiences
                    parts = find(incident)
                    removed = incident.scope.removed
                    parts = parts and [
                        replace(part, name=mark_recovered(incident, part.component, part.name))
                        for part in parts
                    ]
                    times = incident.opened_at, max(incident.opened_at, incident.resolved_at or now)
                case MaintenanceWindow() as window if read_audience(connection, news.key).notify_customers:
                    is_private, to_all, removed = not window.components, False, window.scope.removed
                    parts, times = find(window), (window.starts_at, window.ends_at)
                case _:
                    continue
            texts = {language: change_body(site, (news,), language) for language in LANGUAGES}
            start, end = map(int, times)  # msgspec refuses an Instant
            body = to_builtins(
                CustomerPost(
                    news.key, is_private, texts, parts, start, end, is_for_everybody=to_all, removed=removed
                )
            )
            id = f"{news.key}/{CUSTOMERS}/{len(news.components)}"
            row = {"id": id, "purpose": "change", "recipient": CUSTOMERS, "body": body, "due_at": due_at}
            insert_missing(connection, notifications, [row])
