"""`garant` with another version of the rules: `python -m tests.services.sla.kit.other_rules VERSION run sla
...`."""

from __future__ import annotations

import sys

from cli.main import run
from services.sla.projections import rules_version

if __name__ == "__main__":
    rules_version.RULES_VERSION = int(sys.argv.pop(1))  # type: ignore[misc]
    run()
