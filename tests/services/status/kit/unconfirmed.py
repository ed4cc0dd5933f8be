"""Downtime that only another monitor has reported."""

from fastapi.testclient import TestClient
from msgspec.structs import replace

from garant.events import Evidence
from garant.time import HOUR
from services.audit.figures.api import account_routes, consequence_routes
from services.audit.figures.reported_spans import leave_out_corrected
from services.status.registry.unconfirmed.downtime import find_reported_spans
from services.status.registry.unconfirmed.watch import MonitorWatch
from shared.web.api import new_api
from tests.services.audit.kit.replicas import replica_of
from tests.services.sla.kit.other_terms import subscribed
from tests.services.sla.kit.story import instant, observed, state
from tests.services.status.kit.projected_page import ProjectedPage


class Customer:
    """A subscription since November 2026, whose target has these changes of state."""

    def __init__(self, terms, *changes, now="2027-01-01 07:00"):
        self.story, self.page = subscribed(terms), page_of(*changes)
        self.story.at(now).record(state("2026-11-01 00:00", "up"), *changes)
        if changes[-1].state == "up":
            self.story.record(observed(now))
        self.story.pass_time(now)
        self.watch = MonitorWatch(None, self.page.projection, None, lambda: self.story.now)

    def get(self, path, **reviews):
        api, replica = new_api("status"), replica_of(self.story)
        for routes in account_routes, consequence_routes:
            api.include_router(routes(replica, lambda: self.story.now, read_spans=self.watch.spans_until_now))
        return TestClient(api).get(f"/accounts/A-1/{path}", params=reviews).json()

    def under_review(self, month="2026-11", **reviews):
        (shown,) = self.get(f"months/{month}", **reviews)["subscriptions"]
        results = [("outage", outage) for outage in shown["outages"]]
        results += [("verdict", shown["year"] or shown["quarter"] or shown["uptime"])]
        results += [("right", shown["termination"])]
        return {name for name, result in results if result and result["is_under_review"]}


KUMA = Evidence("monitor", "kuma", "reported by Uptime Kuma")
AGENT = Evidence("tcp:443", "zurich", "refused")
START = instant("2026-11-02 00:00")


def at(hours):
    return instant(START + round(hours * HOUR))


def down(hour, *because):
    return replace(state(at(hour), "down"), because=because)


def up(hour):
    return state(at(hour), "up")


def unconfirmed(page, lone=None, expired=()):
    now = page.projection.state
    parts = leave_out_corrected(
        find_reported_spans(now, lone or {}, expired=expired), lambda target: now.targets[target].timeline
    )
    return [((one.starts_at - START) / HOUR, (one.ends_at - START) / HOUR) for one in parts]


def page_of(*events):
    return ProjectedPage({"shop": ["app"]}).record(up(0), *events)
