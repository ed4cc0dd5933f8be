"""Render an email's template and values to a subject, plain text and HTML with the same words.

A template consists of blocks with blank lines between them: first the subject, then paragraphs, headings (`|=
title`, or `|- title` for a subheading), rows of a table (`| label | value`), links, and links with a label
(`|: label: | link`). Values are one line each and never markup: they cannot add a block, a header or a tag.
The block `|*` stands for a text that staff wrote in Markdown.

In HTML, a label is the text of its link. The first link written with `|>` instead of `|:` becomes a button.
An email with a button begins with its subject as a heading, unless the template begins with a heading.

A template has the logic and no words. `t("quota.used")` is the text `used` in the table `[quota]` of the
language's catalogue, `templates/LANGUAGE.toml`. The email's values and the keyword arguments of `t` fill in
its placeholders.
"""

from __future__ import annotations

import re
import textwrap
from collections.abc import Mapping, Sequence
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined, UndefinedError
from msgspec import Struct

from garant.choices import Language
from services.support.mail.writing.translations import email_locale
from shared.locales.locale import elide_articles
from shared.user_input.encoded_words import sanitize_header
from shared.web.markdown import render_markdown

_WIDTH = 72
_LONGEST_LABEL = 32
_LONGEST_SUBJECT = 200
_LONGEST_VALUE = 300
_LINK = re.compile(r"https?://\S+")
FOOTER_MARK = "\n\n--\n"
"""The separator between a reply and its footer. A quote follows the footer after a blank line."""


class RenderedEmail(Struct, frozen=True):
    subject: str
    text: str
    html: str


class Quote(Struct, frozen=True):
    """A quote in a reply: its author's name, its time in the reader's language, and its text."""

    name: str
    time: str
    text: str


class Block(Struct, frozen=True):
    """A paragraph of lines, rows of a table, a link, Markdown, or a heading and its underline."""

    lines: Sequence[str] = ()
    rows: Sequence[tuple[str, str]] = ()
    link: str = ""
    heading: str = ""
    underline: str = ""
    label: str = ""
    is_button: bool = False
    markdown: str = ""


def _environment(*, autoescape: bool) -> Environment:
    return Environment(
        loader=PackageLoader("services.support.mail"),
        autoescape=autoescape,  # noqa: S701 - without it the result is plain text
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )


_texts = _environment(autoescape=False)  # plain text; all of it is escaped where it becomes HTML
_html = _environment(autoescape=True).get_template("email.html", globals={"render_markdown": render_markdown})


def render_email(
    template: str,
    language: Language,
    values: Mapping[str, Any],
    longest_value: int = _LONGEST_VALUE,
    markdown: str = "",
) -> RenderedEmail:
    """Render the template with the name `template`, such as "quota", in `language`. Each value is cut after
    `longest_value` characters. Raises jinja2.UndefinedError if a value is missing."""
    source = _fill_template(template, language, _sanitize(values, longest_value))
    source = elide_articles(source, language)
    subject, *parts = [part for part in re.split(r"\n[ \t]*\n", source.strip()) if part.strip()]
    subject = sanitize_header(subject.replace("\u00a0", " "), _LONGEST_SUBJECT)
    blocks = [Block(markdown=markdown) if part.strip() == "|*" else _parse_block(part) for part in parts]
    text = "\n\n".join(_plain_text(block, language) for block in blocks) + "\n"
    button = next((block for block in blocks if block.is_button), None)
    if button and not blocks[0].heading:
        blocks.insert(0, Block(heading=subject, underline="="))
    html = _html.render(language=language, subject=subject, blocks=blocks, button=button)
    return RenderedEmail(subject, text, html)


def render_reply(text: str, language: Language, ticket: str, sender: str) -> RenderedEmail:
    """Render a staff reply with its line breaks and a footer that names the sender. The ticket id `ticket` is
    used as the email's subject line."""
    footer = _fill_template("reply", language, {"ticket": ticket, "sender": sender}).strip()
    text = text.strip("\n") + f"{FOOTER_MARK}{footer}\n"
    blocks = [Block(lines=part.split("\n")) for part in text.strip("\n").split("\n\n")]
    return RenderedEmail(ticket, text, _html.render(language=language, subject=ticket, blocks=blocks))


