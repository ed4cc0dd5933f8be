"""Subscriptions come from another billing system's CSV file, as often as it is exported."""

from __future__ import annotations

from pathlib import Path

from services.billing.api import build_api
from tests.cli.kit.commands import TOKEN, garant, garant_json, run, serve_api
from tests.services.billing.kit.basics import RULES, Billing

HEADER = "subscription,account,price,currency,term,starts_on,ends_on,deployment,language,targets"


def test_a_file_is_imported_again_and_again(billing: Billing, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("GARANT_STATUS_URL", "nowhere")  # the import needs only billing
    file = tmp_path / "subscriptions.csv"
    command = f"subscription import {file} --allow-unknown-targets"

    def imported(*lines: str) -> list[str]:
        file.write_text("\n".join([HEADER, *lines]))
        return garant(command).splitlines()

    with serve_api(build_api(billing.engine, RULES, TOKEN, billing.clock, list, list), "billing"):
        first = "S-1,C-1,100,CHF,month,2026-01-01,,cloud,de,shop api"
        second = "S-2,C-2,1200.00,EUR,year,2026-01-01,2027-01-01,on-premises,fr,erp"
        assert imported(first, second) == ["S-1: started", "S-2: started, ends on 2027-01-01"]
        assert imported(first, second) == ["S-1: unchanged", "S-2: unchanged"]
        file.write_text("subscription,account,price\nS-1,C-1,100\nS-2,C-2,1200\n")
        assert garant(command).splitlines() == ["S-1: unchanged", "S-2: unchanged"]
        assert imported(second.replace("2027-01-01", "").replace("erp", "erp vpn")) == [
            "S-2: changed targets, continues"
        ]
        assert garant_json("subscription list")[0]["targets"] == ["shop", "api"]

        file.write_text("subscription,targets\nS-1,shop\nS-3,shop\n")
        without_prices = run(command)
        assert "S-1: changed targets" in without_prices.output
        assert "line 3: the column 'account' is missing" in without_prices.output

        file.write_text(f"{HEADER}\nS-3,C-3,a lot,CHF,month,2026-01-01,,,,\n{first}\n")
        refused = run(command)
        assert refused.exit_code == 1
        assert "line 2: 'a lot' is not an amount" in refused.output
        assert "S-1: changed targets" in refused.output
