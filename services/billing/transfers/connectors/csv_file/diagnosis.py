"""Checks that billing can read and write its CSV file, without changing the file."""

from __future__ import annotations

import os

from services.billing.transfers.connectors.connector import SystemUnreachable
from services.billing.transfers.connectors.csv_file.connector import CsvConnector, CsvSettings
from shared.runtime.diagnosis import Diagnosis


def diagnose(settings: CsvSettings) -> list[Diagnosis]:
    file = settings.file.absolute()
    try:
        rows = CsvConnector(settings).count_rows()
    except SystemUnreachable as error:
        return [Diagnosis("error", str(error))]
    folder = next(one for one in file.parents if one.exists())
    if not folder.is_dir() or not os.access(folder, os.W_OK | os.X_OK):
        return [Diagnosis("error", f"this user cannot write in {folder}: change GARANT_BILLING_CSV_FILE.")]
    return [Diagnosis("ok", f"{file} can be read and written (rows: {rows})")]
