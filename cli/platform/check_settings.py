"""Collects the settings and secrets with which each service would start, from the environment or from mounted
files. Everything that is missing or invalid becomes a mistake with a line of its own."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from msgspec import Struct, field
from pydantic import SecretStr

from cli.local.find_broker import find_kafka
from garant.client.tokens import Token
from garant.errors import OperatorError
from services.billing import settings as billing
from services.billing.tables import BILLING_DATABASE
from services.console.settings import ConsoleSettings
from services.portal.settings import PortalSettings
from services.sla.settings import SlaSettings
from services.status import settings as status
from services.status.page.content.config import load as load_page
from services.support import settings as support
from services.support.tables import SUPPORT_DATABASE
from shared.database import DatabaseConfig
from shared.kafka.permissions import ACCESS, user
from shared.security.tokens import PORTAL_TOKEN
from shared.settings import HomeSettings, KafkaSettings, Settings


class SecretMissing(OperatorError):
    """A secret is missing; the message says where to put it."""


class ServiceKind(Struct, frozen=True):
    """What a service needs to start. `tables` names some tables that only this service's database has.
    `token` is the token that callers must send, and `other_token` is the one that it sends to another
    service."""

    settings: type[Settings] | None = None
    database: DatabaseConfig | None = None
    tables: tuple[str, ...] = ()
    token: Token | None = None
    other_token: Token | None = None


SERVICE_KINDS = {
    "sla": ServiceKind(SlaSettings),
    "billing": ServiceKind(
        billing.BillingSettings, BILLING_DATABASE, ("ledger_entries", "invoices"), billing.TOKEN
    ),
    "support": ServiceKind(support.SupportSettings, SUPPORT_DATABASE, ("tickets", "contacts"), support.TOKEN),
    "status": ServiceKind(
        status.StatusSettings, status.DATABASE, ("incidents",), status.TOKEN, status.SUPPORT_TOKEN
    ),
    "console": ServiceKind(ConsoleSettings),
    "portal": ServiceKind(PortalSettings, token=PORTAL_TOKEN),
    "receiver": ServiceKind(),
    "probe": ServiceKind(),
}
"""What each service needs to start, by service name, in the order of the check's output."""


class ServiceInputs(Struct):
    """The settings with which a service would start, and the `mistakes` found in them. A field is None if the
    service does not need it or its settings are invalid."""

    service: str
    kafka: KafkaSettings | None = None
    database_url: str | None = None
    mistakes: list[str] = field(default_factory=list)
    settings: object = None
    """The service's own settings, including secrets. For probe agents, their configuration file's content."""
    has_mail_login: bool = False
    """Whether support has the credentials needed to test its mail servers."""


class Secrets(Struct, frozen=True):
    """Secrets as Kubernetes mounts them, in files `folder`/SERVICE/KEY. Without a folder, all secrets are in
    the environment."""

    folder: Path | None

    def path(self, service: str, key: str) -> Path | None:
        path = self.folder / service / key if self.folder is not None else None
        return path if path is not None and path.is_file() else None

    def value(self, service: str, key: str) -> str:
        """Returns a secret; empty if there is none."""
        path = self.path(service, key)
        return "" if path is None else path.read_text("utf-8").strip()

    def settings(self, service: str, kind: type[Settings]) -> Settings:
        """Reads settings of the class `kind` from the environment, and adds the service's mounted secrets.
        For example, billing's secret `stripe-key` sets GARANT_BILLING_STRIPE_KEY."""
        prefix = str(kind.model_config["env_prefix"]).lower().removeprefix(f"garant_{service}_")
        names = [name for name, one in kind.model_fields.items() if one.annotation is SecretStr]
        found = {name: self.value(service, f"{prefix}{name}".replace("_", "-")) for name in names}
        return kind(**{name: value for name, value in found.items() if value})

    def where_to_put(self, service: str, key: str, setting: str) -> str:
        if self.folder is None:
            return f"set {setting}"
        path = self.folder / service / key
        return f"put it under the key {key} into the Secret of {service} (looked for {path})"


def list_services(secrets: Secrets) -> list[str]:
    """Returns the names of the installation's services. The portal is included only if it has a URL or a
    token, and the receiver only if it has a URL."""
    has_portal = os.environ.get("GARANT_PORTAL_PUBLIC_URL") or _accepted_token(PORTAL_TOKEN, secrets)
    optional = {"portal": has_portal, "receiver": os.environ.get("GARANT_STATUS_RECEIVER_URL")}
    return [name for name in SERVICE_KINDS if optional.get(name, True)]


def collect_inputs(service: str, checked: Sequence[str], secrets: Secrets, several: bool) -> ServiceInputs:
    """Returns the settings of `service`, and the mistakes in them.

    `checked` lists all services being checked, so that a secret which two of them need is reported once.
    `several` means that several instances will run, so no data may be kept on one machine.
    """
    inputs, kind = ServiceInputs(service), SERVICE_KINDS[service]
    on_this_machine = not several and secrets.folder is None
    if service in ACCESS:  # the console and the portal do not use Kafka
        inputs.kafka = _collect_mistakes(inputs, lambda: _kafka_settings(service, secrets))
    if kind.settings is not None:
        inputs.settings = _collect_mistakes(inputs, partial(secrets.settings, service, kind.settings))
    settings: Any = inputs.settings
    if settings is None:
        return inputs
    if kind.database is not None:
        _find_database(inputs, kind.database, settings, secrets, several, on_this_machine)
    if not on_this_machine:  # on a single machine, services create their tokens in GARANT_HOME
        _check_tokens(inputs, kind, settings, checked, secrets)
    if isinstance(settings, support.SupportSettings):
        known = len(inputs.mistakes)
        _check_mail_logins(inputs, settings, secrets)
        inputs.has_mail_login = len(inputs.mistakes) == known
    if isinstance(settings, ConsoleSettings) and not settings.oidc_issuer:  # a provider has its own diagnosis
        _collect_mistakes(inputs, settings.check_sign_in)
    if isinstance(settings, status.StatusSettings):
        _collect_mistakes(inputs, lambda: load_page(settings.config))
    return inputs


