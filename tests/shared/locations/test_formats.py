"""Reading the calls of other monitors. The sample calls follow their makers' documents or source code."""

import json
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from garant.errors import InvalidRequest
from garant.events import MonitorReported
from garant.events.codec import encode
from garant.time import MINUTE, parse_instant
from shared.locations.formats import FORMATS, read_call
from shared.locations.monitors import MAX_ALERTS, TEST_PREFIX, Report, add_report, find_missed_spans
from shared.locations.setup import describe_setup
from tests.services.probe.kit.receiver import location

START = parse_instant("2026-11-01T09:30:00Z")
END = START + 5 * MINUTE


def read(monitor, call):
    return read_call(monitor, json.dumps(call).encode())


def refusal(monitor, call):
    with pytest.raises(InvalidRequest) as raised:
        read_call(monitor, call if isinstance(call, bytes) else json.dumps(call).encode())
    return str(raised.value)


def alert(status="firing", **labels):
    return {
        "status": status,
        "labels": {"alertname": "ProbeFailed", **labels},
        "annotations": {},
        "startsAt": "2026-11-01T10:30:00.000123456+01:00",
        "endsAt": "2026-11-01T09:35:00Z" if status == "resolved" else "0001-01-01T00:00:00Z",
        "fingerprint": "00ff",
    }


def group(*alerts, **fields):
    return {"version": "4", "truncatedAlerts": 0, "alerts": alerts, **fields}


def heartbeat(status, time="2026-11-01 09:30:00.250", **fields):
    beat = {"status": status, "time": time, "important": True, "timezoneOffset": "+09:00", **fields}
    return {"heartbeat": beat, "monitor": {"id": 7, "name": "Shop"}, "msg": "[Shop] changed"}


def pingdom(state, description="Timeout"):
    return {
        "check_id": 41,
        "check_name": "Shop",
        "current_state": state,
        "state_changed_timestamp": START // 1_000,
        "description": description,
    }


def plain(**fields):
    return {"name": "shop", "state": "down", **fields}


def filled(monitor, values, number=0):
    """The reports in a template of the monitor's setup, with its placeholders replaced."""
    body = re.findall(r'\{"name".*\}', FORMATS[monitor].setup)[number]
    for placeholder, value in values.items():
        body = body.replace(placeholder, str(value))
    return read_call(monitor, body.encode())


SAMPLES = {
    "alertmanager": group(alert("resolved")),
    "uptime-kuma": heartbeat(1, lastDownTime="2026-11-01 09:00:00"),
    "pingdom": pingdom("DOWN"),
    "json": plain(state="up", at=END, since=START, alert="a", title="b"),
}


@pytest.mark.parametrize("monitor", FORMATS)
def test_each_text_to_paste_has_the_address(monitor):
    assert "{address}" in FORMATS[monitor].setup
    assert "{address}" in FORMATS[monitor].sign_of_life


@pytest.mark.parametrize("monitor", FORMATS)
def test_each_monitor_has_steps_for_an_alert_that_is_no_outage(monitor):
    assert TEST_PREFIX in FORMATS[monitor].how_to_test


def test_grafanas_rules_name_the_contact_point_and_timings_because_they_bypass_policies():
    for text in (FORMATS["grafana"].setup, FORMATS["grafana"].sign_of_life):
        (rule,) = (part for part in text.split("\n\n") if "Alert state if no data" in part)
        assert all(one in rule for one in ("Contact point: garant", "Override timings on", "Repeat interval"))


@pytest.mark.parametrize("monitor", ["alertmanager", "grafana"])
def test_a_resolved_alert_also_reports_its_start(monitor):
    down, up = Report("shop", "down", START, "00ff"), Report("shop", "up", END, "00ff")
    assert read(monitor, group(alert(target="shop"))) == [down]
    assert read(monitor, group(alert("resolved", target="shop"))) == [down, up]


def test_the_end_of_a_firing_alert_is_not_read():
    (report,) = read("alertmanager", group(alert() | {"endsAt": "2026-11-01T09:34:00Z"}))
    assert (report.state, report.at) == ("down", START)


def test_an_alert_is_named_by_target_or_instance_or_rule():
    alerts = alert(target="shop", instance="a:443"), alert(target="", instance="a:443"), alert()
    assert [one.name for one in read("alertmanager", group(*alerts))] == ["shop", "a:443", "ProbeFailed"]


@pytest.mark.parametrize("status", ["firing", "resolved"])
@pytest.mark.parametrize(
    "rule", ["Watchdog", "DeadMansSwitch", "TestAlert", "DatasourceNoData", "DatasourceError"]
)
def test_signs_of_life_tests_and_failed_queries_are_no_outages(rule, status):
    assert read("grafana", group(alert(status, alertname=rule, target="shop"))) == []


