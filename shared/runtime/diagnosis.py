"""What `garant platform check` has found out by trying a system that is not Garant's."""

from __future__ import annotations

from typing import Literal, NamedTuple


class Diagnosis(NamedTuple):
    """One line about an outside system, without secrets and personal data.

    `error`: the system has answered, and will not work like this. `warning`: it did not answer, which may be
    the fault of this machine's network, or it works with a limit. Both say what to change. `ok` says what was
    tried.
    """

    level: Literal["ok", "warning", "error"]
    text: str
