"""The staff API for listing, checking and publishing the terms of service."""

from __future__ import annotations

import asyncio
from datetime import date, timedelta
from typing import Any

import msgspec
from fastapi import APIRouter, Response
from fastapi.exceptions import RequestValidationError
from msgspec.structs import replace
from sqlalchemy import Engine, Row, select

from garant.client.author import current_author
from garant.client.endpoint import Endpoint
from garant.client.status.terms import PublishedTermsResponse, State, TermsResponse, TermsWarning
from garant.client.support.setup import GET_SETUP, KEEP_TERMS
from garant.errors import Conflict, Unavailable
from garant.events import TermsPublished
from garant.terms import BUILT_IN_VERSION
from services.status.page.history.plans_in_use import (
    KnownSubscriptions,
    SubscriptionsAffected,
    check_subscriptions,
    name_started_before,
)
from services.status.page.history.projection import PageProjection
from services.status.page.history.verdicts import JudgedTerms, accepted_terms
from services.status.runtime.event_publisher import EventPublisher, confirm_applied, until_applied
from services.status.tables import published_terms
from shared.calendar import local_date
from shared.database import Clock, read_transaction, upsert, write_transaction
from shared.requests.status.terms import NewTerms
from shared.terms.drafts.draft_json import DraftInvalid, read_draft
from shared.terms.drafts.traps import find_date_traps, find_traps
from shared.terms.versions import TermsVersion, TermsVersions
from shared.topics import TERMS_EVENTS
from shared.web.api import IdempotencyKey
from shared.web.peer_client import PeerAway, PeerClient

_VERDICT_TURNS = 100
"""How many polls (2 s in all) to wait for the journal's verdict. Without the SLA service it never comes."""


