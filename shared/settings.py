"""Settings from environment variables: what all services have in common, and Kafka's."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import (
    AfterValidator,
    Field,
    SecretStr,
    ValidationError,
    ValidationInfo,
    field_validator,
    model_validator,
)
from pydantic_core import ErrorDetails
from pydantic_settings import BaseSettings, SettingsConfigDict, SettingsError

from garant.errors import OperatorError
from garant.home import DEFAULT_HOME, home_folder
from shared.calendar import spell_zone
from shared.locales.mistakes import word_in_english
from shared.topics import Spread, Topic


class ConflictingSettings(OperatorError):
    """Settings that contradict each other."""


class SettingsInvalid(OperatorError):
    """Some settings have invalid values. The message has a line for each, which names the variable but never
    shows its value."""


def check_web_address(url: str) -> str:
    """A `field_validator` that returns the URL without a trailing slash. Raises ValueError unless the URL is
    empty or begins with http:// or https://."""
    if url and not url.startswith(("https://", "http://")):
        raise ValueError("an address begins with https:// or http://")
    return url.rstrip("/")


class Settings(BaseSettings):
    """Settings from environment variables with the prefix of the subclass. Raises SettingsInvalid."""

    model_config = SettingsConfigDict(extra="ignore", allow_inf_nan=False)

    def __init__(self, **given: Any) -> None:
        prefix = str(self.model_config["env_prefix"])
        try:
            super().__init__(**given)
        except ValidationError as error:
            mistakes = [(one["loc"], _reason(one)) for one in error.errors()]
        except SettingsError as error:  # a value that must be JSON; the message only names its field
            field = str(error).partition('"')[2].partition('"')[0]
            mistakes = [((field,), "this must be JSON")]
        else:
            return
        raise SettingsInvalid("\n".join(_line(prefix, *one) for one in mistakes))


def _reason(mistake: ErrorDetails) -> str:
    if mistake.get("ctx", {}).get("min_length") == 1:
        return "this must be set"
    return word_in_english(mistake).removesuffix(".")


def _line(prefix: str, place: tuple[int | str, ...], reason: str) -> str:
    name, *inside = map(str, place or ("...",))
    where = f" (at {'.'.join(inside)})" if inside else ""
    return f"{prefix}{name.upper()}{where}: {reason}; see docs/reference/settings.md"


class HomeSettings(Settings):
    """The folder of this installation's files: `GARANT_HOME`, by default `.garant`."""

    model_config = SettingsConfigDict(env_prefix="GARANT_", extra="ignore", env_ignore_empty=True)

    home: Path = DEFAULT_HOME


ZoneName = Annotated[str, AfterValidator(spell_zone)]
"""The name of a time zone, like Europe/Zurich."""


class ServiceSettings(Settings):
    """The common settings of services with a database. `database_url` defaults to the SQLite file
    `GARANT_HOME/SERVICE.db`, and `token` to the content of `GARANT_HOME/SERVICE.token`."""

    database_url: SecretStr = SecretStr("")
    host: str = "127.0.0.1"
    port: int
    url: str = ""
    """The URL at which callers reach the service's HTTP API. If empty, it is this machine at `port`."""
    token: SecretStr = SecretStr("")

    def engine_url(self, home: Path) -> str:
        """The URL of the database, with its password."""
        service = str(self.model_config["env_prefix"]).split("_")[1].lower()
        return self.database_url.get_secret_value() or f"sqlite:///{home.absolute() / service}.db"


class DatabaseSettings(Settings):
    """Database settings that all services share, from the environment variables `GARANT_DATABASE_...`."""

    model_config = SettingsConfigDict(env_prefix="GARANT_DATABASE_", extra="ignore", env_ignore_empty=True)

    wait_s: float = Field(default=0.0, ge=0)
    """How long a service waits for its database at its start before it gives up with an error."""


def _check_addresses(text: str) -> str:
    if not all(re.fullmatch(r"[^\s:]+:\d{1,5}|\[[^\s\]]+\]:\d{1,5}", one.strip()) for one in text.split(",")):
        raise ValueError("write HOST:PORT, with commas between several brokers")
    return text


def _read_extensions(text: str) -> dict[str, str]:
    """Parses `NAME=VALUE,NAME=VALUE` into SASL extensions. Raises ValueError if RFC 7628 forbids them."""
    pairs = [
        re.fullmatch(r"\s*([A-Za-z]+)\s*=\s*([!-~]+)\s*", one)
        for one in re.split(r",(?=[^,]*=)", text)
        if one
    ]
    extensions = {pair[1]: pair[2] for pair in pairs if pair and pair[1] != "auth"}
    if len(extensions) < len(pairs):
        raise ValueError(
            "write NAME=VALUE with commas between, like logicalCluster=lkc-1,identityPoolId=pool-1"
        )
    return extensions


