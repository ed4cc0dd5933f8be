"""Whether Garant runs from a clone of its repository, or was installed from a wheel. A wheel has the four
packages and the files of `deploy` that `garant up` reads (see pyproject.toml), and nothing else."""

from __future__ import annotations

import re
from pathlib import Path

_ROOT = Path(__file__).resolve().parents[2]
_DEPLOY_IN_WHEEL = _ROOT / "cli" / "deploy"

CHECKOUT: Path | None = None if _DEPLOY_IN_WHEEL.is_dir() else _ROOT
DEPLOY_FILES = _DEPLOY_IN_WHEEL if CHECKOUT is None else CHECKOUT / "deploy"
_DOCS_URL = "https://github.com/garant/garant/blob/main/"
_PAGE = re.compile(r"(?<![\w/.-])docs/[\w/-]+\.md\b")


def link_docs(message: str) -> str:
    """Returns `message` with addresses for the pages that it names ("docs/how-to/verify.md"), where this
    installation does not have them."""
    return message if CHECKOUT else _PAGE.sub(lambda page: _DOCS_URL + page[0], message)
