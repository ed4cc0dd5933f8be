"""The secrets of checks' request headers."""

import json

from tests.deploy.chart.rendering import named, render


def test_agents_have_the_secret_as_files_and_start_without_it():
    values = {
        "probe.agents": [{"location": "zurich"}, {"location": "paris", "headersSecret": "of-paris"}],
        "probe.config.locations": ["zurich", "paris"],
        "probe.headersSecret": "of-all",
    }
    objects = render("production", *(f"--set-json={name}={json.dumps(one)}" for name, one in values.items()))
    for location, name in (("zurich", "of-all"), ("paris", "of-paris")):
        pod = named(objects, "StatefulSet", f"garant-probe-{location}")["spec"]["template"]["spec"]
        secret = next(one["secret"] for one in pod["volumes"] if one["name"] == "headers")
        assert (secret["secretName"], secret["optional"]) == (name, True)
        mount = {"name": "headers", "mountPath": "/etc/garant/headers", "readOnly": True}
        assert mount in pod["containers"][0]["volumeMounts"]  # with a subPath it would never change
