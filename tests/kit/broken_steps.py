"""Makes one step of a queue fail for one row, as a bug or damaged data would."""

from __future__ import annotations

from typing import Any

import pytest

from shared.database import queues


def break_for(
    monkeypatch: pytest.MonkeyPatch, owner: object, step: str, marker: str, error: Exception | None = None
) -> None:
    """Makes the function `step` of `owner` raise whenever `marker` appears in its arguments."""
    real = getattr(owner, step)

    def broken(*args: Any, **more: Any) -> Any:
        if marker in repr((args, more)):
            raise error or ValueError(marker)
        return real(*args, **more)

    monkeypatch.setattr(owner, step, broken)


def retry_set_aside() -> None:
    """Makes all rows that were set aside due again, as a restart does."""
    queues._failed.clear()
