"""Every kind of invoice keeps the standards that archives and accounting programs rely on."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace
from rich.console import Console

from cli.local.jars import fetch_jars
from cli.local.java import java_command
from services.billing.customers.parties import read_seller
from services.billing.invoices.documents.pdf import render_pdf
from tests.kit.logos import BRAND
from tests.services.billing.kit.invoice_kinds import SELLER, write_every_kind


@pytest.mark.slow
def test_every_kind_is_valid_pdf_a_3_and_factur_x(tmp_path: Path) -> None:
    """veraPDF checks the PDF, and the official schema and rules of EN 16931 the invoice inside it."""
    settings, folder = tmp_path / "seller.yaml", tmp_path / "invoices"
    settings.write_text(SELLER)
    folder.mkdir()
    kinds = write_every_kind(read_seller(settings))
    kinds["branded"] = replace(next(iter(kinds.values())), brand=BRAND)
    for name, document in kinds.items():
        (folder / f"{name}.pdf").write_bytes(render_pdf(document))
    jars = fetch_jars(Path(__file__).with_name("mustang.lock"), Console(file=sys.__stderr__))
    check = ("org.mustangproject.commandline.Main", "--disable-file-logging", "--no-notices")
    command = [*java_command(jars), *check, "--action", "validateExpectValid", "-d", str(folder)]
    checked = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    problems = re.findall(r"(?:WARN|ERROR) org\.mustangproject.* - (.*(?:\n\s.*)*)", checked.stderr)
    assert problems == []
    assert checked.stderr.count(" valid (") == len(kinds)
