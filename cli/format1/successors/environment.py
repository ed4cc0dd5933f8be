"""Copies the values of format 1's environment variables to the variables that replaced them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, MutableMapping

from cli.format1.successors.rows import Setting
from cli.format1.successors.table import RELAY, SETTINGS


def translate_settings(environment: MutableMapping[str, str], handled: Collection[Setting] = ()) -> list[str]:
    """Copies each old variable to its successor, unless the successor is set. The old variables stay. Returns
    messages for the operator that name the translated and the ignored variables, never their values."""
    # Settings are case-insensitive, and an empty value counts as unset.
    values = {name.upper(): value for name, value in environment.items() if value}
    has_own_relay = "GARANT_SUPPORT_SMTP_HOST" in values or "GARANT_SUPPORT_MAIL_PROVIDER" in values
    takes_relay = "GARANT_NOTIFY_SMTP_HOST" in values and not has_own_relay
    lines, ignored = [], defaultdict[str, list[str]](list)
    for row in SETTINGS:
        if row.old not in values or row in handled or values.get(row.new) == values[row.old]:
            continue
        if not row.new:
            ignored[row.note].append(row.old)
        elif row in RELAY and not takes_relay:
            ignored["All email goes through support's relay now, GARANT_SUPPORT_SMTP_HOST"].append(row.old)
        elif row.new in values:
            ignored[f"Its successor {row.new} has another value"].append(row.old)
        else:
            environment[row.new] = values[row.new] = values[row.old]
            lines.append(f"note: {row.old} is now {row.new}." + (f" {row.note}." if row.note else ""))
    for advice, names in ignored.items():
        lines.append(
            f"warning: {', '.join(names)} {'has' if len(names) == 1 else 'have'} no effect. {advice}."
        )
    return lines
