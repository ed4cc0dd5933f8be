"""Tells `garant platform check` which conditions in a running installation need an operator's attention."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

from cli.local.run_state import read_run
from cli.terminal.output import one_line
from shared.alerts.wording import alert_locale
from shared.conditions.collect import SERVICES, collect_conditions, drop_pending
from shared.conditions.wording import word_advice, word_case

_CASES_MOST = 10


def describe_conditions(home: Path) -> Iterator[str]:
    """Yields a line for each problem that the running services report, and nothing before Garant starts."""
    is_up, locale = read_run(home) is not None, alert_locale("en")
    asked = [
        (one.name, one.url) for one in SERVICES if is_up or os.environ.get(f"GARANT_{one.name.upper()}_URL")
    ]
    for one in drop_pending(collect_conditions(asked)):
        for case in one.cases[:_CASES_MOST]:
            sentence = word_case(one, case, locale, "UTC") + (" UTC" if "{at}" in one.sentence["en"] else "")
            reason = f" ({case.detail})" if case.detail else ""
            yield one_line(f"{one.name}: {sentence}{reason}. {word_advice(one, locale)}")
        if len(one.cases) > _CASES_MOST:
            yield f"{one.name}: the console shows further cases."
