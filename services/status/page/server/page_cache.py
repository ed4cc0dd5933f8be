"""An in-memory cache of a folder's files for serving over HTTP. Each file is read and compressed once.

Each request checks the file with `stat`, so every process that serves the folder picks up a rewritten file at
its next request.
"""

from __future__ import annotations

import gzip
import os
import re
from hashlib import sha256
from pathlib import Path

from msgspec import Struct
from starlette.types import Message

type Headers = list[tuple[bytes, bytes]]

BYTES_MOST = 96 * 1024 * 1024
"""The cache's size limit per process. Beyond it, the files that were loaded first are evicted."""
CACHE_CONTROL = b"public, max-age=10, stale-while-revalidate=60, stale-if-error=86400"
_FOR_EVER = b"public, max-age=31536000, immutable"
_CONTENT_TYPES = {
    ".html": b"text/html; charset=utf-8",
    ".css": b"text/css; charset=utf-8",
    ".js": b"text/javascript; charset=utf-8",
    ".svg": b"image/svg+xml",
    ".png": b"image/png",
    ".json": b"application/json",
    ".pem": b"application/x-pem-file",
    ".atom": b"application/atom+xml; charset=utf-8",
    ".rss": b"application/rss+xml; charset=utf-8",
}
_FOR_PROGRAMS = (".json", ".atom", ".rss", ".svg")
"""The suffixes of the files that scripts on other sites may read (CORS)."""
SAFE_PATH = re.compile(r"/(?:[A-Za-z0-9_~-][A-Za-z0-9._~-]*/)*(?:[A-Za-z0-9_~-][A-Za-z0-9._~-]*)?")
"""Matches URL paths in which no part begins with a dot. This excludes `..` and half-written files."""
_HAS_DIGEST = re.compile(r"\.[0-9a-f]{8,64}\.\w+$")
_SECURITY: Headers = [
    (
        b"content-security-policy",
        b"default-src 'none'; script-src 'self'; connect-src 'self'; style-src 'self'; img-src 'self'; "
        b"form-action 'self'; frame-ancestors 'none'; base-uri 'none'",
    ),
    (b"x-content-type-options", b"nosniff"),
    (b"referrer-policy", b"no-referrer"),
]
_ANY_ORIGIN = (b"access-control-allow-origin", b"*")


class Encoding(Struct, frozen=True):
    """A file's plain or compressed body, with its ETag and the ASGI start messages for a 200 and a 304."""

    etag: bytes
    body: bytes
    ok: Message
    not_modified: Message


class CachedFile(Struct, frozen=True):
    """A file in both encodings. `version` is its inode, mtime (ns) and size, to detect changes."""

    version: tuple[int, int, int]
    plain: Encoding
    compressed: Encoding

    @property
    def size(self) -> int:
        return len(self.plain.body) + len(self.compressed.body)


class PageCache:
    """Caches the files under `root` for serving. `secure` adds the HSTS header, for an HTTPS-only site."""

    def __init__(self, root: Path, *, secure: bool = False, bytes_most: int = BYTES_MOST) -> None:
        self._root = str(root.absolute())
        self._files: dict[str, CachedFile] = {}
        self._size, self._bytes_most = 0, bytes_most
        hsts = [(b"strict-transport-security", b"max-age=31536000")] if secure else []
        self.security_headers: Headers = [*_SECURITY, *hsts]

    def find(self, path: str) -> CachedFile | None:
        """Returns the file for a URL's `path`, or None if there is none. A folder gives its index.html."""
        file = self._files.get(path)
        if file is None and not SAFE_PATH.fullmatch(path):
            return None
        name = self._root + path + ("index.html" if path.endswith("/") else "")
        try:
            if file is not None and file.version == file_version(os.stat(name)):  # noqa: PTH116 - for each request
                return file
            file = self._read(Path(name))
        except OSError, ValueError:
            self._drop(path)
            return None
        self._keep(path, file)
        return file

    def has_folder(self, path: str) -> bool:
        """Whether `path` lacks a trailing slash but names a folder with an index.html."""
        return not path.endswith("/") and self.find(path + "/") is not None

    def _read(self, path: Path) -> CachedFile:
        with path.open("rb") as file:
            version, body = file_version(os.fstat(file.fileno())), file.read()
        content_type = _CONTENT_TYPES.get(path.suffix, b"application/octet-stream")
        headers = [
            (b"content-type", b"application/feed+json" if path.name == "feed.json" else content_type),
            (b"cache-control", _FOR_EVER if _HAS_DIGEST.search(path.name) else CACHE_CONTROL),
            (b"vary", b"Accept-Encoding"),
            *([_ANY_ORIGIN] if path.suffix in _FOR_PROGRAMS else ()),
            *self.security_headers,
        ]
        etag = sha256(body).hexdigest()[:24].encode()
        plain = _encoding(b'"' + etag + b'"', body, headers)
        compressed = gzip.compress(body, 6, mtime=0)
        if len(compressed) >= len(body):
            return CachedFile(version, plain, plain)
        headers.append((b"content-encoding", b"gzip"))
        return CachedFile(version, plain, _encoding(b'"' + etag + b'-gz"', compressed, headers))

    def _keep(self, path: str, file: CachedFile) -> None:
        self._drop(path)
        if file.size <= self._bytes_most:
            while self._size + file.size > self._bytes_most:
                self._drop(next(iter(self._files)))
            self._files[path] = file
            self._size += file.size

    def _drop(self, path: str) -> None:
        if (file := self._files.pop(path, None)) is not None:
            self._size -= file.size


def file_version(stat: os.stat_result) -> tuple[int, int, int]:
    return stat.st_ino, stat.st_mtime_ns, stat.st_size


def _encoding(etag: bytes, body: bytes, headers: Headers) -> Encoding:
    start, headers = {"type": "http.response.start"}, [*headers, (b"etag", etag)]
    length = (b"content-length", str(len(body)).encode())
    without_body = [one for one in headers if one[0] not in (b"content-type", b"content-encoding")]
    return Encoding(
        etag,
        body,
        {**start, "status": 200, "headers": [*headers, length]},
        {**start, "status": 304, "headers": without_body},
    )
