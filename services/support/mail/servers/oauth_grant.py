"""Which kind of login the settings ask for, and the source of its tokens."""

from __future__ import annotations

from pathlib import Path
from typing import Literal, Protocol

from pydantic import SecretStr

from garant.client.support.setup import Login
from services.support.mail.servers.mail_providers import PROVIDERS
from shared.settings import SettingsInvalid
from shared.web.oauth import AccessTokens, ClientCredentials, Grant, RefreshToken, ServiceAccount

_PREFIX = "GARANT_SUPPORT_OAUTH_"


class OAuthSettings(Protocol):
    """The support settings that an OAuth login needs."""

    mail_provider: Literal["", "microsoft", "google"]
    oauth_tenant: str
    oauth_client_id: str
    oauth_client_secret: SecretStr
    oauth_refresh_token: SecretStr
    oauth_service_account_key: SecretStr
    oauth_token_url: str
    oauth_scope: str
    oauth_ca_file: Path | None


def login_kind(settings: OAuthSettings, password: SecretStr) -> Login:
    """Chooses how to log in to a mail server. A `password` takes precedence over OAuth: the relay and the
    mailbox share the OAuth settings, but one of the two may be with another provider."""
    if password.get_secret_value():
        return "password"
    if settings.oauth_service_account_key.get_secret_value():
        return "service-account"
    if settings.oauth_refresh_token.get_secret_value():
        return "refresh-token"
    if settings.oauth_client_id or settings.oauth_client_secret.get_secret_value():
        return "client-credentials"
    return "password"


def access_tokens(settings: OAuthSettings, login: Login | None, user: str) -> AccessTokens | None:
    """The source of OAuth tokens for `user`, or None if `login` needs none. Raises SettingsInvalid."""
    if login is None or login == "password":
        return None
    ca_file = None if settings.oauth_ca_file is None else str(settings.oauth_ca_file)
    return AccessTokens(_read_grant(settings, login, user), _PREFIX, ca_file=ca_file)


def _read_grant(settings: OAuthSettings, login: Login, user: str) -> Grant:
    url, scope = settings.oauth_token_url, settings.oauth_scope
    if (preset := PROVIDERS.get(settings.mail_provider)) is not None:
        if not url and "{tenant}" in preset.token_url and not settings.oauth_tenant:
            raise _mistake("TENANT", "set it to the directory (tenant) ID of the application")
        url = url or preset.token_url.format(tenant=settings.oauth_tenant)
        scope = scope or (preset.refresh_scope if login == "refresh-token" else preset.scope)
    if not url:
        raise _mistake("TOKEN_URL", "set it, or GARANT_SUPPORT_MAIL_PROVIDER")
    # A secret that was saved to a file often ends with a line break.
    secret = settings.oauth_client_secret.get_secret_value().strip()
    refresh_token = settings.oauth_refresh_token.get_secret_value().strip()
    if login == "service-account":
        if refresh_token or settings.mail_provider == "microsoft":
            raise _mistake("SERVICE_ACCOUNT_KEY", "it is for Google, and in place of a refresh token")
        return ServiceAccount(url, settings.oauth_service_account_key.get_secret_value(), user, scope)
    if not settings.oauth_client_id:
        raise _mistake("CLIENT_ID", "set it to the ID of the application")
    if login == "refresh-token":
        return RefreshToken(url, settings.oauth_client_id, secret, refresh_token, scope)
    if settings.mail_provider == "google":
        raise _mistake("REFRESH_TOKEN", f"Google needs it, or {_PREFIX}SERVICE_ACCOUNT_KEY")
    if not secret:
        raise _mistake("CLIENT_SECRET", f"set it, or {_PREFIX}REFRESH_TOKEN")
    return ClientCredentials(url, settings.oauth_client_id, secret, scope)


def _mistake(setting: str, advice: str) -> SettingsInvalid:
    return SettingsInvalid(f"{_PREFIX}{setting}: {advice}; see docs/how-to/mailbox.md")
