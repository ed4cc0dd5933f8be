"""What commands for the status page have in common: texts in several languages, components, and times."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable

import click

from cli.terminal.options import LANGUAGES
from cli.terminal.output import print_text
from cli.terminal.typed_values import INSTANT
from garant.choices import Language

title_option = click.option(
    "--title",
    "titles",
    multiple=True,
    required=True,
    metavar="[LANGUAGE=]TITLE",
    help="One line, with its language like --text.",
)
text_option = click.option(
    "--text",
    "texts",
    multiple=True,
    required=True,
    metavar="[LANGUAGE=]TEXT",
    help=(
        'Plain text with its language, like "fr=Nous cherchons."; English without one. Repeat it for other '
        "languages; where one is missing, another is shown. - reads standard input."
    ),
)
component_option = click.option(
    "--component",
    "components",
    multiple=True,
    help="Public id of an affected component; may be repeated.",
)
from_option = click.option(
    "--from",
    "starts_at",
    required=True,
    type=INSTANT,
    metavar="INSTANT",
    help="When it begins, like 2026-12-05T20:00:00Z.",
)
until_option = click.option(
    "--until", "ends_at", required=True, type=INSTANT, metavar="INSTANT", help="When it ends."
)


def notify_options(command: Callable[..., None]) -> Callable[..., None]:
    """Adds --no-notify and --notify-customers, under the names of the API's fields. A flag that is not given
    is None, so its field is not sent."""
    for flag, field, value, help in (
        ("--no-notify", "notify_subscribers", False, "Notify nobody, or with --notify-customers only them."),
        ("--notify-customers", "notify_customers", True, "Also email the affected customers' contacts."),
    ):
        command = click.option(flag, field, flag_value=value, default=None, help=help)(command)
    return command


def _read_text(text: str) -> str:
    return sys.stdin.read() if text == "-" else text


def texts_by_language(texts: Iterable[str], read: Callable[[str], str] = _read_text) -> dict[str, str]:
    """Maps options like "fr=TEXT" to their languages. A text without a language is English. `read` turns the
    part after the language into the text."""
    by_language: dict[str, str] = {}
    for one in texts:
        language, equals, text = one.partition("=")
        language = language.lower()
        if not equals or language not in LANGUAGES.choices:
            language, text = "en", one
        if language in by_language:
            raise click.UsageError(f"There are two texts in {language}: join them to one.")
        by_language[language] = read(text)
    return by_language


def print_languages(texts: dict[Language, str]) -> None:
    """Prints each distinct text once, under a heading that lists its languages, such as "en/de:"."""
    by_text: dict[str, list[str]] = {}
    for language, text in texts.items():
        by_text.setdefault(text, []).append(language)
    for text, languages in by_text.items():
        click.echo(f"  {'/'.join(languages)}:")
        print_text(text, indent="    ")
