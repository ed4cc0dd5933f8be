"""Makes a nested struct safe to decode in several threads."""

from __future__ import annotations

from typing import TypeVar

import msgspec

T = TypeVar("T")


def decoded_in_threads(struct: type[T]) -> type[T]:
    """Has msgspec prepare the class now. It would do so at the first use, and crashes the process if another
    thread decodes the class meanwhile. A class in a module's own `Decoder` is prepared already."""
    msgspec.json.Decoder(struct)
    return struct
