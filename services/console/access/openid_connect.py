"""Signing in at an identity provider: OpenID Connect, authorization code with PKCE."""

from __future__ import annotations

import re
import secrets
from typing import Any, cast
from urllib.parse import parse_qs

import requests
from authlib.common.errors import AuthlibBaseError
from authlib.integrations.requests_client import OAuth2Session
from authlib.oidc.core import CodeIDToken
from joserfc import jwt
from joserfc.errors import JoseError
from joserfc.jwk import KeySet, KeySetSerialization

from services.console.access.roles import groups_in, roles_of, verified_address, why_no_role
from services.console.access.sign_in_errors import GroupsMissing, NoRole, ProviderUnreachable, SignInFailed
from services.console.people import Person
from services.console.settings import ConsoleSettings

TIMEOUT_S = 10
_LEEWAY_S = 60
"""The clock skew allowed between the identity provider and the console, in seconds."""
_ID_LENGTH = 200
_SYMMETRIC = ("none", "HS256", "HS384", "HS512")
CLIENT_REFUSED = ("invalid_client", "unauthorized_client")
_IN_BODY = "client_secret_post"
_ADDRESS = re.compile(r"\S*@\S*")


class IdentityProvider:
    """A client for the OpenID Connect provider in `settings`. Each sign-in fetches the provider's endpoints
    and keys, so a change needs no restart."""

    def __init__(self, settings: ConsoleSettings, callback_url: str) -> None:
        self._settings, self._callback_url = settings, callback_url

    def begin(self) -> tuple[str, dict[str, str]]:
        """Starts a sign-in. Returns the provider's URL for the browser, and the secret values that `finish`
        needs. Raises SignInFailed."""
        configuration = self._configuration()
        known = configuration.get("scopes_supported") or ["groups"]
        return self._begin(configuration, with_groups="groups" in known)

    def begin_again(
        self, query: str, secret: dict[str, str], groups_missing: bool = False
    ) -> tuple[str, dict[str, str]] | None:
        """Retries a failed sign-in like `begin`, with the scope `groups` toggled. Returns None if a retry
        cannot help. Trial and error is needed because a provider's list of scopes is unreliable: Keycloak
        lists other clients' scopes, and Okta omits some."""
        if secret.get("is_repeated") or "oidc_scope" in self._settings.model_fields_set:
            return None
        had_groups = "groups" in secret.get("scope", "groups").split()
        if had_groups:
            may_help = refusal_in(query) == "invalid_scope"
        else:
            may_help = groups_missing and not self._settings.grants_by_address
        if not may_help:
            return None
        url, again = self._begin(self._configuration(), with_groups=not had_groups)
        return url, again | {"is_repeated": "yes"}

    def _begin(self, configuration: dict[str, Any], with_groups: bool) -> tuple[str, dict[str, str]]:
        settings = self._settings
        secret = {name: secrets.token_urlsafe(32) for name in ("state", "nonce", "code_verifier")}
        wanted = {"openid": True, "profile": True, "groups": with_groups, "email": settings.grants_by_address}
        secret["scope"] = (
            settings.oidc_scope
            if "oidc_scope" in settings.model_fields_set
            else " ".join(name for name, is_wanted in wanted.items() if is_wanted)
        )
        endpoint = configuration["authorization_endpoint"]
        url, _ = self._client().create_authorization_url(endpoint, **secret)
        return str(url), secret

    def finish(self, query: str, secret: dict[str, str]) -> Person:
        """Completes a sign-in and returns the person. `query` is the query string of the provider's redirect,
        and `secret` comes from `begin`. Raises SignInFailed and NoRole."""
        if refusal := refusal_in(query):
            if secret.get("is_repeated") and "groups" in secret["scope"].split():
                raise NoRole(f"the provider sent no claim {self._settings.oidc_groups_claim}")
            reason = parse_qs(query).get("error_description", [""])[0]
            raise SignInFailed(f"the provider refused: {refusal[:100]} {_ADDRESS.sub('…', reason[:300])}")
        try:
            configuration = self._configuration()
            with self._client(state=secret["state"]) as client:
                token = _fetch_token(
                    client,
                    configuration,
                    authorization_response=f"{self._callback_url}?{query}",
                    code_verifier=secret["code_verifier"],
                )
                claims = self._check_id_token(token, configuration, secret["nonce"])
                if self._lacks_claims(claims) and "userinfo_endpoint" in configuration:
                    more = _get_json(client, configuration["userinfo_endpoint"])
                    if more.get("sub") == claims["sub"]:
                        claims = _with_userinfo(claims, more)
        except (AuthlibBaseError, JoseError, requests.RequestException, KeyError, ValueError) as error:
            raise SignInFailed(f"{type(error).__name__}: {error}") from error
        return self._person(claims)

    def redeem_made_up_code(self) -> None:
        """Sends a made-up code to test the client's id and secret, which the provider checks before the code.
        Raises the provider's refusal as AuthlibBaseError, or requests.RequestException or ValueError."""
        configuration = self._configuration()
        with self._client() as client:
            made_up = secrets.token_urlsafe(32)
            _fetch_token(client, configuration, code=made_up, code_verifier=made_up)

    def _lacks_claims(self, claims: dict[str, Any]) -> bool:
        lacks_address = self._settings.grants_by_address and "email" not in claims
        return lacks_address or groups_in(claims, self._settings.oidc_groups_claim) is None

    def _check_id_token(
        self, token: dict[str, Any], configuration: dict[str, Any], nonce: str
    ) -> dict[str, Any]:
        """Verifies the ID token's signature, issuer, audience, nonce and expiry, and returns its claims."""
        supported = configuration.get("id_token_signing_alg_values_supported", ["RS256"])
        algorithms = [name for name in supported if name not in _SYMMETRIC]
        key_set = _get_json(requests.Session(), configuration["jwks_uri"])
        keys = KeySet.import_key_set(cast(KeySetSerialization, key_set))
        decoded = jwt.decode(token["id_token"], keys, algorithms=algorithms)
        client_id = self._settings.oidc_client_id
        claims = CodeIDToken(
            decoded.claims,
            decoded.header,
            {"iss": {"value": configuration["issuer"]}, "aud": {"value": client_id}},
            {"nonce": nonce, "client_id": client_id, "access_token": token.get("access_token")},
        )
        claims.validate(leeway=_LEEWAY_S)
        return dict(claims)

    def _person(self, claims: dict[str, Any]) -> Person:
        roles = roles_of(claims, self._settings)
        id = str(claims["sub"])
        if not id.isprintable() or len(id) > _ID_LENGTH:
            raise SignInFailed("the provider's id of this person is too long, or not printable")
        if not roles:
            has_groups = groups_in(claims, self._settings.oidc_groups_claim) is not None
            raise (NoRole if has_groups else GroupsMissing)(why_no_role(claims, self._settings))
        name = str(claims.get("name") or claims.get("preferred_username") or id)
        return Person(id, name, roles, verified_address(claims))

    def _configuration(self) -> dict[str, Any]:
        issuer = self._settings.oidc_issuer
        try:
            configuration = _get_json(requests.Session(), f"{issuer}/.well-known/openid-configuration")
        except requests.exceptions.SSLError as error:
            raise SignInFailed(
                f"the certificate of {issuer} is not trusted: set REQUESTS_CA_BUNDLE to a file with its "
                f"authority ({error})"
            ) from error
        except (requests.ConnectionError, requests.Timeout) as error:
            raise ProviderUnreachable(f"{issuer} does not answer ({type(error).__name__})") from error
        except (requests.RequestException, ValueError) as error:
            raise SignInFailed(
                f"{issuer} does not answer as an identity provider ({error}): set GARANT_CONSOLE_OIDC_ISSUER "
                "to the address before /.well-known/openid-configuration"
            ) from error
        if "{tenantid}" in str(configuration.get("issuer")):
            raise SignInFailed(
                f"GARANT_CONSOLE_OIDC_ISSUER is {issuer}, which is for all tenants: put your tenant's ID "
                f"into {configuration['issuer']}"
            )
        if str(configuration.get("issuer", "")).rstrip("/") != issuer:
            raise SignInFailed(
                f"GARANT_CONSOLE_OIDC_ISSUER is {issuer}, but the provider calls itself "
                f"{configuration.get('issuer')}; set it to that"
            )
        return configuration

    def _client(self, state: str | None = None) -> Any:
        secret = self._settings.oidc_client_secret.get_secret_value() or None
        return OAuth2Session(
            self._settings.oidc_client_id,
            secret,
            redirect_uri=self._callback_url,
            code_challenge_method="S256",
            state=state,
            token_endpoint_auth_method="client_secret_basic" if secret else "none",
        )


