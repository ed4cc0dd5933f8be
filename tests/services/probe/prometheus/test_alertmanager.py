"""The real Alertmanager and Prometheus, set up with the texts that staff paste."""

import time

import pytest
import yaml

from garant.client import send_request
from garant.time import HOUR, MINUTE, format_instant
from shared.clock import wall_clock
from shared.locations.monitors import REPEATS_STOPPED
from shared.locations.setup import describe_setup
from tests.kit.monitor_calls import receiving_calls
from tests.kit.waiting import eventually
from tests.services.probe.kit.prometheus_servers import running_server
from tests.services.probe.kit.receiver import Receiver, location, target, token_of

pytestmark = pytest.mark.needs("prometheus-alertmanager")


@pytest.fixture
def calls():
    with receiving_calls("alertmanager") as calls:
        yield calls


@pytest.fixture
def alertmanager(calls, tmp_path):
    """The address of an Alertmanager whose own default receiver calls `calls.others`."""
    setup, sign_of_life, _ = calls.pasted()
    own = {"name": "own", "webhook_configs": [{"url": f"{calls.origin}/own"}]}
    routes = sign_of_life["route"]["routes"] + setup["route"]["routes"]
    configuration = {
        "route": {"receiver": "own", "group_by": ["..."], "group_wait": "1s", "routes": routes},
        "receivers": [own, *setup["receivers"], *sign_of_life["receivers"]],
    }
    arguments = f"--storage.path={tmp_path / 'alerts'}", "--cluster.listen-address="
    with running_server(
        "prometheus-alertmanager", tmp_path, configuration, "/-/ready", *arguments
    ) as started:
        yield started[1]


def send_alert(alertmanager, starts_at, ends_at, **labels):
    times = {"startsAt": format_instant(starts_at), "endsAt": format_instant(ends_at)}
    alerts = [{"labels": {"alertname": "ProbeFailed", **labels}, **times}]
    assert send_request("POST", f"http://{alertmanager}/api/v2/alerts", alerts).status == 200


def test_an_outage_and_its_end_arrive_with_their_times_although_calls_are_refused(calls, alertmanager):
    now = int(time.time() * 1_000)
    start, end = now - 5 * MINUTE, now - MINUTE
    send_alert(alertmanager, start, now + HOUR, target="disk")
    send_alert(alertmanager, start, now + HOUR, target="shop", garant="outage")
    eventually(lambda: calls.accepted)
    # The vendor's own receiver still gets both.
    eventually(lambda: all(any(name in one for one in calls.others) for name in (b"disk", b"shop")))

    calls.status = 429
    send_alert(alertmanager, start, end, target="shop", garant="outage")
    eventually(lambda: calls.refused)
    calls.status = 200
    eventually(lambda: len(calls.accepted) == 3)

    assert [one[:3] for one in calls.accepted] == [("shop", "down", start)] * 2 + [("shop", "up", end)]
    assert len({one.alert_id for one in calls.accepted}) == 1


@pytest.mark.needs("prometheus")
def test_prometheus_sends_a_sign_of_life_through_alertmanager(calls, alertmanager, tmp_path):
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(calls.pasted()[2]))
    configuration = {
        "global": {"evaluation_interval": "1s"},
        "rule_files": ["rules.yaml"],
        "alerting": {"alertmanagers": [{"static_configs": [{"targets": [alertmanager]}]}]},
    }
    # The first alert comes before Prometheus has discovered Alertmanager.
    arguments = f"--storage.tsdb.path={tmp_path / 'data'}", "--rules.alert.resend-delay=1s"
    with running_server("prometheus", tmp_path, configuration, "/-/ready", *arguments):
        eventually(lambda: calls.signs_of_life)
    assert not calls.accepted
    assert not calls.others


@pytest.fixture
def receiver(topics, tmp_path):
    started = Receiver(topics, tmp_path)
    started.configure(location("main", "alertmanager", repeats_every_s=2), target("shop", "main"))
    started.start()
    yield started
    started.kill()


def test_an_alert_that_fires_again_counts_until_a_silence_stops_its_repeats(receiver, tmp_path):
    def wait_for_vote(*vote):
        eventually(lambda: receiver.votes("main") == {"shop": vote})

    setup = yaml.safe_load(describe_setup("alertmanager", receiver.url, token_of("main"))[0])
    setup["route"]["receiver"] = "garant"
    setup["route"]["routes"][1:] = []
    setup["route"]["routes"][0] |= {"group_interval": "1s", "repeat_interval": "1s"}
    arguments = f"--storage.path={tmp_path / 'alerts'}", "--cluster.listen-address="
    with running_server("prometheus-alertmanager", tmp_path, setup, "/-/ready", *arguments) as (_, address):
        start, labels = wall_clock() - MINUTE, {"target": "shop", "garant": "outage"}
        send_alert(address, start, start + HOUR, **labels)
        wait_for_vote("down", "reported by Alertmanager")
        send_alert(address, start, wall_clock(), **labels)
        wait_for_vote("up", None)
        send_alert(address, start, start + HOUR, **labels)  # from the second Prometheus of a pair
        wait_for_vote("down", "reported by Alertmanager")

        silence = {
            "matchers": [{"name": "target", "value": "shop", "isRegex": False}],
            "startsAt": format_instant(start),
            "endsAt": format_instant(start + HOUR),
            "createdBy": "anna",
            "comment": "We are working on it.",
        }
        made = send_request("POST", f"http://{address}/api/v2/silences", silence).json()["silenceID"]
        wait_for_vote("unknown", REPEATS_STOPPED)
        send_request("DELETE", f"http://{address}/api/v2/silence/{made}")
        wait_for_vote("down", "reported by Alertmanager")
