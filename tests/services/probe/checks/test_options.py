"""The options of checks: in the agents' file, on `probe.targets`, and that no secret gets out."""

import traceback

import pytest
import trustme
from structlog.testing import capture_logs

from garant.events import TargetConfigured
from garant.events.codec import decode_as, encode
from services.probe.checks.request_headers import SecretUnavailable
from services.probe.checks.web.config import Http
from services.probe.configuration.agents_file import Configuration, parse
from services.probe.configuration.configured_targets import merge_targets, read_target
from services.probe.results.declarations import declaration
from shared.targets.check_options import is_secret_header, read_certificates
from shared.targets.checks import parse_check
from shared.user_input.yaml_text import ConfigurationInvalid
from tests.services.probe.kit.agent_process import GOLDEN

HIDDEN = "hunter2"


def file_with(options, host="shop.example"):
    return f"""locations: [geneva]
targets:
  - target: shop
    name: Shop
    host: {host}
    checks:
      - kind: https
        {options}
"""


def check_with(options):
    return parse(file_with(options), "f").targets[0].checks[0]


def event_with(options):
    return decode_as(
        TargetConfigured, GOLDEN[:-1] + b',"options":[{"check":"https:/health",' + options + b"}]}"
    )


@pytest.mark.parametrize(
    ("written", "texts"),
    [("Welcome", ("Welcome",)), ("0123", ("0123",)), ("[no, 1.10, Grüezi]", ("no", "1.10", "Grüezi"))],
)
def test_a_text_is_read_as_it_is_written(written, texts):
    assert check_with(f"contains: {written}").contains == texts


@pytest.mark.parametrize(
    ("options", "follows"),
    [
        ({}, True),
        ({"status": "200"}, False),
        ({"status": "200,301"}, False),
        ({"status": "200-399"}, False),
        ({"status": "200-399", "follow_redirects": True}, True),
        ({"follow_redirects": False}, False),
    ],
)
def test_explicit_statuses_judge_the_first_answer(options, follows):
    assert Http(kind="http", **options).follows_redirects is follows


@pytest.mark.parametrize(
    ("options", "mistake"),
    [
        ("contains: ''", "use 1 to 500 characters"),
        ('contains: {"status": "ok"}', "put it in quotes"),
        ("contains: no error\n        not_contains: error", "never up"),
        ("headers: [{name: Content-Length, value: 1}]", "frames its requests"),
        ("headers: [{name: host, value: a}]", "`host` instead"),
        ("headers: [{name: A, value: 1}, {name: a, value: 2}]", "appears twice"),
        ("headers: [{name: A}]", "give one of"),
        ("ca_pem: /etc/ca.pem", "is no certificate"),
        ("contains: a\n      - {kind: https, contains: b}", "options are no part of its name"),
    ],
)
def test_a_wrong_option_is_refused(options, mistake):
    with pytest.raises(ConfigurationInvalid, match=mistake):
        check_with(options)


@pytest.mark.parametrize(
    "headers",
    [
        "Authorization: Bearer hunter2",
        "'Authorization: Bearer hunter2'",
        "{Authorization: Bearer hunter2}",
        "['Authorization: Bearer hunter2']",
        "[{Authorization: hunter2}]",
        "[{name: 'X-Key: hunter2', env: A}]",
        "[{name: Authorization, value: Bearer hunter2}]",
        "[{name: X-Key, value: a,hunter2}]",
        "[{name: X-Key, value: a,hunter2,hunter2}]",
        '[{name: X-Key, value: "hunter2\\r\\nA: b"}]',
        "[{name: X-Key, value: hunter2ä}]",
        "[{name: X-Key, value: [hunter2]}]",
        "[{name: X-Key, value: {hunter2: a, hunter2: b}}]",
        "[{name: X-Key, value: *hunter2}]",
        "[{name: X-Key, value: !hunter2 }]",
        "[{name: X-Key, value: !hunter2!a }]",
        "[{name: X-Key, value: &hunter2 }]",
        "[{name: X-Key, value: @hunter2}]",
        '[{name: X-Key, value: "hunter2}]',
        "[{name: X-Key, value: hunter2, file: hunter2}]",
    ],
)
def test_no_mistake_shows_the_value_of_a_header(headers):
    with pytest.raises(ConfigurationInvalid) as caught:
        check_with(f"headers: {headers}")
    assert HIDDEN not in "".join(traceback.format_exception(caught.value))


def test_a_secret_in_the_file_is_warned_of_and_not_shown():
    configuration = parse(file_with(f"headers: [{{name: X-Api-Key, value: {HIDDEN}}}]"), "f")
    assert "X-Api-Key of https:/ looks like a secret" in configuration.warnings()[0]
    assert HIDDEN not in f"{configuration!r} {configuration} {configuration.warnings()}"


def test_a_secret_is_read_as_it_is_now(tmp_path, monkeypatch):
    token = tmp_path / "token"
    from_file = f"{{name: Authorization, prefix: Bearer, file: {token}}}"
    text = file_with(f"headers: [{from_file}, {{name: Cookie, prefix: id=, env: SHOP_ID}}]")
    configuration = parse(text, "f")
    (check,) = configuration.targets[0].checks
    monkeypatch.setenv("SHOP_ID", "7")
    for number, encoding in enumerate(("utf-8", "utf-8-sig", "utf-16")):
        (tmp_path / str(number)).write_text(f"{HIDDEN}{number}\r\n", encoding)
        token.unlink(missing_ok=True)
        token.symlink_to(tmp_path / str(number))  # as Kubernetes rotates it
        assert [one.value for one in check.request_headers()] == [f"Bearer {HIDDEN}{number}", "id=7"]
    declared = encode(declaration(configuration, configuration.targets[0], 0))
    assert HIDDEN not in f"{check.request_headers()} {declared}"


