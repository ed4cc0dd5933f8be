"""Every name of format 1 that has changed, with its successor. Anything not listed has kept its name."""

from __future__ import annotations

from collections.abc import Mapping

from cli.format1.successors.rows import Command, Route, Setting

FLAGS = {
    *("--acl-commands", "--acls", "--apply-acls", "--check", "--dry-run", "--help", "--json", "--kafka"),
    *("--install-completion", "--letters", "--no-letters", "--no-probes", "--no-states", "--once", "--open"),
    *("--probes", "--replace", "--several", "--show-completion", "--states", "--topics-follow", "--write"),
}
"""The old options that take no value."""

_NO_NOTIFY = "Support sends all email now"
_STOP_NOTIFY = f"{_NO_NOTIFY}: remove this process, and keep `garant run support`"
_COMPLETION = 'For bash, put this into ~/.bashrc: eval "$(_GARANT_COMPLETE=bash_source garant)"'
_KEY = {"--id": "--key VALUE"}
_DEMO_PORTS = {"--http-port": "GARANT_DEMO_HTTP_PORT=VALUE", "--tcp-port": "GARANT_DEMO_TCP_PORT=VALUE"}
_GRANT = "platform permissions --apply"
_EMAIL_STATES = {"sending": "waiting", "doubtful": "refused", "forgotten": "cancelled"}
_GIVE_UP = "The email's state becomes cancelled"

COMMANDS = (
    Command("--install-completion", note=_COMPLETION),
    Command("--show-completion", note=_COMPLETION),
    Command("asyncapi", "platform asyncapi"),
    Command("backup align", "archive align", {"notify": "support"}),
    Command("backup check", "archive verify --records"),
    Command("backup restore", "archive restore"),
    Command(
        "backup write",
        "archive write",
        {"--keep": "", "--states": "", "--no-states": ""},
        "An archive has no cuts: it keeps all records, and the snapshots",
    ),
    Command("billing", "run billing"),
    Command("billing serve", "run billing"),
    *(Command(f"billing {verb}", f"subscription {verb}") for verb in ("start", "change", "cancel", "list")),
    Command("billing warnings", "subscription quota-warnings"),
    Command("billing credits", "credit list"),
    *(Command(f"billing {verb}", f"credit {verb}") for verb in ("ledger", "held", "quarantine")),
    Command("billing quarantine --resolve", "credit resolve", {"--resolve": "VALUE"}),
    Command("billing owed", "credit unsettled"),
    Command("billing release", "credit release", _KEY),
    Command("billing settle", "credit settle", _KEY, "Leave out the subscription", drops_subscription=True),
    Command("billing invoices", "invoice list"),
    Command("billing invoice", "invoice show"),
    Command("billing invoice --html", note="Invoices are PDF files: `garant invoice show NUMBER --pdf FILE`"),
    *(Command(f"billing {verb}", f"invoice {verb}") for verb in ("next", "issue", "void")),
    Command("broker", "run kafka"),
    Command("demo month", note="A new `garant up` has 90 days of history: see `garant credit list`"),
    *(
        Command(f"demo {verb} {option}", f"demo {verb}", _DEMO_PORTS)
        for verb in ("serve", "wait")
        for option in _DEMO_PORTS
    ),
    Command("desk", "ticket worklist --watch"),
    Command("desk --once", "ticket worklist"),
    *(
        Command(f"desk {verb}", f"ticket {verb}")
        for verb in (
            *("show", "list", "open", "respond", "classify", "severity"),
            *("log", "correct", "close", "reopen", "withdraw", "assign"),
        )
    ),
    Command("desk split", "email split"),
    Command("forget", "contact erase"),
    Command("mailbox", "trial mail", note="Outside the trial's image, `garant up` runs the mail server"),
    Command("mailbox --test-rules", note="The mail server of `garant up` takes no rules"),
    Command("notify", note=_STOP_NOTIFY),
    Command("notify serve", note=_STOP_NOTIFY),
    Command("notify letters", "outbox list", then="outbox pending"),
    Command("notify show", "outbox show"),
    Command("notify resend", "outbox resend"),
    Command("notify accepted", "outbox give-up", note=_GIVE_UP),
    Command("preflight", "platform check", {"notify": "support"}),
    Command("probe", "run probe"),
    Command("probe check", "target check"),
    Command("reconcile", "verify", {"--probes": "", "--no-probes": "--probe-days 1"}),
    Command("sla", "run sla"),
    Command("status", "ps"),
    Command("status serve", "run status"),
    Command("status web", "run status-web"),
    Command("status hook", "webhook"),
    Command("support", "run support"),
    Command("support serve", "run support"),
    Command("support erase", "email erase"),
    Command(
        "support contact", "contact", {"--letters": "--notifications", "--no-letters": "--no-notifications"}
    ),
    Command("support quarantine", "email quarantine"),
    Command("support quarantine list", "email quarantine"),
    Command("support quarantine release", "email release"),
    Command("support quarantine discard", "email discard"),
    Command("support letters", "outbox list"),
    Command("support letters resend", "outbox resend"),
    Command("support letters accepted", "outbox give-up", note=_GIVE_UP),
    *(
        Command(f"{service} letters --state {old}", f"outbox list --state {new}", note="It lists others, too")
        for service in ("notify", "support")
        for old, new in _EMAIL_STATES.items()
    ),
    Command("topics", "platform topics apply", then="platform topics"),
    Command("topics --acl-commands", "platform permissions --commands", {"--acls": "", "--apply-acls": ""}),
    Command("topics --acls", "platform permissions", {"--apply-acls": ""}),
    Command("topics --apply-acls", "platform topics apply", then=_GRANT),
    Command("topics apply", "platform topics apply"),
    Command("topics apply --apply-acls", "platform topics apply", then=_GRANT),
    Command("topics strimzi", "platform strimzi"),
)

