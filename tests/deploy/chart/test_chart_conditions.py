"""The status service reaches every process that it asks for conditions, and tells nobody twice."""

from __future__ import annotations

from pathlib import Path
from urllib.parse import urlsplit

import pytest
from starlette.testclient import TestClient

from cli.platform.check_settings import Secrets
from garant.client import BILLING, SLA
from garant.errors import OperatorError
from services.console import app as console
from services.console.settings import ConsoleSettings
from services.portal import app as portal
from services.portal.settings import PortalSettings
from services.status.settings import StatusSettings
from tests.deploy.chart.rendering import Object, component, named, refusal, render
from tests.deploy.kit.rendered_chart import reached, read_variables, said

ALWAYS = {"sla", "billing", "support", "probe", "status-page"}
BY_EMAIL = "--set=console.emailSignIn=true,console.publicUrl=https://garant.example.ch"


def enter_pod(objects: tuple[Object, ...], name: str, environment: pytest.MonkeyPatch) -> None:
    """Sets the variables of a pod, with a placeholder for each secret that it cannot do without."""
    for variable, one in read_variables(objects, name).items():
        if "value" in one or not one["valueFrom"]["secretKeyRef"].get("optional"):
            environment.setenv(variable, one.get("value", "x" * 40))


def list_watched(objects: tuple[Object, ...], environment: pytest.MonkeyPatch) -> dict[str, str]:
    with environment.context() as pod:
        enter_pod(objects, "status", pod)
        return {SLA.name: SLA.url, BILLING.name: BILLING.url, **dict(StatusSettings().also_watched)}


@pytest.mark.parametrize(
    ("values", "others"),
    [
        (("production",), set()),
        (("everything",), {"console", "portal", "receiver"}),
        (("trial",), {"console", "portal"}),
        (("trial", BY_EMAIL), {"console", "portal"}),
    ],
)
def test_what_is_watched_runs_and_can_be_reached(
    values: tuple[str, ...], others: set[str], clean_environment: pytest.MonkeyPatch
) -> None:
    objects = render(*values)
    watched = list_watched(objects, clean_environment)
    assert set(watched) == ALWAYS | others
    allowed = set(said(named(objects, "NetworkPolicy", "garant-status")["spec"], "egress", "to"))
    for name, url in watched.items():
        service, port = urlsplit(url).netloc.split(":")
        ((_, pod),) = reached(objects, service, int(port)).values()
        assert component(pod) == name.replace("status-page", "status-public")
        assert (component(pod), (int(port),)) in allowed
        leads_to_every_pod = named(objects, "Service", service)["spec"].get("clusterIP") == "None"
        assert leads_to_every_pod == (name in ALWAYS)


@pytest.mark.parametrize(
    "nothing", ["console.replicas=0", "portal.replicas=0", "sla.replicas=0", "probe.agents=null"]
)
def test_nothing_that_is_watched_can_be_left_without_pods(nothing: str) -> None:
    assert nothing.split(".")[0] in refusal("everything", f"--set={nothing}")


@pytest.mark.parametrize("values", [("trial",), ("trial", BY_EMAIL), ("everything",)])
@pytest.mark.parametrize("name", ["console", "portal"])
def test_a_front_end_tells_another_pod_whether_it_is_ready(
    values: tuple[str, ...], name: str, clean_environment: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    objects = render(*values)
    enter_pod(objects, name, clean_environment)
    for service in ("BILLING", "SUPPORT", "STATUS"):  # their names exist only in a cluster
        clean_environment.setenv(f"GARANT_{service}_URL", "none:")
    if name == "console":
        app = console.build_app(ConsoleSettings(), tmp_path)
    else:
        app = portal.build_app(PortalSettings(), tmp_path)
    other_pod = TestClient(app, f"http://garant-{name}", follow_redirects=False)

    assert other_pod.get("/ready").json()["ok"]


@pytest.mark.parametrize(
    ("has_rules", "chosen", "sent"),
    [("false", "", "all"), ("true", "", "without-rule"), ("true", "all", "all"), ("false", "none", "none")],
)
def test_what_prometheus_reports_is_not_sent_again_unless_that_is_chosen(
    has_rules: str, chosen: str, sent: str
) -> None:
    objects = render(
        "production", f"--set=monitoring.rules.enabled={has_rules},status.conditionAlerts={chosen}"
    )
    assert read_variables(objects)["GARANT_STATUS_CONDITION_ALERTS"]["value"] == sent


def test_an_unknown_choice_of_alerts_is_refused_with_the_known_ones() -> None:
    assert "without-rule" in refusal("production", "--set=status.conditionAlerts=some")


def test_the_heartbeat_s_url_is_an_optional_secret_that_the_preflight_checks(tmp_path: Path) -> None:
    objects = render("production")
    source = read_variables(objects)["GARANT_STATUS_HEARTBEAT_URL"]["valueFrom"]["secretKeyRef"]
    assert source == {"name": "status", "key": "heartbeat-url", "optional": True}
    volumes = named(objects, "Job", "garant-preflight")["spec"]["template"]["spec"]["volumes"]
    (file,) = (
        tmp_path / item["path"]
        for volume in volumes
        for one in volume.get("projected", {}).get("sources", ())
        for item in one["secret"]["items"]
        if source
        == {"name": one["secret"]["name"], "key": item["key"], "optional": one["secret"]["optional"]}
    )
    file.parent.mkdir()
    file.write_text("monitor.example/private-id")

    with pytest.raises(OperatorError, match=r"HEARTBEAT_URL.*https://") as refused:
        Secrets(tmp_path).settings("status", StatusSettings)
    assert "private-id" not in str(refused.value)
