"""Work out a ticket's participants: who gets our replies, and whose emails are added to the ticket.

A participant adds other people by naming them in To or Cc. In doubtful cases the new person is listed, but
gets no replies until staff allow it. `reply_recipients.py` chooses who of them gets one particular reply.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from functools import partial
from typing import Any

from msgspec import Struct
from sqlalchemy import Connection, Row, func, select

from garant.client.support.contacts import NO_CUSTOMER, Recipient
from garant.errors import InvalidRequest, NotFound
from services.support.mail.reading.own_addresses import (
    is_colleague,
    is_no_reply,
    is_our_mailbox,
    is_same_organization,
    is_staff,
)
from services.support.people.contacts.tagged_addresses import find_erased, read_owners
from services.support.settings import SupportSettings
from services.support.tables import outgoing_emails
from services.support.tickets.participants.participant_choices import (
    address_digest,
    read_choices,
    store_choice,
)
from services.support.tickets.participants.recipient import find_recipient, is_left_behind
from services.support.tickets.participants.thread_emails import ThreadEmail, read_thread_emails
from services.support.tickets.ticket_events import email_origin, lock_ticket

MOST_COPIES = 20
"""At most this many people get copies of a ticket's replies by default. Staff can choose more."""
_MOST_LISTED = 50


class Participants(Struct, frozen=True):
    """The participants of a ticket. Addresses are in lower case.

    `recipient` is the first to get replies, and is None if nobody is known. `others` is everybody else on the
    customer's side, and `copies` are those of them who get replies too. `also_asked` are the other addresses
    in the opening email's Reply-To. Emails from `members` are added to the ticket. `insiders` appear only in
    internal notes. `readers` says who wrote or got an email, by its number. `newest_email` is the number of
    the newest one that a person on the customer's side wrote, or 0. `names` are the contacts' names.
    `is_stand_in` means that `recipient` only takes the requester's place. `writers` are the people on the
    customer's side who wrote and can be answered, each with the number of their newest email.
    """

    recipient: Recipient | None
    others: tuple[str, ...] = ()
    copies: tuple[str, ...] = ()
    also_asked: tuple[str, ...] = ()
    members: frozenset[str] = frozenset()
    insiders: frozenset[str] = frozenset()
    readers: dict[int, frozenset[str]] = {}
    newest_email: int = 0
    names: dict[str, str] = {}
    is_stand_in: bool = False
    writers: dict[str, int] = {}


def read_participants(connection: Connection, settings: SupportSettings, ticket: Row[Any]) -> Participants:
    """The participants of a ticket (a row of `tickets`), derived from its emails and staff's choices."""
    emails = read_thread_emails(connection, settings, ticket.ticket)
    c = outgoing_emails.c
    is_copy = (c.ticket == ticket.ticket) & (c.purpose == "copy") & c.recipient.is_not(None)
    copied = sorted(connection.execute(select(func.lower(c.recipient)).where(is_copy).distinct()).scalars())
    named = {one for email in emails for one in (email.sender, *email.reply_to, *email.recipients)}
    owners = read_owners(connection, named.union(copied))
    # Somebody who was erased may ask again in our web form, which names them only in Reply-To.
    forms = [one for one in emails if one.has_opened_ticket and is_colleague(one.sender, settings)]
    thread = _Thread(
        settings,
        ticket,
        owners,
        find_erased(connection, named.difference(owners, *(one.reply_to for one in forms))),
        read_choices(connection, ticket.ticket),
        find_recipient(connection, ticket),
    )
    for email in emails:
        thread.add_email(email)
    for address in copied:
        thread.add(address, message=1, is_sure=False)
    return thread.participants(partial(is_left_behind, connection, ticket))


def choose_participant(
    connection: Connection, settings: SupportSettings, ticket: str, address: str, *, gets_replies: bool
) -> None:
    """Set whether a participant gets the ticket's replies from now on. Raises NotFound if the address is not
    a participant, and InvalidRequest if nobody would be left to get replies."""
    people = read_participants(connection, settings, lock_ticket(connection, ticket))
    address = address.lower()
    if people.recipient is not None and address == people.recipient.address.lower():
        if not gets_replies and not people.copies:
            raise InvalidRequest(
                f"nobody else gets the replies of ticket {ticket}; include somebody first, or assign the "
                "ticket to its customer"
            )
    elif address not in people.others:
        raise NotFound(
            f"that address is not in ticket {ticket}; `garant ticket show {ticket}` lists who is, and a copy "
            "of a reply brings somebody in"
        )
    store_choice(connection, ticket, address, gets_replies=gets_replies)


