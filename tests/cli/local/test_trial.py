"""The servers of a trial on Kubernetes, outside the image that has them."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner

from cli.local.trial import TrialFailed, app


@pytest.mark.parametrize(
    ("server", "missing"),
    [("kafka", "garant-trial"), ("mail", "GARANT_DEMO_MAIL"), ("postgres", "GARANT_TRIAL_POSTGRES")],
)
def test_what_is_missing_is_an_error_that_says_what_to_do(
    server: str, missing: str, tmp_path: Path, clean_environment: pytest.MonkeyPatch
) -> None:
    clean_environment.setenv("GARANT_TRIAL_KAFKA_FOLDER", str(tmp_path))
    with pytest.raises(TrialFailed, match=missing):
        CliRunner().invoke(app, [server], catch_exceptions=False)
