"""On Ubuntu 22.04, `python3` is too old, and the advised package adds `python3.12` beside it."""

import sys
from pathlib import Path

INSTALLER = Path(__file__).resolve().parents[2] / "services/probe/receiver/install.sh"
ADVICE = "add-apt-repository ppa:deadsnakes/ppa && apt install python3.12-venv"


def test_the_agents_installer_finds_the_python_that_it_advises(checkout):
    (checkout.folder / "install.sh").write_text(INSTALLER.read_text().replace("/usr/bin/python3", "python3"))
    checkout.stand_in("python3", "exit 1")
    install = "GARANT_AGENT_SERVICE=no /bin/sh install.sh"
    assert ADVICE in checkout.run(install).stderr

    checkout.stand_in("python3.12", f'exec "{sys.executable}" "$@"')
    checkout.stand_in("mktemp", "mkdir work && echo work")
    assert "copy the whole command" in checkout.run(install).stderr  # the next step, which lacks a token


def test_make_advises_a_python_and_needs_its_name_only_for_a_new_environment(checkout):
    checkout.stand_in("python3", "exit 1")
    said = checkout.run("make install").stderr
    assert ADVICE in said.replace("sudo ", "")
    assert "make PYTHON=python3.12 install" in said

    checkout.stand_in("pip")
    checkout.stand_in("uv")
    assert checkout.run("make install VENV=.").returncode == 0
