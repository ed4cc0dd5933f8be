"""The passkeys (WebAuthn) with which staff start full sessions. `url` is always the configured console URL.

Anybody may ask for a challenge, so none is stored: the console keeps it in a signed cookie. A challenge
begins with the time at which it was made, and must be newer than the last one that the person has answered.
That makes it work only once.
"""

from __future__ import annotations

import json
import secrets
from base64 import urlsafe_b64decode
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import sha256
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import idna
from sqlalchemy import Connection, delete, func, select, update

from garant.client.support.staff import Passkey, PasskeyOptions, StaffSession
from garant.errors import Conflict, NotFound
from garant.time import MINUTE
from services.support.installation.backups.review import are_links_paused
from services.support.people.sign_in import sessions
from services.support.people.sign_in.links import digest_of
from services.support.people.staff.staff_access import get_invited, open_session
from services.support.tables import staff_links, staff_passkeys, staff_sessions
from shared.database import insert_missing, lock_name
from shared.requests.support.staff import NewPasskey, PasskeyRemoval, PasskeyUse

if TYPE_CHECKING:
    from fido2.server import Fido2Server

CHALLENGE_MS = 10 * MINUTE
_REFUSED = "this passkey is unknown, or its response is invalid or too late; try again"
_columns = staff_passkeys.c


def _host_of(url: str) -> str:
    """The host name in `url` as browsers write it, which is the relying party's id."""
    host = urlsplit(url).hostname or ""
    return host if host.isascii() else idna.encode(host, uts46=True).decode()


def _new_server(url: str) -> Fido2Server:
    from fido2.server import Fido2Server, reject_cross_origin  # many installations never use a passkey
    from fido2.webauthn import PublicKeyCredentialRpEntity

    parts, host = urlsplit(url), _host_of(url)
    port = "" if parts.port in (None, {"http": 80, "https": 443}[parts.scheme]) else f":{parts.port}"
    return Fido2Server(
        PublicKeyCredentialRpEntity(name="Garant", id=host),
        verify_origin=lambda origin: origin == f"{parts.scheme}://{host}{port}",
        verify_top_origin=reject_cross_origin,
        timeout=CHALLENGE_MS,
    )


def _new_challenge(now: int) -> bytes:
    return int(now).to_bytes(8) + secrets.token_bytes(25)  # 33 bytes need no padding in base64


def _check_challenge(connection: Connection, person: str, challenge: str, now: int) -> int:
    """Returns the time (ms) of a challenge, which the caller must store as a passkey's `used_at`. Raises
    NotFound if the challenge has expired or was used."""
    made_at = int.from_bytes(urlsafe_b64decode(challenge)[:8])
    last = connection.scalar(select(func.max(_columns.used_at)).filter_by(person=person)) or 0
    if made_at <= last or abs(now - made_at) >= CHALLENGE_MS:
        raise NotFound(_REFUSED)
    return made_at


@contextmanager
def _verifying(challenge: str) -> Iterator[dict[str, str]]:
    """Yields the state that fido2 verifies a response against. Turns a failure into NotFound."""
    try:
        yield {"challenge": challenge, "user_verification": "required"}
    except Exception:  # a malformed response can make the library's parsers raise any error
        raise NotFound(_REFUSED) from None


def list_passkeys(connection: Connection, url: str) -> list[Passkey]:
    """The passkeys of all staff, oldest first."""
    query = select(staff_passkeys, (_columns.host == _host_of(url)).label("is_usable"))
    return [Passkey.model_validate(row) for row in connection.execute(query.order_by(_columns.created_at))]


def _require_full_session(connection: Connection, person: str, secret: str, now: int) -> None:
    session = sessions.get_session(connection, staff_sessions, secret, now)
    if session.person != person or not session.is_full or now >= session.created_at + sessions.SESSION_MS:
        raise Conflict("only a full session of this person can add a passkey")


