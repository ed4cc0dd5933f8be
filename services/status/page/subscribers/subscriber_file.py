"""Writes and reads tables of subscribers: our own export, and the exports of other status pages.

For columns and values that only other exports have, we use the names of Statuspage's API. A row is imported
only if all of its cells agree that the person gets emails today. Webhook subscribers are skipped: their email
address is only for notices of failed calls.
"""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import chain

from msgspec import Struct

from garant.client.status.subscribers import SkippedSubscriber, SkipReason, Subscriber
from services.status.page.content.config import ComponentConfig
from shared.user_input.addresses import read_addresses
from shared.user_input.dates import mentions_date, read_moment
from shared.user_input.errors import TableUnreadable, UnreadableValue
from shared.user_input.sheets.column_choices import decide_columns
from shared.user_input.sheets.headers import in_any_order
from shared.user_input.sheets.hidden_rows import HiddenRows
from shared.user_input.sheets.spreadsheet_output import as_text_cell
from shared.user_input.sheets.tables import Grid, Row, decide_hidden_rows, read_grid
from shared.user_input.words import fold_text, read_language

_OWN_COLUMNS = ("email", "language", "components", "subscribed_at")
_HEADERS = {
    "email": "email address, subscriber email, contact email, mail address, E-Mail Adresse, Mail Adresse, "
    "courriel, adresse de courriel, adresse électronique, indirizzo e-mail, indirizzo mail, emails, "
    "posta elettronica, mail, address, recipient, contact, subscriber, Empfänger, destinataire, "
    "destinatario, adresse mél, Adresse, indirizzo",
    "language": "locale, preferred language, Sprache, langue, lingua",
    "components": "component names, component ids, subscribed components, component subscriptions, "
    "component, Komponenten, Komponente, composants, composant, componenti, componente",
    "subscribed_at": "created at, created, subscribed on, date of subscription, signup date, angemeldet am, "
    "Anmeldedatum, erstellt am, inscrit le, abonné le, créé le, date d’inscription, iscritto il, "
    "data di iscrizione",
    "mode": "type, subscriber type, subscription type, method, channel, Kanal, canal, canale",
    "state": "status, subscriber state, subscriber status, statut, état, stato",
    "confirmed_at": "confirmed, is confirmed, verified, verified at, bestätigt, bestätigt am, confirmé, "
    "confirmé le, confermato, confermato il",
    "endpoint": "webhook, webhook url, workspace name, obfuscated channel name",
    "quarantined_at": "quarantined, purge at, bounced, bounced at",
    "unsubscribed_at": "unsubscribed, deleted at, cancelled at, canceled at, incident, incident id, "
    "abgemeldet, abgemeldet am, Abmeldedatum, désinscrit, désinscrit le, date de désinscription, désabonné, "
    "désabonné le, disiscritto, disiscritto il, data di disiscrizione",
}
_COLUMNS = {name: in_any_order(headers) for name, headers in _HEADERS.items()}
_HARMLESS = re.compile(
    r"(page.access.user.)?id|(display.)?phone.(number|country)|skip.confirmation.notification"
)
"""Statuspage's columns that are safe to ignore. Their cells can mislead: the country NO is not a "no"."""
_DECIDING = re.compile(
    r"quarant|unsubscr|bounce|suppress|opt(ed)?.?(in|out)|confirmed|(?<!inter)active|component|subscribed|(en|dis)abled"
    r"|delet|remov|cancel|blocked|paused|consent|spam|complain|^(sms|slack|webhook|no|false)$"
    r"|ab(ge)?meld|abbestell|aktiv|gesperrt|komponent|desinscri|desabonn|actif|resili|composant|disiscri|attiv"
    r"|kundig|ausgetret|\bquitte|\b(stop|do not|no longer|keine|nicht mehr|ne plus|ne pas|non piu)\b"
)
"""Matches words like "unsubscribed". An unknown column with such a word may hold opt-outs."""
_ABOUT_STATE = re.compile(r"stat(us|ut|o)\b|\betat\b")
"""Matches a header such as "Newsletter status". Such a column stops the import, whatever its values."""
_YES_WORDS = ("yes", "true", "ja", "wahr", "oui", "vrai", "si", "vero", "ok", "x", *"✓✔☑✅")
_NO_WORDS = ("no", "false", "nein", "falsch", "non", "faux", "falso")
_YES = (*_YES_WORDS, "1", "y", "j")
_NO = (*_NO_WORDS, "", "0", "n", "null", "none", "nil", "n/a", "-")
_ANSWER = re.compile(rf"\W*({'|'.join((*_YES_WORDS, *_NO_WORDS))}|on$|off$|[✗✘×☒❌])(?!\w)")
_CODE = re.compile(r".|\W+|-1|[01][.,]0+|4\d{4}([.,]\d+)?")
"""Matches a cell that may stand for yes or no: 1, Y, *, or a date as a spreadsheet's serial number. An
unknown column with only such cells may hold opt-outs, so it stops the import."""
_ZERO_DATE = re.compile(r"(0000-00-00|00\W01\W1900|1\W0\W1900|1899-12-30|30\W12\W1899)?[ T]?(00:00(:00)?)?")
"""How databases and spreadsheets write that there is no date."""
_MARKS = frozenset("ynjo01*")
"""Single characters that may mean yes or no. An unknown column with even one such cell may hold opt-outs, so
it stops the import. A column of row numbers is exempt."""
_ACTIVE = (
    *("", "active", "confirmed", "subscribed", "aktiv", "bestatigt", "angemeldet", "abonniert", "actif"),
    *("confirme", "inscrit", "inscrite", "abonne", "abonnee", "attivo", "attiva", "confermato", "iscritto"),
)
_BY_EMAIL = ("", "email", "e-mail", "mail", "courriel")
_STATES: dict[str, SkipReason] = {
    **dict.fromkeys(("quarantined", "bounced"), "quarantined"),
    **dict.fromkeys(("unconfirmed", "pending", "unbestatigt", "en attente", "in attesa"), "unconfirmed"),
}


