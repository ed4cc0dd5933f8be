import os
import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.kit.shifted_clock import MovableClock
from tests.kit.waiting import WITHIN_S

pytestmark = pytest.mark.needs("cc")

SHIFTED = (sys.executable, "-S", "-m", "tests.kit.shifted_clock")
WAIT_FOR_A_SEMAPHORE = """
import ctypes, time
library, semaphore = ctypes.CDLL(None), (ctypes.c_long * 8)()
library.sem_init(semaphore, 0, 0)
print(library.sem_timedwait(semaphore, (ctypes.c_long * 2)(int(time.time()), 0)))
"""


def run_on(day, *command):
    root = Path(__file__).parents[2]
    done = subprocess.run([*SHIFTED, day, *command], cwd=root, capture_output=True, timeout=WITHIN_S)
    return done.returncode, done.stdout.decode().strip()


def test_the_children_of_a_command_see_the_date_and_its_status_is_passed_on():
    assert run_on("2061-03-15", "sh", "-c", "date -u +%Y-%m; exit 3") == (3, "2061-03")


def test_a_clock_that_is_shifted_already_is_shifted_to_the_date():
    assert run_on("2061-03-15", *SHIFTED, "2020-07-15", "date", "-u", "+%Y-%m") == (0, "2020-07")


def test_a_wait_ends_at_its_deadline_on_the_shifted_clock():
    assert run_on("2061-03-15", sys.executable, "-c", WAIT_FOR_A_SEMAPHORE) == (0, "-1")


def test_the_clock_of_a_running_process_moves(tmp_path):
    clock = MovableClock(tmp_path)
    command = [sys.executable, "-uc", "import sys, time\nfor _ in sys.stdin: print(time.gmtime().tm_year)"]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
    with subprocess.Popen(command, env=os.environ | clock.environment, **pipes) as process:
        for year in (2020, 2061):
            clock.move_to(datetime(year, 6, 1, tzinfo=UTC))
            process.stdin.write(b"\n")
            assert int(process.stdout.readline()) == clock.now().year == year
