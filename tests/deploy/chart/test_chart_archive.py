"""Production has an archive, whose job alone can reach the bucket."""

from __future__ import annotations

import json

import pytest

from tests.deploy.chart.rendering import (
    Object,
    component,
    named,
    of_kind,
    pods,
    refusal,
    render,
    write_example,
)

ROLE = {"eks.amazonaws.com/role-arn": "arn:aws:iam::111122223333:role/garant-archive"}
ANNOTATED = f"--set-json=archive.serviceAccount.annotations={json.dumps(ROLE)}"
NO_KEYS = "--set=archive.secret="


def read_accounts(objects: tuple[Object, ...]) -> tuple[str, set[str]]:
    """Returns the service account of the archive's job, and those of all other pods."""
    accounts = {component(pod): pod["spec"]["serviceAccountName"] for _, pod in pods(objects)}
    return accounts.pop("archive"), set(accounts.values())


def test_the_archive_is_written_every_hour_and_read_whole_once_a_day() -> None:
    job = named(render("production"), "CronJob", "garant-archive")["spec"]
    assert job["schedule"] == "17 * * * *"
    (container,) = job["jobTemplate"]["spec"]["template"]["spec"]["containers"]
    assert container["args"] == ["archive", "write", "s3://garant/production", "--scheduled"]


def test_production_needs_a_location_or_a_refusal() -> None:
    told = refusal("production", "--set=archive.location=")
    for part in ("archive.location is empty", "archive.declined", "deleted after 35 days"):
        assert part in told
    for objects in (render("production", "--set=archive.location=,archive.declined=true"), render("trial")):
        assert "garant-archive" not in {one["metadata"]["name"] for one in objects}


def test_only_the_job_has_the_annotated_account() -> None:
    objects = render("everything", ANNOTATED, NO_KEYS)
    own, others = read_accounts(objects)
    assert own not in others
    accounts = {one["metadata"]["name"]: one["metadata"] for one in of_kind(objects, "ServiceAccount")}
    assert accounts.pop(own)["annotations"] == ROLE
    assert "role-arn" not in str(accounts)


def test_existing_accounts_are_used_and_not_created() -> None:
    objects = render("production", "--set=serviceAccount.name=ours,archive.serviceAccount.name=own", NO_KEYS)
    assert read_accounts(objects) == ("own", {"ours"})
    assert of_kind(objects, "ServiceAccount") == []


@pytest.mark.parametrize(
    ("options", "told"),
    [
        (["--set=archive.declined=true"], "archive.location and archive.declined are both set"),
        ([NO_KEYS], "is a bucket without credentials"),
        (["--set=serviceAccount.name=ours"], "serviceAccount.name does not apply to the archive's job"),
        (["--set=serviceAccount.name=ours,archive.serviceAccount.name=ours"], "an account of other pods"),
        (["--set=serviceAccount.name=garant-archive", ANNOTATED], "an account of other pods"),
        (["--set=archive.serviceAccount.name=garant"], "an account of other pods"),
        (["--set=archive.serviceAccount.name=default"], "an account of other pods"),
        (["--set=archive.serviceAccount.name=own", ANNOTATED], "annotate your own account yourself"),
    ],
)
def test_a_job_that_would_lose_or_share_its_identity_is_refused(options: list[str], told: str) -> None:
    assert told in refusal("production", *options)


def test_keys_may_be_given_as_variables() -> None:
    key = '--set-json=archive.extraEnv=[{"name": "AWS_ACCESS_KEY_ID", "value": "a"}]'
    assert refusal("production", NO_KEYS, key) == ""


def read_egress(*options: str) -> list[Object]:
    """Returns the rules of the job's policy, except for the first, which is Kafka's."""
    return list(
        named(render("production", *options), "NetworkPolicy", "garant-archive")["spec"]["egress"][1:]
    )


@pytest.mark.parametrize(
    ("endpoint", "ports"),
    [("https://s3.example", [443]), ("http://minio:9000/", [443, 9000]), ("http://[::1]", [443, 80])],
)
def test_the_job_reaches_its_store(endpoint: str, ports: list[int]) -> None:
    variable = json.dumps({"name": "AWS_ENDPOINT_URL", "value": endpoint})
    assert read_egress(f"--set-json=archive.extraEnv=[{variable}]") == [
        {"ports": [{"protocol": "TCP", "port": port} for port in ports]}
    ]


def test_a_job_without_keys_reaches_the_agent_of_eks_pod_identity() -> None:
    store, agent = read_egress(NO_KEYS, "--set=archive.serviceAccount.name=own")
    assert read_egress() == [store]
    assert [peer["ipBlock"]["cidr"] for peer in agent["to"]] == ["169.254.170.23/32", "fd00:ec2::23/128"]
    assert agent["ports"] == [{"protocol": "TCP", "port": 80}]


def test_the_manual_s_values_for_a_cloud_identity_are_accepted(tmp_path) -> None:
    assert refusal("production", NO_KEYS, "-f", write_example("operations/back-up.md", tmp_path / "v")) == ""
