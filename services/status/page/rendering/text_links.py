"""Turns what staff wrote into HTML in which web addresses are links, and everything else stays text."""

from __future__ import annotations

from markupsafe import Markup

from services.status.page.rendering.plain_text import clip, paragraphs
from shared.web.markdown import WEB_ADDRESS


def linked_paragraphs(text: str, most: int | None = None) -> list[Markup]:
    """Returns `text` as HTML paragraphs in which URLs are links, shortened to `most` characters. A URL that
    does not fit is dropped, because a truncated URL would link to another page."""
    if most is not None and len(text) > most:
        cut = next((one for one in WEB_ADDRESS.finditer(text) if one.start() < most <= one.end()), None)
        text = text[: cut.start()] + "…" if cut else clip(text, most)
    return [_link_addresses(paragraph) for paragraph in paragraphs(text)]


def feed_html(text: str) -> str:
    """`text` as HTML that keeps its line breaks without a stylesheet. It is a plain string, so that a feed's
    template escapes it once more, as Atom and RSS require."""
    return "\n".join(f"<p>{paragraph}</p>".replace("\n", "<br>\n") for paragraph in linked_paragraphs(text))


def _link_addresses(text: str) -> Markup:
    parts = WEB_ADDRESS.split(text)
    parts[1::2] = [Markup('<a href="{0}">{0}</a>').format(address) for address in parts[1::2]]
    return Markup().join(parts)
