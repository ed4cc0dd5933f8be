"""Reads and writes an archive's files, in a folder or under a prefix in an S3 bucket."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256
from pathlib import Path
from typing import Any

from pyarrow import fs

from garant.errors import OperatorError
from shared.security.private_files import write_atomically

_SCHEME = "s3://"
_CONNECT_TIMEOUT_S, _REQUEST_TIMEOUT_S, _MAX_ATTEMPTS = 5.0, 60.0, 4
_ENDPOINT = re.compile(r"(?i)(?:(https?)://|(?!https?[:/]))((?:[\w.-]+|\[[\da-f:.]+\])(?::\d+)?)(?:/.*)?")


class StorageFailed(OperatorError):
    """The folder or bucket cannot be read or written; the message says why."""


class ArchiveDamaged(OperatorError):
    """A file of the archive is missing or not what was written; the message names it."""


class Storage:
    """The files at a location: a folder, or `s3://BUCKET/PREFIX`.

    S3 is configured by AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_ENDPOINT_URL.
    """

    def __init__(self, location: str) -> None:
        self.location = location.rstrip("/") or "/"
        self._folder = None if location.startswith(_SCHEME) else Path(location)
        self._root = self.location.removeprefix(_SCHEME)
        if self._folder is None and not location.removeprefix(_SCHEME).partition("/")[0]:
            raise StorageFailed(f"{location} names no bucket: write s3://BUCKET/PREFIX.")
        with self._explaining_errors():
            self._files: Any = fs.LocalFileSystem() if self._folder else _open_s3()

    def write(self, path: str, data: bytes) -> None:
        """Writes a file atomically, so that a failure leaves no partial file. Raises StorageFailed."""
        with self._explaining_errors(path):
            if self._folder is not None:
                write_atomically(self._folder / path, data)
                return
            with self._files.open_output_stream(f"{self._root}/{path}", compression=None) as stream:
                stream.write(data)

    def read(self, path: str) -> bytes | None:
        """Returns the content of a file, or None if the file does not exist. Raises StorageFailed."""
        with self._explaining_errors(path):
            try:
                with self._files.open_input_stream(f"{self._root}/{path}", compression=None) as stream:
                    return bytes(stream.read())
            except FileNotFoundError:
                return None

    def read_checked(self, path: str, checksum: str) -> bytes:
        """Returns a file's content after checking its SHA-256. Raises ArchiveDamaged and StorageFailed."""
        data = self.read(path)
        if data is None:
            raise ArchiveDamaged(f"{self.location}/{path} is missing: use another copy of the archive.")
        if sha256(data).hexdigest() != checksum:
            raise ArchiveDamaged(
                f"{self.location}/{path} is damaged (its checksum differs): use another copy of the archive."
            )
        return data

    def list_files(self, folder: str = "") -> list[str]:
        """Returns the paths of all files, or of those in `folder`, relative to the location. Leaves out the
        subfolders that this user may not read, such as a disk's lost+found. Raises StorageFailed."""
        top = fs.FileSelector(f"{self._root}/{folder}", allow_not_found=True, recursive=not self._folder)
        with self._explaining_errors(folder):
            found = self._files.get_file_info(top)
        paths = {one.path.removeprefix(self._root).lstrip("/"): one for one in found}
        files = [path for path, one in paths.items() if one.is_file]
        for path, one in paths.items():
            if self._folder and one.type == fs.FileType.Directory and os.access(one.path, os.R_OK | os.X_OK):
                files += self.list_files(path)
        return sorted(files)

    def delete(self, path: str) -> None:
        """Deletes a file. Raises StorageFailed."""
        with self._explaining_errors(path):
            self._files.delete_file(f"{self._root}/{path}")

    @contextmanager
    def _explaining_errors(self, path: str = "") -> Iterator[None]:
        try:
            yield
        except OSError as error:
            where = f"{self.location}/{path}".rstrip("/")
            hint = "Check the bucket, AWS_ENDPOINT_URL, AWS_REGION and the keys."
            if re.search(r"(?i)no space left|quota ?exceeded|storage ?full", str(error)):
                hint = "Make room there. `garant backup` does so if you lower GARANT_BACKUP_KEEP."
            elif self._folder:
                hint = "Check that the folder exists, and that this user may use it."
            elif re.search(r"(?i)checksum|not ?implemented", str(error)):
                hint = "The store may refuse checksums: set AWS_REQUEST_CHECKSUM_CALCULATION=when_required."
            raise StorageFailed(f"{where}: {error}. {hint}") from error


def _open_s3() -> Any:
    scheme = host = None
    if address := os.environ.get("AWS_ENDPOINT_URL_S3") or os.environ.get("AWS_ENDPOINT_URL"):
        if not (endpoint := _ENDPOINT.fullmatch(address.strip())):
            raise StorageFailed("AWS_ENDPOINT_URL is not an address: write it like https://s3.example.ch")
        scheme, host = endpoint.groups()
        # Many stores other than Amazon's refuse the SDK's checksum headers. The archive has its own.
        os.environ.setdefault("AWS_REQUEST_CHECKSUM_CALCULATION", "when_required")
        os.environ.setdefault("AWS_RESPONSE_CHECKSUM_VALIDATION", "when_required")
    return fs.S3FileSystem(
        region=os.environ.get("AWS_REGION") or os.environ.get("AWS_DEFAULT_REGION") or "us-east-1",
        endpoint_override=host,
        scheme=(scheme or "https").lower(),
        connect_timeout=_CONNECT_TIMEOUT_S,
        request_timeout=_REQUEST_TIMEOUT_S,
        retry_strategy=fs.AwsStandardS3RetryStrategy(max_attempts=_MAX_ATTEMPTS),
    )
