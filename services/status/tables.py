"""The status service's tables: incidents, and who is notified of what.

Constraints make sure that nothing is published or sent twice. Instants are ms since the epoch. Email
addresses are personal data: they are stored only in `subscription_requests` and `subscribers`, and are
deleted with their rows.
"""

from __future__ import annotations

from sqlalchemy import (
    JSON,
    BigInteger,
    Boolean,
    CheckConstraint,
    Column,
    ForeignKey,
    Index,
    Integer,
    MetaData,
    String,
    Table,
    Text,
    false,
    true,
)

from shared.activity.store import activity_table
from shared.database.address_hashes import hash_key_table
from shared.database.author_column import author_column
from shared.database.consumer_offsets import offsets_table
from shared.database.leavers import Leavers, leavers_table
from shared.database.recovery import PARTLY_REBUILT, PRIMARY
from shared.profile.brand_store import BrandStore

metadata = MetaData()
BRANDS = BrandStore(metadata)

incidents = Table(
    "incidents",
    metadata,
    Column("incident", String(40), primary_key=True),
    Column("title", JSON, nullable=False),
    Column("impact", String(20), nullable=False),
    Column("components", JSON, nullable=False),
    Column("opened_at", BigInteger, nullable=False, index=True),
    Column("resolved_at", BigInteger),
    Column("edited_at", BigInteger),
    Column("post_mortem", JSON(none_as_null=True)),
    Column("former_components", JSON(none_as_null=True)),
    Column("targets", JSON(none_as_null=True)),
    Column("outage_choices", JSON(none_as_null=True)),
    Column("is_private", Boolean, nullable=False, server_default=false()),
    Column("withdrawn_at", BigInteger),
    Column("general_audiences", JSON(none_as_null=True)),
    Column("scope", JSON(none_as_null=True)),
    CheckConstraint("impact IN ('none', 'minor', 'major', 'critical')", name="known_impact"),
    info=PRIMARY,
)
"""Staff's incidents. `title` is by language, and `components` are public ids. See `Incident`."""

incident_updates = Table(
    "incident_updates",
    metadata,
    Column("number", Integer, primary_key=True, autoincrement=True),
    Column("id", String(40), nullable=False, unique=True),
    Column("incident", ForeignKey("incidents.incident"), nullable=False, index=True),
    Column("at", BigInteger, nullable=False),
    Column("status", String(20), nullable=False),
    Column("text", JSON, nullable=False),
    Column("idempotency_key", String(200), unique=True),
    Column("request_digest", String(64), nullable=False),
    author_column(),
    Column("edited_at", BigInteger),
    Column("notify_subscribers", Boolean, nullable=False, server_default=true()),
    Column("notify_customers", Boolean, nullable=False, server_default=false()),
    CheckConstraint(
        "status IN ('investigating', 'identified', 'monitoring', 'resolved')", name="known_status"
    ),
    info=PRIMARY,
)
"""The updates of incidents, in the order in which staff wrote them. `text` is by language. `request_digest`
(SHA-256) shows whether a repeated idempotency key comes with the same request."""

maintenance_changes = Table(
    "maintenance_changes",
    metadata,
    Column("number", Integer, primary_key=True, autoincrement=True),
    Column("maintenance", String(200), nullable=False, index=True),
    Column("at", BigInteger, nullable=False),
    Column("action", String(20), nullable=False),
    Column("title", JSON),
    Column("text", JSON),
    Column("ends_at", BigInteger, index=True),
    Column("idempotency_key", String(200), unique=True),
    Column("request_digest", String(64)),
    author_column(),
    Column("notify_subscribers", Boolean, nullable=False, server_default=true()),
    Column("notify_customers", Boolean, nullable=False, server_default=false()),
    CheckConstraint("action IN ('planned', 'changed', 'cancelled')", name="known_action"),
    info=PRIMARY,
)
"""The history of each maintenance: planned, changed or cancelled. The page shows `title` and `text` (by
language, as written) from the latest row that has them. The maintenance's times are on `uptime.changes`."""

maintenance_scopes = Table(
    "maintenance_scopes",
    metadata,
    Column("maintenance", String(200), primary_key=True),
    Column("scope", JSON, nullable=False),
    info=PRIMARY,
)
"""What each maintenance concerns, whoever announced it. See `Scope`."""

published_terms = Table(
    "published_terms",
    metadata,
    Column("version", String(200), primary_key=True),
    Column("at", BigInteger, nullable=False),
    author_column(),
    info=PRIMARY,
)
"""Who published which terms in the console. The terms themselves are on `terms.events`."""

