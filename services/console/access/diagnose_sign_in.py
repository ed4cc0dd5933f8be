"""Tests the identity provider's configuration, as far as that is possible without a person signing in."""

from __future__ import annotations

from collections.abc import Iterator
from urllib.parse import urlsplit

import requests
from authlib.common.errors import AuthlibBaseError

from services.console.access.openid_connect import CLIENT_REFUSED, TIMEOUT_S, IdentityProvider, refusal_in
from services.console.access.roles import GOOGLE
from services.console.access.sign_in_errors import ProviderUnreachable, SignInFailed
from services.console.settings import ConsoleSettings, SignInMissing
from shared.runtime.diagnosis import Diagnosis

_GUIDE = "docs/how-to/sign-in.md"


def diagnose(settings: ConsoleSettings) -> list[Diagnosis]:
    try:
        settings.check_sign_in()
        problems = list(_problems(settings))
    except ProviderUnreachable as error:
        return [Diagnosis("warning", f"{error}: check GARANT_CONSOLE_OIDC_ISSUER and the network.")]
    except (SignInFailed, SignInMissing) as error:
        return [Diagnosis("error", str(error))]
    except requests.RequestException as error:
        return [Diagnosis("warning", f"it stopped answering ({type(error).__name__}): check again.")]
    tried = f"{settings.oidc_issuer} accepts the client; only a sign-in proves redirect URI and roles"
    return problems or [Diagnosis("ok", tried)]


def _problems(settings: ConsoleSettings) -> Iterator[Diagnosis]:
    provider = IdentityProvider(settings, settings.callback_url)
    try:
        provider.redeem_made_up_code()
    except AuthlibBaseError as error:
        if error.error in CLIENT_REFUSED:
            yield Diagnosis(
                "error",
                "it refuses the client: set GARANT_CONSOLE_OIDC_CLIENT_ID and "
                "GARANT_CONSOLE_OIDC_CLIENT_SECRET to what it has issued.",
            )
            return
    except ValueError:
        yield Diagnosis("warning", "its token endpoint answers without JSON: is a proxy in the way?")
    yield from _begin_sign_in(provider, settings)
    if settings.oidc_issuer == GOOGLE and not settings.grants_by_address:
        yield Diagnosis(
            "error", f"Google sends no groups: set GARANT_CONSOLE_SUPPORT_ADDRESSES and so on ({_GUIDE})."
        )


def _begin_sign_in(provider: IdentityProvider, settings: ConsoleSettings) -> Iterator[Diagnosis]:
    attempt: tuple[str, dict[str, str]] | None = provider.begin()
    while attempt is not None:
        url, secret = attempt
        answer = requests.get(url, allow_redirects=False, timeout=TIMEOUT_S)
        target = urlsplit(answer.headers.get("location", ""))
        attempt = provider.begin_again(target.query, secret)
    refusal = refusal_in(target.query)
    if refusal == "invalid_scope":
        yield Diagnosis(
            "error", f'it refuses the scope "{secret["scope"]}": unset GARANT_CONSOLE_OIDC_SCOPE ({_GUIDE}).'
        )
    elif refusal or answer.status_code in (400, 401) or target.path.endswith("/error"):
        yield Diagnosis(
            "error",
            f"it refuses to begin a sign-in: allow the client the authorization code flow with the redirect "
            f"URI {settings.callback_url}, or correct GARANT_CONSOLE_PUBLIC_URL.",
        )
    elif not answer.ok:
        yield Diagnosis("warning", f"its sign-in page answers {answer.status_code}: try it in a browser.")
