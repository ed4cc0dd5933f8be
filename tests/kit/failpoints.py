"""The failpoints in the code, for tests that kill a process at each of them."""

from __future__ import annotations

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def _find_failpoints() -> list[str]:
    files = sorted(path for folder in ("services", "shared") for path in (ROOT / folder).rglob("*.py"))
    return [name for file in files for name in re.findall(r'\bfailpoint\("([^"]+)"\)', file.read_text())]


POINTS = _find_failpoints()
"""Their names, in the order of the code."""