@pytest.mark.parametrize("reason", ["NoData", "Error"])
def test_a_rule_that_grafana_fires_for_want_of_data_is_no_outage(reason):
    assert read("grafana", group(alert() | {"annotations": {"grafana_state_reason": reason}})) == []


def test_a_call_that_leaves_alerts_out_is_refused():
    assert "max alerts to 0" in refusal("alertmanager", group(alert(), truncatedAlerts=2))


def test_a_call_is_limited_but_can_resolve_all_that_is_firing():
    firing, resolved = [alert()] * 1_000, [alert("resolved")] * MAX_ALERTS
    assert len(read("alertmanager", group(*firing, *resolved))) == 11_000
    assert "over 1000 firing" in refusal("alertmanager", group(*firing, alert()))
    assert "5000 resolved" in refusal("alertmanager", group(*resolved, alert("resolved")))


@pytest.mark.parametrize("monitor", FORMATS)
def test_the_text_to_paste_repeats_an_outage_as_often_as_the_location_expects(monitor):
    usual, other = (describe_setup(monitor, "https://x.example", "a_b", minutes)[0] for minutes in (None, 77))
    assert other.count("77") == (monitor in ("alertmanager", "grafana", "uptime-kuma", "gatus"))
    assert other.replace("77", str(FORMATS[monitor].repeats_every_minutes)) == usual


def test_uptime_kuma_writes_utc_whatever_its_zone_and_marks_what_it_resends():
    assert read("uptime-kuma", heartbeat(0)) == [Report("Shop", "down", START, "7")]
    assert read("uptime-kuma", heartbeat(0, important=False)) == [Report("Shop", "down", START, "7", True)]
    assert read("uptime-kuma", heartbeat(1)) == [Report("Shop", "up", START, "7")]


@pytest.mark.parametrize("stored", ["2026-11-01 09:30:00.250", "2026-11-01 09:30:00"])
def test_the_start_that_uptime_kuma_repeats_is_the_same_change(stored):
    known: MonitorReported | None = None
    for call, now in (
        (heartbeat(0), START),
        (heartbeat(1, "2026-11-01 09:35:00.900", lastDownTime=stored), END),
    ):
        for report in read("uptime-kuma", call):
            known = add_report(known, location("kuma"), report, now)
    assert [(one.at, one.state) for one in known.changes] == [(START, "down"), (END, "up")]
    assert not list(find_missed_spans(known, 0, MINUTE))


@pytest.mark.parametrize(
    "call", [heartbeat(2), heartbeat(3), {"heartbeat": None, "monitor": None, "msg": "Garant Testing"}]
)
def test_pending_maintenance_and_notices_of_uptime_kuma_are_no_changes(call):
    assert read("uptime-kuma", call) == []


@pytest.mark.parametrize(
    ("word", "state"), {"DOWN": "down", "FAILING": "down", "UP": "up", "SUCCESS": "up"}.items()
)
def test_pingdom_reports_uptime_and_transaction_checks(word, state):
    assert read("pingdom", pingdom(word)) == [Report("Shop", state, START, "41")]


def test_pingdoms_test_is_no_outage():
    assert read("pingdom", pingdom("DOWN", "test")) == []


@pytest.mark.parametrize(("word", "state"), [("TRIGGERED", "down"), ("RESOLVED", "up")])
def test_the_template_for_gatus_is_read(word, state):
    values = {"[ENDPOINT_NAME]": "shop", "[ENDPOINT_GROUP]": "eu", "[ALERT_TRIGGERED_OR_RESOLVED]": word}
    assert filled("gatus", values) == [Report("shop", state, None, "eu")]


def datadog(transition, title="[Triggered] Shop fails"):
    values = {"$TAGS[target]": "shop", "$ALERT_ID": 12, "$ALERT_SCOPE": "host:a", "$DATE": START}
    return filled("datadog", values | {"$ALERT_TRANSITION": transition, "$EVENT_TITLE": title})


def test_the_template_for_datadog_is_read():
    assert datadog("Triggered") == [Report("shop", "down", START, "12 host:a")]
    assert datadog("Re-Triggered") == [Report("shop", "down", START, "12 host:a", True)]
    assert datadog("Recovered") == [Report("shop", "up", START, "12 host:a")]
    assert datadog("Triggered", "[P1] [Triggered] [TEST] Shop fails") == []


@pytest.mark.parametrize("transition", ["Warn", "Re-Warn", "No Data", "Re-No Data", "Renotify"])
def test_a_warning_or_missing_data_is_neither_down_nor_up(transition):
    assert datadog(transition) == []


