"""Links of all pages lead somewhere; files, tests, settings and commands that they name exist."""

from __future__ import annotations

import re
from functools import cache
from pathlib import Path

import click
import pytest

from cli.format1.command import upgrade
from cli.main import app
from cli.platform.check_home import settings_variables
from tests.repository.kit.manual import PAGES, ROOT, named

pytestmark = pytest.mark.slow  # `make check` runs these, too

REMOVED = {"GARANT_CONSOLE_OTHER_PROGRAMS", "GARANT_FORMAT1_ANSWERS", "garant old-names"}
REMOVED |= {"GARANT_BILLING_REQUIRE_SELLER"}
"""Settings and commands that only the pages about upgrades may name."""


def text_about_today(page: Path) -> str:
    """The text of a page, without the old names that readers need for an upgrade."""
    text = page.read_text()
    if page.stem == "upgrade-from-format-1":  # its tables have an old setting in their first column
        text = re.sub(r"^\|[^|\n]*GARANT_.*?\|", "", text, flags=re.M)
    if page.stem in ("CHANGELOG", "changes-for-programs", "upgrade-steps", "upgrade-from-format-1"):
        text = re.sub("|".join(REMOVED), "", text)
    return text


@pytest.mark.parametrize("page", PAGES, ids=named)
def test_links_lead_somewhere(page: Path) -> None:
    for target in re.findall(r"\]\(([^)#\s]*)(#[^)\s]*)?\)", page.read_text()):
        file, anchor = target[0], target[1].removeprefix("#")
        if file.startswith(("http://", "https://")):
            continue
        other = (page.parent / file).resolve() if file else page
        assert other.exists(), f"{named(page)} links to {file}"
        if anchor:
            assert anchor in anchors(other), f"{named(page)} links to #{anchor} of {named(other)}"


def anchors(page: Path) -> set[str]:
    """The anchors of a page's headings, as code hosts make them."""
    titles = re.findall(r"^#+ (.+)$", page.read_text(), re.M)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


@pytest.mark.parametrize("page", PAGES, ids=named)
def test_files_named_in_the_text_exist(page: Path) -> None:
    """A path in backquotes, like `services/sla/app.py` or `tests/shared/test_topics.py`."""
    for path in re.findall(
        r"`((?:cli|garant|services|shared|tests|bench|deploy|docs)/[\w./-]*\w\.\w+)", page.read_text()
    ):
        assert (ROOT / path).exists(), f"{named(page)} names {path}"


@cache
def names_of_tests() -> set[str]:
    return {
        name
        for path in (ROOT / "tests").rglob("test_*.py")
        for name in [path.stem, *re.findall(r"def (test_\w+)", path.read_text())]
    }


@pytest.mark.parametrize("page", PAGES, ids=named)
def test_tests_named_in_the_text_exist(page: Path) -> None:
    """A test in backquotes, like `test_an_outage_must_be_longer_than_24_hours`."""
    known = names_of_tests()
    for name in re.findall(r"`(?:[\w/]+\.py::)?(test_\w+)`", page.read_text()):
        assert name in known, f"{named(page)} names {name}"


def test_no_page_names_a_setting_that_does_not_exist() -> None:
    known = {*settings_variables(), "GARANT_HOME", "GARANT_SECRET"}  # the last begins operators' own names
    known |= {"GARANT_COMPLETE", "GARANT_ORACLE_ALL"}  # of click, and of the tests
    known |= {"GARANT_NOTIFY_DATABASE_URL", *(one.envvar for one in upgrade.params if one.envvar)}
    for file in (ROOT / "tests").rglob("*.py"):  # what tests read themselves
        known |= set(re.findall(r'(?:environ\.get|choose_image)\("(GARANT_[A-Z_]+)"', file.read_text()))
    for page in PAGES:
        for name in re.findall(r"GARANT_[A-Z0-9_]*[A-Z0-9]", text_about_today(page)):
            prefix = any(variable.startswith(f"{name}_") for variable in known)
            assert name in known or prefix, f"{named(page)} names {name}"


def commands_in(text: str) -> list[str]:
    """Every `garant ...` that is shown as code on a page, or in a message or docstring of a program."""
    text = re.sub(r'"\s*\n\s*f?"', "", text)  # a string that goes on in the next line
    code = re.findall(r"`(garant [^`{]+)[`{]|^ {4,}(?:\$ )?(garant [^#\n]*)", text, re.M)
    return [first or second for first, second in code]


def unknown_word(text: str) -> str | None:
    """The first word of a `garant ...` that is no command or option."""
    command: click.Command = app
    for word in text.split()[1:]:
        if word.startswith("--"):
            options = {option for param in command.params for option in (*param.opts, *param.secondary_opts)}
            if word.partition("=")[0].rstrip(",;") not in {*options, "--help", "--"}:
                return word
        elif isinstance(command, click.Group) and re.fullmatch("[a-z][a-z-]*", word):
            subcommand = command.get_command(click.Context(command), word)
            if subcommand is None:
                return word
            command = subcommand
    return None


@pytest.mark.parametrize("page", PAGES, ids=named)
def test_every_command_on_a_page_exists(page: Path) -> None:
    assert [text for text in commands_in(text_about_today(page)) if unknown_word(text)] == []


def test_every_command_named_in_the_code_exists() -> None:
    """Messages tell people what to run next."""
    files = [
        path for folder in ("cli", "garant", "services", "shared") for path in (ROOT / folder).rglob("*.py")
    ]
    commands = [text for file in files for text in commands_in(file.read_text())]
    assert len(commands) > 100
    assert [text for text in commands if unknown_word(text)] == []