class NewSubscriber(Struct, frozen=True):
    """A row that can be imported. `components` is None for all."""

    line: int
    address: str
    language: str | None
    components: list[str] | None
    subscribed_at: int | None


class SubscriberTable(Struct):
    """A parsed subscriber file. `unknown_components` has the names that the page does not know."""

    ignored_columns: Sequence[str]
    rows: list[NewSubscriber] = []
    skipped: list[SkippedSubscriber] = []
    unknown_components: set[str] = set()


def write_subscribers(subscribers: Iterable[Subscriber]) -> str:
    """A CSV file that `read_subscribers` reads back."""
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow(_OWN_COLUMNS)
    for one in subscribers:
        cells = one.address, one.language, ", ".join(one.components or ()), one.subscribed_at
        writer.writerow(map(as_text_cell, cells))
    return text.getvalue()


def read_subscribers(
    data: bytes,
    components: Sequence[ComponentConfig],
    choices: Mapping[str, str],
    columns: Mapping[str, str] | None = None,
    hidden_rows: HiddenRows | None = None,
) -> SubscriberTable:
    """Parses a subscriber file. `choices` maps a component's name in the file to an id, "*" (all) or "-"
    (ignore). `columns` maps a header to one of our columns, or to "" to ignore it. Raises TableUnreadable,
    its subclass ColumnsUndecided, or HiddenRowsUndecided."""
    grid, combined = decide_hidden_rows(_find_grid(data), hidden_rows), _COLUMNS.keys() - _OWN_COLUMNS
    table = decide_columns(
        grid,
        _COLUMNS,
        columns or {},
        _may_decide,
        required=[["email"]],
        combined=combined,
        fits={"state": _is_state, "mode": _is_channel},
    )
    ids = _index_components(components)
    meanings = ids | {fold_text(name): choice for name, choice in choices.items()}
    obstacles = [(row, _read_address(row.cells["email"]).lower(), _find_obstacle(row)) for row in table.rows]
    # One inactive or bouncing row excludes all other rows with that address.
    stopped = {address: why for _, address, why in obstacles if why and why[0] in ("inactive", "quarantined")}
    found = SubscriberTable(table.ignored_columns)
    for row, address, own_obstacle in obstacles:
        if (obstacle := own_obstacle or stopped.get(address)) is None:
            names = _split_components(row.cells.get("components", ""), meanings)
            found.unknown_components.update(name for name in names if fold_text(name) not in ids)
            chosen = {meanings.get(fold_text(name), "") for name in names} - {"-"}
            if "" not in chosen and (chosen or not names):
                found.rows.append(_read_row(row, None if "*" in chosen or not names else sorted(chosen)))
                continue
        reason, detail = obstacle or ("components", row.cells["components"])
        address = row.cells["email"]
        found.skipped.append(SkippedSubscriber(line=row.line, address=address, reason=reason, detail=detail))
    return found


def _find_grid(data: bytes) -> Grid:
    """The file's header and rows. A bare list of addresses is given the header that it lacks. Its first row
    may be hidden like any other, so the hidden rows are all kept here."""
    grid = read_grid(data, _COLUMNS, required=["email"], or_fullest=True, hidden_rows="import")
    is_sms_row = grid.names[0] == "sms" and grid.names[1].isdigit()
    if not is_sms_row and not any(map(_read_address, grid.header)):
        return grid
    if sum(map(bool, grid.header)) > 1:
        raise TableUnreadable(
            "has no header; add a first row that names each column, with email above the addresses. "
            "For Statuspage's import template, that row is: mode,email,skip_confirmation_notification"
        )
    header = [cell and "email" for cell in grid.header]
    return Grid(
        header, lambda: chain([(grid.line, grid.header)], grid.rows()), grid.delimiter, hidden=grid.hidden
    )