declared_targets = Table(
    "declared_targets",
    metadata,
    Column("target", String(200), primary_key=True),
    Column("event", Text, nullable=False),
    info=PARTLY_REBUILT,
)
"""How agents probe each target: its last `TargetDeclared`."""

announced = Table(
    "announced",
    metadata,
    Column("key", String(200), primary_key=True),
    Column("at", BigInteger, nullable=False, index=True),
    info=PRIMARY,
)
"""The status page's changes that were already considered for a notification, so that nobody is told twice."""
FEED_REVISIONS = "feed-revisions"
"""The key of the row in `announced` whose time is `Site.feed_revisions_since`."""

subscription_requests = Table(
    "subscription_requests",
    metadata,
    Column("request", String(64), primary_key=True),
    Column("token_digest", String(64), nullable=False, unique=True),
    Column("address", String(254), nullable=False, index=True),
    Column("language", String(2), nullable=False),
    Column("components", JSON(none_as_null=True)),
    Column("requested_at", BigInteger, nullable=False, index=True),
    Column("subscriber", String(64)),
    info=PRIMARY,
)
"""Requests to subscribe, which must be confirmed within 48 hours. `components` are public ids, or NULL for
all. `subscriber` is the subscriber that the confirmation created."""

subscribers = Table(
    "subscribers",
    metadata,
    Column("subscriber", String(64), primary_key=True),
    Column("address", String(254), nullable=False, unique=True),
    Column("language", String(2), nullable=False),
    Column("components", JSON(none_as_null=True)),
    Column("confirmed_at", BigInteger, nullable=False),
    Column("unsubscribe_token", String(64), nullable=False, unique=True),
    Column("subscribed_at", BigInteger),
    Column("signed_up_at", BigInteger),
    info=PRIMARY,
)
"""The people who get emails about changes that happen after their `confirmed_at`. For an imported subscriber,
`confirmed_at` is the time of the import, and `subscribed_at` is the time in the imported file. `signed_up_at`
is when the person last confirmed the page's form, which overrides an earlier opt-out. `signed_up_at` is NULL
for imports, and for rows written by releases up to 0.5."""

former_subscribers = leavers_table(metadata, "former_subscribers")
hash_keys = hash_key_table(metadata)
FORMER_SUBSCRIBERS = Leavers(former_subscribers, hash_keys)
"""The addresses that no import or restore brings back, because their owners left or were erased."""

former_links = Table(
    "former_links",
    metadata,
    Column("subscriber", String(64), primary_key=True),
    Column("token_digest", String(64), nullable=False, unique=True),
    Column("address_digest", String(64), nullable=False, index=True),
    Column("successor", String(64), index=True),
    info=PRIMARY,
)
"""The unsubscribe links of subscribers who have left or were merged into another, which tell a second click
from a damaged link. `address_digest` is the address's keyed hash. `successor` is the latest subscriber with
that address, whom the link unsubscribes too."""

counters = Table(
    "counters",
    metadata,
    Column("name", String(100), primary_key=True),
    Column("last", BigInteger, nullable=False),
    info=PRIMARY,
)
"""Named values that describe a database restore: when it was noticed, and until when the data is intact. The
rows are kept until these times are reported to the support service, where staff review the restore. Other
rows mark a new database, and the time for which the activity log is filled from Kafka."""

notifications = Table(
    "notifications",
    metadata,
    Column("id", String(200), primary_key=True),
    Column("purpose", String(20), nullable=False),
    Column("recipient", String(64), nullable=False, index=True),
    Column("body", JSON),
    Column("due_at", BigInteger, nullable=False, index=True),
    CheckConstraint("purpose IN ('confirm', 'change', 'erase')", name="known_purpose"),
    info=PRIMARY,
)
"""The outbox of requests to the support service: send an email to `recipient` (a subscription request or a
subscriber), or erase that recipient's data. A row is deleted once support has answered."""

webhooks = Table(
    "webhooks",
    metadata,
    Column("hook", String(64), primary_key=True),
    Column("url", Text, nullable=False),
    Column("secret", String(100), nullable=False),
    Column("components", JSON(none_as_null=True)),
    Column("created_at", BigInteger, nullable=False),
    Column("stopped", Text),
    Column("idempotency_key", String(200), unique=True),
    Column("request_digest", String(64), nullable=False),
    Column("announcements", Boolean, nullable=False, server_default=true()),
    Column("alerts", JSON(none_as_null=True)),
    Column("format", String(20), nullable=False, server_default="json"),
    Column("language", String(2), nullable=False, server_default="en"),
    Column("paused_until", BigInteger, nullable=False, server_default="0"),
    info=PRIMARY,
)
"""The webhooks that changes are posted to. `stopped` is the reason why a webhook was disabled.
`announcements` is whether it gets the page's announcements, and `alerts` lists the kinds of staff alerts that
it gets (NULL for none). `paused_until` ends the wait that its receiver asked for with Retry-After."""

