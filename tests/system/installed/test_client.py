"""`garant-client` is the package `garant` alone, and works with whatever libraries its user has."""

import subprocess
import sys
import zipfile
from importlib.metadata import version

import pytest

from tests.system.installed.environments import ROOT, UV, install_with_pip, install_with_uv, run

pytestmark = [pytest.mark.needs("git"), pytest.mark.slow, pytest.mark.deadline(900)]

USE_EVERYTHING = """
import garant, importlib, pathlib, pkgutil, sys
from garant.client.billing.customers import Party
from garant.client.endpoint import Endpoint
from garant.client.reading import find_reader, read
from garant.events.codec import decode_emitted_event, decode_event, encode

for module in pkgutil.walk_packages(garant.__path__, "garant."):
    for value in vars(importlib.import_module(module.name)).values():
        if isinstance(value, Endpoint):
            find_reader(value.answer)
for name, decode in ("events", decode_event), ("emitted", decode_emitted_event):
    lines = pathlib.Path(sys.argv[1], f"{name}.jsonl").read_bytes().splitlines()
    assert lines and [encode(decode(line)) for line in lines] == lines
party = read(Party, {"name": "Acme"})
print(party.name, party.country)
"""
VALIDATE = """
from garant.client.billing.customers import Party
from garant.client.reading import read

party = read(Party, {"name": "Acme", "postal_code": 3000, "town": "Bern", "vat_number": "CHE116281710"})
fields = party.model_dump()
print(fields["vat_number"], "state" in fields)
"""


@pytest.fixture(autouse=True)
def outside_the_checkout(tmp_path, monkeypatch):
    monkeypatch.delenv("PYTHONPATH", raising=False)
    monkeypatch.chdir(tmp_path)


def use_everything(programs):
    return run(programs / "python", "-c", USE_EVERYTHING, ROOT / "tests/garant/events/golden")


def list_packages(programs):
    lines = run(UV, "pip", "freeze", "--python", programs.parent).splitlines()
    return {line.split("==")[0].split(" @ ")[0].replace("_", "-") for line in lines} - {"pip", "setuptools"}


def read_refusal(programs, *arguments):
    done = subprocess.run([programs / "python", *arguments], capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (1, "")
    return done.stderr.splitlines()[-1]


def test_the_wheel_has_the_package_garant_alone_and_its_version(sources, client_wheel):
    assert client_wheel.name == f"garant_client-{version('garant')}-py3-none-any.whl"
    with zipfile.ZipFile(client_wheel) as archive:
        packed = {name for name in archive.namelist() if ".dist-info/" not in name}
    assert packed == {"garant/py.typed", *run("git", "ls-files", "garant", cwd=sources).splitlines()}


@pytest.mark.parametrize("install", [install_with_pip, install_with_uv])
def test_it_installs_from_a_git_url_and_needs_only_msgspec(install, sources, tmp_path):
    url = f"git+file://localhost{sources}#subdirectory=deploy/client"
    programs = install(f"garant-client @ {url}", tmp_path / "env")
    assert list_packages(programs) == {"garant-client", "msgspec"}
    assert use_everything(programs) == "Acme CH\n"


def test_it_works_with_the_lowest_versions_beside_an_old_sqlalchemy_and_stripe(client_wheel, tmp_path):
    run(UV, "venv", "--python", sys.executable, "env")
    install = (UV, "pip", "install", "--python", "env")
    run(*install, "sqlalchemy==1.4.54", "stripe==5.5.0")
    # The lowest versions that have a wheel for this Python.
    run(*install, "--resolution=lowest", "--only-binary=:all:", f"garant-client[models] @ {client_wheel}")
    programs = tmp_path / "env" / "bin"
    assert use_everything(programs) == "Acme CH\n"
    assert run(programs / "python", "-c", VALIDATE) == "CHE-116.281.710 False\n"
    theirs = "import sqlalchemy, stripe; print(sqlalchemy.__version__, stripe.version.VERSION)"
    assert run(programs / "python", "-c", theirs) == "1.4.54 5.5.0\n"


def test_a_replay_and_the_command_say_what_they_lack(client_wheel, tmp_path, request):
    programs = install_with_uv(str(client_wheel), tmp_path / "env")
    request.getfixturevalue("other_project")
    reason = read_refusal(programs, "-m", "garant", "--version").removeprefix("error: ")
    assert "this environment has only garant-client" in reason
    for call in ("replay_file('history.jsonl')", "replay_journal()"):
        program = f"from garant import replay; replay.{call}"
        assert read_refusal(programs, "-c", program) == f"garant.replay.ReplayFailed: {reason}"


def test_commands_refuse_to_run_where_both_distributions_are_installed(client_wheel, wheel, tmp_path):
    programs = install_with_uv(str(client_wheel), tmp_path / "env")
    run(UV, "pip", "install", "--python", "env", "--no-deps", wheel)
    assert "`pip uninstall garant garant-client`" in read_refusal(programs, programs / "garant", "--version")
