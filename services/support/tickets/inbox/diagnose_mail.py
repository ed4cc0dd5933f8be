"""Try the mailbox and the relay as the service would, without sending an email or marking one as read."""

from __future__ import annotations

import asyncio
import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from typing import Literal

import aiosmtplib
from imapclient.exceptions import IMAPClientAbortError, IMAPClientError
from msgspec.structs import replace
from sqlalchemy import inspect
from sqlalchemy.exc import SQLAlchemyError

from garant.email_address import domains_aligned
from garant.time import DAY
from services.support.mail.imap.imap_folder import ImapFolder, is_session_trouble
from services.support.mail.imap.mailbox import SERVER_ERRORS, explain_error
from services.support.mail.reading.mime_parts import parse_headers
from services.support.mail.sending.bounces import new_return_token
from services.support.mail.sending.smtp_client import SESSION_ERRORS, explain_failure
from services.support.mail.sending.smtp_session import open_session
from services.support.mail.servers.mail_login import NotEncrypted, is_this_machine
from services.support.mail.servers.options import Mailbox, SmtpRelay
from services.support.mail.servers.refresh_tokens import keep_refresh_token
from services.support.settings import SupportSettings
from services.support.tables import SUPPORT_DATABASE, refresh_tokens
from services.support.tickets.inbox.backlog.choose_emails import find_skip_reason
from services.support.tickets.inbox.diagnose_authentication import diagnose_headers
from services.support.tickets.inbox.forwarded_bounces import RELAYS_THAT_KEEP_BOUNCES
from shared.database import DatabaseUnusable, file_of, open_engine, parsed_url, wall_clock
from shared.runtime.diagnosis import Diagnosis
from shared.settings import HomeSettings, SettingsInvalid
from shared.web.oauth import AccessTokens, RefreshToken, TokenError, TokenRefused

_WITHIN_S = 10.0
_ANSWER_S = 6.0
_NEWEST = 10
_LOGINS = {"password": "with a password", None: "without a login"}

_Check = Callable[[], Iterator[Diagnosis]]


def diagnose(settings: SupportSettings) -> list[Diagnosis]:
    """Try the mailbox and the relay with these settings. The result is empty if neither is configured.

    A login may replace the OAuth refresh token, so the new token is stored in the database for the service.
    """
    try:
        mailbox, relay = settings.mailbox(), settings.relay()
    except SettingsInvalid as error:
        return [Diagnosis("error", str(error))]
    files = {"IMAP": settings.imap_ca_file, "SMTP": settings.smtp_ca_file, "OAUTH": settings.oauth_ca_file}
    for name, file in files.items():
        if file is not None and not file.is_file():  # only the service's pod may have it
            return [
                Diagnosis("warning", f"mail was not tried: GARANT_SUPPORT_{name}_CA_FILE is no file here.")
            ]
    checks: dict[str, _Check] = {}
    if mailbox is not None:
        checks["IMAP"] = partial(_check_mailbox, replace(mailbox, timeout_s=_ANSWER_S), settings)
    if relay is not None:
        checks["SMTP"] = partial(_check_relay, replace(relay, timeout_s=_ANSWER_S), settings)
    return _run_side_by_side(checks)


def _run_side_by_side(checks: dict[str, _Check]) -> list[Diagnosis]:
    """Run the checks in parallel, and return the diagnoses that they produce within the time limit."""
    lines: dict[str, list[Diagnosis]] = {protocol: [] for protocol in checks}

    def run(protocol: str) -> None:
        try:
            for line in checks[protocol]():
                lines[protocol].append(line)
        except Exception as error:  # its text may hold anything that the server sent
            lines[protocol].append(Diagnosis("warning", f"the check ended with {type(error).__name__}"))

    threads = {protocol: threading.Thread(target=run, args=(protocol,), daemon=True) for protocol in checks}
    deadline, found = time.monotonic() + _WITHIN_S, []
    for thread in threads.values():
        thread.start()
    for protocol, thread in threads.items():
        thread.join(max(0.0, deadline - time.monotonic()))
        late = [Diagnosis("warning", f"no answer in time; {_check_address(protocol)}")] * thread.is_alive()
        found += [Diagnosis(level, f"{protocol}: {text}.") for level, text in lines[protocol] + late]
    return found


def _check_address(protocol: str) -> str:
    return f"check GARANT_SUPPORT_{protocol}_HOST, _PORT and _TLS, and that this machine may connect there"


@contextlib.contextmanager
def _service_tokens(tokens: AccessTokens | None, settings: SupportSettings) -> Iterator[AccessTokens | None]:
    """Yield the OAuth tokens that the service would use. Raises TokenError if a refresh token may work only
    once and support's database is not there to store the next. Microsoft's and Google's tokens stay valid."""
    if tokens is None or not isinstance(tokens.grant, RefreshToken):
        yield tokens
        return
    engine, url, has_table = None, settings.engine_url(HomeSettings().home), False
    with contextlib.suppress(DatabaseUnusable, SQLAlchemyError):
        if (file := file_of(parsed_url(url, SUPPORT_DATABASE))) is None or file.is_file():
            engine = open_engine(url, SUPPORT_DATABASE)
            has_table = inspect(engine).has_table(refresh_tokens.name)
    try:
        if engine is not None and has_table:
            yield keep_refresh_token(tokens, engine)
        # Microsoft and Google keep a refresh token valid when they issue a new one.
        elif settings.mail_provider:
            yield tokens
        else:
            raise TokenError(
                "the refresh token was not tried, as it may work only once and support's database is not "
                "here to keep the next: check again once the service has started"
            )
    finally:
        if engine is not None:
            engine.dispose()


