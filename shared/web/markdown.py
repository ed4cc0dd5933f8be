"""Render Markdown that staff wrote, such as a post-mortem, for a page that others read."""

from __future__ import annotations

import re
from functools import lru_cache

from markdown_it import MarkdownIt
from markdown_it.rules_block import StateBlock
from markdown_it.rules_inline import StateInline
from markdown_it.token import Token
from markupsafe import Markup

# Jinja's urlize is not used: it links bare names and emails, and takes typographic quotes into the link.
_CHARACTER = r"""[^\s<>"`\\()\[\]{}|«»\u2039\u203a\u2018-\u201f…—]"""
WEB_ADDRESS = re.compile(
    rf"(\bhttps?://\w(?:{_CHARACTER}|\({_CHARACTER}*\)|\[{_CHARACTER}*\])*(?<![.,;:!?'*]))", re.IGNORECASE
)
"""Matches a URL in text. It includes brackets only in pairs, and leaves out trailing punctuation."""
_AFTER_SCHEME = re.compile(rf"://[^\W_](?:{_CHARACTER}|\({_CHARACTER}*\))*(?<=[^\W_]|\))")
"""Matches a URL from `://` to its last letter, digit or `)`. A later `*` or `_` may close an emphasis."""
_MAX_NESTING, _MAX_STEPS, _MAX_HTML_LENGTH = 40, 40_000, 200_000
"""Limits for one text. A step is a unit of parser work. A table cell takes about 3; a list nests 2 deep."""
_TOP_HEADING = 3
"""The level of a text's highest heading. The page has the `h1`, and the surrounding section the `h2`."""


class UnrenderableText(ValueError):
    """A text cannot be rendered in full. `line` is the line of a table row with too many cells, or else 0."""

    def __init__(self, line: int = 0) -> None:
        super().__init__(
            f"Line {line} has more cells than its table's header. Add a column, or write | as \\|."
            if line
            else "The formatting is too complex. Use smaller tables, fewer links and less nesting."
        )
        self.line = line


