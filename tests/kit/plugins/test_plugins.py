"""The plugins that choose tests and end those that hang, each in a run of its own."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).resolve().parents[3]


def run_pytest(folder, plugin, source, *options, **environment):
    (folder / "test_sample.py").write_text(f"import asyncio, subprocess, sys, pytest\n{source}")
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-p", f"tests.kit.plugins.{plugin}", *options],
        cwd=folder,
        env={"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        | environment,
        capture_output=True,
        text=True,
    )


def test_a_test_that_overruns_fails_and_shows_where_its_tasks_stood(tmp_path):
    source = """
async def wait_for_ever():
    await asyncio.Event().wait()
async def outer():
    await wait_for_ever()
@pytest.mark.deadline(1)
def test_hangs():
    asyncio.run(outer())
"""
    done = run_pytest(tmp_path, "deadlines", source)
    assert done.returncode == 1
    for said in ("overran its deadline of 1 s", "Thread MainThread", "Task Task-1", "in wait_for_ever"):
        assert said in done.stdout


def test_what_is_left_out_or_cannot_run_is_named_and_the_latter_fails_in_ci(tmp_path):
    source = """
def test_quick(): pass
@pytest.mark.needs("no-such-program")
def test_other(): pass
"""
    quick = run_pytest(tmp_path, "selection", source, "--suite", "quick", CI="1")
    assert quick.returncode == 0
    assert quick.stdout.endswith("Left out: 1 with other programs.\nTo run them too: make test-all\n")
    everything = run_pytest(tmp_path, "selection", source, CI="1")
    assert everything.returncode == 1
    assert "NOT RUN, 1 test: this machine lacks no-such-program" in everything.stdout


def test_a_process_that_outlives_the_run_fails_it(tmp_path):
    source = "def test_starts(): subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(60)'])"
    done = run_pytest(tmp_path, "leftovers", source)
    assert done.returncode == 1
    assert "left running, and now killed" in done.stdout
    assert "started by test_sample.py::test_starts" in done.stdout
