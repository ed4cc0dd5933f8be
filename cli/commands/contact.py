"""`garant contact`: the people at our customers who write to support and get our notifications."""

from __future__ import annotations

from collections.abc import Iterator
from shlex import quote
from typing import Any

import click

from cli.terminal.options import LANGUAGES, account_option, json_option
from cli.terminal.output import is_interactive, print_table
from cli.terminal.typed_values import ADDRESSES, SENDER
from garant.client import BILLING, STATUS, SUPPORT
from garant.client.support.contacts import (
    FIND_MENTIONS,
    FIND_PERSON,
    LIST_CONTACTS,
    PREVIEW_ERASURE,
    PUT_CONTACT,
    REMOVE_CONTACT,
    REMOVE_MENTIONS,
    Contact,
    Mention,
)
from garant.errors import OperatorError
from shared.erasure import Erasure, describe_tickets, erase_person, with_long_timeout
from shared.locales.locale import Locale
from shared.profile.reader import KnownProfile

app = click.Group(help="Manage the contacts who write to support and receive notifications.")


@app.command("list")
@account_option
@json_option
def list_contacts(account: str | None, as_json: bool) -> None:
    """List contacts."""
    _print(SUPPORT.call(LIST_CONTACTS, account=account), as_json)


@app.command("put")
@click.argument("contact")
@click.option("--account", required=True, help="The contact's account.")
@click.option(
    "--address",
    "addresses",
    type=ADDRESSES,
    multiple=True,
    help="An email address; may be repeated. Notifications go to the first.",
)
@click.option("--name", default="", help="If left out, the one in an address such as Eva <eva@example.com>.")
@click.option("--language", type=LANGUAGES, help="Default: that of your settings, or fr.")
@click.option(
    "--notifications/--no-notifications", default=True, help="Whether the contact receives notifications."
)
@click.option(
    "--incident-emails/--no-incident-emails",
    default=None,
    help="Whether notifications include incidents and maintenance. Default: as before, or yes.",
)
@click.option("--subscription", help="The contact's default subscription, if the account has several.")
def put_contact(contact: str, **values: Any) -> None:
    """Add a contact, or replace its details."""
    named = [one for given in values["addresses"] for one in given]
    values["addresses"] = [one.address for one in named]
    values["name"] = values["name"] or next((one.name for one in named if one.name), "")
    values["language"] = values.get("language") or KnownProfile(SUPPORT.call).read().language or "fr"
    _print([SUPPORT.call(PUT_CONTACT, contact, body=values)])


@app.command("remove")
@click.argument("contact")
def remove_contact(contact: str) -> None:
    """Remove a contact. Tickets and emails are kept."""
    SUPPORT.call(REMOVE_CONTACT, contact)


@app.command("erase")
@click.argument("contact", type=SENDER, metavar="CONTACT|ADDRESS")
@click.option("--dry-run", is_flag=True, help="Only show what would change in support.")
@click.option("--yes", is_flag=True, help="Do not ask at a terminal.")
def erase_contact(contact: str, dry_run: bool, yes: bool) -> None:
    """Erase a person in every service, and list what is kept.

    For somebody who is not a contact, give the email address. Events are kept, as they contain only ids.
    """
    who, locale = {"address" if "@" in contact else "contact": contact}, Locale("en", {})
    person = SUPPORT.call(FIND_PERSON, body=who)
    if person.contact not in (None, contact):
        raise OperatorError(f"that address belongs to contact {person.contact}: erase that contact")
    if dry_run or (is_interactive() and not yes):
        preview = with_long_timeout(SUPPORT).call(PREVIEW_ERASURE, body=who)
        counts = f"to erase in support: {preview.messages} emails received and {preview.emails} emails sent"
        click.echo("\n".join([counts, *describe_tickets(preview, locale)]))
        if dry_run:
            return
        click.confirm("Erase permanently, in support, status and billing?", abort=True)
    erasure = erase_person(person, BILLING, STATUS, SUPPORT)
    if erasure.has_found_nothing:
        # This is no error: a script may repeat erasures after a restore, or pass on every request it gets.
        click.echo(locale.text("erased_nobody", address=contact), err=True)
    else:
        click.echo("\n".join(_describe_erasure(erasure, locale)))
    if erasure.mentions:
        account = f" --account {quote(person.account)}" if person.account else ""
        command = f"garant contact mentions {quote(person.name)}{account} --remove ID"
        click.echo(f"Mentions of the name, which you can remove with: {command}")
        _print_mentions(erasure.mentions)
    problems = [f"Nothing was erased in {name}: {reason}" for name, reason in erasure.failed.items()]
    if erasure.left_on_disk:
        problems.append("Old bytes are still in a database's file, because somebody was reading it.")
    if problems:
        # Once support has erased a contact, its id no longer leads to its addresses.
        again = (erasure.support and person.addresses) or [contact]
        commands = [f"  garant contact erase {quote(who)}" for who in again]
        raise click.ClickException("\n".join([*problems, "To finish, run this later:", *commands]))