def _check_mailbox(mailbox: Mailbox, settings: SupportSettings) -> Iterator[Diagnosis]:
    try:
        with (
            _service_tokens(mailbox.tokens, settings) as tokens,
            contextlib.closing(ImapFolder(replace(mailbox, tokens=tokens))) as folder,
        ):
            folder.select()
            how = _describe_session(settings.imap_login(), is_encrypted=folder.is_encrypted)
            yield Diagnosis("ok", f"opened {mailbox.folder} at {mailbox.host}:{mailbox.port} {how}")
            if mailbox.tls == "none" and not is_this_machine(mailbox.host):
                yield _warn_of_clear_text("IMAP")
            headers = [parse_headers(raw)[0] for raw in folder.fetch_newest_headers(_NEWEST)]
            for level, text in diagnose_headers(headers, settings):
                yield Diagnosis(level, text.removesuffix("."))
            yield _count_backlog(folder, settings)
    except SERVER_ERRORS as error:
        text = explain_error(error, mailbox)
        is_refusal = isinstance(error, IMAPClientError) and not isinstance(error, IMAPClientAbortError)
        is_throttled = is_session_trouble(error) and "not connected" not in text
        if (is_refusal and not is_throttled) or _is_mistake(error, text):
            yield Diagnosis("error", text)
        else:
            yield Diagnosis(
                "warning", text if isinstance(error, TokenError) else f"{text}; {_check_address('IMAP')}"
            )


def _count_backlog(folder: ImapFolder, settings: SupportSettings) -> Diagnosis:
    now, ingested = wall_clock(), folder.count
    if settings.imap_skip_backlog:
        unread = folder.find_unread(now - settings.imap_backlog_days * DAY)
        ingested = sum(find_skip_reason(entry, now, settings) is None for entry in unread)
    text = f"a first connection ingests {ingested} of the folder's {folder.count} emails"
    return Diagnosis("ok", f"{text}, and skips {folder.count - ingested} that are read, answered or old")


def _check_relay(relay: SmtpRelay, settings: SupportSettings) -> Iterator[Diagnosis]:
    if any(domains_aligned(relay.host, one) for one in RELAYS_THAT_KEEP_BOUNCES):
        advice = "Garant sees only those that are forwarded, as the mail server guide describes"
        yield Diagnosis("ok", f"this relay collects the bounces itself; {advice}")
    try:
        with _service_tokens(relay.tokens, settings) as tokens:
            yield from asyncio.run(_try_senders(replace(relay, tokens=tokens), settings))
    except SESSION_ERRORS as error:
        text = explain_failure(error, relay)
        if isinstance(error, TokenError | NotEncrypted | aiosmtplib.SMTPAuthenticationError):
            is_refusal = isinstance(error, aiosmtplib.SMTPResponseException) and error.code >= 500
            yield Diagnosis("error" if is_refusal or _is_mistake(error, text) else "warning", text)
        elif _is_mistake(error, text):
            yield Diagnosis("error", text)
        else:
            level: Literal["error", "warning"] = "error" if "not supported" in text else "warning"
            yield Diagnosis(level, f"{text}; {_check_address('SMTP')}")


async def _try_senders(relay: SmtpRelay, settings: SupportSettings) -> list[Diagnosis]:
    smtp, _ = await open_session(relay)
    try:
        is_encrypted, options = smtp.get_transport_info("sslcontext") is not None, settings.delivery()
        how = _describe_session(settings.smtp_login(), is_encrypted=is_encrypted)
        if refusal := await _try_sender(smtp, options.return_address, settings.address):
            advice = "check GARANT_SUPPORT_SMTP_USER, and let it send as GARANT_SUPPORT_ADDRESS"
            level: Literal["error", "warning"] = "error" if refusal >= 500 else "warning"
            return [Diagnosis(level, f"the relay answers {refusal} to an email from our address; {advice}")]
        found = [Diagnosis("ok", f"{relay.host}:{relay.port} accepts our sender {how}; nothing was sent")]
        if relay.user and relay.tls == "none" and not is_this_machine(relay.host):
            found.append(_warn_of_clear_text("SMTP"))
        own = options.own_return_address.replace("*", new_return_token())
        if own and await _try_sender(smtp, own, settings.address):
            advice = "set GARANT_SUPPORT_RETURN_ADDRESS to your address, or allow it at the relay"
            found.append(Diagnosis("warning", f"the relay refuses a return address for each email; {advice}"))
        return found
    finally:
        with contextlib.suppress(aiosmtplib.SMTPException):
            await smtp.quit(timeout=1)
        smtp.close()


async def _try_sender(smtp: aiosmtplib.SMTP, sender: str, recipient: str) -> int | None:
    """Return the SMTP code with which the relay refuses the sender, or None if it accepts. A recipient is
    given too, because Postfix checks the sender only then."""
    refusal = None
    try:
        await smtp.mail(sender)
        await smtp.rcpt(recipient)
    except (aiosmtplib.SMTPSenderRefused, aiosmtplib.SMTPRecipientRefused) as error:
        refusal = error.code
    with contextlib.suppress(aiosmtplib.SMTPException):
        await smtp.rset()
    return refusal


def _is_mistake(error: Exception, text: str) -> bool:
    """Whether the error is a configuration mistake, which will not go away by waiting."""
    return isinstance(error, TokenRefused | NotEncrypted) or "is not trusted" in text or "no TLS with" in text


def _describe_session(login: str | None, *, is_encrypted: bool) -> str:
    return f"{_LOGINS.get(login, 'with OAuth 2')}, {'over' if is_encrypted else 'without'} TLS"


def _warn_of_clear_text(protocol: str) -> Diagnosis:
    return Diagnosis(
        "warning", f"the login travels in clear; remove GARANT_SUPPORT_{protocol}_TLS=none if you can"
    )