OWN_COMMANDS = {
    "backup check": "cli.format1.backup_commands:check",
    "backup restore": "cli.format1.backup_commands:restore",
}
"""Old commands with their own implementation, because their successors lack the option `--cut`."""


def _renamed(old: str, new: str, note: str = "") -> Setting:
    return Setting(f"GARANT_{old}", f"GARANT_{new}", note)


def _moved(old_prefix: str, new_prefix: str, names: str) -> list[Setting]:
    return [_renamed(old_prefix + name, new_prefix + name) for name in names.split()]


def _removed(prefix: str, names: str, note: str) -> list[Setting]:
    return [Setting(f"GARANT_{prefix}{name}", note=note) for name in names.split()]


RELAY = _moved("NOTIFY_SMTP_", "SUPPORT_SMTP_", "HOST PORT USER PASSWORD TLS CA_FILE")
"""The old SMTP settings. They are ignored if support has its own mail server. One mail server must never get
the password of another."""
WORKERS = Setting("GARANT_STATUS_WORKERS", note="Use `garant run status-web --workers N`")
"""The old setting that supplies the default of `garant run status-web --workers`."""
_NO_TIMING = "The timing is built in now: remove it"

SETTINGS = (
    _renamed("BILLING_CAP_PER_ACCOUNT_DAY", "BILLING_CREDIT_LIMIT_PER_ACCOUNT_DAY"),
    _renamed("BILLING_CAP_PER_DAY", "BILLING_CREDIT_LIMIT_PER_DAY"),
    _renamed("BILLING_ROUND_TO_5", "BILLING_ROUND_TO_5_CENTS", "It rounds CHF only"),
    _renamed("SLA_STATE_SAVE_EVERY_S", "SLA_UPTIME_SNAPSHOT_EVERY_S"),
    _renamed("SUPPORT_ANSWERS_PER_HOUR", "SUPPORT_ACKNOWLEDGEMENTS_PER_HOUR"),
    _renamed("SUPPORT_STAMPS_BELOW", "SUPPORT_AUTH_RESULTS_BELOW_RECEIVED"),
    _renamed("SUPPORT_MAIL_IN_HOST", "SUPPORT_MAIL_LISTEN_HOST"),
    _renamed("SUPPORT_SMTP_IN_PORT", "SUPPORT_SMTP_LISTEN_PORT"),
    _renamed("SUPPORT_LMTP_IN_PORT", "SUPPORT_LMTP_LISTEN_PORT"),
    _renamed("STATUS_NEWS_GATHER_S", "STATUS_GATHER_S"),
    _renamed("STATUS_HOOK_HTTP", "STATUS_WEBHOOK_ALLOW_HTTP"),
    _renamed("STATUS_HOOK_LOCAL", "STATUS_WEBHOOK_ALLOW_PRIVATE"),
    _renamed("STATUS_HOOK_CA_FILE", "STATUS_WEBHOOK_CA_FILE"),
    WORKERS,
    *_removed(
        "STATUS_NOTIFY_",
        "URL TOKEN",
        f"{_NO_NOTIFY}: name it in GARANT_STATUS_SUPPORT_URL and GARANT_STATUS_SUPPORT_TOKEN",
    ),
    *RELAY,
    *_moved("NOTIFY_", "SUPPORT_", "SENDER_NAME VENDOR PRODUCT TERMS_URL STAFF_LANGUAGE ZONE"),
    _renamed("NOTIFY_STAFF", "SUPPORT_STAFF", "Emails from these addresses also count as responses"),
    _renamed("NOTIFY_SUPPORT_ADDRESS", "SUPPORT_ADDRESS"),
    *_moved("NOTIFY_", "STATUS_", "SUPPORT_URL SUPPORT_TOKEN"),
    *_removed("NOTIFY_", "ADDRESS DOMAIN", f"{_NO_NOTIFY}, from GARANT_SUPPORT_ADDRESS"),
    *_removed(
        "NOTIFY_IMAP_",
        "HOST PORT USER PASSWORD FOLDER TLS CA_FILE POLL_S",
        "Bounces come to support's mailbox now, at GARANT_SUPPORT_IMAP_HOST",
    ),
    *_removed("NOTIFY_", "DESK_URL", "Set GARANT_SUPPORT_CONSOLE_URL to the address of the console"),
    *_removed("NOTIFY_", "DATABASE_URL", "Only `garant platform upgrade` reads it: remove it afterwards"),
    *_removed(
        "",
        "NOTIFY_HOST NOTIFY_PORT NOTIFY_URL NOTIFY_TOKEN",
        f"{_NO_NOTIFY}: commands find it by GARANT_SUPPORT_URL and GARANT_SUPPORT_TOKEN",
    ),
    *_removed("NOTIFY_", "GATHER_S WRITE_EVERY_S ASK_AGAIN_S", _NO_TIMING),
    *_removed("", "BILLING_RELAY_EVERY_S SUPPORT_RELAY_EVERY_S UP_READY_S", _NO_TIMING),
    *_removed("", "NOTIFY_SETTLE_S SUPPORT_SETTLE_S", "An interrupted email is sent again now: remove it"),
    *_moved("UP_", "", "PROBES PROBE_PORT SLA_PORT BILLING_PORT SUPPORT_PORT STATUS_PORT STATUS_API_PORT"),
    *_moved("UP_", "", "DEMO_HTTP_PORT DEMO_TCP_PORT"),
    *_moved("UP_", "DEMO_", "SMTP_PORT IMAP_PORT"),
    # Whoever changed these two ports had the defaults in use elsewhere, and those defaults belong to the
    # console and the portal today.
    _renamed("UP_NOTIFY_PORT", "CONSOLE_PORT", "The console has taken over that port"),
    _renamed("UP_MAILBOX_PORT", "PORTAL_PORT", "The portal has taken over that port"),
    *_moved("MAILBOX_", "DEMO_", "SMTP_PORT IMAP_PORT"),
    _renamed("MAILBOX_PASSWORD", "DEMO_MAIL_PASSWORD"),
    *_removed(
        "MAILBOX_",
        "HOST OUTSIDE HTTP_PORT AUTHSERV_ID ADDRESSES SIZE_LIMIT_MB MIN_FREE_MB",
        "The demo's mail server has no such setting; name your own in GARANT_SUPPORT_IMAP_HOST",
    ),
    *_removed("", "KAFKA_IMAGE", "Garant starts no container: name a broker in GARANT_KAFKA_BOOTSTRAP"),
)

