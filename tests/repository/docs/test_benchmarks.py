"""The benchmarks' page has figures for each part, and `python -m bench` renews only what it measured well."""

from __future__ import annotations

import json
import re
import sys
from contextlib import nullcontext

import pytest

from bench import __main__ as runner
from bench import report
from bench.parts import PARTS
from bench.results import rows_of

PAGE = report.PAGE.read_text()
LINES = {
    "disk": {"part": "disk", "bytes_per_result": 15.01},
    "intake": {
        "part": "intake",
        "mailbox": "",
        "database": "sqlite",
        "per_second": 321,
        "cpu_ms_per_email": 1,
    },
}


@pytest.mark.parametrize("name", PARTS)
def test_the_page_has_figures_and_a_command_for_each_part(name):
    assert re.fullmatch(r"(- .+: .*\d.*\n)+\n\*`.+`, 20.+ cores\.\*", report.block(PAGE, name))


def test_the_page_has_no_raw_lines():
    assert '"part"' not in PAGE


def test_a_part_without_a_list_on_the_page_is_refused_before_anything_is_measured(bench, capsys):
    report.PAGE.write_text(PAGE.replace("--only disk", "--only other"))
    assert bench("--only", "disk", "--write") == 2
    assert capsys.readouterr().out == ""


def test_no_part_makes_rows_of_the_lines_of_others():
    for name in PARTS:
        assert rows_of(name, [{"part": "began"}, {"part": "ended"}, {"part": "machine"}]) == []


@pytest.fixture
def bench(tmp_path, monkeypatch):
    """Runs the command on a copy of the page, with parts that take no time. Returns its exit status."""
    monkeypatch.setattr(report, "PAGE", tmp_path / "benchmarks.md")
    report.PAGE.write_text(PAGE)
    monkeypatch.setattr(runner, "running_broker", lambda *_: nullcontext("127.0.0.1:1"))
    monkeypatch.setattr(runner, "_clean", lambda _: None)

    def run(*arguments, idle=(99, 99, 99), failing=None):
        def measure(name):
            yield LINES[name]
            assert name != failing

        for name in LINES:
            monkeypatch.setitem(
                PARTS, name, PARTS[name]._replace(measure=lambda *_, name=name: measure(name))
            )
        looks = iter(idle)
        monkeypatch.setattr(runner, "wait_until_quiet", lambda _: next(looks))
        monkeypatch.setattr(sys, "argv", ["bench", *arguments])
        try:
            runner.main()
        except SystemExit as exit:
            return exit.code
        return 0

    return run


def renewed():
    return {name for name in PARTS if report.block(report.PAGE.read_text(), name) != report.block(PAGE, name)}


def test_one_part_is_renewed_alone(bench):
    assert bench("--only", "disk", "--write") == 0
    assert renewed() == {"disk"}
    assert ": 15.01 bytes.\n" in report.block(report.PAGE.read_text(), "disk")


def test_the_command_on_the_page_has_the_sizes_that_were_chosen(bench):
    bench("--only", "intake", "--emails", "7", "--outages", "3", "--write")
    assert "`python -m bench --only intake --emails 7`" in report.PAGE.read_text()


def test_a_part_that_fails_halfway_keeps_its_figures_and_the_others_are_written(bench):
    assert "disk: failed" in bench("--only", "disk", "intake", "--write", failing="disk")
    assert renewed() == {"intake"}


@pytest.mark.parametrize("idle", [(40, 99), (99, 40)], ids=["before", "after"])
def test_what_a_busy_machine_measured_is_written_only_on_request_and_marked(bench, idle):
    assert "disk: not written" in bench("--only", "disk", "--write", idle=idle)
    assert renewed() == set()
    assert bench("--only", "disk", "--write", "--even-if-busy", idle=idle) == 0
    assert "not quiet" in report.block(report.PAGE.read_text(), "disk")


def test_saved_output_gives_the_figures_but_for_a_part_that_was_cut_off(bench, capsys, tmp_path):
    assert bench("--only", "disk", "intake") == 0
    assert renewed() == set()
    lines = capsys.readouterr().out.splitlines()
    assert LINES["disk"] in map(json.loads, lines)
    saved = tmp_path / "lines.jsonl"
    saved.write_text("\n".join([".venv/bin/python -m bench", *lines[:-1]]))
    assert "intake: failed" in bench("--from", str(saved), "--write")
    assert renewed() == {"disk"}


def test_the_figures_in_the_readme_are_those_of_the_benchmarks():
    readme = (report.PAGE.parents[2] / "README.md").read_text()
    figures = re.findall(r"\*\*(\d.*?)\*\*", readme.partition("\n## Figures\n")[2])
    measured = "".join(report.block(PAGE, name) for name in PARTS)
    assert len(figures) >= 4
    assert [one for one in figures if f" {one}" not in measured] == []
