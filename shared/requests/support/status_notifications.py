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
"""Characters of a name in an email; a page shows all of it."""
MAX_TEXT_LENGTH = 4_000
"""Characters of a paragraph."""
MAX_NOTIFICATIONS = 100
"""Notifications in one request."""
MAX_ACCOUNTS = 5_000
"""Accounts in one request for their recipients."""
OPT_OUT_TOKEN = r"^contact[0-9a-f]{40}$"  # noqa: S105
"""The form of the secret in a contact's link to opt out. A subscriber's token is shorter."""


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
    """Asks whether somebody wants to subscribe; nothing follows unless the link is opened and confirmed."""

    kind: Literal["confirm"] = "confirm"
    confirm_url: Link
    hours: int = Field(ge=1)
    """How long the link works."""
    components: tuple[Name, ...] = Field(max_length=1_000)
    """Empty: all."""


class ComponentChange(_Part):
    """A component that went down or up `at`; `lasted_ms` is how long it was down, if it is up again."""

    name: Name
    at: Moment
    lasted_ms: int | None = Field(default=None, ge=0)


class ComponentsChanged(_Part):
    """Components that went down, or up again, together. `unlisted` counts those beyond `components`."""

    kind: Literal["change"] = "change"
    condition: Literal["up", "down"]
    components: tuple[ComponentChange, ...] = Field(min_length=1, max_length=1_000)
    unlisted: int = Field(default=0, ge=0, le=100_000)


class IncidentUpdate(_Part):
    """An update that staff wrote."""

    kind: Literal["incident"] = "incident"
    title: Name
    status: Literal["investigating", "identified", "monitoring", "resolved"]
    is_post_mortem: bool = False
    paragraphs: Paragraphs
    at: Moment
    components: tuple[Name, ...] = Field(max_length=1_000)
    url: Link | Literal[""]
    """Empty if no public page shows the incident."""
    post_mortem: str = Field(default="", max_length=TEXT_LENGTH)
    """Markdown. The email has it instead of the `paragraphs`, which only announce it."""


class MaintenanceUpdate(_Part):
    """Planned maintenance: announced, running, done or cancelled. `moved`: it has other times than
    subscribers were told before. `title` and `paragraphs` are what staff wrote."""

    kind: Literal["maintenance"] = "maintenance"
    phase: Literal["announced", "running", "done", "cancelled"]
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
    """One email to one subscriber. The same message to the same subscriber has the same `id`: it is sent
    once. `unsubscribe_url` (one click, RFC 8058) is empty only before the subscription is confirmed."""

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
    """The ids of emails to the same contact that are outdated now, and dropped if they still wait."""
    post: _PostKey | None = None
    """What the email is about, such as "incident/ID/UPDATE". A subscriber who is a contact gets it once."""
    signed_up_at: int | None = Field(default=None, ge=0, lt=2**63)
    """When the subscriber last confirmed the page's form (ms); None for an imported one."""


class StatusNotifications(BaseModel):
    """The body of the request."""

    notifications: list[StatusNotification] = Field(min_length=1, max_length=MAX_NOTIFICATIONS)


class CustomerText(_Part):
    """A post in one language. Without a `page_url` there is no link to opt out."""

    vendor: Name
    product: Name
    zone: str = Field(max_length=100)
    page_url: Link | Literal[""]
    about: IncidentUpdate | MaintenanceUpdate = Field(discriminator="kind")


class CustomerNotifications(BaseModel):
    """A post for the contacts of some accounts. `customers` has the names of what is affected for each
    account, which replace the components in `texts`."""

    post: _PostKey
    is_private: bool = False
    texts: dict[Language, CustomerText] = Field(min_length=len(get_args(Language)))
    customers: dict[Text, dict[Language, tuple[Name, ...]]] = Field(max_length=MAX_NOTIFICATIONS)


class CustomerAccounts(BaseModel):
    accounts: list[Text] = Field(max_length=MAX_ACCOUNTS)


class OptOut(BaseModel):
    token: str = Field(pattern=OPT_OUT_TOKEN)


class ResumeAddress(RequestBody):
    address: Annotated[str, AfterValidator(normalize_address)]
