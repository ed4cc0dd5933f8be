"""The status service's endpoint that previews who would be notified of an incident or of maintenance."""

from __future__ import annotations

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint


class UnreachableCustomer(Answer):
    """An affected customer who would not be notified, because none of its contacts would get the email."""

    account: str
    reason: str = Field(description="no_contacts, no_announcements, opted_out or bouncing")


class Audience(Answer):
    """The recipients that an announcement would reach if it notified both subscribers and customers."""

    customers: int | None = Field(description="The affected accounts; null while they are not known")
    contacts: int | None = Field(
        description="Their contacts who would be emailed; null if the accounts are not known, or support "
        "does not answer"
    )
    unreachable: list[UnreachableCustomer]
    subscribers: int
    both: int = Field(description="The contacts who are among the subscribers, too. They get one email")
    webhooks: int
    problems: list[str] = Field(
        description="no_mail_server: no email leaves the installation. no_page_url: subscribers get "
        "nothing. Later releases may add others"
    )


GET_AUDIENCE = Endpoint("GET", "/audience", Audience)
