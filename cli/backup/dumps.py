"""Stores a folder as a dump beside the archive, and reads it back. See docs/operations/back-up.md."""

from __future__ import annotations

import gzip
import os
import re
import unicodedata
import zlib
from collections.abc import Collection, Sequence
from contextlib import suppress
from datetime import datetime
from functools import partial
from hashlib import sha256
from pathlib import Path

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.scrypt import Scrypt
from msgspec import DecodeError, Struct, json

from cli.archive.storage import ArchiveDamaged, Storage
from garant.errors import OperatorError

SECRETS = "secrets/"  # the subfolder that is encrypted, or left out
_PATH = re.compile(r"dumps/(?P<name>\d{8}T\d{6}Z)\.(?:(?P<index>index)|.+\.(?:gz|enc))")
_PIECE_BYTES, _NONCE_BYTES = 16 * 1024 * 1024, 12
_HOURLY_KEPT = 3


class Dump(Struct, tag=1, tag_field="format"):
    """A dump's index. It is written last, so a dump without one is incomplete."""

    name: str
    home: str
    salt: bytes  # empty if the secrets are left out
    signing_keys: set[str] = set()  # identify the installation, even after it moves
    secrets: list[str] = []  # descriptions of what a restore without secrets lacks
    files: dict[str, list[str]] = {}  # the SHA-256 of each piece
    is_hourly: bool = False  # it was scheduled, and is not its day's first; all others count as daily

    @property
    def dumped_at(self) -> int:
        """When the dump was made (ms), according to its name."""
        return int(datetime.fromisoformat(self.name).timestamp()) * 1_000

    def path_of(self, file: str, piece: int) -> str:
        ending = "enc" if file.startswith(SECRETS) else "gz"
        return f"dumps/{self.name}.{file.replace('/', '+')}.{piece:04}.{ending}"

    def derive_key(self, passphrase: str) -> AESGCM | None:
        typed = unicodedata.normalize("NFC", passphrase.strip()).encode(errors="surrogateescape")
        return AESGCM(Scrypt(self.salt, 32, n=2**17, r=8, p=1).derive(typed)) if passphrase else None


def list_dumps(storage: Storage) -> list[str]:
    """The names of the complete dumps, oldest first."""
    return [one["name"] for one in map(_PATH.fullmatch, storage.list_files("dumps")) if one and one["index"]]


def read_index(storage: Storage, name: str) -> Dump:
    with suppress(ValueError, DecodeError, EOFError, gzip.BadGzipFile, zlib.error):  # gzip has a checksum
        dump = json.decode(gzip.decompress(storage.read(f"dumps/{name}.index") or b""), type=Dump)
        if not any({"", ".."} & set(file.split("/")) for file in dump.files):
            return dump
    raise ArchiveDamaged(f"Dump {name} is missing or damaged, or a newer version of Garant wrote it.")


def write_dump(storage: Storage, dump: Dump, folder: Path, passphrase: str) -> None:
    """Copies the files of `folder` to `storage`, verifies each copy, and then writes the dump's index."""
    key = dump.derive_key(passphrase)
    for source in sorted(folder.rglob("*")):
        file = source.relative_to(folder).as_posix()
        if source.is_dir() or (file.startswith(SECRETS) and not key):
            continue
        checksums = dump.files[file] = []
        with source.open("rb") as stream:
            for number, plain in enumerate(iter(partial(stream.read, _PIECE_BYTES), b"")):
                path, data = dump.path_of(file, number), gzip.compress(plain, 3)
                if key and file.startswith(SECRETS):
                    nonce = os.urandom(_NONCE_BYTES)
                    data = nonce + key.encrypt(nonce, data, path.encode())
                storage.write(path, data)
                checksums.append(sha256(data).hexdigest())
                storage.read_checked(path, checksums[-1])
    storage.write(f"dumps/{dump.name}.index", gzip.compress(json.encode(dump)))


def read_dump(storage: Storage, dump: Dump, folder: Path, passphrase: str) -> None:
    """Writes the dump's files to `folder`. Raises ArchiveDamaged, and OperatorError for a wrong key."""
    key = dump.derive_key(passphrase)
    for file, checksums in dump.files.items():
        if file.startswith(SECRETS) and not key:
            continue
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        with (folder / file).open("wb") as stream:
            for number, checksum in enumerate(checksums):
                data = storage.read_checked(path := dump.path_of(file, number), checksum)
                if key and file.startswith(SECRETS):
                    try:
                        data = key.decrypt(data[:_NONCE_BYTES], data[_NONCE_BYTES:], path.encode())
                    except InvalidTag:
                        raise OperatorError("Wrong passphrase. Nothing was restored.") from None
                stream.write(gzip.decompress(data))


def choose_kept(names: Sequence[str], keep: int, hourly: Collection[str]) -> set[str]:
    """Returns the dumps to keep out of `names`, which is sorted oldest first. It keeps the last `keep` daily
    dumps and the last three `hourly` dumps. An hourly dump is dropped if it is older than every daily dump
    that is kept. A `keep` of 1 keeps only the newest dump, so that the backup fits on a small disk."""
    if keep == 1:
        return set(names[-1:])
    daily = [name for name in names if name not in hourly][-keep:]
    extra = [name for name in names if name in hourly and name > min(daily, default="")]
    return {*daily, *extra[-_HOURLY_KEPT:]}


def prune_dumps(storage: Storage, newest: str, keep: int, hourly: Collection[str] = ()) -> None:
    """Deletes the dumps older than `newest`, except for the complete dumps that `choose_kept` selects."""
    kept = choose_kept([name for name in list_dumps(storage) if name <= newest], keep, hourly)
    for path in sorted(storage.list_files(), key=lambda path: not path.endswith(".index")):  # indexes first
        if (match := _PATH.fullmatch(path)) and match["name"] < newest and match["name"] not in kept:
            storage.delete(path)