def _check_extensions(text: str) -> str:
    _read_extensions(text)
    return text


def _check_token_url(url: str) -> str:
    check_web_address(url)
    return url  # a trailing slash may matter, so it is kept


KAFKA_DEFAULTS_NAME = "kafka.env"
"""A file in GARANT_HOME with the Kafka settings for the data in that folder. The environment overrides it."""
RECEIVER_MARKER = "run.receiver"
"""The status service keeps this file in GARANT_HOME while a location needs the receiver service to run."""
LOCAL_KAFKA_USER, LOCAL_KAFKA_PASSWORD = "garant", "kafka/password"
"""The login for the Kafka that `garant up` starts: the user name, and the password file's path within
GARANT_HOME. The file exists only if that Kafka asks for a password."""
_OAUTH_ENDPOINT = ("oauth_token_url", "oauth_scope", "oauth_ca_file")
_OAUTH = (*_OAUTH_ENDPOINT, "oauth_token_file", "oauth_extensions")


def local_kafka_login() -> dict[str, str]:
    """Returns the login settings for the Kafka that `garant up` starts. Returns {} if GARANT_KAFKA_BOOTSTRAP
    is set, or if there is no readable password file."""
    password = home_folder().absolute() / LOCAL_KAFKA_PASSWORD
    if os.environ.get("GARANT_KAFKA_BOOTSTRAP") or not os.access(password, os.R_OK):
        return {}
    login = {"username": LOCAL_KAFKA_USER, "password_file": str(password)}
    return {"security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": "PLAIN", **login}


