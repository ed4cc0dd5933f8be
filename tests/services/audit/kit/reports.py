"""Reads a report as people get it."""

from __future__ import annotations

import csv
import io

NAME = '=Bäckerei "<b>"; Co, AG'


def rows_of(data, delimiter=","):
    assert data.startswith(b"\xef\xbb\xbf")
    return list(csv.DictReader(io.StringIO(data.decode("utf-8-sig")), delimiter=delimiter))
