"""Counts of requests: their queries, their values, and catching up. tests/services/probe/prometheus has a
real server."""

import json
from math import inf, nan

import pytest

from garant.errors import OperatorError
from garant.time import format_instant, parse_instant
from services.probe.configuration.agents_file import parse
from services.probe.prometheus import request_feed
from services.probe.prometheus.request_counts import read_counts
from services.probe.prometheus.request_feed import RequestFeed
from shared.user_input.yaml_text import ConfigurationInvalid
from tests.services.probe.kit.prometheus_answers import NOW, QUERIES, configuration, serving

STEP = 300_000
ENDS = range(NOW, NOW + 1, STEP)


@pytest.mark.parametrize(
    ("written", "message"),
    [
        ({"total": "increase(served[1m])"}, "has the range [1m], but interval_s is 300"),
        ({"failed": "increase(a[5m]) + increase(b[5ms])"}, "`failed` has the range [5ms]"),
        ({"total": "increase(served[$__interval])"}, "write [300s]"),
        ({"total": "sum(rate(served[5m]))"}, "without rate"),
        ({"total": "served"}, "must count the requests of one interval"),
        ({"total": "increase(served[5m] offset 1h)"}, "offset"),
        ({"failed": QUERIES["total"]}, "the same as `total`"),
        ({"total": "increase(a[1m])", "failed": "increase(b[1m])", "interval_s": 60}, "use 240 or more"),
    ],
)
def test_a_query_that_does_not_count_one_interval_is_refused(written, message):
    source = json.dumps({"location": "p", "url": "http://p", "requests": QUERIES | written})
    with pytest.raises(ConfigurationInvalid, match="f:3: ") as refused:
        parse(f"locations: [p]\nprometheus:\n- {source}", "f")
    assert message in str(refused.value)


@pytest.mark.parametrize(
    ("total", "failed", "published", "problem"),
    [
        (100.4, 2.5, [(100, 3)], ""),
        (100, 0.4, [], ""),
        (100, None, [], ""),
        (0, 0, [], ""),
        (10.2, 11.3, [(11, 11)], "all requests count as failed"),
        (3, 100, [], "far above"),
        (None, 3, [], "`total` has no value"),
        (None, None, [], "`total` has no value"),
        (nan, 3, [], "NaN"),
        (100, nan, [], "NaN"),
        (inf, 3, [], "too large"),
        (100, -1, [], "negative"),
    ],
)
def test_values_are_rounded_or_named_as_a_problem(total, failed, published, problem):
    sums = [{"db": {NOW: 0}} | ({} if one is None else {"app": {NOW: one}}) for one in (total, failed)]
    counts = read_counts(*sums, ENDS, {"app", "db", "mail"}, expected=["app", "removed"])
    assert [(one.total, one.failed) for one in counts.events] == published
    assert [problem in one for one in counts.problems] == [True] * bool(problem)


def test_unknown_labels_and_empty_results_are_named():
    sums = {"ap": {NOW: 5}, "": {NOW: 5}}
    counts = read_counts(sums, sums, ENDS, {"app"})
    assert not counts.events
    assert [one.split(",")[0] for one in counts.problems] == [
        "a series lacks the label",
        "there is no target 'ap'",
    ]
    assert "`failed` has no series" in next(iter(read_counts({"app": {NOW: 5}}, {}, ENDS, {"app"}).problems))


@pytest.mark.parametrize("away", ["prometheus", "samples", "kafka", "targets"])
async def test_no_interval_is_lost_while_something_is_away_nor_by_a_restart(away, tmp_path):
    published, path = [], tmp_path / "position"

    def respond(form):
        first, last = (int(float(form.get(name, form.get("time"))[0])) for name in ("start", "end"))
        points = [[at, "1" if "code" in form["query"][0] else "10"] for at in range(first, last + 1, 300)]
        result = [{"metric": {"target": "app", "pod": pod}, "values": points} for pod in "ab"]
        body = {"status": "success", "data": {"result": [] if away == "samples" else result}}
        return 503 if away == "prometheus" else 200, json.dumps(body)

    async def publish(counts):
        if away == "kafka":
            raise OperatorError("Kafka is unavailable")
        published.extend(counts)

    async def problems_at(now):
        feed = RequestFeed(path, publish, lambda: now)
        await feed.catch_up(source, source.requests, None if away == "targets" else {"app"})
        return feed.problems

    async with serving(respond) as (port, _):
        (source,) = configuration(f"http://127.0.0.1:{port}", requests=QUERIES).prometheus
        assert await problems_at(NOW + 12_345)
        away = None
        for now in (NOW + 70 * STEP, NOW + 70 * STEP, NOW + 72 * STEP + 9_999):
            assert await problems_at(now) == []
        path.write_text("yesterday")
        assert "must hold a past time" in (await problems_at(NOW + 80 * STEP))[0]
    assert [(one.since, one.until, one.total, one.failed) for one in published] == [
        (end - STEP, end, 20, 2) for end in range(NOW, NOW + 72 * STEP, STEP)
    ]
    assert [one.batch and one.batch.size for one in published] == [70] * 70 + [None] * 2


@pytest.mark.parametrize(
    ("at_once", "readable", "sizes"), [(20_000, 150, [150]), (100, 150, [120, 30]), (20_000, 130, [120])]
)
async def test_a_catch_up_is_one_batch_unless_it_is_too_large_or_a_query_fails(
    at_once, readable, sizes, tmp_path, monkeypatch
):
    monkeypatch.setattr(request_feed, "_COUNTS_AT_ONCE", at_once)
    sent, path, start = [], tmp_path / "position", NOW - 150 * STEP
    path.write_text(format_instant(start))

    def respond(form):
        first, last = (int(float(form[name][0])) for name in ("start", "end"))
        points = [[at, "1" if "code" in form["query"][0] else "10"] for at in range(first, last + 1, 300)]
        body = {"status": "success", "data": {"result": [{"metric": {"target": "app"}, "values": points}]}}
        return 200 if last * 1_000 <= start + readable * STEP else 503, json.dumps(body)

    async def publish(counts):
        sent.append(counts)

    feed = RequestFeed(path, publish, lambda: NOW + STEP - 1)
    async with serving(respond) as (port, _):
        (source,) = configuration(f"http://127.0.0.1:{port}", requests=QUERIES).prometheus
        await feed.catch_up(source, source.requests, {"app"})
    assert [[one.batch.size for one in counts] for counts in sent] == [[size] * size for size in sizes]
    assert parse_instant(path.read_text().strip()) == start + sum(sizes) * STEP
    assert bool(feed.problems) == (readable < 150)