DEFAULTS = {
    "GARANT_BILLING_ROUND_TO_5_CENTS": ("False", "True"),
    "GARANT_KAFKA_ACCOUNT_PARTITIONS": ("3", "6"),
    "GARANT_KAFKA_TARGET_PARTITIONS": ("6", "12"),
    "GARANT_SLA_SNAPSHOT_EVERY_S": ("10.0", "60.0"),
    "GARANT_SUPPORT_IMAP_POLL_S": ("30.0", "5.0"),
    "GARANT_SUPPORT_IMAP_TLS": ("implicit", "auto"),
    "GARANT_SUPPORT_SMTP_TLS": ("none", "auto"),
}
"""The settings whose defaults have changed, each with (old default, today's default). Today's applies."""

CHART_VALUES = (
    Setting("probe.elsewhere", "probe.externalAgents"),
    Setting("notify", note="Move its settings to support.settings, under their new names"),
    *(
        Setting(f"{parent}.notify", note=f"{_NO_NOTIFY}: remove it")
        for parent in ("secrets", "externalSecrets.keys", "kafka.security.certSecrets")
    ),
)
"""The old Helm values that the chart now rejects. It also rejects old names in a service's `settings`."""


def _stayed(
    service: str, route: str, answer: Mapping[str, str] | None = None, *, paged: bool = False
) -> Route:
    return Route(service, route, route.partition(" ")[2], answer or {}, paged=paged)


