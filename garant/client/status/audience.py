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

    customers: int | None = Field(description="The number of affected customers; null while it is unknown")
    contacts: int | None = Field(
        description="The number of contacts who would be emailed. Null if `customers` is null, or if the "
        "support service does not answer"
    )
    unreachable: list[UnreachableCustomer]
    subscribers: int
    both: int = Field(description="The number of contacts who are also subscribers. Each gets one email")
    webhooks: int
    problems: list[str] = Field(
        description="Why emails would not arrive. no_mail_server: no email leaves the installation. "
        "no_page_url: subscribers get nothing. Later releases may add others"
    )


GET_AUDIENCE = Endpoint("GET", "/audience", Audience)
