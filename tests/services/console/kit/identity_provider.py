"""Canaille, a small identity provider, with Vera, who is in the group for support, and Nico, who is in none.
It runs in an environment of its own: `identity_provider.txt` has its packages.

    identity_provider.py PORT ADDRESS_OF_THE_CONSOLE
"""

from __future__ import annotations

import sys
from datetime import UTC, datetime

from canaille import create_app  # type: ignore[import-not-found]
from canaille.app import models  # type: ignore[import-not-found]
from canaille.backends import Backend  # type: ignore[import-not-found]
from joserfc.jwk import RSAKey

port, console = int(sys.argv[1]), sys.argv[2]
key = RSAKey.generate_key(2048, auto_kid=True).as_dict(private=True)
app = create_app(
    config={
        "SECRET_KEY": "of a test",
        "SERVER_NAME": f"127.0.0.1:{port}",
        "PREFERRED_URL_SCHEME": "http",
        "CANAILLE": {"DATABASE": "memory", "JAVASCRIPT": False, "HTMX": False},
        "CANAILLE_OIDC": {"ACTIVE_JWKS": [key]},
    }
)
with app.app_context(), Backend.instance.session():
    people = [
        models.User(
            user_name=name.lower(),
            formatted_name=f"{name} Rossi",
            family_name="Rossi",
            password="correct horse",
        )
        for name in ("Vera", "Nico")
    ]
    client = models.Client(
        client_id="console",
        client_secret="of a test",
        client_name="Console",
        client_uri=console,  # on this machine: nobody is asked for a consent
        redirect_uris=[f"{console}/sign-in/callback"],
        grant_types=["authorization_code"],
        response_types=["code"],
        scope=["openid", "profile", "groups"],
        token_endpoint_auth_method="client_secret_basic",
        client_id_issued_at=datetime.now(UTC),
    )
    for one in (*people, client):
        Backend.instance.save(one)
    Backend.instance.save(models.Group(display_name="garant-support", members=people[:1]))
    client.audience = [client]
    Backend.instance.save(client)
app.run("127.0.0.1", port, threaded=True)
