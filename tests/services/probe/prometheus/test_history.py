"""History from a real Prometheus, whose blocks promtool has made."""

import pytest
import yaml

from cli.outages.prometheus_history import choose_source, read_history
from garant.client import STATUS
from garant.errors import OperatorError
from garant.time import MINUTE, SECOND, parse_instant
from services.probe.check_runner import probes_of
from services.probe.configuration.agents_file import Configuration
from services.probe.prometheus.client import MAX_POINTS, QueryFailed, run_query
from services.probe.prometheus.credentials import load_server
from services.probe.prometheus.reader import PrometheusReader
from tests.cli.kit.commands import garant, garant_json, refusal
from tests.cli.kit.outage_imports import billing, subscription
from tests.kit.waiting import eventually
from tests.services.probe.kit.prometheus_servers import running_prometheus, write_blocks
from tests.services.sla.kit.service import SlaProcess, credits_by_name
from tests.services.status.kit.targets import publish

__all__ = ["billing"]
START = parse_instant("2025-03-03T00:00:00.000Z")
MINUTES = 12_000
"""More than one range query may have."""
ODD_PATH = "/a.b?x=\"}|\\(`'"
SHOP = {100: 0, **dict.fromkeys(range(200, 230), 0), 215: 1, **dict.fromkeys(range(10_990, 11_010), 0)}
"""The minutes that are not simply up: one failed scrape, an outage with one good one, and a second outage."""
GAP = range(500, 600)
EXPRESSION = 'min by (probe_site) (probe_success{instance=~"https.*test", probe_a!="probe_b"})  # probe_c'

pytestmark = pytest.mark.needs("prometheus", "promtool")


def scrapes(minutes, values=()):
    """A sample a second before each minute."""
    return [(START + minute * MINUTE - SECOND, dict(values).get(minute, 1)) for minute in minutes]


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    folder = tmp_path_factory.mktemp("prometheus")
    escaped = ODD_PATH.replace("\\", "\\\\").replace('"', '\\"')
    series = {
        'instance="https://shop.test"': scrapes((one for one in range(MINUTES) if one not in GAP), SHOP),
        'instance="shop.test"': scrapes(range(300, 400), dict.fromkeys(range(350, 360), 0)),
        f'instance="https://shop.test{escaped}"': scrapes(range(10)),
        f'instance="https://shop.test{escaped.replace(".", "-")}"': scrapes(
            range(10), dict.fromkeys(range(10), 0)
        ),
    }
    write_blocks(folder, series)
    with running_prometheus(folder) as (_, address):
        yield f"http://{address}/prometheus"


def configuration(url, checks=({"kind": "https"},), **more):
    target = {"target": "shop", "name": "Shop", "host": "shop.test", "checks": checks, **more}
    sources = [{"location": "prom", "url": url}]
    return Configuration.model_validate({"locations": ["prom"], "prometheus": sources, "targets": [target]})


def history(wanted, first, last):
    """The spans between two minutes, in minutes."""
    spans = read_history(
        choose_source(wanted, None), wanted.targets, START + first * MINUTE, START + last * MINUTE
    )
    return [((one.starts_at - START) / MINUTE, (one.ends_at - START) / MINUTE, one.state) for one in spans]


@pytest.mark.parametrize("more", [{}, {"interval_s": 10}, {"query": EXPRESSION}])
def test_outages_are_confirmed_and_time_without_data_stays_unmeasured(url, more):
    assert history(configuration(url, **more), -60, MINUTES) == [
        (-60, 0, "unmeasured"),
        (0, 200, "up"),
        (200, 230, "down"),
        (230, 501, "up"),
        (501, 600, "unmeasured"),
        (600, 10_990, "up"),
        (10_990, 11_010, "down"),
        (11_010, MINUTES, "up"),
    ]


def test_the_targets_own_rule_confirms_also_at_the_edges_of_the_period(url):
    assert history(configuration(url, confirm_down=1, confirm_up=1), 99, 102)[1] == (100, 101, "down")
    assert history(configuration(url), 199, 201) == [(199, 200, "up"), (200, 201, "down")]
    assert history(configuration(url), 229, 231) == [(229, 230, "down"), (230, 231, "up")]


