"""Folders and S3 buckets hold the same files, and say what is wrong with them."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from hashlib import sha256
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from cli.archive import storage as storage_module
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
    assert (storage.list_files("a"), storage.list_files("b")) == (["a/b.txt"], [])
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


@pytest.mark.slow
def test_a_subfolder_that_cannot_be_read_is_left_out(tmp_path: Path) -> None:
    Storage(str(tmp_path)).write("a/b.txt", b"")
    (tmp_path / "lost+found").mkdir(mode=0)
    for path in (tmp_path, tmp_path / "a"):
        path.chmod(0o755)
    as_a_user = "import os; os.getuid() or os.setuid(65534)"  # root may read everything
    script = f"from cli.archive.storage import Storage; {as_a_user}; print(Storage('.').list_files())"
    done = subprocess.run([sys.executable, "-c", script], cwd=tmp_path, capture_output=True, text=True)
    (tmp_path / "lost+found").rmdir()
    assert done.stdout == "['a/b.txt']\n", done.stderr


@pytest.fixture
def aws_settings(monkeypatch: pytest.MonkeyPatch) -> Iterator[pytest.MonkeyPatch]:
    """Made-up keys, and no other AWS_ variable before or after the test."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    os.environ.update(dict.fromkeys(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), "made-up"))
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    with pytest.MonkeyPatch.context() as patch:
        yield patch
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]


@pytest.mark.parametrize(
    ("address", "scheme", "host"),
    [
        ("s3.example.ch", "https", "s3.example.ch"),
        (" minio:9000/ ", "https", "minio:9000"),
        ("HTTP://[::1]:9000", "http", "[::1]:9000"),
        ("https://s3.example.ch/bucket", "https", "s3.example.ch"),
        ("", "https", None),
    ],
)
def test_the_client_gets_the_endpoint_however_it_is_written(
    aws_settings: pytest.MonkeyPatch, address: str, scheme: str, host: str | None
) -> None:
    options: dict[str, object] = {}
    aws_settings.setattr(storage_module.fs, "S3FileSystem", lambda **given: options.update(given))
    aws_settings.setenv("AWS_ENDPOINT_URL", address)
    Storage("s3://archive")
    assert (options["scheme"], options["endpoint_override"]) == (scheme, host)


@pytest.mark.parametrize(
    "address", ["s3://a", "https:/a.example", "https//a.example", "https://", "a:b", " "]
)
def test_a_malformed_endpoint_is_refused(aws_settings: pytest.MonkeyPatch, address: str) -> None:
    aws_settings.setattr(storage_module.fs, "S3FileSystem", None)
    aws_settings.setenv("AWS_ENDPOINT_URL", address)
    with pytest.raises(StorageFailed, match="AWS_ENDPOINT_URL is not an address"):
        Storage("s3://archive")


class StoreWithoutChecksums(BaseHTTPRequestHandler):
    """Accepts every request that has no checksum header."""

    protocol_version = "HTTP/1.1"

    def answer(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, body = (
            200,
            "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>",
        )
        if "x-amz-checksum" in str(self.headers):
            status, body = 400, "<Error><Code>InvalidArgument</Code><Message>x-amz-checksum</Message></Error>"
        elif "uploadId" in self.path:
            body = "<CompleteMultipartUploadResult><ETag>1</ETag></CompleteMultipartUploadResult>"
        self.send_response(status)
        for name, value in {"ETag": "1", "Content-Length": str(len(body)), "Connection": "close"}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body.encode())

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = answer  # noqa: N815

    def log_message(self, *_: object) -> None:
        pass


@pytest.mark.slow
def test_a_store_that_refuses_checksum_headers_works(aws_settings: pytest.MonkeyPatch) -> None:
    with ThreadingHTTPServer(("127.0.0.1", 0), StoreWithoutChecksums) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        aws_settings.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{server.server_port}")
        storage = Storage("s3://archive/prefix")
        storage.write("a", b"data")
        assert storage.read("a")
        storage.delete("a")
        aws_settings.setenv("AWS_REQUEST_CHECKSUM_CALCULATION", "when_supported")
        with pytest.raises(StorageFailed, match="may refuse checksums") as failure:
            Storage("s3://archive/prefix").delete("a")
        assert "keys" not in str(failure.value)
        server.shutdown()


class StoreWithAgent(StoreWithoutChecksums):
    """Also plays the agent of EKS Pod Identity, and accepts only the key that it hands out for a token."""

    def answer(self) -> None:
        login = self.headers.get("Authorization", "")
        if self.path == "/v1/credentials" and login == "token-of-the-pod":
            keys = {"AccessKeyId": "of-the-role", "SecretAccessKey": "s", "Token": "t"}
            body = json.dumps(keys | {"Expiration": "2099-01-01T00:00:00Z"}).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)
        elif "Credential=of-the-role/" in login:
            super().answer()
        else:
            self.send_error(403)

    do_GET = do_HEAD = do_PUT = do_POST = answer  # noqa: N815


@pytest.mark.slow
def test_without_keys_the_identity_of_the_pod_is_used(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("token-of-the-pod")
    with ThreadingHTTPServer(("127.0.0.1", 0), StoreWithAgent) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        address = f"http://127.0.0.1:{server.server_port}"
        pod = {
            "HOME": str(tmp_path),
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_ENDPOINT_URL": address,
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{address}/v1/credentials",
            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(tmp_path / "token"),
        }
        script = "from cli.archive.storage import Storage; Storage('s3://archive/prefix').write('a', b'data')"
        done = subprocess.run([sys.executable, "-c", script], env=pod, capture_output=True, text=True)
        server.shutdown()
    assert done.returncode == 0, done.stderr