class _Thread:
    """Collects a ticket's participants while its emails are read in order."""

    def __init__(
        self,
        settings: SupportSettings,
        ticket: Row[Any],
        owners: dict[str, Row[Any]],
        erased: Collection[str],
        choices: dict[str, Row[Any]],
        requester: Recipient | None,
    ) -> None:
        self._settings, self._ticket, self._owners, self._choices = settings, ticket, owners, choices
        self._recipient, self._erased = requester, erased
        self._readers: dict[int, frozenset[str]] = {}
        self._newest_email = 0
        self._writers: dict[str, int] = {}
        self._is_sure: dict[str, bool] = {}
        self._members: set[str] = set()
        self._insiders: set[str] = set()
        self._aliases: set[str] = set()
        self._also_asked: tuple[str, ...] = ()

    def add(self, address: str, message: int, *, is_sure: bool, is_member: bool = True) -> None:
        """Add an address from email number `message`. With `is_sure`, the address gets replies by default.
        With `is_member`, its emails are added to the ticket."""
        if self._can_be_written_to(address, message) and not is_staff(address, self._settings):
            self._is_sure[address] = is_sure or self._is_sure.get(address, False)
            if is_member:
                self._members.add(address)

    def add_email(self, email: ThreadEmail) -> None:
        people = self._members.union(self._owners, email.reply_to, [email.sender])
        self._aliases.update(set(email.delivered_to) - people)
        if email.forwarded_sender is not None:
            self.add(email.forwarded_sender, email.message, is_sure=False, is_member=False)
        # An answer that staff wrote to us alone was read by those to whom we forwarded it.
        if not (email.is_by_staff and all(map(self._is_ours, set(email.recipients) - {email.sender}))):
            self._readers[email.message] = frozenset((email.sender, *email.reply_to, *email.recipients))
        if self._is_among_insiders(email):
            self._insiders.update((email.sender, *email.recipients))
            return
        if email.is_by_staff and not email.has_opened_ticket:
            for address in email.recipients:
                self.add(address, email.message, is_sure=False, is_member=not self._is_internal(address))
            return
        is_trusted = self._is_trusted(email)
        if is_trusted and (email.has_opened_ticket or not email.is_automatic):
            self._newest_email = email.message
        reply_to = tuple(self._list_reply_addresses(email))
        is_request = self._ticket.origin == email_origin(email.message)
        if is_request and self._ticket.requester_email in (None, email.message):
            self._redirect_replies(email, reply_to)
        # A web form writes in the name of its Reply-To.
        writer = reply_to[0] if is_request and reply_to and email.sender not in reply_to else email.sender
        if is_trusted and self._can_be_written_to(writer, email.message) and not self._is_internal(writer):
            self._writers[writer] = email.message
        # A mailing list puts itself into Reply-To, in place of the author.
        if not reply_to or email.is_from_list:
            is_sure = is_trusted and email.adds_copies and not self._is_internal(email.sender)
            self.add(email.sender, email.message, is_sure=is_sure, is_member=is_trusted)
        elif is_trusted and self._can_be_written_to(email.sender, email.message):
            self._members.add(email.sender)
        for address in email.reply_to:
            is_member = is_trusted and address in reply_to
            self.add(address, email.message, is_sure=is_member and email.adds_copies, is_member=is_member)
        if self._is_internal(email.sender):
            is_trusted = False
        # If no recipient is ours, then one of them is an alias of ours, or we were in Bcc.
        names_us = any(self._is_ours(one) or self._is_internal(one) for one in email.recipients)
        for address in email.recipients:
            is_insider = address in self._insiders and not self._is_customer(email.sender)
            is_member = is_trusted and not is_insider and not self._is_internal(address)
            is_sure = email.adds_copies and (
                self._is_near(address, email) or (names_us and email.is_verified)
            )
            self.add(address, email.message, is_sure=is_member and is_sure, is_member=is_member)

    def participants(self, is_left_behind: Callable[[str], bool]) -> Participants:
        to = self._choose_recipient(is_left_behind)
        first = {to.address.lower()} if to else set()
        others = [one for one in self._is_sure if one not in first and not self._is_ours(one)]
        chosen = [one for one in others if self._find_choice(one)]
        sure = [one for one in others if self._is_sure[one] and self._find_choice(one) is None]
        copies = [*sure[:MOST_COPIES], *chosen][-_MOST_LISTED:]
        listed = {*copies, *[one for one in others if one not in copies][: _MOST_LISTED - len(copies)]}
        members = frozenset(self._members.union(first, chosen))
        return Participants(
            to,
            tuple(one for one in others if one in listed),
            tuple(one for one in others if one in copies),
            tuple(one for one in self._also_asked if one in copies),
            members,
            frozenset(self._insiders - members),
            self._readers,
            self._newest_email,
            {one: self._owners[one].name or "" for one in copies if self._is_contact(one)},
            is_stand_in=to != self._recipient,
            writers=self._writers,
        )

    def _choose_recipient(self, is_left_behind: Callable[[str], bool]) -> Recipient | None:
        """The main recipient of replies, or None. This is normally the requester. Another participant takes
        over if staff excluded the requester, or the requester `is_left_behind` by a move. If the requester is
        any other customer's contact, a contact of the ticket's customer who gets replies takes over."""
        to = self._recipient
        if to is None or self._is_ours(address := to.address.lower()):
            return None
        choice = self._find_choice(address)
        others = [one for one in self._is_sure if one != address and self._gets_replies(one)]
        if choice is False or (choice is None and is_left_behind(address)):
            self._is_sure[address] = False
        elif choice is None and address in self._owners and self._is_sure.get(address) is False:
            others = [one for one in others if self._is_contact(one) and not self._is_contact(address)]
            if not others:
                return to
        else:
            return to
        if not others:
            return None
        name = self._owners[others[0]].name if self._is_contact(others[0]) else ""
        return Recipient(others[0], name or "", to.language, to.contact)

    def _gets_replies(self, address: str) -> bool:
        choice = self._find_choice(address)
        return not self._is_ours(address) and (self._is_sure[address] if choice is None else choice)

    def _is_among_insiders(self, email: ThreadEmail) -> bool:
        """Whether the email is an internal note, or must be treated as one. Two examples: a supplier's email
        that staff added by hand, and a forward that an earlier release mistook for an answer."""
        if email.is_note or email.has_opened_ticket:
            return email.is_note
        if email.is_by_staff:
            return not any(self._is_customer(one) for one in email.recipients)
        is_known = email.sender in self._members or self._is_customer(email.sender)
        return email.sender in self._insiders and not (is_known or self._find_choice(email.sender))

    def _is_trusted(self, email: ThreadEmail) -> bool:
        """Whether the email may add participants. It may not if it was written for another customer, or came
        from a contact's former address. Nor may an outsider's email, if staff excluded the sender or only
        added the email to the ticket by hand. Such an outsider could be a supplier."""
        is_left_out = self._find_choice(email.sender) is False and not self._is_customer(email.sender)
        if is_left_out or self._has_left(email.sender, email.message):
            return False
        if email.sender in self._members or self._is_contact(email.sender):
            return True
        if email.was_released and not email.has_opened_ticket and not self._find_choice(email.sender):
            asked = self._recipient.address.lower() if self._recipient else email.sender
            if email.sender != asked and not is_same_organization(email.sender, asked):
                return False
        if email.sender in self._owners:
            return bool(self._ticket.account == NO_CUSTOMER)
        return email.contact is None

    def _list_reply_addresses(self, email: ThreadEmail) -> Iterator[str]:
        """The addresses in the email's Reply-To that can be trusted. A forged Reply-To must not divert the
        replies of a customer's ticket. For example, a visitor could name any ticket in a web form's subject,
        and enter their own Reply-To. Or an unverified email could impersonate a customer."""
        is_request = email.has_opened_ticket
        is_free = is_request and (email.is_verified or self._ticket.account == NO_CUSTOMER)
        for address in email.reply_to:
            if not self._can_be_written_to(address, email.message):
                continue
            if self._is_internal(address) and not self._is_internal(email.sender):
                continue
            is_known = address == email.sender or address in self._members or self._is_contact(address)
            if is_free or is_known or (self._is_near(address, email) and (is_request or email.is_reply)):
                yield address

    def _redirect_replies(self, request: ThreadEmail, reply_to: tuple[str, ...]) -> None:
        to = self._recipient
        if to is None or to.address.lower() != request.sender or not reply_to:
            return
        first = request.sender if request.sender in reply_to else reply_to[0]
        self._also_asked = tuple(one for one in reply_to if one != first)
        if first != request.sender:
            name = self._owners[first].name if self._is_contact(first) else request.reply_to_name
            self._recipient = Recipient(first, name or "", to.language, to.contact)

    def _can_be_written_to(self, address: str, message: int) -> bool:
        owner = self._owners.get(address)
        is_gone = address in self._erased or (owner is not None and not owner.is_present)
        return not (
            is_gone or self._has_left(address, message) or self._is_ours(address) or is_no_reply(address)
        )

    def _is_ours(self, address: str) -> bool:
        return address in self._aliases or is_our_mailbox(address, self._settings)

    def _is_internal(self, address: str) -> bool:
        return is_colleague(address, self._settings) and not self._is_contact(address)

    def _is_contact(self, address: str) -> bool:
        return address in self._owners and self._owners[address].account == self._ticket.account

    def _is_customer(self, address: str) -> bool:
        is_recipient = self._recipient is not None and self._recipient.address.lower() == address
        return is_recipient or self._is_contact(address)

    def _is_near(self, address: str, email: ThreadEmail) -> bool:
        """Whether the address is a contact of the ticket's customer, or is in the sender's organization."""
        return self._is_contact(address) or is_same_organization(address, email.sender)

    def _has_left(self, address: str, message: int) -> bool:
        choice = self._choices.get(address_digest(address))
        return choice is not None and message <= choice.left_after

    def _find_choice(self, address: str) -> bool | None:
        choice = self._choices.get(address_digest(address))
        return None if choice is None else choice.gets_replies
