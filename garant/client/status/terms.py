"""The published versions of the terms, and whether the SLA service has accepted or rejected each version."""

from __future__ import annotations

from datetime import date
from types import NoneType
from typing import Annotated, Any, Literal

from garant.client.answer import Answer, Field
from garant.client.endpoint import Endpoint
from garant.client.fields import TimeText
from garant.client.reading import IfMissing

State = Literal["coming", "in force", "past", "replaced", "rejected"]
Verdict = Literal["not judged yet", "accepted", "partly rejected", "rejected"]


class TermsResponse(Answer):
    version: str
    effective_on: date | None = Field(description="null: from the beginning")
    state: State = Field(
        description="replaced: another version for the same date came later. Terms that are not judged yet "
        "are coming, whatever their date; those that any journal partition has rejected are rejected"
    )
    published_at: TimeText | None = Field(description="null: not published by this API")
    author: str | None = Field(description="Staff id; null: a program, or unknown")
    terms: dict[str, Any]
    major: bool = Field(default=False, description="Whether every customer was notified by email")
    verdict: Verdict = Field(
        default="accepted",
        description="Of the journal. partly rejected: they apply to the customers in `accepted_in` only; "
        "publish them again for a later date",
    )
    reason: str | None = Field(default=None, description="Why the journal has rejected them")
    accepted_in: list[int] = Field(default=[], description="The journal partitions that have accepted them")
    rejected_in: list[int] = Field(default=[], description="The journal partitions that have rejected them")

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
    path: list[str | int] = Field(description="Keys and indexes, from the top of the request")
    plan: str | None = Field(description="The plan that it is about; null: the base")
    message: str


class PublishedTermsResponse(TermsResponse):
    warnings: Annotated[list[TermsWarning], IfMissing([])]


LIST_TERMS = Endpoint("GET", "/terms", list[TermsResponse])
PUBLISH_TERMS = Endpoint("POST", "/terms", PublishedTermsResponse)
CHECK_TERMS = Endpoint("POST", "/terms/check", NoneType)
CHECK_SUBSCRIPTIONS = Endpoint("POST", "/terms/check-subscriptions", NoneType)
FIND_TERMS_WARNINGS = Endpoint("POST", "/terms/warnings", list[TermsWarning])