def render_personal_reply(
    text: str, language: Language, ticket: str, sender: str, quote: Quote | None
) -> RenderedEmail:
    """Render a reply like `render_reply`, but with links in its HTML, and with the `quote` at its end."""
    text, footer = text.strip("\n"), _fill_template("reply", language, {"ticket": ticket, "sender": sender})
    html_values: dict[str, Any] = {"language": language, "subject": ticket, "has_links": True}
    html_values["blocks"] = [Block(lines=part.split("\n")) for part in text.split("\n\n")]
    html_values["footer"] = Block(lines=footer.strip().split("\n"))
    text += FOOTER_MARK + footer.strip()
    if quote is not None:
        values = {"time": quote.time, "name": sanitize_header(quote.name, 100)}
        intro, lines = _fill_template("reply-quote", language, values).strip(), quote.text.splitlines()
        text += "\n".join(["\n", intro.replace("\u00a0", " "), *(f"> {line}".rstrip() for line in lines)])
        html_values["quote"] = Block(heading=intro, lines=lines)
    return RenderedEmail(ticket, text + "\n", _html.render(html_values))


def _fill_template(template: str, language: Language, values: Mapping[str, Any]) -> str:
    catalogue = email_locale(language).translations

    def translate(key: str, /, **more: object) -> str:
        table, name = key.split(".")
        text = email_locale(language).spell(catalogue[table][name])
        try:
            return text.format_map({**values, **more})
        except KeyError as missing:
            raise UndefinedError(f"{missing} is undefined") from None

    return _texts.get_template(f"{template}.txt").render(values, t=translate)


def _sanitize(value: Any, longest: int) -> Any:
    """Return a copy of `value` in which every string is a single line without control characters."""
    if isinstance(value, str):
        parts = (sanitize_header(part, longest) for part in value.split("\u00a0"))
        return "\u00a0".join(parts).replace("|", "¦")
    if isinstance(value, Mapping):
        return {name: _sanitize(one, longest) for name, one in value.items()}
    if isinstance(value, list | tuple):
        return [_sanitize(one, longest) for one in value]
    return value


def _parse_block(part: str) -> Block:
    lines = [line.strip() for line in part.splitlines() if line.strip()]
    if lines[0].startswith(("|=", "|-")):
        return Block(heading=" ".join(lines)[2:].strip(), underline=lines[0][1])
    if lines[0].startswith(("|>", "|:")):
        label, link = (half.strip() for half in " ".join(lines)[2:].split("|"))
        block = Block(link=link, label=label, is_button=lines[0][1] == ">")
        return block if _LINK.fullmatch(link) else Block(lines=[f"{label} {link}"])
    if all(line.startswith("|") for line in lines):
        rows = [line[1:].split("|", 1) for line in lines]
        return Block(rows=[(label.strip(), value.strip()) for label, value in rows])
    text = " ".join(lines)
    return Block(link=text) if _LINK.fullmatch(text) else Block(lines=[text])


def _plain_text(block: Block, language: Language) -> str:
    if block.rows:
        colon = email_locale(language).text("colon")
        width = min(max(len(label) for label, _ in block.rows), _LONGEST_LABEL) + len(colon)
        text = "\n".join(_plain_row(label + colon.rstrip(), value, width) for label, value in block.rows)
    elif block.heading:
        text = f"{_wrap(block.heading)}\n{block.underline * min(len(block.heading), _WIDTH)}"
    elif block.label:
        text = f"{_wrap(block.label)}\n\n{block.link}"
    else:
        text = block.link or block.markdown.strip("\n") or _wrap("\n".join(block.lines))
    return text.replace("\u00a0", " ")


def _plain_row(label: str, value: str, width: int) -> str:
    """A label with its value beside it, or below it if the label is too long."""
    if len(label) < width:
        return _wrap(f"{label:<{width}}{value}", indent=width)
    return f"{label}\n{_wrap(' ' * width + value, indent=width)}"


def _wrap(text: str, indent: int = 0) -> str:
    if len(text) <= _WIDTH and text.isprintable():  # most rows of a table; textwrap is slow
        return text.rstrip(" ")
    return textwrap.fill(
        text, _WIDTH, subsequent_indent=" " * indent, break_long_words=False, break_on_hyphens=False
    )
