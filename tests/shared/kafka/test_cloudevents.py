"""The headers of a record follow from its content or origin, and are never random."""

from __future__ import annotations

import pytest

from garant.events.origin import ORIGIN, Origin, origin_of, parse_origin
from shared.kafka.cloudevents import event_headers


def headers(data: bytes = b"{}", origin: Origin | None = None, time_ms: int = 0) -> dict[str, str]:
    return event_headers(
        data, type_name="TargetObserved", source="/garant/sla/uptime", time_ms=time_ms, origin=origin
    )


def test_a_record_with_an_origin_has_it_as_its_id() -> None:
    assert headers(origin=Origin("probe.results", 3, 41, 1), time_ms=1_793_491_200_000) == {
        "ce_specversion": "1.0",
        "ce_id": "probe.results/3/41/1",
        "ce_source": "/garant/sla/uptime",
        "ce_type": "garant.TargetObserved",
        "ce_time": "2026-11-01T00:00:00.000Z",
        "content-type": "application/json",
        "origin": "probe.results/3/41/1",
    }


def test_a_record_without_origin_has_an_id_from_its_content() -> None:
    assert headers(b"a")["ce_id"] == headers(b"a", time_ms=5)["ce_id"] != headers(b"b")["ce_id"]
    assert ORIGIN not in headers()
    assert len(headers()["ce_id"]) == 32


@pytest.mark.parametrize("origin", [Origin("probe.results", 0, 0), Origin("agent/zrh/spool", 7, 10**12, 3)])
def test_an_origin_is_read_back_from_its_header(origin: Origin) -> None:
    assert parse_origin(str(origin)) == origin


@pytest.mark.parametrize(
    "text",
    [
        "",
        "a/b",
        "topic/1/2",
        "topic/1/2/x",
        f"t/0/{2**64}/0",
        f"t/0/1/{2**31}",
        "t/-1/0/0",
        "t/0/١/0",
        "t/0/1_0/0",
    ],
)
def test_a_broken_origin_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r".+"):
        parse_origin(text)


def test_the_origin_is_read_from_a_record_s_headers() -> None:
    origin = Origin("probe.results", 3, 1_234, 1)
    assert origin_of([("ce_id", b"x"), (ORIGIN, str(origin).encode())]) == origin
    assert (origin.stream_partition, origin.position) == ("probe.results/3", (1_234, 1))
    assert origin_of([("ce_id", b"x")]) is None


@pytest.mark.parametrize("value", [b"not/ours", b"a/b/c/d", b"\xff", b"", None])
def test_an_invalid_origin_header_is_an_error(value: bytes | None) -> None:
    with pytest.raises(ValueError):  # noqa: PT011
        origin_of([(ORIGIN, value)])


def test_of_two_origins_the_last_counts():
    assert origin_of([("origin", b"desk/0/1/0"), ("origin", b"desk/0/2/0")]) == Origin("desk", 0, 2)
