"""Builds webhook messages for Slack and Mattermost, which share one format, and cards for Microsoft Teams.

Slack shows `blocks`. Mattermost ignores them, and shows `text` as Markdown. Escaping is not enough for
either: Slack's apps create links even in plain text, and Mattermost finds mentions even after a backslash. So
a zero-width space is inserted into anything that looks like a link or a mention.

Teams reads Markdown in a `TextBlock`, but not in a `TextRun`. It replaces {{DATE(...)}} in both, so double
braces get a zero-width space too.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from html import escape
from typing import Any
from urllib.parse import quote

import msgspec

from garant.choices import Language
from garant.client.status.webhooks import WebhookFormat
from services.status.page.content.model import Correction, Site, StatusChange
from services.status.page.rendering.feeds import feed_entry
from services.status.page.rendering.locale import LOCALES
from services.status.page.rendering.plain_text import clip, displayable, one_line
from services.status.page.subscribers.announcements import Announcement, merge_corrections
from shared.locales.locale import Locale

_HEADER_LENGTH, _SECTION_LENGTH, _SECTIONS_MOST = 150, 3_000, 4
"""The size limits of a chat message. Slack rejects a message with a longer header or section."""
_MAX_TEAMS_BYTES = 14_000
"""Half of Teams' limit of 28 KB, because Teams measures a card after encoding it again. A workflow answers
202 even for a card that is too large, and then drops it."""
_MARKDOWN = re.compile(r"[\\`*\[\]~#|$]|(?<![^\W_])_|_(?![^\W_])")
_MENTION_OR_LINK = re.compile(
    r"[@<]|\{(?=\{)|(?<=[a-z]):(?=[^\s\d])|(?<=\bwww)(?=\.)|(?<=\w)\.(?=[^\W\d]{2})", re.IGNORECASE
)
_ZERO_WIDTH_SPACE = "\u200b"


def chat_body(
    title: str,
    lines: Sequence[str] = (),
    link: tuple[str, str] | None = None,
    format: WebhookFormat = "slack",
) -> str:
    """Returns a chat message as JSON. `title` and `lines` are plain text, `link` a label and our URL."""
    title, sections = one_line(_without_links(title), _HEADER_LENGTH), _sections(lines)
    link = link and (link[0], quote(link[1], safe=":/%#[]?=&"))
    if format == "teams":
        return _teams_body(title, "\n".join(sections), link)
    parts = [_as_markdown(one) for one in (title, *sections)]
    blocks: list[dict[str, Any]] = [{"type": "header", "text": _plain_text(title)}]
    blocks += [{"type": "section", "text": _plain_text(one)} for one in sections]
    if link is not None:
        label, url = link
        parts.append(f"<{escape(url)}|{label}>")
        blocks.append({"type": "section", "text": {"type": "mrkdwn", "text": parts[-1], "verbatim": True}})
    return msgspec.json.encode({"text": "\n".join(parts), "blocks": blocks, "unfurl_links": False}).decode()


def announcement_chat_body(
    site: Site,
    announcement: Announcement,
    language: Language,
    *others: Announcement,
    format: WebhookFormat = "slack",
) -> str:
    """Returns a chat message worded like the feed entry. `others` are similar announcements to merge in."""
    locale, subject = LOCALES[language], announcement.subject
    if isinstance(subject, Correction):
        components, periods = merge_corrections(site, (announcement, *others))
        names = [locale.label(site.components[id].name, id) for id in components]
        title, path = _write_title(names, locale.text("corrected"), locale), ""
        lines = [locale.text("corrected_note"), ", ".join(periods), *(names if len(names) > 1 else ())]
    else:
        entry = feed_entry(subject, site, locale)
        title, lines, path = entry.title, entry.text.split("\n"), entry.link
    if others and isinstance(subject, StatusChange):
        ids = [one.components[0] for one in (announcement, *others)]
        lines = [locale.label(site.components[id].name, id) for id in ids]
        title, path = _write_title(lines, locale.text(f"state_{subject.status}"), locale), ""
    link = (locale.text("status"), f"{site.url}/{language}/{path}") if site.url else None
    return chat_body(title, lines, link, format)


def _write_title(names: Sequence[str], state: str, locale: Locale) -> str:
    """A title such as "Shop and 2 more: corrected"."""
    more = f" {locale.text('others_more', n=len(names) - 1)}" if len(names) > 1 else ""
    return f"{names[0]}{more}{locale.text('colon')}{state}"


def _teams_body(title: str, text: str, link: tuple[str, str] | None) -> str:
    """An Adaptive Card in the envelope that Workflows expect, with as much of `text` as fits."""
    blocks = [_text_block(title, weight="bolder", size="medium"), *map(_text_block, text.splitlines())]
    actions = [{"type": "Action.OpenUrl", "title": link[0], "url": link[1]}] if link else []
    card = {"type": "AdaptiveCard", "version": "1.2", "body": blocks, "actions": actions}
    attachment = {
        "contentType": "application/vnd.microsoft.card.adaptive",
        "contentUrl": None,
        "content": card,
    }
    body = json.dumps({"type": "message", "attachments": [attachment]}, separators=(",", ":"))
    if len(body) > _MAX_TEAMS_BYTES and len(text) > 1:
        return _teams_body(title, clip(text, len(text) * 9 // 10), link)
    return body


def _text_block(text: str, **style: str) -> dict[str, Any]:
    inlines = [{"type": "TextRun", "text": text, **style}]
    return {"type": "RichTextBlock", "spacing": "small", "inlines": inlines}


def _sections(lines: Sequence[str]) -> list[str]:
    sections: list[str] = []
    for line in filter(None, (one_line(_without_links(one), _SECTION_LENGTH) for one in lines)):
        if sections and len(sections[-1]) + len(line) < _SECTION_LENGTH:
            sections[-1] += f"\n{line}"
        else:
            sections.append(line)
        if len(sections) > _SECTIONS_MOST:
            return [*sections[:_SECTIONS_MOST], "…"]
    return sections


def _plain_text(text: str) -> dict[str, Any]:
    return {"type": "plain_text", "text": text, "emoji": False}


def _without_links(text: str) -> str:
    """Breaks up links and mentions with zero-width spaces. Unwanted characters are removed first. Removing
    them afterwards could join two harmless pieces into a mention."""
    return _MENTION_OR_LINK.sub(lambda found: found[0] + _ZERO_WIDTH_SPACE, displayable(text))


def _as_markdown(text: str) -> str:
    return escape(_MARKDOWN.sub(r"\\\g<0>", text), quote=False)
