"""Whether Garant runs from a clone of its repository, or was installed from a wheel. A wheel has the four
packages, the manual, and the files of `deploy` that `garant up` reads (see pyproject.toml)."""

from __future__ import annotations

import re
from pathlib import Path

_ROOT = Path(__file__).resolve().parents[2]
_DEPLOY_IN_WHEEL = _ROOT / "cli" / "deploy"

CHECKOUT: Path | None = None if _DEPLOY_IN_WHEEL.is_dir() else _ROOT
DEPLOY_FILES = _DEPLOY_IN_WHEEL if CHECKOUT is None else CHECKOUT / "deploy"
MANUAL_ROOT = CHECKOUT or _ROOT / "cli" / "manual"
"""The folder that has `docs`, README.md and CHANGELOG.md."""
_PAGE = re.compile(r"(?<![\w/.-])docs/[\w/-]+\.md\b")


def link_docs(message: str) -> str:
    """Expands each manual page that `message` names ("docs/how-to/verify.md") to its full path if Garant was
    installed from a wheel. In a clone of the repository, returns `message` unchanged."""
    return message if CHECKOUT else _PAGE.sub(lambda page: str(MANUAL_ROOT / page[0]), message)
