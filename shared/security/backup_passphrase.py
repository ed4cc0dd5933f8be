"""Derives a backup's key from its passphrase, and tracks whether an admin must type that passphrase again.

Up to release 0.6.0, a passphrase encrypted only the secrets in a dump, so nobody had to keep a copy of it.
Such an installation encrypts whole dumps only once an admin has shown that they know the passphrase. A file
in GARANT_HOME holds that state. Until then it has a salt and a digest of the key; afterwards it is empty.
"""

from __future__ import annotations

import hmac
import os
import unicodedata
from hashlib import scrypt, sha256
from pathlib import Path

from shared.security.private_files import write_atomically

SALT_BYTES = 16
_FILE = ".backup-passphrase"


def derive_key(passphrase: str, salt: bytes) -> bytes:
    """Returns the 32-byte key for a passphrase. This takes 128 MiB of memory, to slow down guessing."""
    typed = unicodedata.normalize("NFC", passphrase.strip()).encode(errors="surrogateescape")
    return scrypt(typed, salt=salt, n=2**17, r=8, p=1, maxmem=2**28, dklen=32)


def is_confirmed(home: Path) -> bool:
    """Whether a passphrase may encrypt this installation's whole dumps."""
    return _read_state(home) == b""


def is_confirmation_awaited(home: Path) -> bool:
    return bool(_read_state(home))


def await_confirmation(home: Path, passphrase: str) -> None:
    """Notes which passphrase an admin must type, without storing the passphrase itself."""
    write_atomically(home / _FILE, _make_check(passphrase, os.urandom(SALT_BYTES)))


def stop_waiting(home: Path) -> None:
    """Stops asking admins for a passphrase that was removed. If one is set again, they are asked anew."""
    if is_confirmation_awaited(home):
        (home / _FILE).unlink()


def is_awaited_passphrase(home: Path, typed: str) -> bool:
    check = _read_state(home) or b""
    return hmac.compare_digest(check, _make_check(typed, check[:SALT_BYTES]))


def confirm(home: Path) -> None:
    """Lets the passphrase encrypt whole dumps from now on."""
    write_atomically(home / _FILE, b"")


def _make_check(passphrase: str, salt: bytes) -> bytes:
    return salt + sha256(derive_key(passphrase, salt)).digest()


def _read_state(home: Path) -> bytes | None:
    return (home / _FILE).read_bytes() if os.access(home / _FILE, os.R_OK) else None