def _is_state(cell: str) -> bool:
    return fold_text(cell) in (*_ACTIVE, *_STATES) or bool(_DECIDING.search(fold_text(cell)))


def _is_channel(cell: str) -> bool:
    return fold_text(cell) in (*_BY_EMAIL, "sms", "slack", "teams", "webhook")


def _may_decide(header: str, values: Sequence[str]) -> bool:
    """Whether an unknown column may say who wants which emails."""
    if _HARMLESS.fullmatch(header.lower()):
        return False
    if _DECIDING.search(fold_text(header)) or _ABOUT_STATE.search(fold_text(header)):
        return True
    cells = [fold_text(value) for value in values]
    is_coded = cells and all(cell in _NO or _CODE.fullmatch(cell) for cell in cells)
    is_numbering = any(cell.isdigit() and cell not in _MARKS for cell in cells)
    if is_coded or (not _MARKS.isdisjoint(cells) and not is_numbering):
        return True
    return any(_ANSWER.match(cell) or _DECIDING.search(cell) or mentions_date(cell) for cell in cells)


def _index_components(components: Sequence[ComponentConfig]) -> dict[str, str]:
    """Maps each normalised component id or name to the id. A name that two components share is left out."""
    owners: dict[str, set[str]] = {}
    for component in components:
        for name in component.name.values():
            owners.setdefault(fold_text(name), set()).add(component.id)
    by_name = {name: min(ids) for name, ids in owners.items() if len(ids) == 1}
    everything = dict.fromkeys(("all", "all components", "alle", "tous", "tutti"), "*")
    return everything | by_name | {fold_text(one.id): one.id for one in components}


def _split_components(cell: str, known: Mapping[str, str]) -> list[str]:
    """Splits a cell such as `API; Web`, `API, Web` or `["a", "b"]` into names. A name may contain a comma."""
    if fold_text(cell) in known:
        return [cell]
    listed = cell[1:-1] if cell[:1] + cell[-1:] == "[]" else cell
    parts = re.split("[;|\n]" if re.search("[;|\n]", listed) else ",", listed)
    return [name for part in parts if (name := part.strip(" \"'"))]


def _find_obstacle(row: Row) -> tuple[SkipReason, str] | None:
    """Returns (reason, offending cell) if the row must be skipped, as for a bounced address. Else None."""

    def list_cells(column: str) -> Sequence[str]:
        cells = (row.cells[column], *row.alternatives.get(column, ())) if column in row.cells else ()
        return ["" if _ZERO_DATE.fullmatch(cell) else cell for cell in cells]

    def find(column: str, harmless: Sequence[str] = _NO) -> str:
        return next((cell for cell in list_cells(column) if fold_text(cell) not in harmless), "")

    if row.problem:
        return "unreadable", row.problem
    # The endpoint is not quoted in the result, because a webhook's URL is a secret.
    mode = find("mode", _BY_EMAIL)
    if mode or (find("endpoint") and not row.cells.get("mode")):
        return "channel", mode
    if state := find("state", _ACTIVE):
        return _STATES.get(fold_text(state), "inactive"), state
    if since := find("quarantined_at"):
        return "quarantined", since
    if since := find("unsubscribed_at"):
        return "inactive", since
    for cell in list_cells("confirmed_at"):
        text = fold_text(cell).removesuffix("\ufe0f")  # U+FE0F turns a tick into an emoji
        is_dated = mentions_date(text) or re.search(r"\d{4}", text)
        if text not in _YES and (not is_dated or _ANSWER.match(text) or _DECIDING.search(text)):
            return "unconfirmed", cell
    return None if _read_address(row.cells["email"]) else ("unreadable", "")


def _read_address(cell: str) -> str:
    """Returns the email address in the cell, or "" unless the cell has exactly one."""
    with suppress(UnreadableValue):
        if len(found := read_addresses(cell)) == 1:
            return found[0].address
    return ""


def _read_row(row: Row, components: list[str] | None) -> NewSubscriber:
    language = subscribed_at = None
    with suppress(UnreadableValue):
        language = read_language(row.cells.get("language", ""))
    with suppress(UnreadableValue):  # the date is only shown, and decides nothing
        subscribed_at = read_moment(row.cells.get("subscribed_at", ""), "UTC")
    return NewSubscriber(row.line, _read_address(row.cells["email"]), language, components, subscribed_at)
