"""An alert that cannot be put into words is refused, and never hides the other alerts."""

import json

import pytest
from fastapi.testclient import TestClient

from garant.client.support.staff_alerts import StaffAlert
from services.status.alerts.api import alert_routes
from services.status.alerts.store import list_alerts, queue_alert
from shared.web.api import new_api
from tests.kit.databases import SetClock

ALERT = {"alert": "a1", "at": "2026-01-05T09:00:00Z", "zone": "UTC", "about": {"type": "test"}}


def budget(percent):
    ids = {"account": "A-1", "subscription": "S-1", "period": "2026-01"}
    counts = {"percent": percent, "customers": 1, "count": 1, "missed": 0}
    lists = {"subscriptions": [ids | {"allowed_ms": 9, "left_ms": 1, "is_missed": False}], "targets": []}
    return {"type": "budget.used", "runs_out_at": None, "earned": [], "at_stake": [], **counts, **lists}


def condition(**case):
    kind = {"name": "late", "urgency": "soon", "sentence": {"en": "Late since {at}"}, "advice": {}}
    return {"type": "condition.began", "condition": kind, "count": 1, "cases": [case]}


@pytest.mark.parametrize(
    ("change", "advice"),
    [
        ({"zone": "Zurich"}, "use a name like Europe/Zurich"),
        ({"about": budget(75)}, "send 50 or 90"),
        ({"at": -(10**20)}, "1970 to 2099"),
        ({"about": condition(value=1e18)}, "1970 to 2099"),
        ({"about": condition(value="nan")}, "finite numbers"),
        ({"about": condition(detail="\ud83d")}, "valid Unicode"),
    ],
)
def test_an_unusable_alert_is_refused_with_advice_and_not_stored(engine, change, advice):
    api = new_api("Test")
    api.include_router(alert_routes(engine, lambda: "UTC", "", SetClock()))
    http = TestClient(api, headers={"Content-Type": "application/json"})
    answer = http.post("/alerts", content=json.dumps(ALERT | change))
    assert answer.status_code == 422
    assert advice in answer.json()["detail"]
    http.post("/alerts", json=ALERT | {"about": budget(90)}).raise_for_status()
    assert http.get("/alerts/a1").json()["title"] == "90% of the error budget used: A-1"


@pytest.mark.parametrize("change", [{"zone": ""}, {"about": budget(75)}, {"about": condition(value="nan")}])
def test_the_list_leaves_out_an_unusable_alert_that_an_earlier_release_stored(engine, change):
    with engine.begin() as connection:
        for alert in (ALERT, ALERT | change | {"alert": "bad"}):
            queue_alert(connection, StaffAlert.model_validate(alert), "")
        assert [alert.alert for alert in list_alerts(connection, 10)] == ["a1"]
