"""`garant platform check` tries the outside systems that the settings name, and says what to change."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import trustme
from click.testing import CliRunner

from cli.local.ports import free_port
from cli.main import app
from cli.platform import check
from tests.kit.certificates import authority_pem

KEY = "whsec_c3dvcmRmaXNo"


@pytest.fixture(scope="module")
def server():
    """Answers with the status that the path begins with."""

    class Handler(BaseHTTPRequestHandler):
        def do_HEAD(self):
            self.send_response(int(self.path[1:4]))
            self.send_header("Location", "/200")
            self.send_header("Content-Length", "0")
            self.end_headers()

        do_POST = do_HEAD  # noqa: N815

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as running:
        threading.Thread(target=running.serve_forever, args=(0.01,), daemon=True).start()
        yield f"http://127.0.0.1:{running.server_port}"
        running.shutdown()


@pytest.fixture
def tried(clean_environment, tmp_path):
    """Runs the command without Kafka, and returns its exit status and its lines about outside systems."""
    clean_environment.setattr(check, "check_kafka", lambda *_: [])

    def run(*arguments, **settings):
        environment = {"GARANT_HOME": str(tmp_path / "home"), **settings}
        result = CliRunner(env=environment).invoke(
            app, ["platform", "check", *arguments], catch_exceptions=False
        )
        assert "swordfish" not in result.output
        lines = result.output.splitlines()
        assert not any(f"ok: {line.split(': ')[1]}" in lines for line in lines if line.startswith("error"))
        return result.exit_code, [line for line in lines if line.count(": ") > 1]

    return run


def webhook(url, secret=KEY):
    return {
        "GARANT_BILLING_INVOICED_BY": "webhook",
        "GARANT_BILLING_WEBHOOK_URL": f"{url}?key=swordfish",
        "GARANT_BILLING_WEBHOOK_SECRET": secret,
    }


def test_where_no_outside_system_is_set_none_is_tried(tried):
    assert tried() == (0, [])


def test_a_system_that_answers_is_ok_and_one_that_does_not_is_a_warning(tried, server):
    assert tried("billing", **webhook(f"{server}/405")) == (
        0,
        ["ok: billing: webhook: the server answers; only a credit proves path and secret"],
    )
    for url in (f"{server}/301", f"http://127.0.0.1:{free_port()}/"):
        status, (line,) = tried("billing", **webhook(url))
        assert status == 0
        assert line.startswith("warning: billing: webhook: ")
        assert "GARANT_BILLING_WEBHOOK_URL" in line


def test_a_mistake_fails_the_check_unless_outside_systems_are_left_out(tried, server):
    wrong = webhook(f"{server}/200", "swordfish!")
    assert tried("billing", **wrong) == (
        1,
        ["error: billing: webhook: set GARANT_BILLING_WEBHOOK_SECRET to whsec_ and a key in base64."],
    )
    assert tried("billing", "--no-outside", **wrong) == (0, [])
    assert tried("support", **wrong) == (0, [])


def test_a_connectors_secret_is_missed_or_taken_from_the_mounted_folder(tried, server, tmp_path):
    settings = webhook(f"{server}/200", "")
    _, (line,) = tried("billing", **settings)
    assert line.startswith("error: billing: webhook: GARANT_BILLING_WEBHOOK_SECRET")

    (tmp_path / "billing").mkdir()
    for key, value in (("webhook-secret", KEY), ("token", "t"), ("database-url", f"sqlite:///{tmp_path}/b")):
        (tmp_path / "billing" / key).write_text(value)
    status, (line,) = tried("billing", "--secrets", str(tmp_path), **settings)
    assert (status, line[:3]) == (0, "ok:")


def test_the_csv_file_is_read_and_not_created(tried, tmp_path):
    file = tmp_path / "credits.csv"
    settings = {"GARANT_BILLING_INVOICED_BY": "csv", "GARANT_BILLING_CSV_FILE": str(file)}
    assert tried("billing", **settings) == (
        0,
        [f"ok: billing: CSV file: {file} can be read and written (rows: 0)"],
    )
    assert not file.exists()

    file.write_text("name,price\nAnna,3\n")
    status, (line,) = tried("billing", **settings)
    assert status == 1
    assert "reference" in line


@pytest.mark.parametrize(
    ("status", "line"),
    [
        (200, "ok: traces: collector: it accepts traces"),
        (401, "error: traces: collector: it answers 401: put its key into OTEL_EXPORTER_OTLP_HEADERS."),
    ],
)
def test_the_collector_is_tried_once_for_all_services(tried, server, status, line):
    settings = {
        "OTEL_EXPORTER_OTLP_ENDPOINT": f"{server}/{status}",
        "OTEL_EXPORTER_OTLP_HEADERS": "a=swordfish",
    }
    assert tried(**settings)[1] == [line]


def test_an_archive_that_is_missing_or_damaged_is_named(tried, tmp_path):
    status, (line,) = tried("sla", "--archive", str(tmp_path))
    assert (status, line[:39]) == (0, "warning: archive: storage: no archive a")

    (tmp_path / "manifest.json").write_text("{")
    status, (line,) = tried("sla", "--archive", str(tmp_path))
    assert status == 1
    assert "is damaged" in line


def test_mail_servers_are_tried_only_with_a_whole_login(tried):
    imap = {"GARANT_SUPPORT_IMAP_HOST": "127.0.0.1", "GARANT_SUPPORT_IMAP_PORT": str(free_port())}
    status, (line,) = tried("support", **imap)
    assert (status, line.partition(" for ")[0]) == (1, "error: support: no password")

    status, (line,) = tried("support", **imap, GARANT_SUPPORT_IMAP_PASSWORD=KEY)
    assert status == 0
    assert line.startswith("warning: support: mail: IMAP: ")


def test_oauth_needs_no_password_but_its_own_secret(tried):
    microsoft = {
        "GARANT_SUPPORT_MAIL_PROVIDER": "microsoft",
        "GARANT_SUPPORT_OAUTH_TENANT": "vendor.example",
        "GARANT_SUPPORT_OAUTH_CLIENT_ID": "garant",
    }
    assert tried("support", "--no-outside", **microsoft, GARANT_SUPPORT_OAUTH_CLIENT_SECRET=KEY) == (0, [])
    status, (line,) = tried("support", "--no-outside", **microsoft)
    assert status == 1
    assert "GARANT_SUPPORT_OAUTH_CLIENT_SECRET" in line


@pytest.mark.parametrize(
    ("service", "name", "settings"),
    [
        (
            "billing",
            "Stripe",
            {"INVOICED_BY": "stripe", "STRIPE_KEY": "sk_test_swordfish", "STRIPE_URL": "{}"},
        ),
        ("billing", "Tryton", {"INVOICED_BY": "tryton", "TRYTON_PASSWORD": KEY, "TRYTON_URL": "{}/db/"}),
        ("console", "identity provider", {"OIDC_ISSUER": "{}", "OIDC_CLIENT_ID": "c", "PUBLIC_URL": "{}"}),
    ],
)
def test_each_kind_of_system_is_tried(tried, service, name, settings):
    nobody = f"http://127.0.0.1:{free_port()}"
    named = {f"GARANT_{service.upper()}_{key}": value.format(nobody) for key, value in settings.items()}
    status, lines = tried(service, **named)
    assert status == 0
    assert any(line.startswith(f"warning: {service}: {name}: ") for line in lines), lines


def test_an_agents_machine_is_tried_with_its_file(tried, tmp_path):
    file = tmp_path / "agents.yaml"
    file.write_text(
        "locations: [here]\n"
        "targets: [{target: app, name: App, host: 127.0.0.1, checks: [{kind: tcp, port: 9}]}]\n"
    )
    assert tried("probe", "--probe-config", str(file), "--location", "there") == (
        1,
        ["error: probe: network: the agents' file has no location 'there'; use one of here"],
    )


def test_an_authority_that_expires_soon_is_a_warning(tried, tmp_path):
    (ca := tmp_path / "ca.pem").write_bytes(authority_pem(trustme.CA(), 9))
    status, (line,) = tried("support", "--no-outside", GARANT_SUPPORT_SMTP_CA_FILE=str(ca))
    assert status == 0
    assert line.startswith("warning: support: certificate: GARANT_SUPPORT_SMTP_CA_FILE expires at ")
