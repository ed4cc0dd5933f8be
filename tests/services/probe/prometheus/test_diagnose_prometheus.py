"""What `garant platform check` says about a real Prometheus, with the usual mistakes."""

import pytest

from services.probe.diagnose import diagnose
from tests.services.probe.kit.prometheus_answers import configuration
from tests.services.probe.kit.prometheus_servers import running_prometheus

pytestmark = pytest.mark.needs("prometheus")


def test_each_mistake_is_named_with_what_to_change(tmp_path):
    def line_for(url, query=None, **more):
        (line,) = diagnose(configuration(url, checks=[{"kind": "icmp", "query": query}], **more))
        return f"{line.level}: {line.text}"

    with running_prometheus(tmp_path) as (_, address):
        url = f"http://{address}/prometheus"
        assert line_for(url, "vector(1)") == "ok: Prometheus of geneva answers; checks with a result: 1"
        assert line_for(f"http://{address}").endswith("HTTP 404; check the URL and its path prefix")
        assert line_for(url, "vector(1").startswith("error: Prometheus of geneva: query failed: ")
        assert '1 of 1 checks are unknown: app-0 icmp (no data for instance="app.example.ch")' in line_for(
            url
        )
        assert line_for(url, hosts=()).endswith("answers, but has no probe_success; check `selector`")
    assert line_for(url) == "warning: Prometheus of geneva: unreachable; check `url` and the network to it"
