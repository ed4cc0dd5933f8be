"""The portal faces the public: it has no other service's secret, and runs only where it is asked for."""

from __future__ import annotations

import pytest

from tests.deploy.chart.rendering import Object, component, named, pods, render

TOKEN = {"name": "garant-portal", "key": "token"}


def environments(values: str) -> dict[str, dict[str, Object]]:
    """Each component's variables, by their names."""
    return {
        component(pod): {one["name"]: one for one in pod["spec"]["containers"][0]["env"]}
        for _, pod in pods(render(values))
    }


def test_a_production_that_does_not_ask_for_a_portal_has_nothing_of_it() -> None:
    assert "portal" not in str(render("production")).lower()


@pytest.mark.parametrize("values", ["trial", "everything"])
def test_the_portal_has_its_own_secret_only_and_those_whom_it_calls_know_its_token(values: str) -> None:
    found = environments(values)
    taken = [one["valueFrom"]["secretKeyRef"] for one in found["portal"].values() if "valueFrom" in one]
    assert taken == [TOKEN]
    knowing = {
        name: env["GARANT_PORTAL_TOKEN"]["valueFrom"]["secretKeyRef"]
        for name, env in found.items()
        if "GARANT_PORTAL_TOKEN" in env
    }
    assert knowing == dict.fromkeys(("portal", "billing", "support", "status"), TOKEN)


def test_emails_and_the_console_lead_to_the_portal_s_address() -> None:
    found = environments("everything")
    assert {
        found["portal"]["GARANT_PORTAL_PUBLIC_URL"]["value"],
        found["support"]["GARANT_SUPPORT_PORTAL_URL"]["value"],
        found["console"]["GARANT_CONSOLE_PORTAL_URL"]["value"],
    } == {"https://my.example.ch"}


def test_the_gateway_keeps_metrics_and_health_checks_from_the_public() -> None:
    _, hidden = named(render("everything"), "HTTPRoute", "garant-portal")["spec"]["rules"]
    assert "backendRefs" not in hidden
    assert {one["path"]["value"] for one in hidden["matches"]} == {"/metrics", "/live", "/ready"}
