"""The bodies that set the names of staff and their reply templates."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator, Field, StringConstraints

from shared.choices import Role
from shared.contracts.request_body import RequestBody
from shared.contracts.support.fields import EmailAddress, check_one_line
from shared.contracts.support.staff import TemplateText
from shared.locales.locale import Language


class StaffName(RequestBody):
    """What colleagues call somebody."""

    name: Annotated[
        str,
        StringConstraints(strip_whitespace=True, min_length=1, max_length=200),
        AfterValidator(check_one_line),
    ]


class StaffDetails(StaffName):
    """What the console learnt when somebody signed in. A field that is left out stays as it is."""

    email: EmailAddress | None = None
    roles: list[Role] | None = None


class PutReplyTemplate(RequestBody):
    """The template in every language in which it exists."""

    texts: dict[Language, TemplateText] = Field(min_length=1)
