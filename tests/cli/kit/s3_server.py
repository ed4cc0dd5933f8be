"""S3Proxy, an S3 server for tests: it checks signatures, and keeps its objects in a folder."""

from __future__ import annotations

import subprocess
from pathlib import Path

from rich.console import Console

from cli.local.child_process import ends_with_starter, stop_process
from cli.local.jars import fetch_jars
from cli.local.java import java_command
from cli.local.ports import HOST, accepts, free_port
from tests.kit.waiting import eventually

_LOCK = Path(__file__).with_name("jars.lock")
_KEY, _SECRET = "garant", "secret-of-the-tests"


class S3Server:
    """A server with one bucket, `archive`, whose objects are in `bucket`."""

    def __init__(self, folder: Path) -> None:
        self.bucket = folder / "objects" / "archive"
        self.bucket.mkdir(parents=True)
        self._folder, self._port = folder, free_port()
        self.environment = {
            "AWS_ENDPOINT_URL": f"http://{HOST}:{self._port}",
            "AWS_ACCESS_KEY_ID": _KEY,
            "AWS_SECRET_ACCESS_KEY": _SECRET,
            "AWS_REGION": "eu-central-2",
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        self.start()

    def start(self) -> None:
        """Starts the server, and returns once it answers."""
        settings = self._folder / "s3proxy.conf"
        settings.write_text(
            f"s3proxy.endpoint=http://{HOST}:{self._port}\n"
            "s3proxy.authorization=aws-v4\n"
            f"s3proxy.identity={_KEY}\n"
            f"s3proxy.credential={_SECRET}\n"
            "jclouds.provider=filesystem-nio2\n"
            f"jclouds.filesystem.basedir={self.bucket.parent}\n"
        )
        jars, log = fetch_jars(_LOCK, Console(quiet=True)), self._folder / "s3proxy.log"
        command = [*java_command(jars, "-Xmx128m"), "org.gaul.s3proxy.Main", "--properties", str(settings)]
        with log.open("ab") as output:
            self._process = subprocess.Popen(
                command, stdout=output, stderr=output, preexec_fn=ends_with_starter()
            )
        eventually(lambda: self._process.poll() is not None or accepts(self._port))
        assert self._process.poll() is None, log.read_text()

    def stop(self) -> None:
        stop_process(self._process, 10)
