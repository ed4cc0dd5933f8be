"""Every pod that talks to Kafka can log in with a name that a provider issued, or with a token."""

from __future__ import annotations

import json

import pytest

from tests.deploy.chart.rendering import component, named, pods, refusal, render

EVERY_JOB = ("--set", "kafka.topics.apply=true,secrets.admin=admin,archive.location=/archive,archive.claim=a")
CLIENTS = {"sla", "billing", "support", "status", "probe", "topics", "verify", "archive"}
OAUTH = {
    "saslMechanism": "OAUTHBEARER",
    "usernames": {"billing": "client-of-billing"},
    "oauth": {
        "tokenUrl": "https://login.example.ch:8443/token",
        "extensions": {"logicalCluster": "lkc-1", "identityPoolId": "pool-all"},
        "serviceExtensions": {"billing": {"identityPoolId": "pool-billing"}},
    },
}


def with_security(security):
    options = [
        part
        for name, one in security.items()
        for part in ("--set-json", f"kafka.security.{name}={json.dumps(one)}")
    ]
    return render("production", *EVERY_JOB, *options)


def environments(objects):
    return {
        component(pod): {
            one["name"]: one.get("value", one.get("valueFrom")) for one in pod["spec"]["containers"][0]["env"]
        }
        for _, pod in pods(objects)
    }


def preflight_files(objects):
    """Where each file of the preflight's secrets comes from: the kind of source and its key."""
    volumes = named(objects, "Job", "garant-preflight")["spec"]["template"]["spec"]["volumes"]
    (sources,) = (one["projected"]["sources"] for one in volumes if one["name"] == "secrets")
    files = [
        (item["path"], (kind, item["key"])) for one in sources for kind in one for item in one[kind]["items"]
    ]
    assert len(files) == len(dict(files))
    return dict(files)


def test_each_pod_and_hook_takes_its_user_name_from_its_secret_if_that_has_one():
    objects = with_security({})
    for name, env in environments(objects).items():
        if name in CLIENTS:
            source = env["GARANT_KAFKA_USERNAME"]["secretKeyRef"]
            assert (source["key"], source["optional"]) == ("kafka-username", True), name
            assert env["GARANT_KAFKA_DEFAULT_USERNAME"].startswith("garant-")
    assert environments(objects).keys() >= CLIENTS
    assert preflight_files(objects)["sla/kafka-username"] == ("secret", "kafka-username")


def test_a_name_in_extra_variables_stays_the_only_one():
    extra = 'sla.extraEnv=[{"name": "GARANT_KAFKA_USERNAME", "value": "ABCD"}]'
    (pod,) = (pod for _, pod in pods(render("production", "--set-json", extra)) if component(pod) == "sla")
    names = [one for one in pod["spec"]["containers"][0]["env"] if one["name"].endswith("KAFKA_USERNAME")]
    assert names == [{"name": "GARANT_KAFKA_USERNAME", "value": "ABCD"}]


def test_names_and_extensions_of_the_values_reach_the_pod_and_the_preflight():
    objects = with_security(OAUTH)
    env, data = environments(objects), named(objects, "ConfigMap", "garant-preflight")["data"]
    for key, variable, value in [
        ("kafka-username", "GARANT_KAFKA_USERNAME", "client-of-billing"),
        (
            "kafka-oauth-extensions",
            "GARANT_KAFKA_OAUTH_EXTENSIONS",
            "identityPoolId=pool-billing,logicalCluster=lkc-1",
        ),
    ]:
        kind, source = preflight_files(objects)[f"billing/{key}"]
        assert (kind, data[source], env["billing"][variable]) == ("configMap", value, value)
    assert env["sla"]["GARANT_KAFKA_OAUTH_EXTENSIONS"] == "identityPoolId=pool-all,logicalCluster=lkc-1"


def test_whoever_reaches_kafka_reaches_its_token_endpoint():
    objects = with_security(OAUTH)
    for name in (*CLIENTS, "preflight"):
        assert environments(objects)[name]["GARANT_KAFKA_OAUTH_TOKEN_URL"] == OAUTH["oauth"]["tokenUrl"]
        egress = named(objects, "NetworkPolicy", f"garant-{name}")["spec"]["egress"]
        assert {"ports": [{"protocol": "TCP", "port": 8443}]} in egress, name


def test_a_token_in_the_secret_is_mounted_in_place_of_the_password():
    objects = with_security({"saslMechanism": "OAUTHBEARER", "oauth": {"tokenInSecret": True}})
    for _, pod in pods(objects):
        if component(pod) in CLIENTS:
            env = environments(objects)[component(pod)]
            assert env["GARANT_KAFKA_OAUTH_TOKEN_FILE"] == "/etc/garant/kafka/kafka-token"  # noqa: S105
            assert "GARANT_KAFKA_PASSWORD_FILE" not in env
            (volume,) = (one for one in pod["spec"]["volumes"] if one["name"] == "kafka")
            assert volume["secret"]["items"] == [{"key": "kafka-token", "path": "kafka-token"}]
    assert preflight_files(objects)["sla/kafka-token"] == ("secret", "kafka-token")


@pytest.mark.parametrize(
    ("value", "told"),
    [
        ("saslMechanism=OAUTHBEARER", "set either kafka.security.oauth.tokenUrl or"),
        ("oauth.tokenUrl=https://login.example.ch", "set kafka.security.saslMechanism to OAUTHBEARER"),
    ],
)
def test_half_of_oauth_is_refused(value, told):
    assert told in refusal("production", "--set", f"kafka.security.{value}")


FRONT_ENDS = (
    "console.emailSignIn=true,console.publicUrl=https://staff.example.ch,secrets.console=console,"
    "portal.publicUrl=https://my.example.ch,secrets.portal=portal"
)


@pytest.mark.parametrize("values", [("trial",), ("everything",), ("production", "--set", FRONT_ENDS)])
def test_the_console_and_the_portal_have_nothing_of_kafka(values):
    objects = render(*values)
    for name in ("console", "portal"):
        own = [one for one in objects if one["metadata"]["name"].startswith(f"garant-{name}")]
        assert {"Deployment", "NetworkPolicy"} <= {one["kind"] for one in own}
        assert "kafka" not in str(own).lower()
        egress = named(objects, "NetworkPolicy", f"garant-{name}")["spec"]["egress"]
        assert not {9092, 9093} & {port["port"] for rule in egress for port in rule["ports"]}
        assert [path for path in preflight_files(objects) if path.startswith(f"{name}/")] in (
            [],
            ["portal/token"],
        )


@pytest.mark.parametrize(
    "login", ["usernames.{}=ABCD", "certSecrets.{}=certificate", "oauth.serviceExtensions.{}.pool=one"]
)
def test_values_that_name_a_login_for_the_console_or_the_portal_change_nothing(login):
    oauth = "kafka.security.saslMechanism=OAUTHBEARER,kafka.security.oauth.tokenInSecret=true"
    security = "kafka.security.protocol=SSL" if login.startswith("cert") else oauth
    values = ("production", "--set", f"{FRONT_ENDS},{security}")
    earlier = ",".join(f"kafka.security.{login.format(name)}" for name in ("console", "portal"))
    assert render(*values, "--set", earlier) == render(*values)
