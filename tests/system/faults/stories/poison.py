"""Records that nobody should ever publish, for every topic that is read, and what must become of each.

By docs/reference/events.md and docs/how-to/billing.md:

- `dead`: it becomes a dead letter. That is whatever is no JSON object, an event on another event's topic, on
  `probe.results` whatever is no probe event, and on `sla.credits` whatever is no credit.
- `rejected`: it comes into the journal, and EventRejected follows. That is an unknown type, or a field that
  is missing or wrong.
- `accepted`: it is an event like any other. Unknown fields and blanks are ignored.
- `ignored`: nothing follows, though it may become a dead letter. That is whatever stands on the other topics
  of the SLA service.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from random import Random
from typing import Any, NamedTuple

SOURCES = ("probe.results", "uptime.changes", "subscription.events", "ticket.events", "terms.events")
EMITTED = ("sla.months", "sla.credits", "sla.deadlines", "sla.quota", "sla.notices", "sla.rejected")
HUGE = 100_000


class PoisonRecord(NamedTuple):
    """`fate` is dead, rejected, accepted or ignored, see above; `description` is for people."""

    topic: str
    key: str | None
    value: bytes | None
    fate: str
    description: str


def make_poison(rng: Random) -> list[PoisonRecord]:
    """Some of every kind for every topic, in any order. Their bytes depend on `rng`."""
    name = f"poison-{rng.randrange(16**8):08x}"
    records = [record for topic in SOURCES for record in _on_source_topic(topic, name)]
    records += [record for topic in EMITTED for record in _on_emitted_topic(topic, name)]
    rng.shuffle(records)
    return records


def _broken(name: str) -> Iterator[tuple[bytes | None, str]]:
    """Values that are no JSON object."""
    yield b"\xff\xfe" + name.encode(), "broken bytes"
    yield b'{"type":"TargetObs' + name.encode(), "truncated"
    yield f'["{name}"]'.encode(), "JSON, but no object"
    yield f'"{name}"'.encode(), "a string"
    yield b"\0\0\0\0" + name.encode(), "null bytes"
    yield b"x" * HUGE + name.encode(), "100 kB of nothing"
    yield b"", "an empty value"
    yield None, "a tombstone"


def _unknown(name: str) -> Iterator[tuple[dict[str, Any], str]]:
    """JSON objects of no known type."""
    yield (
        {"type": "TargetPainted", "target": name, "colour": "red", "by": {"whom": [1, None]}},
        "a newer type",
    )
    yield {"type": "SoundRecorded", "account": name, "text": "\u00e9" * (HUGE // 2)}, "a newer type of 100 kB"
    yield {"target": name, "account": name}, "no type"
    yield {"type": 7, "account": name}, "a type that is no string"


def _malformed(topic: str, name: str) -> Iterator[tuple[dict[str, Any], str]]:
    """Events in which a field is missing or wrong."""
    at = "2026-01-01T00:00:00.000Z"
    if topic == "probe.results":
        yield {"type": "ProbeResult", "target": name, "check": "icmp", "location": "zug"}, "fields missing"
        yield _result(name) | {"slot": "yesterday"}, "an instant that is none"
        damaged = _results(name)
        damaged["results"][1]["outcome"] = "perhaps"
        yield damaged, "one of two results is wrong"
    elif topic == "uptime.changes":
        yield {"type": "TargetObserved", "target": name}, "a field missing"
        yield {"type": "TargetObserved", "target": name, "through": 5}, "an instant that is a number"
        yield {"type": "TargetObserved", "target": "", "through": at, "by": name}, "an empty id"
        yield {"type": "TargetsObserved", "targets": [name, None], "through": at}, "an id that is null"
    elif topic == "subscription.events":
        wrong = {"account": name, "subscription": name, "ends_on": "2026-02-30"}
        yield {"type": "SubscriptionCancelled", **wrong}, "a date that does not exist"
    elif topic == "ticket.events":
        yield {"type": "TicketClosed", "account": name, "at": at}, "a field missing"
        worked = {"account": name, "ticket": name, "entry": "E", "minutes": "ten", "at": at}
        yield {"type": "WorkLogged", **worked}, "minutes that are a word"
    else:
        yield {"type": "TermsPublished", "version": name, "effective_on": "2026-01-01"}, "fields missing"


def _result(name: str) -> dict[str, Any]:
    about = {"target": name, "check": "icmp", "location": "zug", "slot": "2026-01-01T00:00:00.000Z"}
    return {"type": "ProbeResult", **about, "outcome": "up", "rtt_us": 7, "error": None}


def _results(name: str) -> dict[str, Any]:
    outcome = {"target": name, "outcome": "up", "rtt_us": 7, "error": None}
    results = [{**outcome, "check": check} for check in ("icmp", "tcp:443")]
    return {"type": "ProbeResults", "location": "zug", "slot": "2026-01-01T00:00:00.000Z", "results": results}


def _with_unknown_fields(topic: str, name: str) -> Iterator[dict[str, Any]]:
    """Events with fields that a newer version may have."""
    at, more = "2026-01-01T00:00:00.000Z", {"x_new": {"a": [1.5, "\u00e9"]}, "x_more": None}
    if topic == "probe.results":
        yield _result(name) | more
        yield _results(name) | more
    elif topic == "uptime.changes":
        yield {"type": "TargetObserved", "target": name, "through": at, **more}
        yield {"type": "TargetsObserved", "targets": [name], "through": at, **more}
    elif topic == "subscription.events":
        yield {
            "type": "SubscriptionCancelled",
            "account": name,
            "subscription": name,
            "ends_on": at[:10],
            **more,
        }
    elif topic == "ticket.events":
        opened = {
            "account": name,
            "subscription": None,
            "ticket": f"{name}-R",
            "severity": "down",
            "kind": "bug",
        }
        yield {"type": "TicketOpened", **opened, "received_at": at, **more}


def _on_wrong_topic(topic: str, name: str) -> dict[str, Any]:
    """An event of another topic."""
    if topic == "probe.results":
        return {"type": "TargetObserved", "target": name, "through": "2026-01-01T00:00:00.000Z"}
    return _result(f"{name}-wrong-topic")


def _on_source_topic(topic: str, name: str) -> Iterator[PoisonRecord]:
    unusable = "dead" if topic == "probe.results" else "rejected"
    for value, description in _broken(name):
        yield PoisonRecord(topic, name, value, "dead", description)
    for event, description in [*_unknown(name), *_malformed(topic, name)]:
        yield PoisonRecord(topic, name, _encode(event), unusable, description)
    yield PoisonRecord(topic, name, _encode({"type": "NotANumber", "account": name}, nan=True), "dead", "NaN")
    yield PoisonRecord(
        topic, name, b'{"type":"Bytes","account":"\xff' + name.encode() + b'"}', "dead", "no UTF-8"
    )
    yield PoisonRecord(
        topic, name, _encode(_on_wrong_topic(topic, name)), "dead", "a known type on another's topic"
    )
    yield PoisonRecord(topic, None, _encode({"type": "Keyless", "account": name}), unusable, "no key")
    for event in _with_unknown_fields(topic, name):
        yield PoisonRecord(topic, name, _encode(event), "accepted", "unknown fields")
        yield PoisonRecord(
            topic, name, json.dumps(event, indent=1).encode(), "accepted", "repeated with blanks"
        )


def _on_emitted_topic(topic: str, name: str) -> Iterator[PoisonRecord]:
    fate = "dead" if topic == "sla.credits" else "ignored"
    for value, description in _broken(name):
        yield PoisonRecord(topic, name, value, fate, description)
    for event, description in _unknown(name):
        yield PoisonRecord(topic, name, _encode(event), fate, description)
    yield PoisonRecord(topic, None, b"no key " + name.encode(), fate, "no key")
    half = {"type": "CreditGranted", "account": name, "subscription": name, "amount": "1000000.00"}
    yield PoisonRecord(topic, name, _encode(half), fate, "a credit without most of it")


def _encode(event: dict[str, Any], *, nan: bool = False) -> bytes:
    fields = {**event, "n": float("nan")} if nan else event
    return json.dumps(fields, ensure_ascii=False, separators=(",", ":")).encode()
