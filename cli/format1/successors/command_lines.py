"""Turns a command line of format 1 into today's."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import click

from cli.format1.successors.rows import Command
from cli.format1.successors.table import COMMANDS, FLAGS


class Translation(NamedTuple):
    """An old command's replacement: the command `lines` to run in order, with `settings` in the environment.
    `notice` tells the user the new form, without the given values, which may be personal or secret."""

    lines: list[list[str]]
    settings: dict[str, str]
    notice: str
    row: Command


class _Word(NamedTuple):
    """An argument, or an option with its value."""

    text: str
    is_option: bool = False
    value: str | None = None

    def typed(self) -> list[str]:
        return [self.text] if self.value is None else [self.text, self.value]


_HELP = {_Word("--help", is_option=True), _Word("-h", is_option=True)}


def translate_command(arguments: Sequence[str]) -> Translation | None:
    """Translates an old command line, and returns None for any other. Raises click.UsageError, which says
    what to use instead, if the old command has no successor."""
    words = list(_split(arguments))
    matches = [(row, rest) for row in COMMANDS if (rest := _match(row, words)) is not None]
    if not matches:
        return None
    row, rest = max(matches, key=lambda match: _precedence(match[0]))
    wants_help = not _HELP.isdisjoint(rest)
    if verbs := _list_verbs(row):
        if wants_help:
            return Translation([["old-names", f"garant {row.old}"]], {}, f"{row.old} has new names.", row)
        if unknown := [word.text for word in rest if not word.is_option]:
            raise click.UsageError(f"No such command {unknown[0]!r}; {row.old} had {', '.join(verbs)}.")
    if not row.new:
        raise click.UsageError(f"{_show(row.old)} no longer exists. {row.note}.")
    if row.drops_subscription and not wants_help:
        _drop_subscription(rest)
    line, settings = _replace_words(row, rest)
    lines = [line]
    if row.then and not wants_help:
        lines.append([*row.then.split(), *(["--dry-run"] if "--dry-run" in line else [])])
    successor = describe_successor(row, [word.text for word in rest])
    return Translation(lines, settings, f"{_show(row.old)} is now {successor}.", row)


def describe_successor(row: Command, used: Sequence[str]) -> str:
    """Describes the new command for the user, with the replacements for the old options in `used`."""
    parts = [_show(row.new), *([f"then {_show(row.then)}"] if row.then else [])]
    parts += [
        f"with {new} for {old}" if new else f"without {old}"
        for old, new in row.replace.items()
        if old in used
    ]
    return ", ".join(parts) + (f". {row.note}" if row.note else "")


def _show(command: str) -> str:
    return f"`garant {command}`"


def _split(arguments: Sequence[str]) -> Iterator[_Word]:
    """Splits arguments into words. An option keeps its value, so that a value "--id" is not an option."""
    remaining = iter(arguments)
    for text in remaining:
        name, equals, value = text.partition("=")
        if text == "--":
            yield _Word(text, is_option=True)
            yield from map(_Word, remaining)
        elif text in FLAGS or text == "-h":
            yield _Word(text, is_option=True)
        elif text.startswith("--"):
            yield _Word(name, is_option=True, value=value if equals else next(remaining, None))
        else:
            yield _Word(text)


def _match(row: Command, words: list[_Word]) -> list[_Word] | None:
    """If `words` invoke the old command `row.old`, returns the words left to translate. Otherwise None."""
    wanted = list(_split(row.old.split()))
    names = [word for word in wanted if not word.is_option]
    if not names:  # the row is an option that every command group had
        return [] if words[1:] == wanted else None
    if words[: len(names)] != names:
        return None
    rest = words[len(names) :]
    for option in wanted[len(names) :]:
        given = [word for word in rest if word.is_option and word.text == option.text]
        takes_any_value = option.value is None and option.text not in FLAGS
        if not given or not (takes_any_value or given[-1] == option):
            return None
        if option.text not in row.replace:
            rest = [word for word in rest if word not in given]
    return rest


def _precedence(row: Command) -> tuple[bool, int]:
    return row.old.startswith("--"), len(row.old.split())


def _list_verbs(group: Command) -> list[str]:
    below = [
        row.old.removeprefix(group.old).split()[0] for row in COMMANDS if row.old.startswith(f"{group.old} ")
    ]
    return sorted({verb for verb in below if not verb.startswith("--")})


def _drop_subscription(words: list[_Word]) -> None:
    arguments = [word for word in words if not word.is_option]
    if len(arguments) < 2 or arguments[1].text.partition("/")[0] != arguments[0].text:
        raise click.UsageError(
            "Give a subscription and one of its credits, or use `garant credit settle CREDIT AMOUNT`."
        )
    words.remove(arguments[0])


def _replace_words(row: Command, words: list[_Word]) -> tuple[list[str], dict[str, str]]:
    line, settings = row.new.split(), {}
    for word in words:
        new = row.replace.get(word.text) if word.is_option == word.text.startswith("--") else None
        if word.text in FLAGS and word.value is not None:
            raise click.UsageError(f"Option {word.text!r} does not take a value.")
        if new is None:
            line += word.typed()
        elif "VALUE" not in new:
            line += new.split()
        elif not word.value:
            raise click.UsageError(f"Option {word.text!r} requires an argument.")
        elif new.endswith("=VALUE"):
            settings[new.removesuffix("=VALUE")] = word.value
        else:
            line += [word.value if part == "VALUE" else part for part in new.split()]
    return line, settings
