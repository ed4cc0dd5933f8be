"""The published versions of the terms, and whether the SLA service has accepted or rejected each version."""

from __future__ import annotations

from datetime import date
from types import NoneType
from typing import Any, Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText

State = Literal["coming", "in force", "past", "replaced", "rejected"]
Verdict = Literal["not judged yet", "accepted", "partly rejected", "rejected"]


class TermsResponse(Answer):
    version: str
    effective_on: date | None = Field(
        description="The date on which the terms take effect, or null if they apply from the beginning"
    )
    state: State = Field(
        description="`replaced` means that another version was published later for the same date. Terms are "
        "`coming`, whatever their date, until the SLA service has accepted or rejected them. They are "
        "`rejected` if any journal partition has rejected them"
    )
    published_at: TimeText | None = Field(
        description="When the terms were published, or null if they were not published through this API"
    )
    author: str | None = Field(
        description="The staff id of the person who published the terms. Null if a program published them, "
        "or if the author is unknown"
    )
    terms: dict[str, Any]
    major: bool = Field(default=False, description="Whether every customer was notified by email")
    verdict: Verdict = Field(
        default="accepted",
        description="Whether the SLA service has accepted the terms. Terms that are `partly rejected` apply "
        "only to customers in the journal partitions `accepted_in`, and should be published again with a "
        "later date",
    )
    reason: str | None = Field(default=None, description="Why the SLA service rejected the terms")
    accepted_in: list[int] = Field(
        default=[], description="The journal partitions that have accepted the terms"
    )
    rejected_in: list[int] = Field(
        default=[], description="The journal partitions that have rejected the terms"
    )
    built_in_applied: bool | None = Field(
        default=None,
        description="Whether this version says that the built-in terms applied before the first terms. Only "
        "the first version's answer has an effect. Null for the time before the first terms",
    )
    only_affected: bool = Field(
        default=False,
        description="Whether the emails for `major` went only to the customers for whom something changes",
    )
    plan_changes: dict[str, str] = Field(
        default={}, description="The plan that each subscription was to get with this version, by its id"
    )

    @property
    def zone(self) -> str:
        return str(self.terms["zone"])

    @property
    def first_day(self) -> date:
        """The date on which the terms take effect, or `date.min` for terms that apply from the beginning."""
        return self.effective_on or date.min


class TermsWarning(Answer):
    """A warning about terms that are valid, but have an effect that their author may not expect."""

    code: str
    path: list[str | int] = Field(
        description="The keys and list indexes that lead from the top of the request body to the field that "
        "the warning is about"
    )
    plan: str | None = Field(description="The plan that the warning is about, or null for the base terms")
    message: str


class PublishedTermsResponse(TermsResponse):
    warnings: list[TermsWarning]


LIST_TERMS = Endpoint("GET", "/terms", list[TermsResponse])
PUBLISH_TERMS = Endpoint("POST", "/terms", PublishedTermsResponse)
CHECK_TERMS = Endpoint("POST", "/terms/check", NoneType)
CHECK_SUBSCRIPTIONS = Endpoint("POST", "/terms/check-subscriptions", NoneType)
FIND_TERMS_WARNINGS = Endpoint("POST", "/terms/warnings", list[TermsWarning])
