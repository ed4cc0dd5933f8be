"""The French, German and Italian texts use the words of the glossary's table, and none that it refuses."""

import re
import tomllib

import pytest

from tests.kit.source_files import ROOT

COLUMNS = ("fr", "de", "it")
TABLE = (ROOT / "docs/glossary.md").read_text().partition("## In French")[2]
ROWS = [line.strip("| ").split(" | ")[1:] for line in TABLE.splitlines() if line.startswith("|")][2:]


def list_texts(value, language, is_chosen):
    """The texts of a file, or of a part of it, that are in `language`."""
    if isinstance(value, str):
        return [value] if is_chosen else []
    parts = value.items() if isinstance(value, dict) else enumerate(value if isinstance(value, list) else ())
    parts = [(key, part) for key, part in parts if key != "transfers"]  # ids of webhooks derive from those
    return [text for key, part in parts for text in list_texts(part, language, is_chosen or key == language)]


def read_texts(language):
    """What people read in `language`: no keys, placeholders or code."""
    files = [file for folder in ("services", "shared") for file in (ROOT / folder).rglob("*.toml")]
    return [
        re.sub(r"\{\w*\}|`[^`]*`", "…", text)
        for file in files
        for text in list_texts(tomllib.loads(file.read_text()), language, file.stem == language)
    ]


def find_words(words):
    """A pattern for the words, their plurals and cases, and German compounds."""
    stems = (re.escape(word).replace(r"\ ", r"\w{0,2}\s") for word in words)
    return re.compile(rf"\b({'|'.join(stems)})(s|e|en|er|es|s?-\w+|s[a-z]{{4,}})?\b", re.IGNORECASE)


@pytest.mark.parametrize("language", COLUMNS)
def test_each_thing_has_one_word(language):
    cells = [row[COLUMNS.index(language)].rstrip(")").partition(" (") for row in ROWS]
    texts = read_texts(language)
    whole = " ".join(texts)
    assert [used for used, _, _ in cells if not find_words(used.split(", ")).search(whole)] == []
    # A refused word may be part of a right one, as in « note de crédit ».
    longer = find_words(word for used, _, _ in cells for word in used.split(", ") if " " in word)
    rest = [longer.sub("…", text) for text in texts]
    for used, _, refused in cells:
        found = refused and list(filter(find_words(refused.split(", ")).search, rest))
        assert not found, f"write: {used}"