webhook_calls = Table(
    "webhook_calls",
    metadata,
    Column("call", String(100), primary_key=True),
    Column("hook", ForeignKey("webhooks.hook", ondelete="CASCADE"), nullable=False),
    Column("announcement", String(200), nullable=False),
    Column("body", Text, nullable=False),
    Column("created_at", BigInteger, nullable=False),
    Column("state", String(20), nullable=False),
    Column("attempts", Integer, nullable=False),
    Column("next_attempt_at", BigInteger),
    Column("ended_at", BigInteger),
    Column("reason", Text, nullable=False),
    CheckConstraint("state IN ('waiting', 'delivered', 'given up')", name="known_call_state"),
    Index("webhook_calls_due", "state", "next_attempt_at"),
    Index("webhook_calls_of", "hook", "created_at"),
    info=PRIMARY,
)
"""The outbox of webhook calls. `call` is sent as the header webhook-id. A webhook's waiting calls are ordered
by `created_at`. Finished calls are kept for 30 days."""

signing_keys = Table(
    "signing_keys",
    metadata,
    Column("key", String(64), primary_key=True),
    Column("pem", Text, nullable=False),
    Column("private_key", String(64)),
    Column("used_from", BigInteger),
    Column("retired_at", BigInteger),
    info=PRIMARY,
)
"""The keys that sign evidence: see `PublicKey`. Only the current one may have a `private_key`, in hex."""

alerts = Table(
    "alerts",
    metadata,
    Column("alert", String(64), primary_key=True),
    Column("at", BigInteger, nullable=False, index=True),
    Column("body", Text, nullable=False),
    Column("email", String(20), nullable=False, index=True),
    Column("reason", Text, nullable=False),
    info=PRIMARY,
)
"""The alerts to staff of the last 30 days. `body` is the `StaffAlert` as JSON; `email` says what became of
its emails, and `reason` why."""

alert_bookmarks = Table(
    "alert_checkpoints",
    metadata,
    Column("cause", String(20), primary_key=True),
    Column("subject", String(500), primary_key=True),
    Column("value", Text, nullable=False),
    Column("at", BigInteger, nullable=False),
    info=PRIMARY,
)
"""The last alerted state of each target, ticket and subscription, so that no alert is sent twice. `value` is
JSON, and `at` is when it was written. The table's stored name has the older word for a bookmark."""

conditions = Table(
    "conditions",
    metadata,
    Column("name", String(100), primary_key=True),
    Column("cases", Text, nullable=False),
    info=PRIMARY,
)
"""Current problems that need a person, and what staff were told. `cases` is a `TrackedCondition` as JSON."""

lone_votes = Table(
    "lone_votes",
    metadata,
    Column("target", String(200), primary_key=True),
    Column("down_at", BigInteger, primary_key=True),
    Column("since", BigInteger, nullable=False),
    Column("monitors", JSON, nullable=False),
    info=PRIMARY,
)
"""Outages that only third-party monitors still report. `monitors` are their locations. `down_at` is when the
target went down, and `since` is the time after which none of Garant's agents has reported it as down."""

expired_outages = Table(
    "expired_outages",
    metadata,
    Column("target", String(200), primary_key=True),
    Column("down_at", BigInteger, primary_key=True),
    Column("monitor", String(200), primary_key=True),
    info=PRIMARY,
)
"""Outages about which `monitor` fell silent: it should resend its alert while an outage lasts, but stopped
without reporting a recovery. `down_at` is when the target last went down before the alerts stopped."""

disagreements = Table(
    "disagreements",
    metadata,
    Column("id", String(32), primary_key=True),
    Column("target", String(200), nullable=False),
    Column("location", String(200), nullable=False),
    Column("starts_at", BigInteger, nullable=False),
    Column("ends_at", BigInteger, nullable=False),
    Column("alert_at", BigInteger, nullable=False),
    Column("is_dismissed", Boolean, nullable=False),
    info=PRIMARY,
)
"""Times in which `location` saw a target down while another location saw it up. A location's rows with the
same `alert_at`, which is the start of the first of them, share one alert."""

activity = activity_table(metadata)

positions = offsets_table(metadata)
"""The offsets up to which `uptime.changes` and `terms.events` were read for the activity log."""
