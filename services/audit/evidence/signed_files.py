"""Reads a customer's signed file: an evidence file, or a monthly list of outages, uptime and credits. The
list may be attached to a PDF statement."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Sequence
from io import BytesIO
from typing import Annotated

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from msgspec import Meta, Struct, json
from msgspec.structs import asdict
from pypdf import PdfReader

from garant.client.status.monthly_list import ATTACHMENT, TZDATA_VERSION, MonthlyList
from garant.errors import OperatorError
from garant.events import EventRejected, ReplayLine
from garant.events.codec import decode_line, encode_entry
from services.audit.figures.monthly_list import list_month
from services.sla.projections.engine.history import History
from services.sla.projections.engine.sla_projection import SlaProjection
from shared.security.signatures import BadSignature, verify
from shared.user_input.text_files import decode_text


class SignedFile(Struct, frozen=True):
    """A file with a valid signature by the key with the id `key`. `lines` and `history` are set for an
    evidence file, but not for a monthly list."""

    key: str
    figures: MonthlyList
    lines: Sequence[ReplayLine] = ()
    history: History | None = None


class _Versions(Struct):
    """The last line of an evidence file, reduced to the versions of the SLA rules and of tzdata."""

    rules: int | None = None
    tzdata: Annotated[str, Meta(pattern=TZDATA_VERSION)] | None = None


def read_signed_file(data: bytes, keys: Sequence[Ed25519PublicKey]) -> SignedFile:
    """Verifies and parses a signed file. Raises BadSignature. Raises TextUnreadable or OperatorError if the
    file cannot be read."""
    text = decode_text(_attached_list(data) if data.startswith(b"%PDF-") else data)
    if not text.lstrip().startswith("{"):
        raise OperatorError("It is not an evidence file, a statement or a signed list.")
    # An editor may change the encoding and line ends, which is not forgery. Only verified bytes are used.
    rows = filter(None, map(bytes.strip, text.encode().splitlines()))
    content, key = verify(b"".join(row + b"\n" for row in rows), keys)
    try:
        if content.startswith(b'{"type":"MonthlyList"'):
            return SignedFile(key, MonthlyList.model_validate_json(content))
        lines = [decode_line(row) for row in content.splitlines()]
        versions = json.decode(content.splitlines()[-1], type=_Versions) if lines else _Versions()
        history = apply_lines(SlaProjection(History()), lines)
        accounts = {one.account for one in history.subscriptions.values()}
        [account] = accounts | {one.account for one in history.tickets.values()}
    except ValueError as error:
        raise OperatorError(
            f"Its signature is good, but its content is not valid ({error}). Install the version of Garant "
            "that your vendor runs, and the tzdata that the file's last line names. If that does not help, "
            "ask the vendor to explain the file."
        ) from None
    figures = list_month(account, [(history, history.subscriptions)], None)
    return SignedFile(key, figures.model_copy(update=asdict(versions)), lines, history)


def apply_lines(projection: SlaProjection, lines: Iterable[ReplayLine]) -> History:
    """Replays lines of an evidence file. Raises ValueError for a line that Garant would not have written."""
    history = projection.history
    for offset, line in enumerate(lines, history.position + 1):
        if line.recorded_at < history.recorded_at or line.source:
            raise ValueError(f"line {offset + 1} goes back in time or has a source")
        for event, _ in projection.apply(offset, encode_entry(line.recorded_at, line.event)):
            if isinstance(event, EventRejected):
                raise ValueError(f"line {offset + 1}: {event.reason}")
    return history


def _attached_list(pdf: bytes) -> bytes:
    logging.getLogger("pypdf").setLevel(logging.CRITICAL)
    try:
        attached = PdfReader(BytesIO(pdf)).attachments.get(ATTACHMENT)
    except Exception:  # pypdf raises many kinds of error for a damaged file
        raise OperatorError("This PDF is damaged. Use the statement as you received it.") from None
    if not attached:
        raise BadSignature(
            "This PDF has no signed list. Statements from before your vendor began to sign have none, and "
            "printing to PDF drops it. Use the original, or download the statement again."
        )
    return attached[0]
