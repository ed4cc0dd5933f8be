"""What gives the demonstration away, so that services can warn of it."""

from __future__ import annotations

import os
from pathlib import Path

DEMO_TERMS = "demo-every-outage"
"""The version of the terms by which every outage earns a credit."""
DEMO_TERMS_WITH_CLAIMS = "demo-with-claims"
"""The same with a plan whose credits must be claimed, which the made-up history publishes."""
DEMO_VERSIONS = (DEMO_TERMS, DEMO_TERMS_WITH_CLAIMS, "demo-every-cut")
"""All that any release's demonstration has published: a history keeps their names."""
DEMO_MAIL_DOMAIN = "garant.example"
"""The domain of the demonstration's mailboxes, and of support's address until somebody sets one."""
PROGRESS_FILE = "GARANT_DEMO_PROGRESS_FILE"
"""The variable in which `garant up` tells its programs which file names the current step."""
STEPS = ("services", "measurements", "tickets", "invoices", "incident")
"""The steps in which the demonstration is prepared."""


def read_step() -> str:
    """Returns the step that is under way, or "" if no demonstration is being prepared."""
    try:
        return Path(os.environ[PROGRESS_FILE]).read_text()
    except (KeyError, FileNotFoundError):
        return ""
