"""The tasks that the Today page lists."""

from __future__ import annotations

from msgspec import Struct


class Task(Struct, frozen=True):
    """A task on the Today page. `icon` is its topic. `at` (ms) is its due time, or when the problem began.
    `id` distinguishes tasks that link to the same page. A ticket can have a second deadline, `resolve_by`
    (ms). A system problem has `advice`, with commands between backticks, and may have a `runbook`."""

    icon: str
    title: str
    url: str
    detail: str = ""
    at: int | None = None
    tone: str = ""
    id: str = ""
    resolve_by: int | None = None
    resolution_tone: str = ""
    advice: str = ""
    runbook: str = ""
