"""Options and arguments take values as people write them, and never guess."""

from __future__ import annotations

import time
from collections.abc import Iterator

import click
import pytest

from cli.commands.page_texts import texts_by_language
from cli.terminal.options import LANGUAGES
from cli.terminal.typed_values import ADDRESS, AMOUNT, COUNTRY, DATE, INSTANT, MINUTES, SECONDS, SENDER, URL
from garant.errors import OperatorError
from tests.cli.kit.command_reference import all_commands


@pytest.fixture
def machine() -> Iterator[pytest.MonkeyPatch]:
    """The environment of a machine in Zurich."""
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("TZ", "Europe/Zurich")
        environment.delenv("GARANT_CONSOLE_ZONE", raising=False)
        time.tzset()
        yield environment
    time.tzset()


@pytest.mark.parametrize(
    ("type", "typed", "value"),
    [
        (AMOUNT, "1'200.–", "1200.00"),
        (AMOUNT, "28,800.00", "28800.00"),
        (AMOUNT, "-3.5", "-3.50"),
        (DATE, "31.12.2027", "2027-12-31"),
        (INSTANT, "2026-11-27T09:00:00Z", "2026-11-27T09:00:00Z"),
        (INSTANT, "2026-11-27T09:00:00-05:00", "2026-11-27T14:00:00.000Z"),
        (INSTANT, "27.11.2026 09:00", "2026-11-27T08:00:00.000Z"),
        (MINUTES, "1,5 h", 90),
        (MINUTES, "0", 0),
        (SECONDS, "5 min", 300),
        (COUNTRY, "Schweiz", "CH"),
        (LANGUAGES, "Deutsch", "de"),
        (ADDRESS, "Eva M <eva@mueller.example>", "eva@mueller.example"),
        (ADDRESS, "", ""),
        (SENDER, "MAILER-DAEMON", "MAILER-DAEMON"),
        (URL, "https://a:b@Chat.example/{x}", "https://a:b@Chat.example/{x}"),
        (URL, "chat.example:8443/my hook", "https://chat.example:8443/my%20hook"),
    ],
)
@pytest.mark.usefixtures("machine")
def test_a_value_is_read_as_people_write_it(type: click.ParamType[object], typed: str, value: object) -> None:
    assert type(typed) == value


@pytest.mark.parametrize(
    ("type", "typed", "message"),
    [
        (AMOUNT, "1,000", "1000 or 1.00"),
        (DATE, "03/04/2027", "2027-03-04 or 2027-04-03"),
        (MINUTES, "1.5", "whole number of minutes"),
        (MINUTES, "-5", "not a duration"),
        (COUNTRY, "XX", "not a country"),
        (LANGUAGES, "es", "is not one of"),
        (ADDRESS, "a@x.example, b@x.example", "several addresses"),
    ],
)
def test_an_unclear_value_is_refused(type: click.ParamType[object], typed: str, message: str) -> None:
    with pytest.raises((OperatorError, click.BadParameter), match=message):
        type(typed)


def test_a_local_time_is_ambiguous_where_machine_and_console_are_in_different_zones(
    machine: pytest.MonkeyPatch,
) -> None:
    machine.setenv("GARANT_CONSOLE_ZONE", "America/New_York")
    with pytest.raises(OperatorError, match=r"09:00:00-05:00 or 2026-11-27T09:00:00\+01:00"):
        INSTANT("2026-11-27 09:00")


def test_no_instant_of_a_command_that_asks_a_service_is_passed_on_unread() -> None:
    groups = ("ticket", "email", "incident", "maintenance")
    commands = [command for name, command in all_commands() if set(groups) & set(name.split())]
    instants = [
        one for command in commands for one in command.params if one.name in ("at", "since", "ends_at")
    ]
    assert {one.type for one in instants} == {INSTANT, DATE}  # `email import` counts in days


def test_the_language_of_a_text_may_be_in_capitals() -> None:
    assert texts_by_language(["FR=Panne", "a=b"]) == {"fr": "Panne", "en": "a=b"}
