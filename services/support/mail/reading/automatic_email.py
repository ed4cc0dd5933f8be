"""Recognise automatic emails: they must never get an automatic answer (RFC 3834)."""

from __future__ import annotations

import re
from typing import Literal

from services.support.mail.reading.address_headers import COMMENT
from services.support.mail.reading.mime_parts import Headers, content_type
from shared.user_input.encoded_words import decode_words

AutomaticKind = Literal["auto-reply", "auto-generated", "bounce", "report", "list", "bulk"]

_NO = ("", "no", "none", "false", "0")
_MAIL_SYSTEM = re.compile(r"\W*(mailer[- ]daemon|postmaster)(?![\w.+-])", re.IGNORECASE)
FAILED = re.compile(
    r"undeliver|(not|non) ?(be |been )?deliver|deliver\w{0,9} (\w{1,20} )?(fail|error|problem|notif)|failed"
    r"|failure notice|returned mail|did not reach|no such user|(unknown|invalid) (user|recipient|address)"
    r"|(user|recipient|address) unknown|unzustellbar|nicht zugestellt|non remis|non recapitat",
    re.IGNORECASE,
)
"""Matches the phrases with which mail servers report that an email was not delivered."""
_ANSWER = re.compile(r"(re|aw|antw|fwd?|wg|tr|rif?|i|sv|vs)\s*:", re.IGNORECASE)
_REPLIERS = ("x-autoreply", "x-autorespond", "x-autoresponder", "x-autoreply-from", "x-mail-autoreply")
_AWAY = re.compile(
    r"(auto(matic|mated)?[- ]?(reply|response)|out of (the )?office|automatische antwort|abwesenheitsnotiz"
    r"|réponse automatique|risposta automatica)\b[^:]{0,20}:",
    re.IGNORECASE,
)


def detect_automatic_email(
    headers: Headers, sender: str | None, return_path: str | None
) -> tuple[AutomaticKind, str] | None:
    """Return the kind of an automatic email and the name of the header that reveals it, or None if a person
    probably wrote the email. `return_path` is "" for the null path `<>`.

    X-Auto-Response-Suppress is left to `is_reply_unwanted`, because emails from people have that header too.
    Exchange adds it to emails that its rules send, and some clients add it to every email.
    """
    kind, parameters = content_type(headers)
    if kind == "multipart/report":
        reports = parameters.get("report-type", "delivery-status").lower()
        return ("bounce" if reports == "delivery-status" else "report"), "Content-Type"
    subject = decode_words((headers.first("subject") or "")[:1_000]).strip()
    # DragonFly's dma writes "MAILER-DAEMON <>", which is no address. A postmaster may be a person.
    system = _MAIL_SYSTEM.match(sender or headers.first("from") or "")
    if system and (not return_path or system[1].lower() != "postmaster" or reports_failure(subject)):
        return "bounce", "From"
    if (return_path or "").lower().startswith("mailer-daemon@"):
        return "bounce", "Return-Path"
    submitted = _word(headers, "auto-submitted")
    if submitted not in _NO:
        return ("auto-reply" if submitted == "auto-replied" else "auto-generated"), "Auto-Submitted"
    for name in _REPLIERS:
        if _word(headers, name, "no") not in _NO:
            return "auto-reply", name.title()
    precedence = _word(headers, "precedence")
    if precedence in ("auto_reply", "auto-reply"):
        return "auto-reply", "Precedence"
    # People also write about automatic replies, so the subject counts only in a reply that has no "Re:".
    answers = return_path == "" or any(headers.first(name) for name in ("in-reply-to", "references"))
    if answers and _AWAY.match(subject):
        return "auto-reply", "Subject"
    for name in ("list-id", "list-post", "list-unsubscribe"):
        if headers.first(name) is not None:
            return "list", name.title()
    if precedence == "list":
        return "list", "Precedence"
    if precedence in ("bulk", "junk"):
        return "bulk", "Precedence"
    for name in ("x-loop", "x-amz-sns-message-id"):
        if headers.first(name) is not None:
            return "auto-generated", name.title()
    if sender == "staff@hotmail.com" and subject.startswith("complaint about message from"):
        return "report", "Subject"
    if return_path == "":
        return "bounce", "Return-Path"
    return None


def reports_failure(subject: str) -> bool:
    """Whether a subject says that an email did not arrive, and is not a person's reply to such an email."""
    return bool(FAILED.search(subject)) and not _ANSWER.match(subject)


def is_reply_unwanted(headers: Headers) -> bool:
    """Whether the header X-Auto-Response-Suppress forbids automatic replies ([MS-OXCMAIL] 2.1.3.2.20). Its
    other values, such as DR, concern delivery reports and are ignored."""
    wishes = {wish.strip().lower() for wish in (headers.first("x-auto-response-suppress") or "").split(",")}
    return bool(wishes & {"all", "autoreply"})


def _word(headers: Headers, name: str, default: str = "") -> str:
    """The header's value in lower case, without parameters and comments. A missing header gives `default`."""
    value = headers.first(name)
    if value is None:
        return default
    return COMMENT.sub("", value).partition(";")[0].strip().lower() or ("yes" if default else "")
