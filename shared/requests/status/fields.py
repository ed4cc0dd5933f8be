"""Field types that several requests to the status service share."""

from __future__ import annotations

import unicodedata
from typing import Annotated, Any

from pydantic import AfterValidator, BeforeValidator, Field, WithJsonSchema

from garant.choices import Language
from garant.errors import InvalidValue
from garant.time import parse_instant

TITLE_LENGTH, TEXT_LENGTH = 300, 20_000


def _check_instant(value: Any) -> int:
    if not isinstance(value, str):
        raise ValueError("an instant is text, such as 2026-11-01T08:00:00.000Z (UTC)")
    return parse_instant(value)


def _is_plain(character: str) -> bool:
    """Whether the character is allowed in plain text. No-break spaces, soft hyphens and emoji joiners are
    allowed too, because people paste them without noticing."""
    return (
        character.isprintable() or unicodedata.category(character) == "Zs" or character in "\xad\u200c\u200d"
    )


def _check_texts(texts: dict[Language, str]) -> dict[Language, str]:
    texts = {language: text.replace("\r\n", "\n").strip() for language, text in texts.items()}
    if not texts or not all(texts.values()):
        raise InvalidValue(
            'write it in at least one language, such as {"fr": "..."}, and leave out empty ones', "required"
        )
    if any(len(text) > TEXT_LENGTH for text in texts.values()):
        raise InvalidValue(f"a text has at most {TEXT_LENGTH:,} characters", "too_long", most=TEXT_LENGTH)
    if not all(_is_plain(one) or one in "\n\t" for text in texts.values() for one in text):
        raise InvalidValue("write plain text, without control characters", "plain")
    return texts


def _check_title(title: dict[Language, str]) -> dict[Language, str]:
    if any(len(text) > TITLE_LENGTH or not all(map(_is_plain, text)) for text in title.values()):
        raise InvalidValue(
            f"write it in one line of at most {TITLE_LENGTH} characters", "title", most=TITLE_LENGTH
        )
    return title


Texts = Annotated[dict[Language, str], AfterValidator(_check_texts)]
Title = Annotated[Texts, AfterValidator(_check_title)]
Components = Annotated[
    tuple[str, ...], Field(max_length=1_000), AfterValidator(lambda ids: tuple(dict.fromkeys(ids)))
]
InstantText = Annotated[
    int,
    BeforeValidator(_check_instant),
    WithJsonSchema({"type": "string", "format": "date-time", "examples": ["2026-11-01T08:00:00.000Z"]}),
]
