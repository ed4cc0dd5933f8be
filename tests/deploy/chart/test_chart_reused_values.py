"""`helm upgrade --reuse-values` gives the chart the values of the release before, without any newer key."""

from __future__ import annotations

import shutil

import pytest
import yaml

from tests.deploy.chart.rendering import CHART, VALUES, run

NEWER = (
    "trial.passwordSeed",
    "userId",
    "archive.declined",
    "archive.serviceAccount",
    "kafka.security.usernames",
    "kafka.security.oauth",
    "networkPolicy.kafkaTokens",
    "probe.headersSecret",
    "support.mail.provider",
    "support.mail.oauth",
    "portal",
    "receiver",
    "secrets.receiver",
    "externalSecrets.keys.receiver",
    "kafka.security.certSecrets.receiver",
    "status.public",
    "status.conditionAlerts",
    "httpRoute.portal",
    "httpRoute.receiver",
    "httpRoute.console.timeout",
    *(f"httpRoute.{route}.parentRefs" for route in ("status", "billing", "support", "statusApi", "console")),
    "secrets.portal",
    "externalSecrets.keys.portal",
)
"""The keys that 0.1.0 does not have."""
KAFKA_OAUTH = "kafka.security.saslMechanism=OAUTHBEARER,kafka.security.oauth.tokenUrl=https://id.example/t"
MAIL_OAUTH = ",".join(
    f"support.mail.{one}"
    for one in ("provider=microsoft", "oauth.grant=clientCredentials", "oauth.tenant=t", "oauth.clientId=c")
)


@pytest.fixture(scope="module")
def reused(tmp_path_factory):
    """The chart, with only those defaults that 0.1.0 had a key for."""
    chart = shutil.copytree(CHART, tmp_path_factory.mktemp("reused") / "chart")
    values = yaml.safe_load((chart / "values.yaml").read_text())
    for key in NEWER:
        *path, last = key.split(".")
        parent = values
        for name in path:
            parent = parent[name]
        del parent[last]
    (chart / "values.yaml").write_text(yaml.safe_dump(values))
    return chart


def template(chart, values, more):
    return run("template", "garant", str(chart), "--values", str(VALUES / f"{values}.yaml"), f"--set={more}")


@pytest.mark.parametrize(
    "more",
    [
        "kafka.prefix=a-",
        "monitoring.rules.enabled=true",
        "archive.location=,archive.declined=true",
        "archive.secret=,archive.serviceAccount.name=own",
        f"{KAFKA_OAUTH},{MAIL_OAUTH},kafka.security.usernames.sla=key",
        "portal.publicUrl=https://my.example.ch,secrets.portal=portal",
        "receiver.enabled=true,secrets.receiver=receiver",
    ],
)
def test_a_key_that_is_missing_means_its_default(reused, more):
    answer = template(reused, "production", more)
    assert answer.returncode == 0, answer.stderr
    assert answer.stdout == template(CHART, "production", more).stdout


def test_routes_keep_their_shared_gateway_and_their_timeout(reused):
    answer = template(reused, "everything", "kafka.prefix=a-")
    assert "timeouts: {request: 0s}" in answer.stdout
    assert answer.stdout == template(CHART, "everything", "kafka.prefix=a-").stdout


@pytest.mark.parametrize(
    ("earlier", "told"),
    [
        ("archive.location=", "archive.location is empty: set it to"),
        ("archive.secret=", "archive.location is a bucket without credentials"),
        (
            "archive.secret=,serviceAccount.name=ours",
            "serviceAccount.name does not apply to the archive's job",
        ),
    ],
)
def test_an_upgrade_that_would_leave_no_working_archive_is_refused(reused, earlier, told):
    assert told in template(reused, "production", earlier).stderr


def test_a_trial_gets_its_portal(reused):
    answer = template(reused, "trial", "kafka.prefix=a-")
    assert answer.returncode == 0, answer.stderr
    assert '["run","portal"]' in answer.stdout


def test_a_provider_s_relay_is_refused_with_the_old_default_of_no_tls(reused):
    answer = template(reused, "production", f"{MAIL_OAUTH},support.mail.smtp.tls=none")
    assert "support.mail.smtp.tls is none" in answer.stderr