def _collect_mistakes(inputs: ServiceInputs, make: Callable[[], Any]) -> Any:
    try:
        return make()
    except OperatorError as error:
        inputs.mistakes += str(error).splitlines()
    return None


def _kafka_settings(service: str, secrets: Secrets) -> KafkaSettings:
    protocol = os.environ.get("GARANT_KAFKA_SECURITY_PROTOCOL", "")
    own: dict[str, Any] = {}
    if secrets.folder is not None and protocol.startswith("SASL_"):
        own = _kafka_login(service, secrets)
    if protocol.endswith("SSL") and (certificate := secrets.path(service, "tls.crt")) is not None:
        own |= {"cert_file": certificate, "key_file": secrets.path(service, "tls.key")}
    return find_kafka(**own)


def _kafka_login(service: str, secrets: Secrets) -> dict[str, Any]:
    """Returns the service's Kafka login settings from its mounted secrets. Raises SecretMissing. With an
    OAuth token endpoint, the user name and password are the client's id and secret."""
    is_oauth = os.environ.get("GARANT_KAFKA_SASL_MECHANISM") == "OAUTHBEARER"
    what = "token" if is_oauth and not os.environ.get("GARANT_KAFKA_OAUTH_TOKEN_URL") else "password"
    if (file := secrets.path(service, f"kafka-{what}")) is None:
        raise SecretMissing(f"no {what} for Kafka: {secrets.where_to_put(service, f'kafka-{what}', '')}.")
    login: dict[str, Any] = {"oauth_token_file": file}
    if what == "password":
        prefix = KafkaSettings.model_construct(prefix=os.environ.get("GARANT_KAFKA_PREFIX", ""))
        name = secrets.value(service, "kafka-username") or user(prefix, service)
        login = {"username": name, "password": "", "password_file": file}
    if extensions := secrets.value(service, "kafka-oauth-extensions"):
        login["oauth_extensions"] = extensions
    return login


def _find_database(
    inputs: ServiceInputs,
    database: DatabaseConfig,
    settings: Any,
    secrets: Secrets,
    several: bool,
    on_this_machine: bool,
) -> None:
    url = settings.database_url.get_secret_value()
    if url.startswith("sqlite") and several:
        inputs.mistakes.append(
            f"{database.setting} is a SQLite file, which several instances cannot share: use PostgreSQL."
        )
    elif url or on_this_machine:
        inputs.database_url = url or settings.engine_url(HomeSettings().home)
    else:
        where = secrets.where_to_put(inputs.service, "database-url", database.setting)
        inputs.mistakes.append(f"no database for {database.contents}: {where}.")


def _check_tokens(
    inputs: ServiceInputs, kind: ServiceKind, settings: Any, checked: Sequence[str], secrets: Secrets
) -> None:
    if kind.token is not None and not _accepted_token(kind.token, secrets):
        where = secrets.where_to_put(inputs.service, "token", kind.token.setting)
        purpose = "its calls" if kind.token is PORTAL_TOKEN else "its callers"
        inputs.mistakes.append(f"no token for {purpose}: {where}.")
    if (other := kind.other_token) is None:
        return
    shown = getattr(settings, f"{other.service}_token").get_secret_value()
    accepted = _accepted_token(SERVICE_KINDS[other.service].token, secrets)
    if shown and accepted and shown != accepted:
        inputs.mistakes.append(
            f"{other.setting} is not the token that {other.service} accepts: both must be the same."
        )
    # In Kubernetes both use the same Secret: if the other service is checked too, it reports the mistake.
    elif not shown and (secrets.folder is None or (not accepted and other.service not in checked)):
        where = secrets.where_to_put(other.service, "token", other.setting)
        inputs.mistakes.append(f"no token for calls to {other.service}: {where}.")


def _accepted_token(token: Token | None, secrets: Secrets) -> str:
    """Returns the token that a service accepts from its callers; empty if it is not known here."""
    if token is None:
        return ""
    return secrets.value(token.service, "token") or os.environ.get(token.setting, "")


def _check_mail_logins(inputs: ServiceInputs, settings: support.SupportSettings, secrets: Secrets) -> None:
    for name, login in (("imap", settings.imap_login()), ("smtp", settings.smtp_login())):
        if login == "password" and not getattr(settings, f"{name}_password").get_secret_value():
            where = secrets.where_to_put(
                "support", f"{name}-password", f"GARANT_SUPPORT_{name.upper()}_PASSWORD"
            )
            or_oauth = ", or use OAuth 2 (docs/how-to/mailbox.md)" if settings.mail_provider else ""
            server = getattr(settings, f"{name}_host")
            inputs.mistakes.append(f"no password for the mail server {server}: {where}{or_oauth}.")
    _collect_mistakes(inputs, lambda: (settings.mailbox(), settings.relay()))
