"""Web addresses in what staff write are links; everything else stays text."""

from html import escape

import feedparser
import pytest
from msgspec.structs import replace

from services.status.page.content.model import in_every_language
from services.status.page.rendering.text_links import linked_paragraphs
from tests.services.status.kit import sites


@pytest.mark.parametrize(
    "address", ["https://a.example", "HTTP://zürich.example:81/?a[]=1&b=2#c", "https://a.example/Raft_(log)"]
)
def test_a_link_ends_where_its_address_does(address):
    link = f'<a href="{escape(address)}">{escape(address)}</a>'
    for sentence in ("{}", "See {}.", "(see {}), or", "„{}“", "«{}»", "<{}>", "[more]({})", "{}?\nYes"):
        assert linked_paragraphs(sentence.format(address)) == [escape(sentence).format(link)]


def test_everything_else_stays_text():
    text = "javascript:x() ftp://a.example www.a.example a@a.example https:// <b>&amp;"
    assert linked_paragraphs(text) == [escape(text)]
    assert linked_paragraphs('http://a"title="b') == ['<a href="http://a">http://a</a>&#34;title=&#34;b']


def test_a_shortened_text_never_links_to_half_an_address():
    assert linked_paragraphs("See http://a/12 for more", 15) == ["See …"]
    assert linked_paragraphs("See http://a/12 for more", 16) == ['See <a href="http://a/12">http://a/12</a>…']


def test_pages_and_feeds_have_the_links_and_line_breaks():
    text = in_every_language({"en": "One <b>\r\nTwo\n\nhttps://a.example/?a&b"})
    link = '<a href="https://a.example/?a&amp;b">https://a.example/?a&amp;b</a>'
    incident, work = sites.one_down().incidents[0], sites.maintenance().maintenance[0]
    incident = replace(incident, updates=(replace(incident.updates[0], text=text),))
    site = replace(sites.one_down(), incidents=(incident,), maintenance=(replace(work, text=text),))
    assert sites.render(site, "en/index.html").count(link) == 2
    for path in ("en/feed.atom", "en/feed.rss"):
        entries = feedparser.parse(sites.render(site, path).encode()).entries
        assert sum(f"<p>One &lt;b&gt;<br />\nTwo</p>\n<p>{link}</p>" in one.summary for one in entries) == 2
