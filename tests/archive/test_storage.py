"""Folders and S3 buckets hold the same files, and say what is wrong with them."""

from __future__ import annotations

from hashlib import sha256
from pathlib import Path

import pytest

from cli.archive.storage import ArchiveDamaged, Storage, StorageFailed


@pytest.fixture(params=["folder", "s3"])
def storage(request: pytest.FixtureRequest, tmp_path: Path) -> Storage:
    if request.param == "s3":
        request.getfixturevalue("s3")
        return Storage("s3://archive/some/prefix/")
    return Storage(str(tmp_path / "archive"))


@pytest.mark.slow
def test_files_are_written_read_listed_and_deleted(storage: Storage) -> None:
    large = bytes(range(256)) * 50_000  # an upload in several parts
    assert storage.list_files() == []
    assert storage.read("a/b.txt") is None
    storage.write("a/b.txt", b"first")
    storage.write("a/b.txt", large)
    storage.write("manifest.json", b"{}")
    assert storage.list_files() == ["a/b.txt", "manifest.json"]
    assert storage.read_checked("a/b.txt", sha256(large).hexdigest()) == large
    with pytest.raises(ArchiveDamaged, match=r"a/b\.txt is damaged"):
        storage.read_checked("a/b.txt", sha256(b"other").hexdigest())
    storage.delete("a/b.txt")
    assert storage.list_files() == ["manifest.json"]
    with pytest.raises(ArchiveDamaged, match=r"a/b\.txt is missing"):
        storage.read_checked("a/b.txt", "")


def test_an_address_without_a_bucket_is_refused() -> None:
    for location in ("s3://", "s3:///prefix"):
        with pytest.raises(StorageFailed, match="names no bucket: write s3://BUCKET/PREFIX"):
            Storage(location)
