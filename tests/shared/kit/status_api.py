"""The status service's routes for terms, over a journal that accepts at once what is published."""

from __future__ import annotations

from contextlib import contextmanager

import pytest
from fastapi.responses import JSONResponse

from garant.client.support.setup import GET_SETUP, KEEP_TERMS
from garant.events import Source
from garant.events.codec import encode, encode_entry
from services.status.api import build_api
from services.status.page.api import preview_routes
from services.status.page.subscribers.webhooks.addresses import AddressRules
from services.status.registry.terms.api import terms_routes
from services.status.runtime.event_publisher import EventPublisher
from services.status.settings import DATABASE
from shared.database import wall_clock
from shared.settings import KafkaSettings
from shared.topics import TERMS_EVENTS
from tests.cli.kit.commands import TOKEN, serve_api
from tests.kit.databases import migrated_database
from tests.services.status.kit.basics import site
from tests.services.status.kit.terms import new_projection


class StandInSupport:
    """Stores the choice of the built-in terms, as support does."""

    def __init__(self):
        self.skipped = []

    async def call(self, endpoint):
        if endpoint == KEEP_TERMS:
            self.skipped = ["terms"]
        return GET_SETUP.read({"skipped": self.skipped})


@contextmanager
def serve_terms(folder, subscriptions=None, support=None):
    """Yields the list of the published events."""
    projection, published = new_projection(), []
    if subscriptions is not None:
        projection.state.journal.subscriptions = subscriptions

    class Publisher(EventPublisher):
        async def publish(self, event):
            offset, data = len(published), encode(event)
            published.append(event)
            projection.note_terms(offset, data)
            projection.note_entry(
                0, offset, encode_entry(wall_clock(), data, Source(TERMS_EVENTS.name, 0, offset))
            )
            projection.accept_terms(projection.judged_terms(1))

    with migrated_database("sqlite", folder, DATABASE) as engine:
        routes = terms_routes(
            engine,
            projection,
            Publisher(KafkaSettings(), wall_clock),
            support or StandInSupport(),
            wall_clock,
        )
        previews = preview_routes(engine, projection, site, wall_clock)
        api = build_api(
            engine,
            TOKEN,
            wall_clock,
            lambda: projection.config,
            AddressRules(),
            list,
            list,
            [routes, previews],
        )
        no_targets = JSONResponse([], headers={"Garant-Total": "0"})
        api.get("/targets", response_model=list[object])(lambda: no_targets)
        api.get("/measuring", response_model=dict[str, str])(lambda: {})
        no_problems = {"problems": {}, "reported": [], "reported_version": ""}
        api.get("/measuring-problems", response_model=dict[str, object])(lambda: no_problems)
        with serve_api(api, "status"):
            yield published


@pytest.fixture
def published(tmp_path, clean_environment):
    clean_environment.setenv("GARANT_HOME", str(tmp_path))  # without the tokens of billing and support
    with serve_terms(tmp_path) as events:
        yield events
