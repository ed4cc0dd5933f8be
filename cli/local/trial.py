"""`garant trial`: runs the Kafka, PostgreSQL or mail server of a trial on Kubernetes, in the image
garant-trial. The chosen server replaces this process, and is not meant for production."""

from __future__ import annotations

import os
import pwd
import shutil
import subprocess
import tempfile
from collections.abc import Mapping
from functools import partial
from pathlib import Path

import click
from pydantic import Field, SecretStr
from pydantic_settings import SettingsConfigDict

from cli.local.demo.settings import DemoSettings
from cli.local.local_kafka import broker_command, broker_properties
from cli.local.mail_server import CUSTOMER, STAFF, SUPPORT, mail_command, mail_environment
from garant.errors import OperatorError
from garant.home import home_folder
from shared.security.private_files import make_private_folder
from shared.settings import Settings

KAFKA_PORT, POSTGRES_PORT = 9092, 5432
DATABASES = ("billing", "support", "status")
"""The trial's PostgreSQL databases. Each is owned by a role of the same name."""
_CONTROLLER_PORT = 9093
_SUPERUSER = "garant_trial"
_EVERYWHERE = "0.0.0.0"  # noqa: S104 - the address in a container is not known

app = click.Group(help="Run the Kafka, the PostgreSQL or the mail server of a trial on Kubernetes.")


class TrialFailed(OperatorError):
    """A server of the trial cannot run; the message says what to do."""


class TrialSettings(Settings):
    """Environment variables `GARANT_TRIAL_...`. The data is in GARANT_HOME."""

    model_config = SettingsConfigDict(env_prefix="GARANT_TRIAL_", extra="ignore", env_ignore_empty=True)

    advertised: str = Field(default="127.0.0.1:9092", pattern=r"^[A-Za-z0-9.-]+:[0-9]{1,5}$")
    """The host and port at which clients reach the trial's Kafka."""
    kafka_folder: Path = Path("/opt/kafka")
    """The folder with Kafka in the image: `libs/*.jar`, broker.properties and log4j2.yaml."""
    mail_folder: Path = Path("/opt/mail")
    """The folder with the mail server's jar in the image."""
    postgres_password: SecretStr = SecretStr("")
    """The password of every role in the trial's PostgreSQL."""


@app.command("kafka")
def run_kafka() -> None:
    """Run a Kafka of one node, without users."""
    settings, data = TrialSettings(), home_folder().absolute() / "kafka"
    jars = _jars(settings.kafka_folder / "libs")
    make_private_folder(data)
    properties = broker_properties(settings.kafka_folder) | {
        "listeners": f"PLAINTEXT://{_EVERYWHERE}:{KAFKA_PORT},CONTROLLER://127.0.0.1:{_CONTROLLER_PORT}",
        "advertised.listeners": f"PLAINTEXT://{settings.advertised}",
        "controller.quorum.voters": f"1@127.0.0.1:{_CONTROLLER_PORT}",
        "log.dirs": str(data / "log"),
    }
    _replace_process(broker_command(properties, data / "broker.properties", jars, settings.kafka_folder))


@app.command("mail")
def run_mail_server() -> None:
    """Run a mail server, which keeps emails only in memory."""
    settings = DemoSettings()
    password = _password(settings.mail_password, "GARANT_DEMO_MAIL_PASSWORD")
    command = mail_command(
        _jars(TrialSettings().mail_folder), settings.smtp_port, settings.imap_port, _EVERYWHERE
    )
    _replace_process(command, mail_environment(dict.fromkeys((SUPPORT, STAFF, CUSTOMER), password)))


@app.command("postgres")
def run_postgres() -> None:
    """Run a PostgreSQL with a database for each service."""
    password = _password(TrialSettings().postgres_password, "GARANT_TRIAL_POSTGRES_PASSWORD")
    programs, data = find_postgres(), home_folder().absolute() / "postgres"
    if programs is None:
        raise _not_in_image("PostgreSQL")
    if not (data / "PG_VERSION").exists():
        _create_databases(programs, data, password)
    address = ("-p", str(POSTGRES_PORT), "-h", _EVERYWHERE, "-k", "")
    _replace_process([str(programs / "postgres"), "-D", str(data), *address])


