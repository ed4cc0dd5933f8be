"""`garant demo write` and `garant demo inbox`: writes to support as a customer, and reads the emails of a
mailbox."""

from __future__ import annotations

import smtplib
import time
from datetime import UTC, datetime
from email import message_from_bytes, policy
from email.message import EmailMessage
from email.utils import format_datetime, make_msgid

import click
from imapclient import IMAPClient
from imapclient.exceptions import LoginError

from cli.local.demo.settings import DemoSettings
from cli.local.demo.wait import DemoFailed
from cli.local.mail_server import AUTHSERV_ID, CUSTOMER, PASSWORD, STAFF, SUPPORT
from garant.home import home_folder
from shared.security.tokens import caller_token

_WAIT_S = 120


def write_to_support(subject: str, text: str) -> None:
    """Sends an email from the customer, and prints the answer. Raises DemoFailed."""
    settings, before = DemoSettings(), len(_read_inbox(CUSTOMER))
    email = EmailMessage(policy=policy.SMTP)
    # A real mail server would verify the sender and write this. GreenMail does not.
    email["Authentication-Results"] = (
        f"{AUTHSERV_ID}; auth=pass smtp.auth={CUSTOMER} smtp.mailfrom={CUSTOMER}"
    )
    email["From"], email["To"], email["Subject"] = f"Anna Keller <{CUSTOMER}>", SUPPORT, subject
    email["Date"], email["Message-ID"] = format_datetime(datetime.now(UTC)), make_msgid(domain="demo.example")
    email.set_content(text)
    with smtplib.SMTP(
        settings.mail_host, settings.smtp_port, local_hostname="demo.example", timeout=_WAIT_S
    ) as client:
        client.login(CUSTOMER, _password(settings))
        client.send_message(email)
    click.echo(f"sent: {CUSTOMER} to {SUPPORT}")
    deadline = time.monotonic() + _WAIT_S
    while time.monotonic() < deadline:
        if len(emails := _read_inbox(CUSTOMER)) > before:
            _print_email(emails[-1])
            return
        time.sleep(0.2)
    click.echo(f"There was no answer within {_WAIT_S} s. See `garant ps`, and Today in the console.")


def show_inbox(address: str) -> None:
    """Prints every email in a mailbox, the latest last. Raises DemoFailed."""
    emails = _read_inbox(address)
    for raw in emails:
        _print_email(raw)
    click.echo(f"{len(emails)} emails in {address}")


def _read_inbox(address: str) -> list[bytes]:
    settings, is_built_in = DemoSettings(), address in (CUSTOMER, STAFF, SUPPORT)
    try:
        with IMAPClient(settings.mail_host, settings.imap_port, ssl=False, timeout=_WAIT_S) as client:
            # GreenMail creates any other mailbox at its first email, with the address as its password.
            client.login(address, _password(settings) if is_built_in else address)
            client.select_folder("INBOX", readonly=True)
            uids = client.search()
            emails = client.fetch(uids, ["BODY.PEEK[]"]) if uids else {}
    except OSError as error:
        raise DemoFailed(
            f"No mail server answers at {settings.mail_host}:{settings.imap_port} ({error}). `garant up` "
            "runs one, unless support has a mailbox of its own."
        ) from None
    except IMAPClient.Error as error:
        if isinstance(error, LoginError) and not is_built_in:  # the mailbox has had no email yet
            return []
        raise DemoFailed(
            f"The mailbox of {address} cannot be read ({error}). Check that GARANT_HOME is that of the "
            "`garant up` that runs the mail server."
        ) from None
    return [emails[uid][b"BODY[]"] for uid in sorted(emails)]


def _password(settings: DemoSettings) -> str:
    return caller_token(PASSWORD, settings.mail_password, home_folder())


def _print_email(raw: bytes) -> None:
    email = message_from_bytes(raw, policy=policy.default)
    plain = email.get_body(("plain",))
    click.secho("-" * 80, dim=True)
    for name in ("From", "To", "Subject"):
        click.secho(f"{name}: {email[name]}", bold=True)
    click.echo(f"\n{plain.get_content().rstrip() if plain else ''}")
    for file in email.iter_attachments():
        click.echo(f"attached: {file.get_filename()}, {len(file.get_payload(decode=True) or b'')} bytes")
    click.secho("-" * 80, dim=True)