class KafkaSettings(Settings):
    """The Kafka broker, and the layout of topics on it; environment variables `GARANT_KAFKA_...`."""

    model_config = SettingsConfigDict(env_prefix="GARANT_KAFKA_", extra="ignore", env_ignore_empty=True)

    bootstrap: Annotated[str, AfterValidator(_check_addresses)] = "127.0.0.1:29092"
    prefix: str = ""
    """The prefix of all topic and consumer group names, so that several installations can share a broker."""
    target_partitions: int = Field(default=12, ge=1, le=1_000)
    account_partitions: int = Field(default=6, ge=1, le=1_000)
    replication: int = Field(default=1, ge=1, le=9)
    wait_s: float = Field(default=60.0, ge=0)
    """How long a service waits for the broker at its start before it gives up with an error."""
    session_s: float = Field(default=10.0, ge=1)
    """The consumer session timeout: an instance that is silent for this long loses its partitions. It must be
    at least the broker's `group.min.session.timeout.ms`, usually 6 s."""
    sla_heartbeat_s: float = Field(default=0.5, ge=0.1)
    """How often an instance of the SLA service sends a consumer heartbeat. This sets how soon it learns that
    an instance has joined or left. The instances then pause until all of them have learned of the change."""
    security_protocol: Literal["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] = "PLAINTEXT"
    sasl_mechanism: Literal["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"] = "SCRAM-SHA-512"
    default_username: str = ""
    """The user name to use when `username` is empty. The Helm chart takes `username` from a Secret, and sets
    this fallback because it cannot know whether the Secret has a user name."""
    username: str = ""
    """The SASL user. With OAUTHBEARER it is the client id, and the password is the client secret."""
    password: SecretStr = SecretStr("")
    password_file: Path | None = None
    """A file with the password, such as a mounted secret; it is read for each new connection."""
    oauth_token_url: Annotated[str, AfterValidator(_check_token_url)] = ""
    """Where a client gets tokens for OAUTHBEARER."""
    oauth_scope: str = ""
    oauth_ca_file: Path | None = None
    """The certificates to trust at `oauth_token_url`, instead of the usual ones."""
    oauth_token_file: Path | None = None
    """A file with an OAuth token that another program renews. It is an alternative to `oauth_token_url`."""
    oauth_extensions: Annotated[str, AfterValidator(_check_extensions)] = ""
    """The SASL extensions to send to the broker with the token, as `NAME=VALUE,NAME=VALUE`."""
    ca_file: Path | None = None
    """The certificates to trust, instead of the system's."""
    cert_file: Path | None = None
    """The client certificate (PEM), for a broker that requires one."""
    key_file: Path | None = None
    """The client certificate's private key, without a password. If None, the key is in `cert_file`."""
    check_hostname: bool = True
    """Whether the broker's certificate must name the host that we connect to."""
    check_every_s: float = Field(default=30.0, gt=0)
    """How often a running service checks that the broker still accepts it. Used only with TLS or SASL."""

    def __init__(self, **given: Any) -> None:
        defaults = home_folder() / KAFKA_DEFAULTS_NAME
        given = local_kafka_login() | given
        super().__init__(**{"_env_file": defaults if os.access(defaults, os.R_OK) else None, **given})

    @property
    def secured(self) -> bool:
        """Whether connections use TLS or SASL, in which case the broker may also restrict our permissions."""
        return self.security_protocol != "PLAINTEXT"

    def sasl_extensions(self) -> dict[str, str]:
        return _read_extensions(self.oauth_extensions)

    @field_validator("username")
    @classmethod
    def _choose_username(cls, name: str, info: ValidationInfo) -> str:
        # A Secret that was made from a file ends in a line break.
        return name.strip("\r\n") or str(info.data.get("default_username", ""))

    @model_validator(mode="after")
    def _check_conflicts(self) -> KafkaSettings:
        """Raises ConflictingSettings if the security settings contradict each other. It avoids ValueError,
        whose report would show all values, including the password."""
        given = {
            name
            for name in self.model_fields_set
            if getattr(self, name) != type(self).model_fields[name].default
        }
        sasl, tls = self.security_protocol.startswith("SASL_"), self.security_protocol.endswith("SSL")
        for name in ("username", "password", "password_file", "sasl_mechanism", *_OAUTH):
            if name in given and not sasl:
                raise _conflict(name, self.security_protocol, "SASL_SSL")
        for name in ("ca_file", "cert_file", "key_file", "check_hostname"):
            if name in given and not tls:
                raise _conflict(name, self.security_protocol, "SASL_SSL" if sasl else "SSL")
        self._check_oauth(given)
        has_password = sasl and self.oauth_token_file is None
        if has_password and not self.username:
            raise ConflictingSettings(
                f"GARANT_KAFKA_SECURITY_PROTOCOL is {self.security_protocol}, but there is no user: set "
                "GARANT_KAFKA_USERNAME and GARANT_KAFKA_PASSWORD_FILE."
            )
        if has_password and ("password" in given) == ("password_file" in given):
            both = "both are" if "password" in given else "neither is"
            raise ConflictingSettings(
                f"Set either GARANT_KAFKA_PASSWORD_FILE or GARANT_KAFKA_PASSWORD for user {self.username}; "
                f"{both} set."
            )
        if "key_file" in given and "cert_file" not in given:
            raise ConflictingSettings(
                "GARANT_KAFKA_KEY_FILE is set without its certificate, GARANT_KAFKA_CERT_FILE."
            )
        return self

    def _check_oauth(self, given: set[str]) -> None:
        if self.sasl_mechanism != "OAUTHBEARER":
            if unused := [name for name in _OAUTH if name in given]:
                raise ConflictingSettings(
                    f"GARANT_KAFKA_{unused[0].upper()} is set, but GARANT_KAFKA_SASL_MECHANISM is "
                    f"{self.sasl_mechanism}, which does not use it: set that to OAUTHBEARER, or remove this."
                )
        elif self.oauth_token_file is not None:
            if unused := [name for name in (*_OAUTH_ENDPOINT, "password", "password_file") if name in given]:
                raise ConflictingSettings(
                    f"GARANT_KAFKA_{unused[0].upper()} is set, but the token comes from "
                    "GARANT_KAFKA_OAUTH_TOKEN_FILE: remove one of the two."
                )
        elif not self.oauth_token_url:
            raise ConflictingSettings(
                "GARANT_KAFKA_SASL_MECHANISM is OAUTHBEARER, but there is no token: set "
                "GARANT_KAFKA_OAUTH_TOKEN_URL, or GARANT_KAFKA_OAUTH_TOKEN_FILE."
            )

    def topic(self, topic: Topic) -> str:
        """The topic's name on this broker."""
        return self.prefix + topic.name

    def group(self, name: str) -> str:
        """A consumer group's name on this broker."""
        return f"{self.prefix}garant-{name}"

    def partitions(self, topic: Topic) -> int:
        return {
            Spread.TARGETS: self.target_partitions,
            Spread.ACCOUNTS: self.account_partitions,
            Spread.ONE: 1,
        }[topic.spread]


def _conflict(name: str, protocol: str, other: str) -> ConflictingSettings:
    return ConflictingSettings(
        f"GARANT_KAFKA_{name.upper()} is set, but GARANT_KAFKA_SECURITY_PROTOCOL is {protocol}, which does "
        f"not use it: set that to {other}, or remove this."
    )
