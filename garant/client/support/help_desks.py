"""Support's endpoints for external help desks such as Zendesk, and for matching their organizations to
Garant's accounts."""

from __future__ import annotations

from types import NoneType

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import Time

NO_SLA = "unknown"
"""The special account id that marks a help desk's organization as having no SLA."""


class PollStatus(Answer):
    """The status of polling an external help desk: when the last complete poll ran, and any current error."""

    desk: str
    title: str
    since: Time = Field(description="Tickets that were created in the help desk before this time are ignored")
    complete_at: Time = Field(
        description="When the last complete poll ran. Until a poll has completed, the time at which polling "
        "began"
    )
    problem: str = Field(description="Why the last poll failed; empty if it did not")
    is_failing: bool = Field(
        description="Whether polling is failing in a way that staff must look into, such as when no poll "
        "has completed for too long"
    )
    uncertain_tickets: list[str] = Field(
        default=[],
        description="The help desk's numbers of recently read tickets whose times are uncertain, and which "
        "staff should check",
    )


class HelpDeskStatus(Answer):
    """The external help desks in use, their polling status, and the number of unmatched organizations."""

    desks: list[str]
    polls: list[PollStatus]
    unmatched: int = Field(
        description="The number of organizations that have tickets but are not matched to an account yet"
    )


class Organization(Answer):
    """A customer organization in an external help desk, and the Garant account that it is matched to."""

    organization: str
    name: str
    external_id: str
    account: str | None = Field(
        description="The matched account. Null if the organization is not matched yet, and `unknown` if it "
        "has no SLA"
    )
    waiting: int = Field(
        description="The number of the organization's tickets that wait for it to be matched to an account"
    )
    contacts_account: str | None = Field(
        description="The account of the contacts who opened the organization's tickets, if all of them "
        "belong to the same account"
    )


GET_HELP_DESKS = Endpoint("GET", "/help-desks", HelpDeskStatus)
LIST_ORGANIZATIONS = Endpoint("GET", "/organizations", list[Organization])
MATCH_ORGANIZATION = Endpoint("PUT", "/organizations/{organization}", NoneType)
