"""docs/operations/one-server.md, followed below a folder, with the real Caddy on loopback."""

import ipaddress
import os
import re
import shlex
import socket
import ssl
import subprocess
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import httpx2
import psutil
import pytest

from cli.local.child_process import stop_process
from cli.local.ports import HOST, accepts, free_port
from cli.local.settings import LocalSettings
from shared.kafka.blocking_reader import partition_offsets
from shared.kafka.login_errors import BrokerRefused
from shared.kafka.permissions import PermissionMissing
from shared.kafka.wait import wait_for_broker
from shared.runtime.settings_file import read_settings_file, update_settings_file
from shared.settings import KafkaSettings
from shared.topics import JOURNAL
from tests.cli.kit.units import AS_NOBODY, CHECKOUT, read_unit, started
from tests.kit.garant_up import garant_in, new_environment
from tests.kit.waiting import WITHIN_S, eventually

GUIDE = (CHECKOUT / "docs/operations/one-server.md").read_text()
COPY_WITHOUT_OPTIONS, COPY_WITH_OPTIONS, LOAD_COPY = "{ echo", "{ cat", "runuser"
"""How the guide's commands for Caddy begin."""
EARLIER_PASSWORD = "kafka/portal-password"  # noqa: S105
SHOP = "shop.localhost {\nrespond shop\n}"


def guide_command(beginning):
    """The arguments of the guide's `garant` command that begins like this."""
    return shlex.split(re.search(rf"^    \S*garant ({beginning}.*)$", GUIDE, re.M)[1])


def write_files(root, domain="example.com", *more, status=0):
    arguments = [word.replace("example.com", domain) for word in guide_command("server")]
    return garant_in({})(*arguments, "--root", str(root), "--user", root.owner(), *more, status=status)


@pytest.mark.slow
def test_writing_the_files_again_keeps_the_operators_lines(tmp_path, clean_environment):
    settings = tmp_path / "var/lib/garant/garant.env"
    write_files(tmp_path)
    update_settings_file(settings, {"GARANT_SUPPORT_IMAP_PASSWORD": "hunter2", "GARANT_PORTAL_PORT": "9000"})
    write_files(tmp_path, "example.org")
    assert "hunter2" in read_settings_file(settings).values()
    assert read_unit(tmp_path, "garant-portal.service")["ExecStart"][-1] == "9000"
    texts = {path: path.read_text() for path in tmp_path.rglob("*") if path.is_file()}
    assert [path for path, text in texts.items() if "hunter2" in text] == [settings]
    assert not [path for path, text in texts.items() if "example.com" in text]
    assert "a DNS name" in write_files(tmp_path, "example.com {", status=2)
    assert "a name each" in write_files(tmp_path, "example.com", "--portal", "Status.example.com", status=2)


@pytest.fixture
def root(clean_environment):
    """Unlike `tmp_path`, it is open to other users, as / is."""
    with TemporaryDirectory(dir="/tmp") as folder:
        Path(folder).chmod(0o755)
        yield Path(folder)


@pytest.mark.needs("systemd-analyze")
def test_systemd_finds_no_service_exposed(tmp_path, clean_environment):
    write_files(tmp_path)
    services = list(tmp_path.rglob("*.service"))
    assert len(services) == 5
    for service in services:
        command = ["systemd-analyze", "security", "--offline=true", "--threshold=30", service]  # 3 of 10
        done = subprocess.run(command, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        assert f"{service}:" not in done.stderr  # a line that systemd cannot read
    units = list((tmp_path / "etc/systemd/system").iterdir())
    verified = subprocess.run(["systemd-analyze", "verify", *units], capture_output=True, text=True)
    assert (verified.returncode, "garant" in verified.stderr) == (0, False), verified.stderr


def on_loopback(port):
    """Global options with which Caddy stays on this machine, and out of its trusted certificates."""
    lines = (f"default_bind {HOST}", f"https_port {port}", "local_certs", "skip_install_trust")
    return "\n".join(["{", *lines, "auto_https disable_redirects", ""])


def as_caddy(root):
    return {"cwd": root / "etc/caddy", "env": {"PATH": os.environ["PATH"], "HOME": f"{root}/var/lib/caddy"}}


def run_guide(root, beginning, admin=""):
    """The exit status of the guide's shell command that begins like this, run in Caddy's folder."""
    command = re.search(rf"^    ({re.escape(beginning)}(?:.*&&\n)*.*)", GUIDE, re.M)[1]
    command = command.replace("runuser -u caddy -- ", "").replace("localhost:2019", admin)
    return subprocess.run(command, shell=True, **as_caddy(root)).returncode  # noqa: S602


@contextmanager
def caddy(root, port):
    """Runs Caddy with a site of the vendor's own. Yields a client that trusts only Caddy's own authority, and
    the address of Caddy's administration."""
    data, admin = root / "var/lib/caddy", f"{HOST}:{free_port()}"
    data.mkdir()
    (root / "etc/caddy/Caddyfile").write_text(f"{on_loopback(port)}admin {admin}\n}}\n{SHOP}")
    process = subprocess.Popen(["caddy", "run"], **as_caddy(root))
    try:
        eventually(lambda: accepts(port) and list(data.rglob("shop.localhost.crt")))
        trusted = ssl.create_default_context(cafile=next(data.rglob("root.crt")))
        with httpx2.Client(verify=trusted, follow_redirects=True, timeout=WITHIN_S, trust_env=False) as web:
            web.headers["Accept"] = "text/html"
            yield web, admin
    finally:
        stop_process(process, WITHIN_S)


def wait_for_certificates(root):
    eventually(lambda: len(list((root / "var/lib/caddy").rglob("*.localhost.crt"))) == 4)


@pytest.fixture
def names_lead_here(monkeypatch):
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _name, *rest, **more: resolve(HOST, *rest, **more))


