"""The emails that the status page asks support to send to its subscribers and to affected customers.

Instants are RFC 3339 in UTC, texts are in the subscriber's language already. `to` is personal data: it is
never logged, and `DELETE /contacts/CONTACT` makes support erase it.
"""

from __future__ import annotations

from datetime import date
from typing import Annotated, Literal, get_args

from pydantic import AfterValidator, BaseModel, ConfigDict, Field

from garant.choices import Language
from garant.email_address import normalize_address
from garant.time import parse_instant
from shared.requests.request_body import RequestBody
from shared.requests.status.fields import TEXT_LENGTH
from shared.web.api import Text

MAX_NAME_LENGTH = 200
"""The maximum number of characters of a name in an email. Web pages show the whole name."""
MAX_TEXT_LENGTH = 4_000
"""The maximum number of characters in a paragraph."""
MAX_NOTIFICATIONS = 100
"""The maximum number of notifications in one request."""
MAX_ACCOUNTS = 5_000
"""The maximum number of accounts whose recipients can be looked up in one request."""
OPT_OUT_TOKEN = r"^contact[0-9a-f]{40}$"  # noqa: S105
"""The pattern of the secret in a contact's opt-out link. A subscriber's token is shorter."""


def _instant(text: str) -> str:
    parse_instant(text)
    return text


def _check_period(text: str) -> str:
    try:
        date.fromisoformat(f"{text}-01" if len(text) == len("2026-11") else text)
    except ValueError:
        raise ValueError("send a day or a month that exists, such as 2026-11-20 or 2026-11") from None
    return text


def _link(text: str) -> str:
    if not text.startswith(("https://", "http://")):
        raise ValueError("a link begins with https:// or http://")
    return text


_Id = Annotated[str, Field(pattern=r"^[a-z0-9/_-]{1,200}$")]
_PostKey = Annotated[str, Field(pattern=r"^(incident|maintenance)/[a-z0-9_-]{1,40}/[a-z0-9/_-]{1,100}$")]
_Period = Annotated[str, Field(pattern=r"^[0-9]{4}-[0-9]{2}(-[0-9]{2})?$"), AfterValidator(_check_period)]
Moment = Annotated[str, AfterValidator(_instant)]
Name = Annotated[str, Field(max_length=MAX_NAME_LENGTH)]
Link = Annotated[str, Field(max_length=800, pattern=r"^[!-~]+$"), AfterValidator(_link)]
Paragraphs = Annotated[tuple[Annotated[str, Field(max_length=MAX_TEXT_LENGTH)], ...], Field(max_length=200)]


class _Part(BaseModel):
    model_config = ConfigDict(frozen=True)


class ConfirmSubscription(_Part):
    """An email that asks a new subscriber to confirm. No other emails follow until they do."""

    kind: Literal["confirm"] = "confirm"
    confirm_url: Link
    hours: int = Field(ge=1)
    """How many hours the confirmation link is valid."""
    components: tuple[Name, ...] = Field(max_length=1_000)
    """The names of the components to subscribe to. An empty tuple means all components."""


class ComponentChange(_Part):
    """A component that went down or recovered at `at`. On recovery, `lasted_ms` is how long it was down,
    and `gap_ms` how long there was no monitoring data meanwhile."""

    name: Name
    at: Moment
    lasted_ms: int | None = Field(default=None, ge=0)
    gap_ms: int = Field(default=0, ge=0)


class ComponentsChanged(_Part):
    """Components that went down or recovered together. `unlisted` counts any left out of `components`."""

    kind: Literal["change"] = "change"
    condition: Literal["up", "down"]
    components: tuple[ComponentChange, ...] = Field(min_length=1, max_length=1_000)
    unlisted: int = Field(default=0, ge=0, le=100_000)


