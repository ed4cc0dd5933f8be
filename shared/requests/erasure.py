"""The bodies of requests that erase a person. Addresses travel in bodies, because proxies log URLs."""

from __future__ import annotations

from pydantic import Field

from garant.client.fields import Id
from garant.client.support.fields import EmailAddress
from shared.requests.request_body import RequestBody


class PersonQuery(RequestBody):
    """Identifies a person by either a `contact` id or an email `address`. Give exactly one."""

    contact: Id | None = None
    address: EmailAddress | None = None


class MentionQuery(RequestBody):
    name: str = Field(min_length=1, max_length=300)
    account: Id | None = Field(
        default=None, description="In this customer's tickets, one word of the name is enough for a mention"
    )


class RemoveMentions(MentionQuery):
    mentions: list[Id] = Field(description="Ids from a search with the same name and account")


class EraseSender(RequestBody):
    address: EmailAddress


class EraseAddresses(RequestBody):
    addresses: list[EmailAddress] = Field(min_length=1, max_length=500)
    spared_addresses: list[EmailAddress] = Field(
        default=[], description="An address is erased with any tag too, such as eva+shop@, except for these"
    )
