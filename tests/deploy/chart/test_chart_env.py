"""A container has each variable once, because server-side apply refuses a repeated name."""

import json

import pytest

from tests.deploy.chart.rendering import EVERY_VALUES, component, named, pods, render

WITH_EXTRA_ENV = ("sla", "billing", "support", "status", "console", "portal", "receiver", "probe", "archive")
TRIAL_SERVERS = ("trial-kafka", "trial-postgres", "trial-mail")
RESERVED = ("GARANT_KAFKA_BOOTSTRAP", "GARANT_SLA_INSTANCE")


def repeated(objects):
    found = set()
    for name, pod in pods(objects):
        for container in pod["spec"]["containers"]:
            names = [variable["name"] for variable in container["env"]]
            found |= {(name, variable) for variable in names if names.count(variable) > 1}
    return found


def env_of(objects, kind, name):
    env = named(objects, kind, name)["spec"]["template"]["spec"]["containers"][0]["env"]
    return {variable["name"]: variable.get("value") for variable in env}


@pytest.mark.parametrize("values", EVERY_VALUES)
def test_extra_variables_replace_those_of_the_chart(values):
    extra = {
        component(pod): [
            {"name": variable["name"], "value": "on"}
            for variable in pod["spec"]["containers"][0]["env"]
            if variable["name"] not in RESERVED
        ]
        for _, pod in pods(render(values))
        if component(pod) in WITH_EXTRA_ENV + TRIAL_SERVERS
    }
    options = (f"--set-json={key.replace('-', '.')}.extraEnv={json.dumps(env)}" for key, env in extra.items())
    objects = render(values, *options)
    assert repeated(objects) == set()
    for name, pod in pods(objects):
        if env := extra.get(component(pod)):
            assert pod["spec"]["containers"][0]["env"][-len(env) :] == env, name


def test_a_setting_replaces_a_variable_of_the_chart():
    objects = render("trial", "--set=support.settings.GARANT_SUPPORT_STAFF=help@example.ch")
    assert repeated(objects) == set()
    for kind, name in ("Deployment", "garant-support"), ("Job", "garant-preflight"):
        assert env_of(objects, kind, name)["GARANT_SUPPORT_STAFF"] == "help@example.ch"


def test_an_extra_variable_can_extend_the_value_that_it_replaces():
    name, status = "GARANT_STATUS_ALSO_WATCH", ("Deployment", "garant-status")
    extra = json.dumps([{"name": name, "value": f"$({name}),probe=http://agent:28091"}])
    extended = env_of(render("trial", f"--set-json=status.extraEnv={extra}"), *status)[name]
    assert extended == env_of(render("trial"), *status)[name] + ",probe=http://agent:28091"


def test_a_reference_keeps_the_value_from_before_the_replacement():
    level = "GARANT_LOG_LEVEL"
    extra = json.dumps([{"name": "COPY", "value": f"$({level})"}, {"name": level, "value": "debug"}])
    env = env_of(render("trial", f"--set-json=status.extraEnv={extra}"), "Deployment", "garant-status")
    assert (env["COPY"], env[level]) == ("info", "debug")