class IncidentUpdate(_Part):
    """An update about an incident, written by staff."""

    kind: Literal["incident"] = "incident"
    title: Name
    status: Literal["investigating", "identified", "monitoring", "resolved"]
    is_post_mortem: bool = False
    paragraphs: Paragraphs
    at: Moment
    components: tuple[Name, ...] = Field(max_length=1_000)
    url: Link | Literal[""]
    """The link to the incident, or "" if no public page shows it."""
    post_mortem: str = Field(default="", max_length=TEXT_LENGTH)
    """The post-mortem in Markdown. The email shows it instead of `paragraphs`, which only announce it."""


class MaintenanceUpdate(_Part):
    """An update about planned maintenance. `moved` means that its times have changed since subscribers were
    last notified. `title` and `paragraphs` are written by staff."""

    kind: Literal["maintenance"] = "maintenance"
    phase: Literal["announced", "running", "overrunning", "done", "cancelled"]
    starts_at: Moment
    ends_at: Moment
    components: tuple[Name, ...] = Field(max_length=1_000)
    title: Name = ""
    paragraphs: Paragraphs = ()
    moved: bool = False


class HistoryCorrected(_Part):
    """The history of components was corrected; `periods` are days ("2026-11-20") or months ("2026-06")."""

    kind: Literal["corrected"] = "corrected"
    components: tuple[Name, ...] = Field(min_length=1, max_length=1_000)
    periods: tuple[_Period, ...] = Field(min_length=1, max_length=200)


About = Annotated[
    ConfirmSubscription | ComponentsChanged | IncidentUpdate | MaintenanceUpdate | HistoryCorrected,
    Field(discriminator="kind"),
]


class StatusNotification(_Part):
    """One email to one subscriber. `id` identifies the message and its recipient, so a repeat is not sent
    again. `unsubscribe_url` (one click, RFC 8058) is empty only before the subscription is confirmed."""

    id: _Id
    contact: str = Field(pattern=r"^status-[0-9a-z]{1,100}$")
    to: Annotated[str, AfterValidator(normalize_address)]
    language: Language
    vendor: Name
    product: Name
    zone: str = Field(max_length=100)
    page_url: Link
    unsubscribe_url: Link | Literal[""] = ""
    about: About
    replaces: tuple[_Id, ...] = ()
    """The ids of earlier emails to this contact that are now outdated. They are dropped if still unsent."""
    post: _PostKey | None = None
    """The key of the post that this email is about, such as "incident/ID/UPDATE". It ensures that a
    subscriber who is also a customer's contact gets the post only once."""
    signed_up_at: int | None = Field(default=None, ge=0, lt=2**63)
    """When the subscriber last confirmed a sign-up on the status page (ms); None if imported."""


class StatusNotifications(BaseModel):
    """A batch of emails to subscribers of the status page."""

    notifications: list[StatusNotification] = Field(min_length=1, max_length=MAX_NOTIFICATIONS)


class CustomerText(_Part):
    """An incident or maintenance post in one language. Without a `page_url`, there is no opt-out link."""

    vendor: Name
    product: Name
    zone: str = Field(max_length=100)
    page_url: Link | Literal[""]
    about: IncidentUpdate | MaintenanceUpdate = Field(discriminator="kind")


class CustomerNotifications(BaseModel):
    """An incident or maintenance post to email to the contacts of some accounts. `customers` maps each
    account to the names of its affected components, by language. An email lists those names instead of the
    components in `texts`. `languages` has the language of each contact's address (in lower case) that also
    subscribes. It overrides the contact's, because either of the two emails may bring a post."""

    post: _PostKey
    is_private: bool = False
    texts: dict[Language, CustomerText] = Field(min_length=len(get_args(Language)))
    customers: dict[Text, dict[Language, tuple[Name, ...]]] = Field(max_length=MAX_NOTIFICATIONS)
    languages: dict[Text, Language] = {}


class CustomerAccounts(BaseModel):
    accounts: list[Text] = Field(max_length=MAX_ACCOUNTS)


class OptOut(BaseModel):
    token: str = Field(pattern=OPT_OUT_TOKEN)


class ResumeAddress(RequestBody):
    address: Annotated[str, AfterValidator(normalize_address)]