@pytest.mark.parametrize(
    ("content", "reason"), [(None, "missing"), ("\n", "missing"), (f"{HIDDEN}\nA: b", "not valid")]
)
def test_a_secret_that_cannot_be_sent_has_a_stable_reason(tmp_path, content, reason):
    if content is not None:
        (tmp_path / "key").write_text(content)
    with pytest.raises(SecretUnavailable, match=f"^agent: secret {reason}$"):
        check_with(f"headers: [{{name: X-Key, file: {tmp_path}/key}}]").request_headers()


def test_headers_that_are_plainly_secrets_are_told_from_others():
    secrets = "Authorization cookie X-Api-Key apikey X-Auth-Token CF-Access-Client-Secret X-Auth X-Password"
    assert all(is_secret_header(name, "a") for name in secrets.split())
    assert is_secret_header("X-Custom", "Bearer abc")
    plain = "Accept Accept-Language User-Agent X-Tenant X-Forwarded-Proto X-Author X-Keyboard X-Monkey"
    assert not any(is_secret_header(name, "basic") for name in plain.split())


def test_an_authority_is_read_however_it_was_pasted_but_never_with_its_key():
    authority = trustme.CA()
    pem = authority.cert_pem.bytes().decode()
    for pasted in (pem.replace("\n", "\r\n"), pem.replace("\n", " "), f"subject=CN = Ours\n{pem}"):
        assert read_certificates(pasted) == pem
    for wrong in (pem + authority.private_key_pem.bytes().decode(), pem + pem[:200], pem[:90] + pem[200:]):
        with pytest.raises(ValueError, match="certificate"):
            read_certificates(wrong)


@pytest.mark.parametrize(
    ("written", "host"),
    [
        ("Shop.Example.", "Shop.Example."),
        ("_acme.my_shop.example", "_acme.my_shop.example"),
        ("Straße.example", "xn--strae-oqa.example"),
        ("a_b.müller.example.", "a_b.xn--mller-kva.example."),
        ("例え。example", "xn--r8jz45g.example"),
        ("'[2001:DB8::1]'", "2001:db8::1"),
        ("[2001:db8::1]", "2001:db8::1"),
    ],
)
def test_a_host_may_have_every_legal_form(written, host):
    assert parse(file_with("", written), "f").targets[0].host == host


@pytest.mark.parametrize(
    "written", ["müller.example:8080", "müller.example/", "'[::1]:80'", "mül ler", "[a]"]
)
def test_a_host_with_more_than_a_host_is_refused(written):
    with pytest.raises(ConfigurationInvalid, match=r"targets\[0\]\.host"):
        parse(file_with("", written), "f")


def test_a_path_is_sent_as_a_browser_sends_it_and_a_long_one_has_a_short_name():
    assert check_with("path: /größe/a b/%C3%A4?q=é").path == "/gr%C3%B6%C3%9Fe/a%20b/%C3%A4?q=%C3%A9"
    first, second = (check_with(f"path: /{'状' * 40}{end}") for end in "12")
    assert first.path == f"/{'%E7%8A%B6' * 40}1"
    assert first.check != second.check
    assert first.check == parse_check(f"https:/{'状' * 40}1").name == parse_check(first.check).name


def test_the_event_with_options_has_these_bytes_and_configures_what_the_file_would():
    options = (
        b'"host":"api.example","status":"200,401","contains":["ok"],"not_contains":["oops"],'
        b'"follow_redirects":false,"headers":[{"name":"A","value":"b"}],"certificate_days":0,"timeout_s":2.5,'
        b'"query":"up"'
    )
    event = event_with(options)
    assert encode(event) == GOLDEN[:-1] + b',"options":[{"check":"https:/health",' + options + b"}]}"
    written = """path: /health
        <<: {host: api.example, status: "200,401", contains: ok, not_contains: oops, follow_redirects: false,
          headers: [{name: A, value: b}], certificate_days: 0, timeout_s: 2.5, query: up}"""
    assert read_target(event).checks[0].model_dump() == check_with(written).model_dump()
    assert not read_target(event_with(b'"contains":["ok"]')).checks[0].has_explicit_statuses


def test_no_event_makes_an_agent_read_a_file_or_a_variable():
    event = event_with(b'"ca_file":"/a","headers":[{"name":"A","value":"$HOME","file":"/b","env":"HOME"}]')
    (check,) = read_target(event).checks
    assert (check.ca_file, [one.value for one in check.request_headers()]) == (None, ["$HOME"])
    with capture_logs() as logs:
        broken = event_with(b'"headers":[{"name":"A","value":"hunter2\\r\\nB: c"}]')
        assert merge_targets(Configuration(locations=("geneva",)), [broken]).targets == ()
    assert (logs[0]["event"], HIDDEN in str(logs)) == ("target.unusable", False)