def terms_routes(
    engine: Engine, projection: PageProjection, events: EventPublisher, support: PeerClient, clock: Clock
) -> APIRouter:
    """Builds the routes for the terms. They are async, as only the event loop may read the projection."""
    routes = APIRouter(tags=["terms"])

    def find(version: str) -> list[JudgedTerms]:
        return [one for one in projection.judged_terms() if one.event.version == version]

    def find_same(event: TermsPublished) -> JudgedTerms | None:
        return next((one for one in find(event.version) if one.event == event), None)

    async def list_all() -> list[tuple[TermsPublished | None, TermsResponse]]:
        published = await asyncio.to_thread(_read_publications, engine)
        return _responses(projection.judged_terms(), clock(), published)

    @routes.get("/terms")
    async def list_(rejected: bool = False) -> list[TermsResponse]:
        """Lists the versions of the terms with the journal's verdict, the latest `effective_on` first.
        Rejected versions are included only if `rejected` is true."""
        return [one for _, one in await list_all() if rejected or one.state != "rejected"]

    def has_terms() -> bool:
        return any(map(_may_count, projection.judged_terms()))

    def known_subscriptions() -> KnownSubscriptions | None:
        return projection.state.journal.subscriptions if projection.knows_subscriptions else None

    async def ask_support(endpoint: Endpoint[Any]) -> Any:
        try:
            return await support.call(endpoint)
        except PeerAway as error:
            raise Unavailable(
                f"Support stores whether you keep the built-in terms, but {error}. Nothing was published."
            ) from None

    async def read_answered(new: NewTerms) -> TermsPublished:
        """Like `read_new_terms`, but first terms that omit `built_in_applied` get an answer or are refused.
        The answer is no unless the built-in terms were kept, as older customers may still be imported."""
        event = read_new_terms(new)
        if new.built_in_applied is not None:
            return event
        denying = replace(event, built_in_applied=False)
        if has_terms():
            return denying if find_same(denying) else event  # a repeated request
        # A copy of the built-in terms under their own name cannot deny them.
        if event.version == BUILT_IN_VERSION or (await ask_support(GET_SETUP)).keeps_built_in_terms:
            return event
        if earlier := name_started_before(known_subscriptions(), event.effective_on):
            raise _wrong_field(
                f"subscriptions start before {event.effective_on} ({earlier}), so say whether you promised "
                "them the built-in terms: add `built_in_applied: true` or `false` beside `major`",
                "built_in_applied",
            )
        return denying

    def check_new(event: TermsPublished, now: int) -> None:
        if taken := find_same(event) or next((one for one in find(event.version) if _may_count(one)), None):
            verdict = ", because ".join(filter(None, (taken.verdict, taken.reason)))
            raise Conflict(f"version {event.version} is published already ({verdict}); choose another name")
        _check_date(projection.judged_terms(), event, now)
        _check_built_in(projection.judged_terms(), event)
        check_against_subscriptions(event)

    def check_against_subscriptions(event: TermsPublished) -> None:
        earlier = [one.event for one in projection.judged_terms() if _may_count(one)]
        if earlier and event.terms.zone != (zone := earlier[0].terms.zone):
            raise _wrong_field(
                f"the time zone is {zone} and cannot be changed to {event.terms.zone}, because the first "
                "terms fix it; support hours can have a zone of their own",
                "terms",
                "zone",
            )
        try:
            check_subscriptions(known_subscriptions(), earlier, event)
        except SubscriptionsAffected as error:
            raise _wrong_field(str(error), "terms", error.field) from None

    def find_warnings(event: TermsPublished, now: int) -> list[TermsWarning]:
        since = None
        earlier = [
            one.event.terms for one in projection.judged_terms() if _may_count(one) and one.event != event
        ]
        if not earlier:
            partitions = projection.state.journal.subscriptions.by_partition.values()
            first_days = (one.starts_on for some in partitions for one in some.values())
            since = min([local_date(now, event.terms.zone), *first_days])
        return [
            TermsWarning(code=one.code, path=list(one.draft_path), plan=one.plan, message=one.message)
            for one in find_traps(event.terms, earlier)
            + find_date_traps(event.terms, event.effective_on, since, event.built_in_applied)
        ]

    @routes.post("/terms/check-subscriptions", status_code=204)
    async def check_only_subscriptions(new: NewTerms) -> None:
        """Refuses terms that drop a plan in use or change the time zone. Unlike `/terms/check`, it does not
        validate the version name or start date. It is for clients that publish terms directly to Kafka."""
        check_against_subscriptions(read_new_terms(new))

    @routes.post("/terms/check", status_code=204)
    async def check(new: NewTerms) -> None:
        """Runs the checks that publishing these terms would run now, but publishes nothing."""
        check_new(await read_answered(new), clock())

    @routes.post("/terms/warnings")
    async def warn(new: NewTerms) -> list[TermsWarning]:
        """Like `/terms/check`, and answers with the warnings that publishing would give."""
        event, now = await read_answered(new), clock()
        check_new(event, now)
        return find_warnings(event, now)

    @routes.post("/terms", status_code=201)
    async def publish(
        new: NewTerms, response: Response, key: IdempotencyKey = None
    ) -> PublishedTermsResponse:
        """Publishes terms, and waits briefly for the journal's verdict. If two versions have the same date,
        the later one counts. Identical terms are published only once: a repeated request gets 200 if it has
        an Idempotency-Key, and 409 otherwise."""
        async with events.take_turn(TERMS_EVENTS):
            event = await read_answered(new)
            same, now = find_same(event), clock()
            if same is not None and key is not None:
                response.status_code = 200
            else:
                check_new(event, now)
                if new.built_in_applied and not has_terms():
                    await ask_support(KEEP_TERMS)
                await asyncio.to_thread(_note_publication, engine, event.version, now)
                await events.publish(event)
                await confirm_applied(lambda: find_same(event) is not None)
        await until_applied(lambda: all(one.is_judged for one in find(event.version)), _VERDICT_TURNS)
        published = next(answer for one, answer in await list_all() if one == event)
        return PublishedTermsResponse.model_construct(**dict(published), warnings=find_warnings(event, now))

    return routes


def read_new_terms(new: NewTerms) -> TermsPublished:
    """Converts a request body to its event. Raises RequestValidationError naming each invalid field."""
    try:
        return read_draft(
            new.model_dump(mode="json") | {"built_in_applied": new.built_in_applied is not False}
        )
    except DraftInvalid as error:
        raise RequestValidationError(
            [
                {
                    "loc": ("body", *one.path),
                    "msg": one.reason,
                    "type": "extra_forbidden" if one.is_unknown_key else "value_error",
                }
                for one in error.mistakes
            ]
        ) from None