class _Parser(MarkdownIt):
    """Parses one text, and counts the work that this takes."""

    def __init__(self) -> None:
        super().__init__("commonmark", {"html": False, "xhtmlOut": False, "breaks": True})
        self.options.update(maxNesting=2 * _MAX_NESTING, inline_definitions=True, store_labels=True)
        self.enable("table")
        # With "alt", the rule also runs for each line within a block, such as a table's row.
        self.block.ruler.before("table", "budget", self._count_step, {"alt": ["paragraph", "blockquote"]})
        self.inline.ruler.before("text", "budget", self._count_step)
        self.inline.ruler.push("address", _keep_address)
        self._steps = 0

    def _count_step(self, state: StateBlock | StateInline, *_: int) -> bool:
        """A parser rule that matches nothing and only counts steps. Raises UnrenderableText at a limit,
        before the parser reaches its own nesting limit and silently drops the rest of the text."""
        self._steps += max(1, state.level // 2)  # nested text is read again at each level
        if state.level > _MAX_NESTING or self._steps + len(state.tokens) > _MAX_STEPS:
            raise UnrenderableText
        return False

    def normalizeLink(self, url: str) -> str:  # noqa: N802 - the library's name
        self._steps += len(url) // 2
        return super().normalizeLink(url)

    def validateLink(self, url: str) -> bool:  # noqa: N802 - the library's name
        return url.lower().startswith(("http://", "https://", "mailto:"))


def _keep_address(state: StateInline, silent: bool) -> bool:
    """A parser rule that reads a URL as plain text, so that "/__init__.py" does not become emphasis."""
    if address := _AFTER_SCHEME.match(state.src, state.pos, state.posMax):
        state.pending += "" if silent else address[0]
        state.pos = address.end()
    return bool(address)


@lru_cache(maxsize=4_096)  # a thousand post-mortems in four languages
def render_markdown(text: str) -> Markup:
    """Like `render_whole`, but remembers the result, and shows an unrenderable text as it was typed."""
    try:
        return render_whole(text)
    except UnrenderableText:
        return Markup("<pre>{}</pre>\n").format(text)


def render_whole(text: str) -> Markup:
    """Render Markdown as HTML that runs nothing and fetches nothing. The highest heading becomes `h3`.

    Raw HTML stays visible text, and so does a link that is not http, https or mailto. Pictures and web
    addresses become links, and line breaks stay. Raises UnrenderableText.
    """
    parser = _Parser()
    tokens = parser.parse(text)
    inline = [child for token in tokens for child in token.children or ()]
    # Each use of a reference repeats its address, so measure the addresses before they are written.
    link_length = sum(len(str(value)) for token in inline for value in token.attrs.values())
    if link_length > _MAX_HTML_LENGTH or any(token.level > _MAX_NESTING for token in inline):
        raise UnrenderableText
    _keep_hidden_text(tokens, re.split(r"\r\n?|\n", text), {token.meta.get("label", "") for token in inline})
    headings = [token for token in tokens if token.type in ("heading_open", "heading_close")]
    top = min((int(heading.tag[1]) for heading in headings), default=0)
    for heading in headings:
        heading.tag = f"h{min(int(heading.tag[1]) - top + _TOP_HEADING, 6)}"
    _keep_list_numbers(tokens)
    for token in tokens:
        token.attrs.pop("style", None)  # a column's alignment; our pages forbid inline styles
        if token.children:
            token.children = _rewrite_links(token.children)
    html = parser.renderer.render(tokens, parser.options, {})
    if len(html) > _MAX_HTML_LENGTH:
        raise UnrenderableText
    return Markup(html)  # noqa: S704 - the parser escapes


def _keep_hidden_text(tokens: list[Token], lines: list[str], used_labels: set[str]) -> None:
    """Show what Markdown hides: the words after an opening ```, and definitions that no link uses, such as
    "[10:02]: https://example.com". Raises UnrenderableText if a table row has more cells than the header."""
    width = 0
    for token in tokens:
        if token.type in ("table_open", "th_open"):
            width = width + 1 if token.type == "th_open" else 0
        elif token.type == "tr_open" and width and token.map:
            row = re.sub(r"^[\s>]*\|?", "", lines[token.map[0]])
            if any(cell.strip() for cell in re.split(r"(?<!\\)\|", row)[width:]):
                raise UnrenderableText(token.map[0] + 1)
        elif token.type == "fence" and len(token.info.split()) > 1:  # a single word names the language
            token.content = f"{token.info}\n{token.content}"
        elif token.type == "definition":
            token.type = "inline"
            if token.meta["id"] not in used_labels:
                typed = "[{label}]: {url} {title}".format_map(token.meta).rstrip()
                token.children = [Token("text", "", 0, content=typed), Token("hardbreak", "br", 0)]
            used_labels.discard(token.meta["id"])  # links use only the first definition of a label


def _keep_list_numbers(tokens: list[Token]) -> None:
    """Keep a list's typed numbers, so "3. März" and "5. März" stay 3 and 5. A list of only 1s counts up."""
    open_lists: list[list[Token]] = []
    for token in tokens:
        if token.type == "ordered_list_open":
            open_lists.append([])
        elif token.type == "list_item_open" and token.info:
            open_lists[-1].append(token)
        elif token.type == "ordered_list_close":
            items = open_lists.pop()
            if any(item.info not in ("1", str(place)) for place, item in enumerate(items, 1)):
                for item in items:
                    item.attrs["value"] = item.info


def _make_link(url: str, label: Token) -> list[Token]:
    return [Token("link_open", "a", 1, {"href": url}), label, Token("link_close", "a", -1)]


def _rewrite_links(tokens: list[Token]) -> list[Token]:
    """Turn pictures and web addresses into links, and mark every link as one that we do not vouch for."""
    rewritten, depth = [], 0
    for token in tokens:
        depth += {"link_open": 1, "link_close": -1}.get(token.type, 0)
        if token.type == "image":
            url = str(token.attrs["src"])
            caption = f"{token.content or url} {token.attrs.get('title', '')}".rstrip()
            label = Token("text", "", 0, content=caption)
            rewritten += [label] if depth else _make_link(url, label)
        elif token.type == "text" and not depth:
            for index, part in enumerate(WEB_ADDRESS.split(token.content)):
                label = Token("text", "", 0, content=part)
                rewritten += _make_link(part, label) if index % 2 else [label]
        else:
            rewritten.append(token)
    for token in rewritten:
        if token.type == "link_open":
            token.attrs["rel"] = "nofollow noopener noreferrer"
    return rewritten
