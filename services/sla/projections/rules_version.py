"""The version of the rules by which the projections compute."""

from __future__ import annotations

from typing import Final

RULES_VERSION: Final = 11
"""Increase this version with every code change after which the same input could produce different output.

Instances with different versions never share partitions (docs/adr/0013): a new instance waits until the last
old instance has stopped. New terms of service are events in the journal and need no new version.
"""
