"""Who depends on a target: by the subscriptions that run today, and the targets that they have today."""

from __future__ import annotations

from pathlib import Path

from fastapi.testclient import TestClient

from tests.kit.databases import migrated_database
from tests.shared.kit.apis import DATABASES, TOKEN, build_billing_api


def test_a_target_has_the_subscriptions_that_depend_on_it_today(tmp_path: Path) -> None:
    with migrated_database("sqlite", tmp_path, DATABASES["billing"]) as engine:
        api = TestClient(build_billing_api(engine), headers={"Authorization": f"Bearer {TOKEN}"})
        for name, targets in {"s-1": ["a", "b"], "s-2": ["b"], "s-3": ["b"], "s-4": []}.items():
            body = {"account": f"of-{name}", "subscription": name, "deployment": "cloud", "targets": targets}
            more = {"price": "100.00", "term": "year", "starts_on": "2026-01-01", "language": "de"}
            assert api.post("/subscriptions", json=body | more).status_code == 201
        before = api.get("/dependents", params={"target": ["a", "b", "c"]}).json()
        assert [one["count"] for one in before] == [1, 3, 0]
        ended = api.post("/subscriptions/s-2/cancellation", json={"ends_on": "2026-01-02"})
        assert ended.status_code in (200, 201), ended.text
        changed = api.post(
            "/subscriptions/s-3/changes", json={"effective_on": "2026-01-02", "targets": ["a"]}
        )
        assert changed.status_code in (200, 201), changed.text
        found = api.get("/dependents", params={"target": ["a", "b", "c"]}).json()
    assert {one["target"]: [each["subscription"] for each in one["subscriptions"]] for one in found} == {
        "a": ["s-1", "s-3"],
        "b": ["s-1"],
        "c": [],
    }


def test_subscriptions_that_will_depend_on_a_target_are_listed_on_request(http: TestClient) -> None:
    for name, targets, day in (
        ("s-1", ["a"], "2027-01-01"),
        ("s-2", [], "2026-01-01"),
        ("s-3", [], "2026-01-01"),
    ):
        body = {"account": name, "subscription": name, "deployment": "cloud", "targets": targets}
        more = {"price": "100.00", "term": "year", "starts_on": day, "language": "de"}
        http.post("/subscriptions", json=body | more).raise_for_status()
    for name in ("s-2", "s-3"):
        change = {"effective_on": "2026-06-01", "targets": ["a"], "targets_from": "2026-06-01"}
        http.post(f"/subscriptions/{name}/changes", json=change).raise_for_status()
    http.post("/subscriptions/s-3/cancellation", json={"ends_on": "2026-05-01"}).raise_for_status()
    assert http.get("/dependents?target=a").json()[0]["count"] == 0
    (found,) = http.get("/dependents?target=a&or_later=true&limit=1").json()
    assert (found["count"], [one["subscription"] for one in found["subscriptions"]]) == (2, ["s-1"])
