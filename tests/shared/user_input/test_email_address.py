"""Email addresses: normalised, and nothing else passes for one."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from garant.email_address import InvalidAddress, domain_of, domains_aligned, normalize_address


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Anna.Muster@Demo.EXAMPLE", "Anna.Muster@demo.example"),
        (" a+b=c@x.ch ", "a+b=c@x.ch"),
        ("anna@Bücher.example", "anna@xn--bcher-kva.example"),
        ("anna@demo.example.", "anna@demo.example"),
        ("root@localhost", "root@localhost"),
    ],
)
def test_an_address_is_normalised(text: str, expected: str) -> None:
    assert normalize_address(text) == expected
    assert normalize_address(expected) == expected
    assert domain_of(expected) == expected.partition("@")[2]


@pytest.mark.parametrize(
    "text",
    [
        *("", "anna", "anna@", "@demo.example", "a@b@c.ch", "a@b.ch, c@d.ch", "a@b.ch c@d.ch", "<a@b.ch>"),
        *("Anna <a@b.ch>", "a b@c.ch", '"a b"@c.ch', "a@[127.0.0.1]", "a@b..ch", "a@-b.ch", "ä@b.ch"),
        *("a@b.ch\nBcc: x@y.ch", "a%0Ab@c.ch", "a%250Ab@c.ch", "=?utf-8?q?a=0A?=@b.ch", "a\0@b.ch"),
        *("a" * 250 + "@b.ch", "a@" + "b" * 64 + ".ch", "a@b.ch;c@d.ch", "a@b_\u2028.ch", "\ud800@b.ch"),
    ],
)
def test_other_text_is_refused_and_not_repeated_in_the_error(text: str) -> None:
    with pytest.raises(InvalidAddress) as refused:
        normalize_address(text)
    assert not text or text not in str(refused.value)


@given(st.text(max_size=300))
def test_any_text_is_an_address_or_invalid(text: str) -> None:
    try:
        found = normalize_address(text)
    except InvalidAddress:
        return
    assert normalize_address(found) == found
    assert found.isascii()
    assert len(found) <= 254


@pytest.mark.parametrize(
    ("a", "b", "together"),
    [
        ("demo.example", "demo.example", True),
        ("mail.demo.example", "Demo.example", True),
        ("demo.example", "a.b.demo.example", True),
        ("demo.example", "evildemo.example", False),
        ("a.demo.example", "b.demo.example", False),
        ("example", "demo.example", False),
        ("example", "example", True),
        ("", "", False),
        ("", "demo.example", False),
    ],
)
def test_domains_are_aligned_if_one_is_below_the_other(a: str, b: str, together: bool) -> None:
    assert domains_aligned(a, b) is domains_aligned(b, a) is together
