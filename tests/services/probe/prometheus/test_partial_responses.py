"""A response that lacks the data of a store is never taken for the whole."""

import asyncio
import json

import pytest

from cli.outages.prometheus_history import read_history
from garant.errors import OperatorError
from garant.time import HOUR, parse_instant
from services.probe.diagnose import diagnose
from tests.services.probe.kit.prometheus_answers import HIDDEN, configuration, serving, try_once, vector

START = parse_instant("2026-03-04T09:00:00Z")
REMARK = "PromQL info: metric might not be a counter"


def serving_up_with(fields):
    def respond(form):
        assert form["partial_response"] == ["false"]
        status, body = vector({"time": form.get("time") or form["start"]}, {"app.example.ch": 1})
        return status, json.dumps(json.loads(body) | fields)

    return serving(respond)


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"warnings": [REMARK, f"store-1 refused\n{HIDDEN}"]}, "(store-1 refused ***)"),
        ({"isPartial": True}, "(isPartial)"),
    ],
    ids=["thanos", "victoriametrics"],
)
async def test_the_location_the_check_and_the_import_refuse_a_partial_response(fields, reason, monkeypatch):
    monkeypatch.setenv("TOKEN", HIDDEN)
    async with serving_up_with(fields) as (port, _):
        source = {"url": f"http://127.0.0.1:{port}", "bearer_token": {"env": "TOKEN"}}
        wanted, result = configuration(**source), await try_once(**source)
        (line,) = await asyncio.to_thread(diagnose, wanted)
        with pytest.raises(OperatorError, match="Nothing was imported") as refusal:
            await asyncio.to_thread(read_history, wanted.prometheus[0], wanted.targets, START, START + HOUR)
    assert (result.outcome, line.level) == ("unknown", "error")
    for message in (result.error, line.text, str(refusal.value)):
        assert "partial response" in message
        assert message.endswith(reason)


@pytest.mark.parametrize("warnings", [None, [], [REMARK, "PromQL warning: invalid quantile"]])
async def test_remarks_on_the_expression_do_not_spoil_a_result(warnings):
    async with serving_up_with({"warnings": warnings, "infos": [REMARK], "isPartial": False}) as (port, _):
        assert (await try_once(f"http://127.0.0.1:{port}")).outcome == "up"


async def test_the_import_warns_of_hours_without_data_however_long_the_period(capsys):
    def respond(form):
        steps = range(*(int(float(form[name][0])) + (name == "end") for name in ("start", "end", "step")))
        times = [at for at in steps if not START + HOUR <= at * 1_000 < START + 3 * HOUR]
        parts = {"value": [[at, "1"] for at in times], "time": [[at, str(at)] for at in times]}
        result = [
            {"metric": {"instance": "app.example.ch", "garant_part": part}, "values": values}
            for part, values in parts.items()
        ]
        return 200, json.dumps({"status": "success", "data": {"result": result}})

    async with serving(respond) as (port, _):
        wanted = configuration(f"http://127.0.0.1:{port}", scrape_interval_s=300)
        await asyncio.to_thread(read_history, wanted.prometheus[0], wanted.targets, START, START + 300 * HOUR)
    assert "icmp: unknown for 2 h of the period" in capsys.readouterr().err