def find_postgres() -> Path | None:
    """Returns the folder with PostgreSQL's programs, such as initdb, or None if they are not installed."""
    if found := shutil.which("initdb"):
        return Path(found).resolve().parent
    installed = Path("/usr/lib/postgresql").glob("*/bin/initdb")  # Debian's are not on the path
    versions = sorted(installed, key=lambda file: int(file.parts[-3]))
    return versions[-1].parent if versions else None


def _replace_process(command: list[str], env: Mapping[str, str] | None = None) -> None:
    os.execve(command[0], command, {**os.environ, **(env or {})})  # noqa: S606


def _jars(folder: Path) -> list[Path]:
    jars = sorted(folder.glob("*.jar"))
    if not jars:
        raise _not_in_image(str(folder))
    return jars


def _not_in_image(what: str) -> TrialFailed:
    return TrialFailed(
        f"There is no {what} here: `garant trial` runs in the image garant-trial. On your machine, use "
        "`garant up`."
    )


def _password(setting: SecretStr, name: str) -> str:
    password = setting.get_secret_value()
    if not password or "\n" in password:
        raise TrialFailed(f"Set {name} to a password, in one line.")
    return password


def _create_databases(programs: Path, data: Path, password: str) -> None:
    """Creates the server's data in a temporary folder, which is renamed to `data` at the end. So if this is
    interrupted, the next start begins again."""
    data.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=data.parent, prefix="postgres-new-") as folder:
        new, secret = Path(folder) / "data", Path(folder) / "password"
        run = partial(_run, env={**os.environ, **_name_the_user(Path(folder))})
        secret.touch(mode=0o600)
        secret.write_text(password + "\n")
        options = ("-U", _SUPERUSER, "--pwfile", secret, "-A", "scram-sha-256", "--no-instructions")
        run(programs / "initdb", "-D", new, *options, "--encoding", "UTF8", "--locale", "C.UTF-8")
        with (new / "postgresql.conf").open("a") as file:
            file.write("shared_buffers = 32MB\nmax_connections = 100\nunix_socket_directories = ''\n")
        with (new / "pg_hba.conf").open("a") as file:
            file.write("host all all all scram-sha-256\n")
        quoted = password.replace("'", "''")
        statements = "".join(
            f"CREATE ROLE {name} LOGIN PASSWORD '{quoted}';\nCREATE DATABASE {name} OWNER {name};\n"
            for name in DATABASES
        )
        # In single-user mode the server reads its statements from standard input, and then exits.
        run(programs / "postgres", "--single", "-D", new, "postgres", statements=statements)
        run(programs / "initdb", "--sync-only", "-D", new)  # so that a power cut keeps the lines added above
        new.rename(data)


def _name_the_user(folder: Path) -> dict[str, str]:
    """Returns variables with which nss_wrapper gives this process's user a name, or {} if it has one. Writes
    the passwd file to `folder`. A cluster may choose any user id, and initdb refuses a user without a
    name."""
    try:
        pwd.getpwuid(os.getuid())
    except KeyError:
        users = folder / "passwd"
        users.write_text(f"garant:x:{os.getuid()}:{os.getgid()}:Garant:/tmp:/usr/sbin/nologin\n")
        return {
            "LD_PRELOAD": "libnss_wrapper.so",
            "NSS_WRAPPER_PASSWD": str(users),
            "NSS_WRAPPER_GROUP": "/etc/group",
        }
    return {}


def _run(*command: object, env: Mapping[str, str], statements: str = "") -> None:
    words = [str(word) for word in command]
    done = subprocess.run(words, input=statements, env=env, capture_output=True, text=True)
    if done.returncode != 0 or "ERROR:" in done.stderr:
        message = " ".join(done.stderr.split())[-500:]
        raise TrialFailed(f"The trial's database could not be created ({command[0]}): {message}")