def begin_registration(connection: Connection, url: str, person: str, now: int) -> PasskeyOptions:
    """The options with which a browser creates a passkey. A device that has one already will refuse."""
    from fido2 import webauthn

    member = get_invited(connection, person)
    own = connection.scalars(select(_columns.credential).filter_by(person=person, host=_host_of(url)))
    options, state = _new_server(url).register_begin(
        webauthn.PublicKeyCredentialUserEntity(
            id=sha256(person.encode()).digest(), name=member.email, display_name=member.name
        ),
        credentials=[webauthn.AttestedCredentialData(one) for one in own],
        resident_key_requirement=webauthn.ResidentKeyRequirement.REQUIRED,
        user_verification=webauthn.UserVerificationRequirement.REQUIRED,
        challenge=_new_challenge(now),
    )
    return PasskeyOptions(challenge=state["challenge"], options=dict(options.public_key))


def add_passkey(connection: Connection, url: str, person: str, new: NewPasskey, now: int) -> None:
    """Verifies and stores a passkey. Raises NotFound for an invalid one, and Conflict for a known one or a
    restricted session."""
    lock_name(connection, "staff")  # or a session that is being ended could still add one
    _require_full_session(connection, person, new.secret, now)
    used_at, server = _check_challenge(connection, person, new.challenge, now), _new_server(url)
    with _verifying(new.challenge) as state:
        credential: Any = server.register_complete(state, json.loads(new.response)).credential_data
    row = {"passkey": sha256(credential.credential_id).hexdigest(), "credential": bytes(credential)}
    details = {"person": person, "name": new.name, "host": _host_of(url), "created_at": now}
    if not insert_missing(connection, staff_passkeys, [{**row, **details, "used_at": used_at}]):
        raise Conflict("this passkey is registered already")


def remove_passkeys(connection: Connection, person: str, removal: PasskeyRemoval) -> None:
    """Removes one passkey or all, and ends the person's sessions however they began: a lost device may also
    hold the session in which its passkey was created, or have made a link. Raises NotFound if there is
    nothing to remove."""
    lock_name(connection, "staff")
    chosen = {"passkey": removal.passkey} if removal.passkey else {}
    if not connection.execute(delete(staff_passkeys).filter_by(person=person, **chosen)).rowcount:
        raise NotFound("this person has no such passkey")
    others = staff_sessions.c.digest != digest_of(removal.kept_session)
    connection.execute(delete(staff_sessions).filter_by(person=person).where(others))
    connection.execute(delete(staff_links).filter_by(person=person, browser_digest=None))


def begin_sign_in(url: str, now: int) -> PasskeyOptions:
    """The options with which a browser offers its passkeys for the console. They name nobody."""
    from fido2.webauthn import UserVerificationRequirement

    options, state = _new_server(url).authenticate_begin(
        user_verification=UserVerificationRequirement.REQUIRED, challenge=_new_challenge(now)
    )
    return PasskeyOptions(challenge=state["challenge"], options=dict(options.public_key))


def start_session(connection: Connection, url: str, use: PasskeyUse, now: int) -> StaffSession:
    """Verifies a passkey's response and starts a full session. Raises NotFound, or Conflict while a restore
    is under review."""
    from fido2.webauthn import AttestedCredentialData, AuthenticationResponse

    lock_name(connection, "staff")  # or the session could outlive a removal at this moment
    if are_links_paused(connection, for_staff=True):
        raise Conflict("passkeys are paused until the restore is confirmed: use `garant staff link`")
    with _verifying(use.challenge):
        response = AuthenticationResponse.from_dict(json.loads(use.response))
        is_used = _columns.passkey == sha256(response.raw_id).hexdigest()
    if (passkey := connection.execute(select(staff_passkeys).where(is_used)).one_or_none()) is None:
        raise NotFound(_REFUSED)
    with _verifying(use.challenge) as state:
        _new_server(url).authenticate_complete(state, [AttestedCredentialData(passkey.credential)], response)
    used_at = _check_challenge(connection, passkey.person, use.challenge, now)
    connection.execute(update(staff_passkeys).where(is_used).values(used_at=used_at))
    return open_session(connection, passkey.person, now, is_full=True, stays=use.stay_signed_in)
