"""The chart and the code say the same: rules, versions, settings, ports, values, reference."""

from __future__ import annotations

import json
import tarfile
import tomllib
from pathlib import Path
from typing import Any

import pytest
import yaml
from pydantic_settings import BaseSettings
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route
from starlette.testclient import TestClient
from uvicorn.middleware.proxy_headers import ProxyHeadersMiddleware

from cli.local.demo.settings import DemoSettings
from cli.local.trial import TrialSettings
from services.billing.settings import BillingSettings
from services.console.settings import ConsoleSettings
from services.portal.settings import PortalSettings
from services.probe.configuration.agents_file import load as load_probes
from services.sla.projections.rules_version import RULES_VERSION
from services.sla.settings import SlaSettings
from services.status.page.content.config import parse as parse_page
from services.status.settings import StatusSettings
from services.support.settings import SupportSettings
from shared.settings import HomeSettings, KafkaSettings
from tests.deploy.chart.rendering import CHART, EVERY_VALUES, ROOT, component, named, pods, render, run

SETTINGS: dict[str, type[BaseSettings]] = {
    "sla": SlaSettings,
    "billing": BillingSettings,
    "support": SupportSettings,
    "status": StatusSettings,
    "console": ConsoleSettings,
    "portal": PortalSettings,
}
OTHERS: tuple[type[BaseSettings], ...] = (HomeSettings, KafkaSettings, DemoSettings, TrialSettings)
SETTINGS_PAGE = (ROOT / "docs" / "reference" / "settings.md").read_text()


def variables(settings: type[BaseSettings]) -> set[str]:
    prefix = settings.model_config["env_prefix"]
    return {f"{prefix}{name}".upper() for name in settings.model_fields}


def schema() -> Any:
    return json.loads((CHART / "values.schema.json").read_text())


def test_the_rules_version_is_the_code_s() -> None:
    assert yaml.safe_load((CHART / "rules.yaml").read_text()) == {"rulesVersion": RULES_VERSION}


def test_the_version_is_the_project_s() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert (chart["version"], chart["appVersion"]) == (project.replace(".dev", "-dev."), project)


@pytest.mark.parametrize("values", EVERY_VALUES)
def test_every_variable_is_a_setting(values: str) -> None:
    known = {name for settings in (*SETTINGS.values(), *OTHERS) for name in variables(settings)}
    for name, pod in pods(render(values)):
        for container in pod["spec"]["containers"]:
            said = [one["name"] for one in container.get("env", ())]
            assert sorted(said) == sorted(set(said)), name
            for variable in said:
                assert variable in known or variable.startswith("OTEL_") or f"`{variable}`" in SETTINGS_PAGE


@pytest.mark.parametrize("service", SETTINGS)
def test_a_service_takes_every_setting_but_what_the_chart_decides(service: str) -> None:
    offered = set(schema()["properties"][service]["properties"]["settings"]["properties"])
    assert offered <= variables(SETTINGS[service])
    said: set[str] = set()
    for values in EVERY_VALUES:
        for _, pod in pods(render(values)):
            if component(pod) == service:
                said |= {one["name"] for container in pod["spec"]["containers"] for one in container["env"]}
    free = {
        # In a trial the chart says them; what a production says itself comes after, and wins.
        *("GARANT_SUPPORT_AUTHSERV_ID", "GARANT_SUPPORT_AUTH_RESULTS_BELOW_RECEIVED", "GARANT_SUPPORT_STAFF"),
        *("GARANT_SUPPORT_STAFF_LANGUAGE", "GARANT_SUPPORT_VENDOR"),
        *("GARANT_SLA_SNAPSHOT_EVERY_S", "GARANT_BILLING_CREDIT_LIMIT_PER_DAY"),
        "GARANT_CONSOLE_SUPPORT_GROUP",
    }
    decided = {
        # It is said where console.emailSignIn is on.
        "GARANT_CONSOLE_EMAIL_SIGN_IN",
        # They are secrets: extraEnv takes each from one.
        *("GARANT_SUPPORT_ZAMMAD_SECRET", "GARANT_SUPPORT_ZENDESK_CLIENT_SECRET"),
        # They are said where support.mail has a provider or an OAuth grant.
        *("GARANT_SUPPORT_MAIL_PROVIDER", "GARANT_SUPPORT_OAUTH_SERVICE_ACCOUNT_KEY"),
        *(f"GARANT_SUPPORT_OAUTH_{name}" for name in ("TENANT", "CLIENT_ID", "TOKEN_URL", "SCOPE")),
        *("GARANT_SUPPORT_OAUTH_CLIENT_SECRET", "GARANT_SUPPORT_OAUTH_REFRESH_TOKEN"),
        # It is said where billing.seller has the file's content.
        "GARANT_BILLING_SELLER_FILE",
        # It follows from status.signingKeySecret.
        "GARANT_STATUS_SIGNING_KEY_FILE",
        # Ports are the container's; where the command line finds a service is not for the service.
        *(f"GARANT_{service.upper()}_{name}" for name in ("PORT", "URL", "API_PORT", "FOLDER")),
        *(f"GARANT_SUPPORT_{name}" for name in ("MAIL_LISTEN_HOST", "SMTP_LISTEN_PORT", "LMTP_LISTEN_PORT")),
        *(f"GARANT_{service.upper()}_{name}" for name in ("DOMAIN", "IMAP_CA_FILE", "SMTP_CA_FILE")),
    }
    assert variables(SETTINGS[service]) - offered - decided - said == set()
    assert offered & (said - free) == set()