@pytest.mark.parametrize(("kind", "states"), [(1, ["down"]), (2, ["up"]), (3, [])])
def test_the_template_for_uptimerobot_is_read(kind, states):
    values = {"*monitorFriendlyName*": "Shop", "*monitorID*": 9, "*alertDateTime*": START // 1_000}
    reports = filled("uptimerobot", values | {"*alertType*": kind})
    assert reports == [Report("Shop", state, START, "9") for state in states]


def test_the_templates_for_better_stack_are_read():
    values = {"$NAME": "Shop", "$STARTED_AT": "2026-11-01T09:30:00.000Z"}
    assert filled("better-stack", values) == [Report("Shop", "down", START)]
    assert filled("better-stack", values, 1) == [
        Report("Shop", "down", START),
        Report("Shop", "up", since=START),
    ]


@pytest.mark.parametrize(
    "at",
    [
        *("2026-11-01T09:30:00Z", "2026-11-01T04:30:00-05:00", "2026-11-01 09:30:00 UTC"),
        *(START, str(START), START // 1_000, str(START // 1_000), START / 1_000),
    ],
)
def test_a_time_has_a_zone_or_is_unix_seconds_or_milliseconds(at):
    assert read("json", plain(at=at)) == [Report("shop", "down", START)]


@pytest.mark.parametrize("fields", [{}, {"at": None}, {"at": ""}])
def test_a_time_may_be_left_out(fields):
    assert read("json", plain(**fields)) == [Report("shop", "down")]


@pytest.mark.parametrize(
    "at",
    [
        *("2026-11-01T09:30:00", "2026-11-01", "20261101", "2026-11-01 09:30:00 CET", "$DATE", "nan"),
        *("0001-01-01T00:00:00+01:00", "2100-01-01T00:00:00Z", 0, -1, 1e300, START * 1_000, "9" * 5_000),
    ],
    ids=lambda at: str(at)[:30],
)
def test_any_other_time_is_refused(at):
    assert "send one like 2026-11-01T09:30:00Z" in refusal("json", plain(at=at))


def test_an_outage_cannot_end_before_it_starts():
    assert "ends before it starts" in refusal("json", plain(state="up", at=START, since=END))


@pytest.mark.parametrize("word", ["", "1", "0", "ok", "degraded", "not down", "$ALERT_TRANSITION"])
def test_any_other_state_is_refused(word):
    assert refusal("json", plain(state=word)) == f"the state {word!r} is unknown; send 'down' or 'up'"


@pytest.mark.parametrize("name", ["", " ", "a" * 201, "a\n", "a\x00b", "a\x85b"])
def test_a_name_that_cannot_be_stored_or_shown_is_refused(name):
    assert "1 to 200 characters" in refusal("json", plain(name=name))


def test_a_name_may_have_any_letters():
    assert read("json", plain(name="Boutique\u00a0é 🛒"))[0].name == "Boutique\u00a0é 🛒"


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"--x\r\nContent-Disposition: form-data",
        b'{"name": "a "b""}',
        b'"\xff"',
        b'"\\ud800"',
        b"[" * 200_000,
    ],
    ids=range(6),
)
def test_a_body_that_is_no_json_is_refused(body):
    assert "not valid JSON" in refusal("json", body)


def test_a_call_in_another_format_is_refused_with_its_likely_sender():
    for monitor in SAMPLES:
        for sender in SAMPLES.keys() - {monitor}:
            message = refusal(monitor, SAMPLES[sender])
            assert "not in this location's format" in message
            assert sender == "json" or f"come from {FORMATS[sender].product}" in message
    assert "come from" not in refusal("grafana", {"alerts": 1})


def test_a_format_of_a_later_release_is_refused():
    assert "upgrade" in refusal("nagios", plain())


@pytest.mark.parametrize("field", ["name", "state", "at"])
def test_a_refusal_quotes_at_most_sixty_characters(field):
    assert refusal("json", plain(**{field: "§" * 5_000})).count("§") == 60


def places(value):
    """Each container in a call, with each of its keys."""
    for key in value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ():
        yield value, key
        yield from places(value[key])


ANY_JSON = st.recursive(
    st.none()
    | st.booleans()
    | st.integers()
    | st.floats()
    | st.text()
    | st.datetimes().map(lambda one: f"{one}Z"),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.text(max_size=2), inner, max_size=2),
    max_leaves=3,
)


@given(st.sampled_from(list(SAMPLES)), ANY_JSON, st.data())
def test_any_value_in_any_field_is_refused_or_can_be_stored(monitor, value, data):
    calls = json.loads(json.dumps([SAMPLES[monitor]]))
    container, key = data.draw(st.sampled_from(list(places(calls))))
    container[key] = value
    try:
        reports = read(monitor, calls[0])
    except InvalidRequest:
        return
    for report in reports:
        assert encode(add_report(None, location("kuma"), report, END))
