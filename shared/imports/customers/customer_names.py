"""Finds the account, or generates an account ID, for a row that has only a company's name.

Two names mean the same customer only if they differ in nothing but case and spacing. A person decides about
every other likeness: a wrong merge would give one company another's invoices, and a wrong split would invoice
it twice.
"""

from __future__ import annotations

import hmac
import re
from base64 import b32encode
from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import NamedTuple

from msgspec import structs

from shared.imports.customers.findings import finding
from shared.imports.customers.sheet import SheetRow
from shared.user_input.words import fold_text, plain_text

_UMLAUTS = str.maketrans({"ä": "ae", "ö": "oe", "ü": "ue", "'": None, ".": None})
_LEGAL_FORM = re.compile(r"(-(inc|corp|co|p?llc|llp|ltd|plc|gmbh|ag|kg|ug|se|sas?|sa?rl|spa))+$")
_GENERATED = re.compile("c-[a-z2-7]{10}")
_MAX_CANDIDATES, _MAX_NAMED = 100, 5


class Customers(NamedTuple):
    """Billing's customers. `names` has every account, with "" for a missing name. `starts` has the accounts
    by the start dates of their subscriptions. `id_key` is the installation's key for `generate_id`."""

    names: Mapping[str, str]
    starts: Mapping[str, Collection[str]]
    id_key: str


class NameAnswers(NamedTuple):
    """A person's answers about names that may be new customers. `renamed` maps a name in the sheet to the
    account that it means. With `others_are_new`, every other unknown name is a new customer."""

    renamed: Mapping[str, str]
    others_are_new: bool


def _normalize_name(name: str) -> str:
    """The name in lower case and without spaces, for comparing spellings."""
    return plain_text(name).casefold().replace(" ", "")


def slugify(name: str) -> str:
    """The words of a name without case, accents and punctuation, such as "mueller-soehne-gmbh"."""
    return "-".join(re.findall(r"[^\W_]+", fold_text(plain_text(name).lower().translate(_UMLAUTS))))


def generate_id(name: str, id_key: str) -> str:
    """Returns an ID such as "c-4f7k2m6q3x" for a new customer.

    An ID stays in Kafka for ever, so it must not reveal the name, which may be a person's. It is a keyed hash
    rather than a random value, so that a preview, a repeated import and a colleague's import agree on it.
    """
    digest = hmac.digest(id_key.encode(), _normalize_name(name).encode(), "sha256")
    return f"c-{b32encode(digest)[:10].decode().lower()}"


def drop_new_accounts(rows: list[SheetRow], customers: Customers, answers: NameAnswers) -> list[SheetRow]:
    """Avoids duplicate customers if a sheet has gained a column of account IDs since its first import.

    Removes a row's unknown account ID, so that the row is matched by its name, if it may mean a customer whom
    the sheet does not list. That customer has the row's start date, and either the row's name or an ID that
    Garant chose. If the column of IDs is only a guess, the name is enough.
    """
    with_both = (row for row in rows if {"account", "name"} <= row.values.keys())
    new = {row.line for row in with_both if row.values["account"] not in customers.names}
    listed = {row.values.get("account") or _normalize_name(row.values.get("name", "")) for row in rows}
    unlisted = {
        id: slugify(name or id)
        for id, name in (customers.names.items() if new else ())
        if listed.isdisjoint((id, _normalize_name(name or id)))
    }
    by_name = {name: id for id, name in unlisted.items()}
    chosen = {id for id, name in unlisted.items() if id == name or _GENERATED.fullmatch(id)}
    days = {day for day, ids in customers.starts.items() if not chosen.isdisjoint(ids)}

    def is_known(row: SheetRow) -> bool:
        name, day = row.values["name"], row.values.get("starts_on", "")
        same = {
            by_name.get(slugify(name)),
            generate_id(name, customers.id_key),
            slugify(name),
        } & unlisted.keys()
        if name in answers.renamed or (same and "account" in row.guessed):
            return True
        return not same.isdisjoint(customers.starts.get(day, ())) or (
            day in days and not answers.others_are_new
        )

    return [
        structs.replace(row, values={field: one for field, one in row.values.items() if field != "account"})
        if row.line in new and is_known(row)
        else row
        for row in rows
    ]


