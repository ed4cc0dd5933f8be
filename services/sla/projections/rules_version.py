"""The version of the rules by which the projections compute."""

from __future__ import annotations

from typing import Final

RULES_VERSION: Final = 8
"""Increase it with every change after which the same events could lead to other bytes.

Instances with different rules never share partitions (docs/adr/0013): a new one waits until the last old one
has stopped. New terms of service are events in the journal and need no new version.
"""
