"""Maps a sheet's columns to fields, by guessing from headers and values or by the user's choice."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from difflib import get_close_matches

from garant.client.fields import ID
from shared.imports.customers.columns import (
    COLUMNS,
    DATE_COLUMNS,
    DETAIL_COLUMNS,
    FALLBACK_HEADERS,
    INVOICED_COLUMNS,
    LENGTH_HEADERS,
    LOOSE_HEADERS,
    PLAN_COLUMN,
    PRICE_COLUMNS,
    STATUSES,
    TERMS,
)
from shared.imports.customers.findings import Finding, finding
from shared.imports.customers.header_words import drop_asides, guess_by_words
from shared.imports.customers.period_prices import find_period_currency, guess_period_price
from shared.user_input.errors import TableUnreadable
from shared.user_input.numbers import find_currency
from shared.user_input.sheets.headers import Column, KnownColumns, find_unit
from shared.user_input.sheets.hidden_rows import HiddenRows
from shared.user_input.sheets.tables import read_grid, sample_columns, select_columns
from shared.user_input.words import fold_text, nearest

CONTRACT_LENGTH = re.compile(
    r"(?!1 ?m)\d|unbe(frist|stimmt)|unlimited|indefinite|open.ended|ind[eé]termin|illimit", re.IGNORECASE
)
"""Matches cells that begin like a contract length, such as "12 months" or "unbefristet", and so do not give
the billing period. "1 month" does not match, because it also implies monthly billing."""
_PRICE_ID = re.compile(r"price_\w+|plan_[A-Za-z0-9]{14,}")
_NAME_OR_ID = KnownColumns(
    {"account": ("Konto", "compte", "conto", "customer", "Kunde", "client", "cliente")}
)
_LENGTH = KnownColumns({"term": LENGTH_HEADERS})
_ANY_EMAIL = KnownColumns(
    {"email": ("emails", "email address", "E-Mail-Adresse", "adresse e-mail", "indirizzo e-mail", "courriel")}
)
_ROW_NUMBER = re.compile(r"|id|no?|nr|num(ber|mer|ero)|row|line|zeile|pos")
_FIGURE = re.compile(
    r"-?(?!0\d|\d{9})\d+([.,'’\s]\d{3})*([.,](\d\d?|[-–]))?\s*"
    r"(%|k|/ ?[a-z].*|(per|pro|par|al) .*|(seat|user|licen|li[sz]en|(be)?nutzer|utilisateur|utent)\w*)?",
    re.IGNORECASE,
)
"""Matches an amount or a count, such as "1’200.–", "10 %" or "25 seats", but no date or phone number."""
_LAST_RANK = 1_000


class SheetColumns:
    """A file's columns, and the field that each is guessed to hold. Raises TableUnreadable.

    `samples` has some values for each header. `has_targets` checks whether any given cell names a target.
    `vague` has the headers whose field is only a guess, such as MRR and "Customer since".
    """

    def __init__(
        self,
        data: bytes,
        has_plans: Callable[[], bool],
        has_targets: Callable[[list[str]], bool] = any,
        hidden_rows: HiddenRows | None = None,
    ) -> None:
        self.grid = read_grid(
            data, COLUMNS, required=("subscription",), any_header=True, hidden_rows=hidden_rows
        )
        self.samples = sample_columns(self.grid)
        self._guessed, self._notes = dict[str, Column](), dict[str, Finding]()
        self._guess(COLUMNS | PLAN_COLUMN, has_plans)
        self.vague = self._guess_names()
        self._plain = {
            header for header, one in self._guessed.items() if one.name not in ("state", *DETAIL_COLUMNS)
        }
        taken = {one.name for one in self._guessed.values()}
        self._guess({name: words for name, words in FALLBACK_HEADERS.items() if name not in taken}, has_plans)
        certain = set(self._guessed)
        taken = {one.name for header, one in self._guessed.items() if not is_length_header(header)}
        self._guess({name: words for name, words in LOOSE_HEADERS.items() if name not in taken}, has_plans)
        self._guess_period_prices()
        self.vague |= self._guessed.keys() - certain
        self._guess_period()
        self._pass_over_seconds()
        self._worded = self._guess_by_words(has_plans, has_targets)
        self.vague |= self._worded.keys()
        for header, name in self._worded.items():
            self._guessed[header] = Column(name, self.grid.labels.index(header), _LAST_RANK)

    def _guess_by_words(
        self, has_plans: Callable[[], bool], has_targets: Callable[[list[str]], bool]
    ) -> dict[str, str]:
        """Guesses missing fields from words in unused headers. Skips a field if several headers fit it."""
        fields = self.list_fields({})
        for header in self._headers_of("contacts"):
            if self.samples[header] and "@" not in "".join(self.samples[header]):
                fields[header] = ""
        taken = set(fields.values())
        taken.update(PRICE_COLUMNS if taken.intersection(PRICE_COLUMNS) else ())
        taken.update(["product"] if "price_id" in taken else ())  # an export names the product of each item
        found = dict[str, list[str]]()
        for header in (one for one in fields if not fields[one] and one not in self._notes):
            name = guess_by_words(header, self.samples[header])
            if name == "targets" and "subscription" not in taken and self._tells_rows_apart(header):
                name = "product"
            if name in taken:
                continue
            if name == "plan" and not has_plans():
                self._notes[header] = finding("no_plans", header=header)
            elif name != "targets" or has_targets(self.samples[header]):
                found.setdefault(name, []).append(header)
        worded = {headers[0]: name for name, headers in found.items() if len(headers) == 1}
        if "contact_name" in found and "contacts" not in {*taken, *found}:
            # Beside a person's name, "Email" is that person's address.
            emails = (one for one, name in (fields | worded).items() if name == "email")
            worded |= {one: "contacts" for one in emails if is_any_email(one)}
        return worded

    def _tells_rows_apart(self, header: str) -> bool:
        """Whether this column tells a customer's rows apart. False if another column names products."""
        keys = [self._guessed[one] for one in self._headers_of("account") + self._headers_of("name")]
        if not keys or any(guess_by_words(*one) == "product" for one in self.samples.items()):
            return False
        columns = {"key": keys[:1], "product": [Column("product", self.grid.labels.index(header), 0)]}
        cells = (row.cells for row in select_columns(self.grid, columns).rows if row.cells["key"])
        sold = {(fold_text(one["key"]), fold_text(one["product"])) for one in cells}
        return len(sold) > len(dict(sold))

    def _headers_of(self, name: str) -> list[str]:
        return [header for header, one in self._guessed.items() if one.name == name]

    def _guess(self, words: Mapping[str, tuple[str, ...]], has_plans: Callable[[], bool]) -> None:
        labels, statuses = self.grid.labels, KnownColumns(STATUSES)
        for column in KnownColumns(words).match_all(self.grid.names):
            header, name = labels[column.place], column.name
            values = self.samples[header]
            if name == "plan" and any(map(_PRICE_ID.fullmatch, values)):
                name = "price_id"
            elif name == "state" and statuses.count(values):
                name = "status"
            elif words[name] is LOOSE_HEADERS["term"] and not KnownColumns(TERMS).count(values):
                continue  # "Billing" may also hold an address, or "by card"
            if name == "plan" and not has_plans():
                self._notes[header] = finding("no_plans", header=header)
            elif fold_text(header) != "id" or not all(map(str.isdigit, values)):  # not row numbers
                self._guessed[header] = column._replace(name=name)

    def _guess_names(self) -> set[str]:
        """Remaps a column such as "Customer" from account IDs to names if most of its values look like names.
        A single mistyped ID is not enough. Returns the remapped headers."""
        headers = self._headers_of("account")
        for header in headers:
            values = self.samples[header]
            no_ids = [one for one in values if not re.fullmatch(ID, one)]
            words = [one for one in values if one not in no_ids and one.isalpha() and one[0].isupper()]
            if _NAME_OR_ID.count([header]) and no_ids and 2 * len(no_ids + words) > len(values):
                place = self._guessed.pop(header).place
                self._guessed[header] = Column("name", place, _LAST_RANK)
        return {header for header in headers if self._guessed[header].name == "name"}

    def _guess_period_prices(self) -> None:
        plain = self._headers_of("price")
        for header, values in self.samples.items():
            if header in self._guessed or not (name := guess_period_price(header)):
                continue
            if plain:
                self._notes[header] = finding("second_column", "price", header=header, chosen=plain[0])
            elif re.search(r"\d", "".join(values)):
                self._guessed[header] = Column(name, self.grid.labels.index(header), len(self._guessed))

    def _guess_period(self) -> None:
        """Ignores a "Term" column with contract lengths if another column gives the billing period."""
        headers = self._headers_of("term")
        unclear = [header for header in headers if is_length_header(header)]
        lengths = [one for one in unclear if any(map(CONTRACT_LENGTH.match, self.samples[one]))]
        if lengths and len(headers) > 1:
            for header in lengths:
                del self._guessed[header]
                self._notes[header] = finding("contract_length", header=header)
        elif headers and headers == unclear:
            # Other columns with values such as "monthly" may be about notice periods or reports. They never
            # set the billing period, and are only checked against it.
            periods = KnownColumns(TERMS)
            for header, values in self.samples.items():
                # "3 months" usually means the notice period.
                named = [one for one in values if periods.count([one]) and one[0] not in "36"]
                if values and named == values and header not in self._guessed:
                    self._guessed[header] = Column("term", self.grid.labels.index(header), _LAST_RANK)

    def _pass_over_seconds(self) -> None:
        """Where several columns hold the same field, keeps only the likeliest, with two exceptions.
        Duplicates of INVOICED_COLUMNS, such as the price, normally stay, so that their cells can be compared.
        An equally likely column with a standard header stays too, so that `find` makes the user choose."""
        for header, column in list(self._guessed.items()):
            if (first := self._headers_of(column.name)[0]) == header:
                continue
            # Billing systems export the time of the latest change as "Start", beside "Start date".
            is_timestamp = column.name == "starts_on" and column.unit.upper() == "UTC"
            must_agree = column.name in INVOICED_COLUMNS and not is_timestamp
            is_twin = header in self._plain and column.rank == self._guessed[first].rank
            if not must_agree and not is_twin:
                del self._guessed[header]
                self._notes[header] = finding("second_column", column.name, header=header, chosen=first)

    def list_fields(self, chosen: Mapping[str, str]) -> dict[str, str]:
        """The field for each header, or "" if it is ignored. The `chosen` fields override guessed ones."""
        taken = set(chosen.values())
        if not taken.isdisjoint(PRICE_COLUMNS):
            taken.update(PRICE_COLUMNS if "price" in taken else ["price"])
        kept = {header: one.name for header, one in self._guessed.items() if one.name not in taken}
        return {header: chosen.get(header, kept.get(header, "")) for header in self.samples}

    def find(self, chosen: Mapping[str, str]) -> dict[str, list[Column]]:
        """The columns to read for each field, the likeliest first. Raises TableUnreadable."""
        found, fields, labels = dict[str, list[Column]](), self.list_fields(chosen), self.grid.labels
        for header, name in fields.items():
            place = labels.index(header)
            rank = 0 if header in chosen or not name else self._guessed[header].rank
            has_time = name in DATE_COLUMNS and ":" in "".join(self.samples[header])
            words = drop_asides(header) if header in self._worded else self.grid.names[place]
            unit = find_unit(words) if has_time or name in PRICE_COLUMNS else ""
            unit = unit or (find_period_currency(header) if name in PRICE_COLUMNS else "")
            found.setdefault(name, []).append(Column(name, place, rank, unit))
        found.pop("", None)
        for name, columns in found.items():
            columns.sort(key=lambda one: one.rank)
            if len(columns) > 1 and columns[0].rank == columns[1].rank:
                first, second = (labels[one.place] for one in columns[:2])
                raise ColumnsUnclear(finding("twin_columns", name, first=first, second=second))
        if "subscription" not in found:
            if close := [one for one in fields if one not in chosen and resembles_subscription(one)]:
                raise ColumnsUnclear(finding("misspelled_ids", header=close[0]))
            if "account" not in found and "name" not in found:
                raise ColumnsUnclear(finding("no_ids"))
        return found

    def list_warnings(self, chosen: Mapping[str, str]) -> Iterator[Finding]:
        """Yields a finding for each column that is not imported, unless the user chose to ignore it. For a
        column of amounts or counts, which may change what customers pay, the finding is a question."""
        fields, labels = self.list_fields(chosen), self.grid.labels
        read = {name: labels[columns[0].place] for name, columns in self.find(chosen).items()}
        absent = {
            word: name
            for name in COLUMNS
            if name not in read
            for word in (
                name,
                *(one for one in COLUMNS[name] if len(one) > 5),
            )  # short words resemble anything
        }
        for header in (one for one in fields if one not in chosen):
            if guess := self._guessed.get(header):
                first = next(read[name] for name in (guess.name, *PRICE_COLUMNS) if name in read)
                if first != header:
                    yield finding("second_column", guess.name, header=header, chosen=first)
            elif _holds_figures(header, self.samples[header]):
                yield finding("unread_figures", header=header, typed=self.samples[header][0])
            elif (note := self._notes.get(header)) and note.values.get("chosen") == read.get(note.column):
                yield note
            elif close := nearest(header, absent):
                yield finding("misspelled_column", header=header, nearest=absent[close])
            else:
                yield finding("ignored_column", header=header)
        if "price_id" in read:
            yield finding("list_prices")