def test_a_check_that_was_not_always_scraped_does_not_leave_only_outages(url, capsys):
    found = history(configuration(url, [{"kind": "https"}, {"kind": "icmp"}]), 190, 450)
    assert [(since, state) for since, _, state in found] == [
        *((190, "up"), (200, "down"), (230, "up"), (350, "down"), (360, "up"))
    ]
    assert 'shop: icmp: unknown for 61 % of the period: prometheus: no data for instance="shop.test"' in (
        capsys.readouterr().err
    )


def test_a_path_stays_text_in_the_query(url):
    assert history(configuration(url, [{"kind": "https", "path": ODD_PATH}]), 0, 9) == [(0, 9, "up")]


def test_no_data_and_a_wrong_query_import_nothing_and_say_why(url, capsys):
    with pytest.raises(OperatorError, match="has no results"):
        history(configuration(url, host="other.test"), 0, 100)
    assert 'no data for instance="https://other.test/"' in capsys.readouterr().err
    with pytest.raises(OperatorError, match=r"Nothing was imported: shop: .*parse error"):
        history(configuration(url, query="probe_success{"), 0, 100)


@pytest.mark.parametrize(("more", "reason"), [({}, "stale sample"), ({"query": EXPRESSION}, "no data")])
async def test_prometheus_repeats_a_sample_that_the_agent_finds_stale(url, more, reason):
    (probe,) = probes_of(configuration(url, **more), "prom")
    at, server = START + (GAP[0] + 3) * MINUTE, load_server(probe.prometheus.source)
    repeated = await run_query(server, 'probe_success{instance="https://shop.test"}', range(at, at + 1), 60)
    assert [one.points for one in repeated] == [{at: 1}]
    reading = await PrometheusReader().read(probe.prometheus, at, 60)
    assert reading.result.outcome == "unknown"
    assert reason in reading.result.error


async def test_prometheus_limits_the_points_of_a_range(url):
    server = load_server(configuration(url).prometheus[0])
    with pytest.raises(QueryFailed, match="11,000 points"):
        await run_query(server, "up", range(START, START + (MAX_POINTS + 2) * MINUTE, MINUTE), 60)


def test_the_command_imports_a_target_of_the_console_with_the_credits_that_it_showed(
    url, billing, topics, tmp_path
):
    file = tmp_path / "agent.yaml"
    file.write_text(yaml.safe_dump({"locations": ["prom"], "prometheus": [{"location": "prom", "url": url}]}))
    for name in ("shop", "unscraped"):
        checks = [{"check": "https:/"}]
        STATUS.post(
            "/targets", {"name": name, "host": f"{name}.test", "checks": checks, "locations": ["prom"]}
        )
    publish(topics, subscription(1, "shop"), subscription(2, "unscraped"))
    options = ("--config", str(file), "--observed-from", "2025-03-01", "--observed-until", "2025-03-04")

    assert "there is no target 'shpo'" in refusal("outage import-prometheus", *options, "--target", "shpo")
    assert "--location: prom" in refusal("outage import-prometheus", *options, "--location", "other")
    shown = garant_json("outage import-prometheus", *options, "--dry-run")
    outages = {one["target"]: (one["outages"], one["down_ms"]) for one in shown["targets"] if one["new_ms"]}
    assert outages == {"shop": (1, 30 * MINUTE)}
    promised = {one["credit"]: one["after"] for one in shown["credits"]}
    assert promised == {"S-1/uptime/2025-03": "3.29"}

    sla = SlaProcess(tmp_path / "sla.log")
    try:
        assert "Imported." in garant("outage import-prometheus", *options, "--target", "shop")
        eventually(lambda: credits_by_name(topics) == promised)
    finally:
        sla.kill()
    assert "nothing to import" in garant("outage import-prometheus", *options, "--target", "shop")