def find_accounts(
    rows: list[SheetRow], customers: Customers, listed: Mapping[str, str], answers: NameAnswers
) -> list[SheetRow]:
    """Returns the rows, each with an account or a problem added. `listed` has the accounts that the sheet's
    other rows name by an ID, each with its name in the sheet or ""."""
    names = {id: customers.names.get(id) or listed.get(id, "") for id in (*customers.names, *listed)}
    renamed = {_normalize_name(name): id for name, id in answers.renamed.items() if id in names}
    typed = {_normalize_name(row.values["name"]): row.values["name"] for row in rows}
    found = _look_up(typed, names, listed, renamed, customers.id_key)
    spellings = defaultdict[str, list[str]](list)
    for name in typed.values():
        spellings[slugify(name)].append(name)
    # Only a customer whom the sheet does not list can be behind a new name.
    unlisted = names.keys() - listed.keys() - {id for same in found.values() for id in same}
    by_stem = defaultdict[str, list[str]](list)
    for id in sorted(unlisted) if not all(found.values()) else ():
        for stem in {_stem(names[id] or id), _stem(id)}:
            by_stem[stem].append(id)
    by_start = {day: sorted(unlisted.intersection(ids)) for day, ids in customers.starts.items()}

    def place(row: SheetRow) -> SheetRow:
        name, warnings = row.values["name"], row.warnings
        same, day = found[key := _normalize_name(name)], row.values.get("starts_on", "")
        # Earlier releases made IDs of names, so such an ID finds a customer whom staff have renamed.
        if not same and slugify(name) in unlisted and slugify(name) in customers.starts.get(day, ()):
            same = [slugify(name)]
        rivals = same or [other for other in spellings[slugify(name)] if other != typed[key]]
        if len(same) > 1 or (rivals and not same):
            problem = finding("which_customer", "name", name=name, others=", ".join(rivals))
            return structs.replace(row, problems=(*row.problems, problem))
        alike = by_stem[_stem(name)] + by_start.get(day, [])[:_MAX_CANDIDATES]
        if alike and not same and not answers.others_are_new:
            ids = list(dict.fromkeys(alike))[:_MAX_CANDIDATES]
            others = ", ".join(f"{names[id]} ({id})" if names[id] else id for id in ids[:_MAX_NAMED])
            others += ", …" * (len(ids) > _MAX_NAMED)
            question = finding("renamed_or_new", "name", name=name, others=others, ids=" ".join(ids))
            return structs.replace(row, problems=(*row.problems, question))
        if same and key not in renamed and _normalize_name(names[same[0]]) != key:
            warnings += (finding("known_customer", "name", name=name, account=names[same[0]] or same[0]),)
        values = row.values | {"account": same[0] if same else generate_id(name, customers.id_key)}
        # Whoever says that a customer was renamed has confirmed that the column holds names.
        guessed = {field: one for field, one in row.guessed.items() if field != "name" or key not in renamed}
        return structs.replace(row, values=values, warnings=warnings, guessed=guessed)

    return [place(row) for row in rows]


def _look_up(
    typed: Mapping[str, str],
    names: Mapping[str, str],
    listed: Mapping[str, str],
    renamed: Mapping[str, str],
    id_key: str,
) -> dict[str, list[str]]:
    """Returns the accounts that each of the `typed` names certainly means. The keys of `typed`, `renamed` and
    the result are normalized names."""
    by_name, by_id = defaultdict[str, list[str]](list), {id.lower(): id for id in names}
    for id, name in names.items():
        for spelling in set(map(_normalize_name, {name or id, listed.get(id) or name or id})):
            by_name[spelling].append(id)

    def find_by_id(key: str, name: str) -> str | None:
        if (id := by_id.get(slugify(name))) and (id == name or not names[id]):
            return id
        # A generated ID still finds a customer whom staff have renamed.
        return renamed.get(key) or by_id.get(generate_id(name, id_key))

    return {key: by_name[key] or list(filter(None, [find_by_id(key, name)])) for key, name in typed.items()}


def _stem(name: str) -> str:
    """A name's words without its legal form, so that "Acme, Inc" resembles "Acme LLC"."""
    return _LEGAL_FORM.sub("", slugify(name))
