"""The English of screens, status page, invoices and emails: the trade's words, and one name for one thing."""

import re
import tomllib
from functools import cache
from pathlib import Path

import pytest

from tests.kit.source_files import TEMPLATE_ROOTS

SERVICES = Path(__file__).parents[2] / "services"
CONSOLE = [file for root in TEMPLATE_ROOTS for file in sorted(root.glob("*/en.toml"))]
"""The texts of the console and the portal."""
STATUS_PAGE = [SERVICES / "status/page/rendering/translations/en.toml"]
EMAILS = [SERVICES / "support/mail/templates/en.toml"]
TERMS = SERVICES.parent / "shared/terms/wording/translations/en.toml"
EVERYWHERE = [*CONSOLE, *STATUS_PAGE, *EMAILS, SERVICES / "billing/invoices/documents/locales/en.toml", TERMS]

WORDING = [
    (EVERYWHERE, r"\bworking days?\b", "business day"),
    (EVERYWHERE, r"\bby (itself|themselves)\b", "automatically"),
    (EVERYWHERE, r"\bby hand\b", "manually"),
    (EVERYWHERE, r"\bfor (ever|good)\b", "permanently"),
    (EVERYWHERE, r"\bat present\b", "currently"),
    (EVERYWHERE, r"\bblanks\b", "spaces"),
    (EVERYWHERE, r"\bstill lasts\b", "ongoing"),
    (EVERYWHERE, r"\bdoes(n’t| not) answer\b", "is unreachable"),
    (EVERYWHERE, r"\bcounts? towards uptime\b", "counts against the SLA"),
    (EVERYWHERE, r"\bpromise (was )?(kept|missed)\b", "SLA met, SLA breached"),
    (EVERYWHERE, r", please\.", "an imperative: Enter ..."),
    (CONSOLE, r"\bquotas?\b", "support hours"),
    (CONSOLE, r"(?<!mail )\bservers?\b(?! didn’t respond)", "target"),
    (STATUS_PAGE, r"\b(server|target)s?\b", "component"),
]


@cache
def read_texts(file):
    """What people read of a file: no keys or placeholders."""
    entries = tomllib.loads(file.read_text()).values()
    texts = [text for one in entries for text in (one.values() if isinstance(one, dict) else [one])]
    return [re.sub(r"\{\w*\}", "…", str(text)) for text in texts]


@pytest.mark.parametrize(("files", "avoided", "instead"), WORDING, ids=[row[2] for row in WORDING])
def test_texts_use_the_usual_words(files, avoided, instead):
    texts = [text for file in files for text in read_texts(file)]
    assert texts
    assert [text for text in texts if re.search(avoided, text, re.IGNORECASE)] == [], f"write: {instead}"


def test_the_console_says_component_only_of_what_customers_see():
    texts = {file: " ".join(read_texts(file)).lower() for file in CONSOLE}
    saying = {
        file.parent.name
        for file, text in texts.items()
        if "component" in text.replace("statuspage component", "")
    }
    assert saying <= {"pages", "credits", "subscribers"}