@pytest.mark.needs("caddy")
@pytest.mark.usefixtures("names_lead_here")
def test_a_caddyfile_with_global_options_keeps_its_sites(root):
    port, caddyfile = free_port(), root / "etc/caddy/Caddyfile"
    write_files(root, f"localhost:{port}")
    with caddy(root, port) as (web, admin):
        before = caddyfile.read_text()
        assert run_guide(root, COPY_WITHOUT_OPTIONS) == 0  # the wrong one of the guide's two commands
        assert run_guide(root, LOAD_COPY, admin) != 0
        assert (caddyfile.read_text(), web.get(f"https://shop.localhost:{port}").text) == (before, "shop")

        assert run_guide(root, COPY_WITH_OPTIONS) == run_guide(root, LOAD_COPY, admin) == 0
        wait_for_certificates(root)
        assert caddyfile.read_text() == f"{before}\nimport garant-sites.caddy\n"
        assert web.get(f"https://shop.localhost:{port}").text == "shop"


@contextmanager
def caddy_without_options(root, port):
    """Follows the guide for a Caddyfile without global options, and yields the client of `caddy`."""
    with caddy(root, port) as (web, admin):
        ours = root / "etc/caddy/garant.caddy"
        ours.write_text(ours.read_text().replace("{\n", on_loopback(port), 1))
        ours.with_name("Caddyfile").write_text(SHOP)
        assert run_guide(root, COPY_WITHOUT_OPTIONS) == run_guide(root, LOAD_COPY, admin) == 0
        wait_for_certificates(root)
        eventually(lambda: not accepts(int(admin.rpartition(":")[2])))
        assert web.get(f"https://shop.localhost:{port}").text == "shop"
        yield web


@pytest.mark.needs("caddy")
@pytest.mark.usefixtures("names_lead_here")
def test_while_the_receiver_is_away_caddy_says_so_and_logs_no_token(root, clean_environment, capfd):
    port, sites = free_port(), root / "etc/caddy/garant-sites.caddy"
    for name in ("STATUS", "RECEIVER"):
        clean_environment.setenv(f"GARANT_{name}_PORT", str(free_port()))
    write_files(root, f"localhost:{port}")
    sites.write_text(sites.read_text().replace("lb_try_duration 30s", ""))
    with caddy_without_options(root, port) as web:
        answer = web.post(f"https://status.localhost:{port}/receiver/monitor/kuma_1234")
        assert (answer.status_code, "is not running" in answer.json()["detail"]) == (503, True)
        assert web.get(f"https://status.localhost:{port}/").status_code == 502
    logged = capfd.readouterr().err
    assert "certificate obtained" in logged
    assert "kuma_1234" not in logged


@contextmanager
def garant_service(root):
    """Waits as systemd does for a unit of the type notify."""
    address, cache = root / "notify", LocalSettings().cache.expanduser()
    address.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(address))
        manager.settimeout(4 * WITHIN_S)
        with started(root, "garant.service", NOTIFY_SOCKET=str(address), GARANT_CACHE=str(cache)) as process:
            assert manager.recv(100) == b"READY=1"
            yield process


def listening_addresses(*processes):
    found = set()
    for parent in (psutil.Process(one.pid) for one in processes):
        for one in (parent, *parent.children(recursive=True)):
            with suppress(psutil.NoSuchProcess):
                found |= {each.laddr.ip for each in one.net_connections() if each.status == "LISTEN"}
    return {str(getattr(ipaddress.ip_address(one), "ipv4_mapped", None) or one) for one in found}


def kafka_login(root, unit):
    variables = (one.split("=", 1) for one in read_unit(root, unit)["Environment"])
    return KafkaSettings(**{name.removeprefix("GARANT_KAFKA_").lower(): value for name, value in variables})