def _may_count(one: JudgedTerms) -> bool:
    return one.verdict != "rejected"


def _check_date(judged: list[JudgedTerms], event: TermsPublished, now: int) -> None:
    """Raises RequestValidationError if the journal would probably reject the terms' start date. This is only
    an early check: terms that pass it can still be rejected."""
    if (first := next(filter(_may_count, judged), None)) is None:
        return
    # Each journal partition compares the date with the time of recording, so today may already be too late.
    tomorrow = local_date(now, first.event.terms.zone) + timedelta(days=1)
    if event.effective_on < tomorrow:
        raise _wrong_field(
            f"only the first terms may begin today or earlier; choose {tomorrow} or later", "effective_on"
        )


def _check_built_in(judged: list[JudgedTerms], event: TermsPublished) -> None:
    """Raises RequestValidationError if `event` sets `built_in_applied` to False although the first published
    terms did not. If the first terms did, it instead refuses a version named like the built-in terms."""
    first = next((one.event for one in judged if _may_count(one)), event)
    if first.built_in_applied and not event.built_in_applied:
        raise _wrong_field(
            f"only the first terms ({first.version}) could say that the built-in terms did not apply; "
            "publish these without it",
            "built_in_applied",
        )
    if not first.built_in_applied and event.version == BUILT_IN_VERSION:
        raise _wrong_field(f"{event.version} is the name of the built-in terms; choose another", "version")


def _wrong_field(message: str, *place: str) -> RequestValidationError:
    return RequestValidationError([{"loc": ("body", *place), "msg": message, "type": "value_error"}])


def _state(one: TermsVersion, versions: TermsVersions, today: date) -> State:
    if one.number == versions.on(today).number:
        return "in force"
    if one.number and one not in versions.versions:
        return "replaced"
    return "coming" if one.effective_on > today else "past"


def _note_publication(engine: Engine, version: str, now: int) -> None:
    """Stores who publishes a version, and when. It overwrites the row of a rejected or failed attempt."""
    with write_transaction(engine) as connection:
        upsert(connection, published_terms, {"version": version, "at": now, "author": current_author()})


def _read_publications(engine: Engine) -> dict[str, Row[Any]]:
    """When (`at`) and by whom (`author`) each version was published."""
    with read_transaction(engine) as connection:
        return {row.version: row for row in connection.execute(select(published_terms))}


def _responses(
    judged: list[JudgedTerms], now: int, published: dict[str, Row[Any]]
) -> list[tuple[TermsPublished | None, TermsResponse]]:
    """Returns the event and the API response for each of `judged`. One more entry, without an event, covers
    any time before the first version. It shows the built-in terms, or else terms that promise nothing."""
    versions = accepted_terms(judged).as_promised()
    today = local_date(now, versions.zone)
    found: list[tuple[TermsPublished | None, dict[str, Any]]] = []
    if not (first := versions.on(date.min)).number:
        built_in = msgspec.to_builtins(first.terms) | {"zone": versions.zone}
        fields = {"version": first.version, "effective_on": None, "terms": built_in}
        found.append((None, fields | {"state": _state(first, versions, today)}))
    accepted = iter(versions.accepted)
    for one in judged:
        state: State = "rejected" if one.rejected else "coming"
        fields = {
            "version": one.event.version,
            "effective_on": one.event.effective_on,
            "terms": msgspec.to_builtins(one.event.terms),
            "major": one.event.major,
            "only_affected": one.event.only_affected,
            "plan_changes": one.event.plan_changes or {},
            "built_in_applied": one.event.built_in_applied,
            "state": _state(next(accepted), versions, today) if one.verdict == "accepted" else state,
            "verdict": one.verdict,
            "reason": one.reason,
            "accepted_in": sorted(one.accepted),
            "rejected_in": sorted(one.rejected),
        }
        found.append((one.event, fields))
    answers = []
    for event, fields in sorted(found, key=lambda one: one[1]["effective_on"] or date.min)[::-1]:
        row = published.get(fields["version"])
        who = {"published_at": row and row.at, "author": row and row.author}
        answers.append((event, TermsResponse.model_validate(fields | who)))
    return answers
