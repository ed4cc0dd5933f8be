"""Pauses invoicing and emailed sign-in links after `garant restore`, until staff have checked the data."""

from __future__ import annotations

from services.billing.restore.hold import WAITING, hold_invoicing
from services.support.tickets.restore_database import pause_sign_in
from shared.settings import HomeSettings


def hold_after_restore(dumped_at: int) -> str:
    """Pauses sign-in links and invoicing, and returns a report of what is paused. `dumped_at` is the time of
    the database dumps (ms). Call this after `align_database`, with the services stopped and their settings in
    the environment. Raises NotAligned and DatabaseUnusable."""
    home = HomeSettings().home
    pause_sign_in(home, dumped_at, others=("billing", "status"))
    lines = [
        "Passkeys and emailed sign-in links are paused, for customers too. Sign in with `garant staff link` "
        "and see Today, or run `garant archive review`."
    ]
    if hold_invoicing(home, dumped_at):
        lines.append(WAITING)
    return "\n".join(lines)
