"""The chart gives support the settings, secrets and ports of its mail provider."""

from __future__ import annotations

import pytest

from services.support.settings import SupportSettings
from tests.deploy.chart.rendering import component, named, pods, refusal, render

MICROSOFT = "provider=microsoft oauth.grant=clientCredentials oauth.tenant=t oauth.clientId=c"
REFRESH = "imap.host=i.example smtp.host=s.example smtp.user=u oauth.grant=refreshToken oauth.clientId=c"


def options(values):
    verifier = [] if "provider" in values else ["--set=support.settings.GARANT_SUPPORT_AUTHSERV_ID=mx"]
    return (*(f"--set=support.mail.{one}" for one in values.split()), *verifier)


@pytest.mark.parametrize(
    ("values", "logins", "ports"),
    [
        (MICROSOFT, ("client-credentials", "client-credentials"), [993, 587, 443]),
        (
            "provider=google oauth.grant=serviceAccount",
            ("service-account", "service-account"),
            [993, 587, 443],
        ),
        ("provider=google", ("password", "password"), [993, 587]),
        (f"{MICROSOFT} smtp.host=relay.example", ("client-credentials", None), [993, 25, 443]),
        (
            f"{REFRESH} oauth.smtp=false oauth.tokenUrl=https://id.example:8443/token",
            ("refresh-token", "password"),
            [993, 25, 8443],
        ),
    ],
)
def test_support_logs_in_as_the_values_say(values, logins, ports):
    objects = render("production", *options(values))
    (pod,) = [pod for _, pod in pods(objects) if component(pod) == "support"]
    env = {one["name"]: one.get("value", "secret") for one in pod["spec"]["containers"][0]["env"]}
    settings = SupportSettings(**{name.removeprefix("GARANT_SUPPORT_").lower(): env[name] for name in env})
    assert (settings.imap_login(), settings.smtp_login()) == logins
    assert [settings.mailbox().port, settings.relay().port] == ports[:2]
    assert settings.smtp_tls == "auto"
    policy = named(objects, "NetworkPolicy", "garant-support")
    assert ports in [[one["port"] for one in rule.get("ports", ())] for rule in policy["spec"]["egress"]]


@pytest.mark.parametrize(
    ("values", "missing"),
    [(f"{MICROSOFT} oauth.tenant=", "tenant"), (f"{MICROSOFT} oauth.grant=", "grant"), (REFRESH, "tokenUrl")],
)
def test_an_incomplete_login_is_refused(values, missing):
    assert f"support.mail.oauth.{missing} is empty" in refusal("production", *options(values))
