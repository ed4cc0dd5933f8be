"""The result of testing an external system in `garant platform check`."""

from __future__ import annotations

from typing import Literal, NamedTuple


class Diagnosis(NamedTuple):
    """A one-line test result for an external system, without secrets or personal data.

    `error` means that the system answered and cannot work as configured. `warning` means that it works with a
    limitation, or did not answer, perhaps because of this machine's network. For both, `text` says what to
    change. For `ok`, it says what was tested.
    """

    level: Literal["ok", "warning", "error"]
    text: str
