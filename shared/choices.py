"""The fixed sets of values that events, locales and HTTP contracts share.

They stand apart so that a command can read a contract without loading msgspec or the locales.
"""

from __future__ import annotations

from typing import Literal

Language = Literal["fr", "de", "it", "en"]
Severity = Literal["down", "serious", "moderate", "limited"]
State = Literal["up", "down", "unmeasured"]