def check_that_a_location_brings_the_receiver(root, web, status, api_port):
    (marker,) = read_unit(root, "garant-receiver.path")["PathExists"]
    assert not Path(marker).exists()
    staff = {"Authorization": f"Bearer {(root / 'var/lib/garant/status.token').read_text().strip()}"}
    locations = f"http://{HOST}:{api_port}/locations"
    added = web.post(locations, json={"location": "kuma", "monitor": "uptime-kuma"}, headers=staff).json()
    assert added["receiver_url"] == f"{status}/receiver"
    eventually(Path(marker).exists)
    with started(root, "garant-receiver.service") as receiver:
        eventually(lambda: web.get(f"{added['receiver_url']}/monitor/{added['token']}").status_code == 200)
        eventually(lambda: web.get(f"{locations}/kuma", headers=staff).json()["state"] == "reporting")
        for path in ("metrics", "conditions", "receiver/metrics"):
            assert web.get(f"{status}/{path}").status_code in (403, 404)
        assert (listening_addresses(receiver), psutil.Process(receiver.pid).username()) == ({HOST}, "nobody")
    with pytest.raises(PermissionMissing):
        partition_offsets(kafka_login(root, "garant-receiver.service"), JOURNAL)
    web.delete(f"{locations}/kuma", headers=staff).raise_for_status()
    eventually(lambda: not Path(marker).exists())


def check_that_the_portal_has_no_kafka_login(root):
    """Not even the login that 0.6.0 gave it, whose password file is still there."""
    unit = read_unit(root, "garant-portal.service")
    assert not re.search(r"GARANT_KAFKA_|kafka-password", str(unit))
    kafka = kafka_login(root, "garant-receiver.service")
    earlier = {"username": "garant-portal", "password_file": root / "var/lib/garant" / EARLIER_PASSWORD}
    with pytest.raises(BrokerRefused, match="garant-portal"):
        wait_for_broker(kafka.model_copy(update=earlier))
    without_login = {"GARANT_KAFKA_BOOTSTRAP": kafka.bootstrap, "GARANT_KAFKA_WAIT_S": "0"}
    assert "SECURITY_PROTOCOL" in garant_in(without_login)("platform", "check", "sla", status=1)


@pytest.mark.needs("caddy", "root", "systemd-analyze")
@pytest.mark.usefixtures("names_lead_here")
def test_the_guide_leads_to_three_sites_behind_caddy(root, kafka):
    del kafka  # its jars are downloaded now
    home, port = root / "var/lib/garant", free_port()
    status, portal, console = (f"https://{name}.localhost:{port}" for name in ("status", "my", "console"))
    own = new_environment(home) | {
        f"GARANT_STATUS_{one}_PORT": str(free_port()) for one in ("ORIGIN", "HEALTH")
    }
    del own["GARANT_HOME"]
    (home / "kafka").mkdir(parents=True)
    (home / EARLIER_PASSWORD).write_text("swordfish")
    update_settings_file(home / "garant.env", own | {"GARANT_BACKUP_TARGET": str(root / "backups")})
    write_files(root, f"localhost:{port}")
    garant = garant_in({}, str(root / "usr/local/bin/garant"))

    with started(root, "garant-status-page.service") as page, caddy_without_options(root, port) as web:
        with garant_service(root) as up, started(root, "garant-portal.service") as customers:
            garant(*guide_command("platform check"))
            with started(root, "garant-backup.service") as backup:
                assert backup.wait(WITHIN_S) == 0
            assert web.get(portal).url.path == web.get(console).url.path == "/sign-in"
            link = garant(*guide_command("staff invite")).split()[0]
            today = web.post(link, data={"link": link}, headers={"Origin": console})
            assert (today.status_code, "Your Name" in today.text) == (200, True)
            garant("settings", "set", "--company", "Spree GmbH")
            eventually(lambda: all("Spree GmbH" in web.get(site).text for site in (status, portal)))

            assert all(
                web.get(f"{site}/metrics").status_code in (403, 404) for site in (status, portal, console)
            )
            assert listening_addresses(up, page, customers) == {HOST}
            assert {psutil.Process(one.pid).username() for one in (page, customers)} == {"nobody"}
            reading = subprocess.run(
                [*AS_NOBODY, "cat", home / "billing.token"], capture_output=True, text=True
            )
            assert "billing.token: Permission denied" in reading.stderr
            check_that_the_portal_has_no_kafka_login(root)
            check_that_a_location_brings_the_receiver(root, web, status, own["GARANT_STATUS_API_PORT"])

        assert "Spree GmbH" in web.get(status).text
        for name in ("status.yaml", "probes.yaml"):
            (home / name).write_text((home / name).read_text() + "logo: logo.png\n")
        with garant_service(root):
            assert re.search(r"status\.yaml:\d+: logo", web.get(f"{console}/status-page").text)