_TICKET = {"standing": "sla_status", "revision": "deadline_revision"}
_TICKET_DETAILS = {
    "facts": "events",
    "facts.said_at": "recorded_at",
    "facts.fact": "event",
    "facts.fact.type": "type",
    "messages.state": "state",
}
_WORKLIST = {
    "waiting.standing": "sla_status",
    "answered.standing": "sla_status",
    "unheard": "without_deadline",
    "unheard_since": "without_deadline_since",
    "letters_count": "emails_count",
}
_EMAILS = {"letters": "emails"}
_CONTACT = {"letters": "notifications"}
_EMAIL = {"letter": "id", "kind": "purpose"}
_PENDING = {"occasion": "notification", "next_at": "next_attempt_at", "state": "state"}
_IN_CONSOLE = "Tickets are in the console; set GARANT_SUPPORT_CONSOLE_URL, and this link leads there"

ROUTES = (
    _stayed("sla", "GET /targets", {"decided": "last_decided_slot"}),
    *(
        _stayed("billing", f"GET {path}", paged=True)
        for path in ("/subscriptions", "/subscriptions/{id}/ledger", "/invoices", "/quarantine")
    ),
    _stayed("billing", "GET /held", {"cap": "limit", "passed": "granted"}, paged=True),
    _stayed("billing", "GET /subscriptions/{id}/quota-warnings", {"taken_at": "recorded_at"}),
    Route("billing", "GET /subscriptions/{id}/invoices", "/invoices?subscription={id}", paged=True),
    Route("billing", "GET /owed", "/unsettled", {"credits.reason": "reason"}, paged=True),
    Route("billing", "GET /invoices/{id}/page", note="Use GET /invoices/{id}/pdf"),
    _stayed("support", "GET /tickets", _TICKET),
    _stayed("support", "POST /tickets", _TICKET),
    _stayed("support", "GET /tickets/{id}", _TICKET | _TICKET_DETAILS | _EMAILS),
    *(
        _stayed("support", f"POST /tickets/{{id}}/{change}", _TICKET)
        for change in (
            *("assign", "kind", "severity", "response", "close"),
            *("reopen", "withdraw", "work", "work/corrections"),
        )
    ),
    _stayed("support", "POST /messages/{id}/split", _TICKET),
    _stayed("support", "GET /worklist", _WORKLIST | _EMAILS),
    _stayed("support", "GET /contacts", _CONTACT),
    _stayed("support", "GET /contacts/{id}", _CONTACT),
    Route("support", "PUT /contacts/{id}", "/contacts/{id}", _CONTACT, body=_CONTACT),
    _stayed("support", "DELETE /contacts/{id}", _EMAILS),
    _stayed("support", "DELETE /senders/{id}", _EMAILS),
    _stayed("support", "POST /zammad", {"said": "events", "because": "reason"}),
    Route("support", "GET /", note=_IN_CONSOLE, console_page="/tickets"),
    Route("support", "GET /tickets/{id}/page", note=_IN_CONSOLE, console_page="/tickets/{id}"),
    Route(
        "support",
        "GET /accounts/{id}/letters-to",
        note="Use GET /contacts?account={id}: those with `notifications` get them at their first address",
    ),
    # Refuse these instead of returning a wider list, because a client may act on every email it gets.
    *(
        Route("support", f"GET /letters?state={old}", note=f"Such emails are among GET /outbox?state={new}")
        for old, new in _EMAIL_STATES.items()
    ),
    Route(
        "support", "GET /letters", "/outbox", _EMAIL, "Notify's `subscription` and `copy_seen_at` are gone"
    ),
    Route("support", "GET /letters/{id:path}", "/outbox/{id}", _EMAIL),
    Route("support", "POST /letters/{id:path}/resend", "/outbox/{id}/resend", _EMAIL),
    Route("support", "POST /letters/{id:path}/accepted", "/outbox/{id}/give-up", _EMAIL, _GIVE_UP),
    Route("support", "GET /waiting", "/notifications/pending", _PENDING, "`subscription` is gone"),
    Route("support", "POST /bulletins", note="Use POST /notifications"),
    # The console listens on notify's port.
    *(
        Route("console", route, note=f"{_NO_NOTIFY}: send this to its API, with its token")
        for route in (
            *("GET /letters", "GET /letters/{id:path}", "POST /letters/{id:path}"),
            *("GET /waiting", "POST /bulletins", "DELETE /contacts/{id}"),
        )
    ),
    Route("status", "POST /incidents/{id}/resolve", "/incidents/{id}/updates", adds={"status": "resolved"}),
    _stayed("status", "GET /hooks/{id}", {"calls.entry": "announcement"}),
    Route("status", "GET /subscribers/count", note="Read garant_status_subscribers at GET /metrics"),
)

OLD_VALUES = {
    "standing": {"no-deadline": "unheard"},
    "state": {"pending": "open", "no-recipient": "no address", "joined": "threaded", "sent-by-us": "own"},
    "reason": {"over-limit": "beyond-cap"},
}
"""For each old response field, maps today's values to the values that format 1 returned."""
EVENT_NAME_FIELDS = ("type", "said")
"""The old response fields whose values are event names."""