def _holds_figures(header: str, cells: list[str]) -> bool:
    """Whether at least half of a column's distinct `cells` are amounts or counts, other than row numbers."""
    amounts = (one for one in cells if re.search(r"\d", one) and find_currency(one))
    figures = {*amounts, *filter(_FIGURE.fullmatch, cells)}
    is_numbering = _ROW_NUMBER.fullmatch(re.sub(r"\W", "", fold_text(header)))
    return 0 < len(cells) <= 2 * len(figures) and not is_numbering


def is_length_header(header: str) -> bool:
    """Whether the header, such as "Term", can mean the length of a contract as well as its billing period."""
    return bool(_LENGTH.count([header]))


def is_any_email(header: str) -> bool:
    """Whether the header is a generic one such as "Email", which could mean invoice or contact addresses."""
    return bool(_ANY_EMAIL.count([header]))


def resembles_subscription(header: str) -> bool:
    """Whether the header looks like a misspelt "subscription". A sheet with such a typo must not be read as a
    sheet without subscription IDs."""
    return bool(get_close_matches(fold_text(header), ("subscription", "subscription id"), cutoff=0.9))


class ColumnsUnclear(TableUnreadable):
    """A person has to map the columns before the file can be read."""

    def __init__(self, problem: Finding) -> None:
        super().__init__(problem.message)
        self.problem = problem