def test_a_settings_value_reaches_its_service() -> None:
    sla_service = named(render("everything"), "StatefulSet", f"garant-sla-r{RULES_VERSION}")
    (container,) = sla_service["spec"]["template"]["spec"]["containers"]
    assert {"name": "GARANT_SLA_SNAPSHOT_EVERY_S", "value": "5"} in container["env"]


def test_behind_the_gateway_the_status_page_distinguishes_its_visitors() -> None:
    def allowed(values: str) -> str | None:
        pod = next(pod for _, pod in pods(render(values)) if component(pod) == "status-public")
        (container,) = pod["spec"]["containers"]
        return {one["name"]: one.get("value") for one in container["env"]}.get("FORWARDED_ALLOW_IPS")

    async def name_visitor(request: Request) -> Response:
        return Response(request.client.host if request.client else "")

    proxies = allowed("everything")
    assert proxies
    server: Any = Starlette(routes=[Route("/", name_visitor)])
    app: Any = ProxyHeadersMiddleware(server, proxies)  # as uvicorn does
    visitor, stranger = "203.0.113.9", "198.51.100.1"  # who is not the gateway may claim to be anybody
    for peer, counted in (("10.0.3.7", visitor), ("fd00::7", visitor), (stranger, stranger)):
        browser = TestClient(app, client=(peer, 50_000))
        assert browser.get("/", headers={"X-Forwarded-For": visitor}).text == counted
    assert allowed("trial") is None


def test_every_value_is_in_the_schema_and_every_property_in_the_values() -> None:
    values = yaml.safe_load((CHART / "values.yaml").read_text())
    assert differences(schema(), schema(), values) == []


def differences(whole: Any, part: Any, values: Any, path: str = "") -> list[str]:
    """Where the schema and the values do not have the same names."""
    if "$ref" in part:
        part = whole["definitions"][part["$ref"].rpartition("/")[2]]
    if part.get("type") != "object" or "properties" not in part:
        return []
    assert part["additionalProperties"] is False, path
    ignored = {name for name, one in part["properties"].items() if one.get("deprecated")}  # in old files
    wanted, given = set(part["properties"]) - {"global"} - ignored, set(values)
    found = [f"{path}.{name}" for name in wanted ^ given]
    for name in sorted(wanted & given):
        if isinstance(values[name], dict) and name != "settings":
            found += differences(whole, part["properties"][name], values[name], f"{path}.{name}")
    return [one for one in found if not one.endswith(".limits.cpu")]


def test_the_reference_s_example_is_a_connection_of_the_chart() -> None:
    page = (ROOT / "docs" / "reference" / "chart.md").read_text()
    (example,) = [line.strip() for line in page.splitlines() if line.startswith("    - {from:")]
    assert example in (CHART / "connections.yaml").read_text()


def test_the_trial_s_files_are_what_its_services_read(tmp_path: Path) -> None:
    objects = render("trial")
    probes = tmp_path / "agent.yaml"
    probes.write_text(named(objects, "ConfigMap", "garant-probe")["data"]["agent.yaml"])
    configuration = load_probes(probes)
    page = parse_page(named(objects, "ConfigMap", "garant-status")["data"]["status.yaml"], "status.yaml")
    assert page.targets == {target.target for target in configuration.targets} == {"demo-app"}
    assert configuration.targets[0].host == "garant-trial-demo"
    agents = {pod["metadata"]["labels"].get("garant.ch/location") for _, pod in pods(objects)} - {None}
    assert agents == set(configuration.locations)


