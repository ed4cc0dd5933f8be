"""Models of the payload of Zammad's webhook, with only the fields that Garant uses."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Annotated, Any, Self

from pydantic import (
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    ModelWrapValidatorHandler,
    PrivateAttr,
    StringConstraints,
    ValidationError,
    model_validator,
)

from garant.time import FIRST_YEAR, LAST_YEAR

Number = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,60}$")]


def _instant(given: Any) -> int:
    """Parse a time into ms: 2020-11-13T14:34:35.282Z, or 2020-11-13 14:34:35 UTC in a custom payload."""
    if not isinstance(given, str) or len(given) > 40:
        raise ValueError("an instant is text such as 2020-11-13T14:34:35.282Z")
    try:
        moment = datetime.fromisoformat(given.replace(" UTC", "Z"))
    except ValueError:
        raise ValueError("an instant is text such as 2020-11-13T14:34:35.282Z") from None
    if moment.tzinfo is None or not FIRST_YEAR < moment.year < LAST_YEAR:
        raise ValueError("an instant has an offset and a plausible year")
    return int(moment.astimezone(UTC).timestamp() * 1_000)


def _name(given: Any) -> Any:
    """Return the name of an associated record, which Zammad sends either as an object or as a plain name."""
    return given.get("name") if isinstance(given, dict) else given


def _tags(given: Any) -> Any:
    """Return the tags as a list. A custom payload sends them as one comma-separated string."""
    if isinstance(given, str):
        return [one.strip() for one in given.split(",")]
    return given


def _line(given: Any) -> Any:
    return " ".join(given.replace("\x00", " ").split()) if isinstance(given, str) else given


def is_unrendered(given: Any) -> bool:
    """Whether `given` is a `#{...}` placeholder, which a custom payload has for an unknown variable."""
    return isinstance(given, str) and given.startswith("#{")


def _optional(given: Any) -> Any:
    """Convert an empty string or an unrendered variable to None. A custom payload sends these for null."""
    return None if given == "" or is_unrendered(given) else given


def _article(given: Any) -> Any:
    """Turn an empty article into None. In a custom payload, it consists of `#{...}` placeholders."""
    return None if not given or (isinstance(given, dict) and is_unrendered(given.get("id"))) else given


ZammadTime = Annotated[int, BeforeValidator(_instant)]
_OptionalTime = Annotated[ZammadTime | None, BeforeValidator(_optional)]
_Units = Annotated[float, Field(ge=0, le=100_000, allow_inf_nan=False)]
Name = Annotated[str | None, BeforeValidator(_name)]
_MAKING_GOOD = {
    "first_response_at",
    "last_contact_agent_at",
    "last_contact_customer_at",
    "last_close_at",
    "time_unit",
}


class _PayloadPart(BaseModel):
    """The base of the payload's models. Nulls count as missing fields, but custom fields keep them."""

    @model_validator(mode="before")
    @classmethod
    def _drop_nulls(cls, given: Any) -> Any:
        if not isinstance(given, dict):
            return given
        return {
            name: value for name, value in given.items() if value is not None or name not in cls.model_fields
        }


class ZammadCustomer(_PayloadPart):
    """The customer of a Zammad ticket. Zammad allows customers without an email address."""

    email: str | None = None


class ZammadTicket(_PayloadPart):
    """A Zammad ticket's current state. `model_extra` holds its other fields, including custom fields."""

    model_config = ConfigDict(extra="allow")

    id: Annotated[int, Field(ge=1, le=2**53)]
    number: Number
    title: Annotated[str, BeforeValidator(_line)] = ""
    state: Name = None
    priority: Name = None
    organization: Name = None
    customer: ZammadCustomer = ZammadCustomer()
    create_article_sender: Name = None
    tags: Annotated[list[str], BeforeValidator(_tags)] = []
    created_at: ZammadTime
    updated_at: ZammadTime
    first_response_at: _OptionalTime = None
    last_contact_agent_at: _OptionalTime = None
    last_contact_customer_at: _OptionalTime = None
    last_close_at: _OptionalTime = None
    time_unit: Annotated[_Units | None, BeforeValidator(_optional)] = None
    _has_unreadable_field: bool = PrivateAttr(default=False)

    @property
    def has_unreadable_field(self) -> bool:
        """Whether an optional field, such as `first_response_at`, was unreadable and so was ignored."""
        return self._has_unreadable_field

    @model_validator(mode="wrap")
    @classmethod
    def _pass_over_unreadable(cls, given: Any, read: ModelWrapValidatorHandler[Self]) -> Self:
        """Validate a ticket. Fields that only help to recover lost deliveries are ignored if unreadable.
        Refusing the delivery instead would lose all of it, because Zammad soon stops retrying."""
        try:
            return read(given)
        except ValidationError as error:
            wrong = {part for one in error.errors() for part in one["loc"][:1]} & _MAKING_GOOD
            if not wrong:
                raise
        ticket = read({name: value for name, value in given.items() if name not in wrong})
        ticket._has_unreadable_field = True
        return ticket


class ZammadArticle(_PayloadPart):
    """A message or note in a Zammad ticket. Zammad truncates `accounted_time` to whole units."""

    id: Annotated[int, Field(ge=1, le=2**53)]
    sender: Name = None
    type: Name = None
    internal: bool = False
    accounted_time: _Units = 0
    created_at: ZammadTime


class ZammadDelivery(_PayloadPart):
    """The payload of one webhook call. `article` is None if the trigger sent no article or an empty one."""

    ticket: ZammadTicket
    article: Annotated[ZammadArticle | None, BeforeValidator(_article)] = None
