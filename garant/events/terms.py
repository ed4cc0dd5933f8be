"""The events by which operators publish a new version of the terms of service."""

from __future__ import annotations

from datetime import date
from typing import TYPE_CHECKING, Annotated, Any

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import force_setattr

from garant.events.fields import Id, check_year
from garant.events.terms_forms import LATEST_FORM, first_form, in_form, read_terms, to_model
from garant.events.terms_v1 import TermsV1
from garant.terms import BUILT_IN, Terms

if TYPE_CHECKING:
    _DecodedAsV1 = Terms
    _DecodedAsV2 = Terms
    _DecodedByForm = Terms
    _Flag = bool
    _PlansById = dict[str, str] | None
else:
    _DecodedAsV1 = TermsV1
    _DecodedAsV2 = in_form(Terms, 2)
    _DecodedByForm = Annotated[Any, Meta(extra_json_schema={"$ref": "#/components/schemas/Terms"})]
    # Earlier releases ignore these fields, so the event must be accepted whatever their values are.
    _Flag = Annotated[Any, Meta(extra_json_schema={"type": "boolean"})]
    _PlansById = Annotated[
        Any, Meta(extra_json_schema={"type": "object", "additionalProperties": {"type": "string"}})
    ]


class _EmailChoices(Struct, frozen=True, kw_only=True):
    """Options for who is emailed about a `major` version of the terms, and when. They change no calculation,
    and do not affect the event `TermsNoticeDue`."""

    only_affected: _Flag = False
    """If true, the new terms are announced by email only to the customers for whom something changes."""
    plan_changes: _PlansById = None
    """The plan that each subscription is about to get, by subscription id. The customer's email about the new
    terms waits until the subscription has that plan. This field does not itself change any plan."""


class TermsPublished(_EmailChoices, frozen=True, omit_defaults=True, tag=True, tag_field="type"):
    """Publishes a version of the terms in the original format. In this format every section is required,
    there are no plans, and the time zone is Europe/Zurich."""

    version: Id
    effective_on: date
    major: bool
    terms: _DecodedAsV1
    built_in_applied: _Flag = True
    """Whether Garant's built-in terms applied to the vendor's customers before these terms took effect. The
    field matters only in the first version of the terms that Garant accepts."""

    def __post_init__(self) -> None:
        check_year(self.effective_on, least=1)  # terms that apply from the beginning may have any past date
        force_setattr(self, "built_in_applied", self.built_in_applied is not False)
        force_setattr(self, "only_affected", self.only_affected is True)
        changes = self.plan_changes.items() if isinstance(self.plan_changes, dict) else ()
        force_setattr(self, "plan_changes", {id: one for id, one in changes if isinstance(one, str)} or None)
        if isinstance(terms := self.terms, TermsV1):
            force_setattr(self, "terms", msgspec.convert(msgspec.to_builtins(terms), Terms))
        elif type(self) is TermsPublished and _as_v1(terms) not in (None, msgspec.to_builtins(terms)):
            raise ValueError("TermsPublished would drop a part of these terms; use TermsPublishedV2")


class TermsPublishedV2(TermsPublished, frozen=True, tag=True, tag_field="type"):
    """Publishes terms that `TermsPublished` cannot hold, such as terms with plans or another time zone. An
    unknown field in the terms makes the event invalid."""

    terms: _DecodedAsV2

    def __post_init__(self) -> None:
        super().__post_init__()
        if type(self) is TermsPublishedV2 and isinstance(self.terms, Terms) and first_form(self.terms) > 2:
            raise ValueError("TermsPublishedV2 cannot hold these terms; use TermsPublishedV3")
        force_setattr(self, "terms", to_model(self.terms))


class TermsPublishedV3(TermsPublishedV2, frozen=True, tag=True, tag_field="type"):
    """Publishes terms that `TermsPublishedV2` cannot hold, such as terms with caps or credits for late
    responses.

    `form` is the version of the terms' schema. A future field needs only a higher `form`, not a new event
    type.
    """

    terms: _DecodedByForm
    form: Annotated[int, Meta(ge=3)] = 3

    def __post_init__(self) -> None:
        if self.form > LATEST_FORM:
            raise ValueError(f"terms of form {self.form} need a later release of Garant")
        if type(self.terms) is not Terms:
            force_setattr(self, "terms", read_terms(self.terms, self.form))
        # raise `form` if it is too low, or the SLA service would reject the event
        elif self.form < LATEST_FORM:
            force_setattr(self, "form", max(self.form, first_form(self.terms)))
        super().__post_init__()


AnyTermsPublished = TermsPublished | TermsPublishedV2 | TermsPublishedV3


def terms_event(
    version: str, effective_on: date, major: bool, terms: Terms, built_in_applied: bool = True
) -> TermsPublished:
    """Returns the event that publishes `terms`, using the oldest event type that can hold them."""
    if (form := first_form(terms)) > 2:
        return TermsPublishedV3(version, effective_on, major, terms, built_in_applied, form)
    fits = terms.zone == BUILT_IN.zone and _as_v1(terms) == msgspec.to_builtins(terms)
    return (TermsPublished if fits else TermsPublishedV2)(
        version, effective_on, major, terms, built_in_applied
    )


def _as_v1(terms: Terms) -> object:
    """Converts `terms` to the original format `TermsV1`, which drops all newer fields, and returns the result
    as plain dicts and lists. Returns None if the terms are invalid in that format."""
    try:
        return msgspec.to_builtins(msgspec.convert(msgspec.to_builtins(terms), TermsV1))
    except msgspec.ValidationError:
        return None
