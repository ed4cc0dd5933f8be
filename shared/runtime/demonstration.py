"""What gives the demonstration away, so that services can warn of it."""

from __future__ import annotations

DEMO_TERMS = "demo-every-outage"
"""The version of the terms by which every outage earns a credit."""
DEMO_TERMS_WITH_CLAIMS = "demo-with-claims"
"""The same with a plan whose credits must be claimed, which the made-up history publishes."""
DEMO_VERSIONS = (DEMO_TERMS, DEMO_TERMS_WITH_CLAIMS, "demo-every-cut")
"""All that any release's demonstration has published: a history keeps their names."""
DEMO_MAIL_DOMAIN = "garant.example"
"""The domain of the demonstration's mailboxes, and of support's address until somebody sets one."""
