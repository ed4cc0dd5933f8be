"""The command line as a whole: its help, its mistakes, and how little a command imports."""

from __future__ import annotations

import os
import subprocess
import sys
from importlib.metadata import version
from pathlib import Path

import pytest

from cli import main
from tests.cli.kit.command_reference import PAGE, all_commands, first_sentence, reference
from tests.cli.kit.commands import garant, run

ROOT = Path(__file__).resolve().parents[3]
PAGES = sorted([ROOT / "README.md", ROOT / "CONTRIBUTING.md", *(ROOT / "docs").rglob("*.md")])

HEAVY = {
    *("aiokafka", "asyncio", "fastapi", "faststream", "httpx", "kafka", "msgspec", "pydantic", "services"),
    *("sqlalchemy", "structlog", "typer", "yaml"),
}
"""What a command that only asks a service has no time to import."""
MOST_MODULES = 420
"""Modules that a client command may import, the standard library's included; today 380."""


def imported(*arguments: str) -> set[str]:
    """The modules that `garant ARGUMENTS` has imported when it ends."""
    code = (
        "import sys\nfrom cli.main import app\n"
        "try: app()\nexcept (Exception, SystemExit): pass\n"
        "print('\\n'.join(sys.modules), file=sys.stderr)"
    )
    env = {**os.environ, "GARANT_BILLING_TOKEN": "t", "GARANT_BILLING_URL": "http://127.0.0.1:1"}
    process = subprocess.run(
        [sys.executable, "-c", code, *arguments], capture_output=True, text=True, env=env
    )
    return set(process.stderr.split())


def test_a_command_that_asks_a_service_imports_little() -> None:
    modules = imported("invoice", "list")
    assert "http.client" in modules
    assert not HEAVY & {name.partition(".")[0] for name in modules}
    assert len(modules) < MOST_MODULES


def test_each_command_says_what_it_does_in_one_line() -> None:
    """Lists of commands show the first sentence, as far as it fits."""
    for name, command in all_commands():
        sentence = first_sentence(command)
        assert 10 < len(sentence) < 65, f"{name}: {sentence}"
        assert sentence.endswith("."), f"{name}: {sentence}"


def test_a_mistyped_name_is_answered_with_the_nearest() -> None:
    for typed, meant in (
        ("invioce", "invoice"),
        ("invoice lst", "list"),
        ("invoice list --acount A-1", "--account"),
    ):
        result = run(typed)
        assert result.exit_code == 2
        assert f"Did you mean '{meant}'?" in result.stderr


def test_each_command_explains_itself_with_h_too() -> None:
    assert garant("invoice", "list", "-h") == garant("invoice", "list", "--help")


def test_the_version_is_that_of_the_package() -> None:
    assert garant("--version").strip() == version("garant")


def test_whatever_lists_or_shows_has_json() -> None:
    for name, command in all_commands():
        options = {option for parameter in command.params for option in parameter.opts}
        if first_sentence(command).startswith(("List", "Show")):
            assert "--json" in options, name


def test_a_file_that_is_not_there_is_one_line(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    missing = tmp_path / "none.jsonl"
    monkeypatch.setattr("sys.argv", ["garant", "publish", str(missing)])
    with pytest.raises(SystemExit) as end:
        main.run()
    assert end.value.code == 1
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith(f"error: {missing}: No such file")


def test_the_reference_has_every_top_level_command() -> None:
    assert PAGE.read_text() == reference(), (
        "run `python -m tests.cli.kit.command_reference`, and commit the page"
    )
