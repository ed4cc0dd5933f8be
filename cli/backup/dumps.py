"""Stores a folder as a dump beside the archive, and reads it back. See docs/operations/back-up.md."""

from __future__ import annotations

import gzip
import re
import zlib
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import BinaryIO, Literal

from cryptography.cobblestone import Cobblestone256Decryptor, Cobblestone256Encryptor
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from msgspec import DecodeError, Struct, json
from zstandard import ZstdCompressor, ZstdDecompressor

from cli.archive.storage import ArchiveDamaged, Storage
from cli.backup.settings import is_local_folder
from garant.errors import OperatorError
from shared.security.backup_passphrase import derive_key

SECRETS = "secrets/"  # the subfolder that a passphrase always encrypts
_PATH = re.compile(r"dumps/(?P<name>\d{8}T\d{6}Z)\.(?:(?P<index>index)|.+\.(?:gz|enc))")
_PIECE_BYTES, _NONCE_BYTES = 16 * 1024 * 1024, 12
_HOURLY_KEPT = 3


class Dump(Struct):
    """A dump's index. It is written last, so a dump without one is incomplete."""

    name: str
    home: str
    salt: bytes  # empty if nothing is encrypted
    signing_keys: set[str] = set()  # identify the installation, even after it moves
    secrets: list[str] = []  # descriptions of what a restore without secrets lacks
    files: dict[str, list[str]] = {}  # the SHA-256 of each piece
    is_hourly: bool = False  # it was scheduled, and is not its day's first; all others count as daily
    is_all_encrypted: bool = False  # otherwise only the secrets are, if there is a salt
    is_exempt: bool = False  # its target needs no passphrase, because it had none before an upgrade
    format: Literal[1, 2] = 2  # they differ in how a file is encrypted

    @property
    def dumped_at(self) -> int:
        """When the dump was made (ms), according to its name."""
        return int(datetime.fromisoformat(self.name).timestamp()) * 1_000

    def is_encrypted(self, file: str) -> bool:
        return bool(self.salt) and (self.is_all_encrypted or file.startswith(SECRETS))

    def path_of(self, file: str, piece: int) -> str:
        ending = "enc" if self.is_encrypted(file) else "gz"
        return f"dumps/{self.name}.{file.replace('/', '+')}.{piece:04}.{ending}"

    def context_of(self, file: str) -> bytes:
        """Returns the text that is authenticated together with an encrypted file. It lists all the dump's
        files, so that a restore notices if one was removed from the index, or swapped for another."""
        return "\n".join([self.name, self.home, file, *sorted(self.files)]).encode()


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
    key = derive_key(passphrase, dump.salt) if dump.salt else b""
    dump.files = {
        one.relative_to(folder).as_posix(): [] for one in sorted(folder.rglob("*")) if one.is_file()
    }
    for file, checksums in dump.files.items():
        with (folder / file).open("rb") as stream:
            if dump.is_encrypted(file):
                pieces = _encrypt(stream, key, dump.context_of(file))
            else:
                pieces = (gzip.compress(one, 3) for one in iter(partial(stream.read, _PIECE_BYTES), b""))
            for number, data in enumerate(pieces):
                storage.write(path := dump.path_of(file, number), data)
                checksums.append(sha256(data).hexdigest())
                storage.read_checked(path, checksums[-1])
    storage.write(f"dumps/{dump.name}.index", gzip.compress(json.encode(dump)))


def read_dump(storage: Storage, dump: Dump, folder: Path, passphrase: str) -> None:
    """Writes the dump's files to `folder`. Without a passphrase, it leaves out the encrypted ones. Raises
    ArchiveDamaged, and OperatorError for a wrong passphrase."""
    key = derive_key(passphrase, dump.salt) if passphrase else b""
    for file, checksums in dump.files.items():
        paths = [dump.path_of(file, number) for number in range(len(checksums))]
        pieces = map(storage.read_checked, paths, checksums, strict=True)
        if not dump.is_encrypted(file):
            plain: Iterable[bytes] = map(gzip.decompress, pieces)
        elif not key:
            continue
        elif dump.format == 1:
            plain = map(partial(_decrypt_first_format, key), paths, pieces, strict=True)
        else:
            plain = _decrypt(pieces, key, dump.context_of(file))
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        try:
            with (folder / file).open("wb") as stream:
                stream.writelines(plain)
        except InvalidTag:
            raise OperatorError(
                f"Wrong passphrase for dump {dump.name}, or somebody has altered it. A dump needs the "
                "passphrase that was set when it was made. Nothing was restored."
            ) from None


def _encrypt(stream: BinaryIO, key: bytes, context: bytes) -> Iterator[bytes]:
    """Compresses and encrypts a file as one message, and yields that message in pieces."""
    compressor, encryptor = ZstdCompressor().compressobj(), Cobblestone256Encryptor(key, context)
    while len(plain := stream.read(_PIECE_BYTES)) == _PIECE_BYTES:
        yield encryptor.update(compressor.compress(plain))
    yield encryptor.update(compressor.compress(plain) + compressor.flush()) + encryptor.finalize()


def _decrypt(pieces: Iterable[bytes], key: bytes, context: bytes) -> Iterator[bytes]:
    decompressor, decryptor = ZstdDecompressor().decompressobj(), Cobblestone256Decryptor(key, context)
    for piece in pieces:
        yield decompressor.decompress(decryptor.update(piece))
    if rest := decryptor.finalize():  # the decompressor refuses any call after its frame has ended
        yield decompressor.decompress(rest)


def _decrypt_first_format(key: bytes, path: str, piece: bytes) -> bytes:
    return gzip.decompress(AESGCM(key).decrypt(piece[:_NONCE_BYTES], piece[_NONCE_BYTES:], path.encode()))


def choose_kept(names: Sequence[str], keep: int, hourly: Collection[str], is_local: bool = False) -> set[str]:
    """Returns the dumps to keep out of `names`, which is sorted oldest first. It keeps the last `keep` daily
    dumps and the last three `hourly` dumps. An hourly dump is dropped if it is older than every daily dump
    that is kept. A `keep` of 1 keeps only the newest dump, so that the backup fits on a small disk. The
    folder beside the data (`is_local`) keeps two: the newest dump, and the last daily dump before it."""
    if keep == 1:
        return set(names[-1:])
    if is_local:
        return {*names[-1:], *([name for name in names[:-1] if name not in hourly] or names[:-1])[-1:]}
    daily = [name for name in names if name not in hourly][-keep:]
    extra = [name for name in names if name in hourly and name > min(daily, default="")]
    return {*daily, *extra[-_HOURLY_KEPT:]}


def prune_dumps(storage: Storage, newest: str, keep: int, hourly: Collection[str] = ()) -> None:
    """Deletes the dumps older than `newest`, except for the complete dumps that `choose_kept` selects."""
    names = [name for name in list_dumps(storage) if name <= newest]
    kept = choose_kept(names, keep, hourly, is_local=is_local_folder(storage.location))
    for path in sorted(storage.list_files(), key=lambda path: not path.endswith(".index")):  # indexes first
        if (match := _PATH.fullmatch(path)) and match["name"] < newest and match["name"] not in kept:
            storage.delete(path)
