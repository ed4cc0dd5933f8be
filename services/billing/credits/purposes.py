"""The purposes of settlements in the ledger, such as a payment or a write-off. Code should read an entry's
`purpose` field: the `note` is only for people, and the idempotency key only detects repeated requests."""

from __future__ import annotations

from typing import Any, Literal

Purpose = Literal[
    "payment",
    "credit-note",
    "offset",
    "not-owed",
    "decline",
    "unpromised",
    "forfeit",
    "earlier-forfeit",
    "write-back",
]
"""Why a credit was settled or written off:

- payment: staff paid a credit out or waived a debt, or another billing system's document deducted the credit.
- credit-note: one of Garant's own credit notes settled the credit.
- offset: the credit was set against another credit of the same subscription.
- not-owed: a price reduction is not refunded. Nothing was paid, so nothing is ever charged back.
- decline: staff declined a credit, or the declined amount changed.
- unpromised: staff wrote a credit off because the vendor never promised it.
- forfeit: a credit lapsed because its subscription ended.
- earlier-forfeit: a forfeit booked by Garant 0.5.0 or earlier, which also wrote off credits that were owed.
- write-back: a forfeit, or the write-off of an unpromised credit, was reversed.
"""
RESTORED = "restored/"
"""The prefix of substitute idempotency keys. A database restore generates such a key when it recreates a
settlement, or the release of a held credit, and the original key is lost."""
OFFSET_NOTE = "offset against other credits of the subscription"
CREDIT_NOTE = "credit note "
"""The start of the `note` of an entry for one of Garant's own credit notes. The number follows."""
NOT_OWED = "refund not owed: "
"""The start of the `note` of an entry with the purpose "not-owed". The reason follows."""
UNPROMISED_NOTE = "declined: never promised"
REVERSED_NOTE = "write-off reversed"
_WRITE_OFFS = {REVERSED_NOTE: "write-back", UNPROMISED_NOTE: "unpromised"}


def infer_purpose(key: str, note: str) -> dict[str, Any]:
    """Infers `purpose` and its related fields from a settlement's key and note, which are all that release
    0.5.0 or earlier recorded."""
    if key.startswith("write-off/decline/"):
        return {"purpose": "decline", "declined_revision": int(key.rpartition("/")[2])}
    if key.startswith("write-off/"):
        return {"purpose": _WRITE_OFFS.get(note, "earlier-forfeit")}
    if note.startswith(CREDIT_NOTE) and key.startswith((f"{note.removeprefix(CREDIT_NOTE)}/", RESTORED)):
        return {"purpose": "credit-note", "credit_note": note.removeprefix(CREDIT_NOTE)}
    if note == OFFSET_NOTE:
        return {"purpose": "offset"}
    return {"purpose": "not-owed" if note.startswith(NOT_OWED) else "payment"}
