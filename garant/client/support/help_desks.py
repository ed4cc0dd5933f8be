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
    since: Time = Field(description="Tickets that were created earlier are left out")
    complete_at: Time = Field(description="When a poll last read everything; before that, when polling began")
    problem: str = Field(description="Why the last poll failed; empty if it did not")
    is_failing: bool = Field(description="Whether somebody has to look into it")
    uncertain_tickets: list[str] = Field(
        default=[], description="The desk's numbers of recently read tickets whose times staff should check"
    )


class HelpDeskStatus(Answer):
    """Which help desks are in use, and what needs attention."""

    desks: list[str]
    polls: list[PollStatus]
    unmatched: int = Field(description="How many organizations have tickets that wait for a match")


class Organization(Answer):
    """A customer organization in an external help desk, and the Garant account that it is matched to."""

    organization: str
    name: str
    external_id: str
    account: str | None = Field(description="null: not matched yet; `unknown`: it has no SLA")
    waiting: int = Field(description="How many of its tickets wait for a match")
    contacts_account: str | None = Field(description="The account of all contacts who opened its tickets")


GET_HELP_DESKS = Endpoint("GET", "/help-desks", HelpDeskStatus)
LIST_ORGANIZATIONS = Endpoint("GET", "/organizations", list[Organization])
MATCH_ORGANIZATION = Endpoint("PUT", "/organizations/{organization}", NoneType)