def _fetch_token(client: Any, configuration: dict[str, Any], **grant: str) -> dict[str, Any]:
    """Fetches the tokens. If Basic authentication is refused, retries with the client's secret in the body,
    provided that the provider supports this. Providers disagree on how Basic authentication encodes `+` and
    `%`, and some accept the secret only in the body."""
    try:
        return dict(client.fetch_token(configuration["token_endpoint"], timeout=TIMEOUT_S, **grant))
    except AuthlibBaseError as error:
        methods = configuration.get("token_endpoint_auth_methods_supported") or ()
        if error.error not in CLIENT_REFUSED or not client.client_secret or _IN_BODY not in methods:
            raise
    in_body = client.client_auth(_IN_BODY)
    return dict(client.fetch_token(configuration["token_endpoint"], auth=in_body, timeout=TIMEOUT_S, **grant))


def refusal_in(query: str) -> str:
    """Returns the `error` parameter of the provider's redirect, or "" if there is none."""
    return parse_qs(query).get("error", [""])[0]


def _with_userinfo(claims: dict[str, Any], userinfo: dict[str, Any]) -> dict[str, Any]:
    """Merges `userinfo` into `claims`, but takes the email and its verified flag from a single source."""
    about_address = ("email", "email_verified", "xms_edov")
    source = claims if "email" in claims else userinfo
    others = {name: value for name, value in (claims | userinfo).items() if name not in about_address}
    return others | {name: source[name] for name in about_address if name in source}


def _get_json(session: requests.Session, url: str) -> dict[str, Any]:
    """Fetches a JSON object from `url`. Raises requests.RequestException and ValueError."""
    response = session.get(url, timeout=TIMEOUT_S)
    response.raise_for_status()
    values = response.json()
    if not isinstance(values, dict):
        raise ValueError(f"{url} has no JSON object")
    return values
