"""An S3 server for the tests that store an archive there."""

from __future__ import annotations

from tests.cli.kit.archives import s3

__all__ = ["s3"]