@app.command("mentions")
@click.argument("name")
@click.option("--account", help="In this customer's tickets, also find each word of the name alone.")
@click.option("--remove", "ids", multiple=True, metavar="ID", help="Remove this mention; may be repeated.")
@json_option
def list_mentions(name: str, account: str | None, ids: tuple[str, ...], as_json: bool) -> None:
    """List or permanently remove the mentions of a name."""
    support, query = with_long_timeout(SUPPORT), {"name": name, "account": account}
    result = support.call(REMOVE_MENTIONS, body={**query, "mentions": ids}) if ids else None
    _print_mentions(support.call(FIND_MENTIONS, body=query), as_json)
    if result and result.removed < len(set(ids)):
        raise OperatorError(f"only {result.removed} were removed; the other ids are not in the list any more")
    if result and result.left_on_disk:
        raise OperatorError("old bytes are still in support's database file; run the command again later")


def _print_mentions(mentions: list[Mention], as_json: bool = False) -> None:
    print_table(
        mentions,
        as_json,
        id=lambda one: one.mention,
        where=lambda one: one.ticket or f"email {one.message}",
        text=lambda one: f"{one.before}«{one.text}»{one.after}",
    )


def _describe_erasure(erasure: Erasure, locale: Locale) -> Iterator[str]:
    if erased := erasure.support:
        yield (
            f"erased: {erased.addresses} addresses, {erased.messages} emails received, "
            f"{erased.emails} emails sent and {erased.tickets} subjects"
        )
        yield from describe_tickets(erased, locale)
    for name, answer in (("status", erasure.status), ("billing", erasure.billing)):
        if answer:
            yield f"erased in {name}: {answer.records} records"
    if not erasure.person.addresses:
        yield "This contact has no address left. To erase it in status and billing, too, give the address."
    for account in erasure.billing.accounts if erasure.billing else ():
        yield f"{account} has no email address for invoices now; set one on its page in the console."
    if erasure.billing and erasure.billing.is_in_stripe:
        yield locale.text("erased_stripe")
    yield f"{locale.text('erased_kept')}:"
    if erased and erased.mentioned:
        yield "- " + locale.text("erased_mentioned", emails=", ".join(map(str, erased.mentioned)))
        yield "  Read them with `garant email show`, and erase them with `garant email erase` if necessary."
    yield from (f"- {sentence}" for sentence in erasure.describe_remains(locale))


def _print(contacts: list[Contact], as_json: bool = False) -> None:
    print_table(
        contacts,
        as_json,
        contact=lambda one: one.contact,
        account=lambda one: one.account,
        name=lambda one: one.name,
        language=lambda one: one.language,
        addresses=lambda one: list(one.addresses),
        notifications=lambda one: "yes" if one.notifications else "no",
        subscription=lambda one: one.subscription,
        incident_emails=lambda one: "yes" if one.incident_emails else "no",
    )