def test_the_examples_of_the_values_are_what_their_services_read(tmp_path: Path) -> None:
    for values in ("production", "everything"):
        objects = render(values)
        probes = tmp_path / f"{values}.yaml"
        probes.write_text(named(objects, "ConfigMap", "garant-probe")["data"]["agent.yaml"])
        load_probes(probes)
        parse_page(named(objects, "ConfigMap", "garant-status")["data"]["status.yaml"], values)


def test_helm_has_nothing_to_complain_of() -> None:
    for values in EVERY_VALUES:
        answer = run(
            "lint",
            "--strict",
            str(CHART),
            "--values",
            str(Path(__file__).parent / "values" / f"{values}.yaml"),
        )
        assert answer.returncode == 0, answer.stdout + answer.stderr


def test_the_package_has_the_alerts_and_dashboards_themselves(tmp_path: Path) -> None:
    """deploy/observability, where releases up to 0.4.0 had the files, is a link into the chart."""
    answer = run("package", str(CHART), "--destination", str(tmp_path))
    assert answer.returncode == 0, answer.stderr
    (package,) = tmp_path.glob("garant-*.tgz")
    with tarfile.open(package) as archive:
        names = set(archive.getnames())
        file = archive.extractfile("garant/files/rules/garant.yaml")
        assert file is not None
        assert file.read() == (ROOT / "deploy/observability/rules/garant.yaml").read_bytes()
    assert "garant/connections.yaml" in names
    assert "garant/rules.yaml" in names
    assert not [name for name in names if name.endswith(".test.yaml")]
    packed = run("template", "garant", str(package))
    assert packed.returncode == 0, packed.stderr


def test_alerts_and_dashboards_are_the_files() -> None:
    objects = render("everything")
    rules = yaml.safe_load((ROOT / "deploy/observability/rules/garant.yaml").read_text())
    shipped = named(objects, "PrometheusRule", "garant")["spec"]
    assert [group["name"] for group in shipped["groups"]] == [group["name"] for group in rules["groups"]]
    for group in shipped["groups"]:
        for rule in group["rules"]:
            address = rule.get("annotations", {}).get("runbook_url", "https://wiki.example.ch/garant/")
            assert address.startswith("https://wiki.example.ch/garant/")
    dashboards = sorted((ROOT / "deploy/observability/dashboards").glob("*.json"))
    assert dashboards
    for file in dashboards:
        found = named(objects, "ConfigMap", f"garant-dashboard-{file.stem}")
        linked = file.read_text().replace("http://127.0.0.1:28085/", "https://garant.internal.example.ch/")
        assert found["data"] == {file.name: linked}
        assert found["metadata"]["labels"]["grafana_dashboard"] == "1"


def test_alerts_link_to_the_manual_in_the_console_unless_the_runbooks_are_elsewhere() -> None:
    objects = render("everything", "--set", "monitoring.rules.runbooks=")
    groups = named(objects, "PrometheusRule", "garant")["spec"]["groups"]
    alerts = [rule for group in groups for rule in group["rules"] if "alert" in rule]
    assert {rule["annotations"]["runbook_url"].removesuffix(f"/{rule['alert']}.md") for rule in alerts} == {
        "https://garant.internal.example.ch/manual/docs/operations/runbooks"
    }


@pytest.mark.parametrize(
    ("values", "is_local_only"),
    [
        ("console.publicUrl=http://localhost:8080", True),
        ("console.publicUrl=https://try.example,console.settings.GARANT_CONSOLE_LOCAL_SIGN_IN=true", False),
    ],
)
def test_a_trial_s_console_is_for_port_forward_unless_it_is_opened(
    values: str, is_local_only: bool, clean_environment: pytest.MonkeyPatch
) -> None:
    (console,) = [pod for _, pod in pods(render("trial", "--set", values)) if component(pod) == "console"]
    for variable in console["spec"]["containers"][0]["env"]:
        clean_environment.setenv(variable["name"], variable.get("value", ""))
    settings = ConsoleSettings()

    settings.check_sign_in()
    assert settings.is_local_only == is_local_only
