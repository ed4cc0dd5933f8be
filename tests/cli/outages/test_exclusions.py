"""`garant target exclude`, its routes and `garant publish`, against running services."""

from __future__ import annotations

from datetime import date

import pytest
from msgspec.structs import replace

from garant.client import STATUS, RequestRefused
from garant.events import DowntimeExcluded, TargetStateChanged, TermsPublishedV3
from garant.events.codec import encode
from garant.terms import Clause, Texts
from garant.time import DAY, HOUR, Instant, format_instant
from shared.clock import wall_clock
from tests.cli.kit.commands import garant, garant_json, run
from tests.cli.kit.outage_imports import billing as billing
from tests.cli.kit.outage_imports import count_records, subscription
from tests.kit.waiting import eventually
from tests.services.sla.kit.service import SlaProcess
from tests.services.sla.kit.story import terms_with
from tests.services.status.kit.targets import publish

START = Instant(wall_clock() - 10 * DAY)
END = Instant(START + 30 * HOUR)
TIMES = ("--from", format_instant(START), "--until", format_instant(END))
BODY = {"starts_at": TIMES[1], "ends_at": TIMES[3], "cause": "Flood"}
ROUTE = "/targets/shop/exclusions"


def publish_outage(topics):
    changes = (Instant(START - DAY), "up"), (START, "down"), (END, "up")
    publish(topics, *(TargetStateChanged("shop", at, state, at, ()) for at, state in changes))
    eventually(lambda: "state: " in run("target show shop").output)


def test_downtime_is_excluded_once_and_withdrawn(billing, topics, tmp_path):
    publish_outage(topics)
    later = ("--from", TIMES[3], "--until", format_instant(END + HOUR), "--reason", "Flood", "--dry-run")
    warnings = run("target exclude shop", *later).stderr  # no SLA service has run yet
    assert all(text in warnings for text in ("no downtime", "neither clauses"))

    terms = replace(terms_with(), clauses=(Clause(Texts("Force majeure"), Texts("Floods do not count.")),))
    publish(topics, TermsPublishedV3("first", date(2025, 1, 1), False, terms))
    publish(topics, subscription(1, "shop"), subscription(2, "shop"), subscription(3, "mail"))
    own = (*TIMES, "--clause", "Force majeure", "--reason", "Flood", "--subscription", "S-1", "--by", "olga")
    sla = SlaProcess(tmp_path / "sla.log")
    try:
        eventually(lambda: run("target exclude shop", *own, "--dry-run").exit_code == 0)
        before, shown = count_records(topics), run("target exclude shop", *own, "--dry-run").output
        assert "to the customers of S-1 only" in shown
        assert "Total: CHF -6.5" in shown
        assert not any(text in shown for text in ("S-2", "no downtime", "neither clauses"))
        dry = BODY | {"subscriptions": ["S-1"], "dry_run": True}
        [lost] = eventually(lambda: STATUS.post(ROUTE, dry)["credits"])
        assert (lost["after"], f"Total: CHF -{lost['before']}" in shown) == ("0.00", True)
        for wrong, why in [
            ({"subscriptions": []}, "subscriptions: This field is required"),
            ({"subscriptions": ["S-3"]}, "never used shop"),
            ({"subscriptions": ["S-9"]}, "not known"),
            ({"clause": "Strikes"}, "They have: Force majeure"),
            ({"cause": " "}, "not empty"),
            ({"cause": None}, "choose a clause"),
            ({"ends_at": format_instant(END + 20 * DAY)}, "future"),
        ]:
            with pytest.raises(RequestRefused, match=why):
                STATUS.post(ROUTE, BODY | wrong)

        for _ in range(2):
            garant("target exclude shop", *own)
        [made] = garant_json("target exclusions shop")
        assert (made["cause"], made["author"]) == ("Force majeure: Flood", "olga")
        shown = garant("target withdraw-exclusion shop", made["exclusion"], "--dry-run")
        assert ("Total: CHF +6.5" in shown, "count again" in shown, "is shown" in shown) == (
            True,
            True,
            False,
        )
        withdrawal = f"{ROUTE}/{made['exclusion']}/withdrawal"
        back = eventually(lambda: STATUS.post(withdrawal, {"dry_run": True})["credits"])
        assert [(one["credit"], one["after"]) for one in back] == [(lost["credit"], lost["before"])]
        for _ in range(2):
            garant("target withdraw-exclusion shop", made["exclusion"], "--by", "otto")
        assert count_records(topics) == before + 2
        logged = [one for one in STATUS.get("/activity") if "exclu" in one["action"]]
        assert [(one["author"], one["reason"]) for one in logged] == [
            (by, f"{made['cause']} ({made['subscriptions'][0]})") for by in ("otto", "olga")
        ]

        keyed = STATUS.post(ROUTE, BODY, key="once")
        assert keyed["warnings"] == []
        assert " all " in garant("target exclusions shop")
        garant("target withdraw-exclusion shop", keyed["exclusion"])
        assert STATUS.post(ROUTE, BODY, key="once")["withdrawn_at"]  # a late repeat does not bring it back
    finally:
        sla.kill()


def test_an_exclusion_is_published_before_there_is_a_journal(kafka_settings, tmp_path):
    file = tmp_path / "events.jsonl"
    file.write_bytes(encode(DowntimeExcluded("x", "shop", START, END, "Fire", "olga", END)))
    assert "1 events published" in garant("publish", str(file))
