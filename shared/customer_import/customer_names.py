"""Finds the account, or generates an account ID, for a row that has only a company's name.

Two names mean the same customer only if they differ in nothing but case and spacing. Other similar names are
reported: a wrong merge would give one company another's invoices, and a wrong split would invoice it twice.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from hashlib import sha256

from msgspec import structs

from shared.customer_import.findings import finding
from shared.customer_import.sheet import SheetRow
from shared.user_input.words import fold_text, plain_text

_UMLAUTS = str.maketrans({"ä": "ae", "ö": "oe", "ü": "ue", "'": None, ".": None})
_LEGAL_FORM = re.compile(r"(-(inc|corp|co|p?llc|llp|ltd|plc|gmbh|ag|kg|ug|se|sas?|sa?rl|spa))+$")
_LONGEST = 60


def _normalize_name(name: str) -> str:
    """The name in lower case and without spaces, for comparing spellings."""
    return plain_text(name).casefold().replace(" ", "")


def make_id(name: str) -> str:
    """Turns a name into an ID such as "mueller-soehne-gmbh". A hash is appended if the name is too long or
    uses a non-Latin script."""
    folded = fold_text(plain_text(name).lower().translate(_UMLAUTS))
    id = "-".join(re.findall("[a-z0-9]+", folded))
    if 0 < len(id) <= _LONGEST and all(one.isascii() for one in folded if one.isalnum()):
        return id
    digest = sha256(_normalize_name(name).encode()).hexdigest()[:8]
    return f"{id[:_LONGEST].rstrip('-') or 'customer'}-{digest}"


def drop_guessed_accounts(rows: list[SheetRow], names: Mapping[str, str]) -> list[SheetRow]:
    """Avoids duplicate customers if the sheet's account column was wrongly guessed from its header. Removes a
    row's account ID if the ID is unknown and the customer's name belongs to another account."""
    listed = {row.values.get("account") for row in rows}
    others = {make_id(name or account) for account, name in names.items() if account not in listed}
    return [
        structs.replace(row, values={name: one for name, one in row.values.items() if name != "account"})
        if row.values.get("account") not in names and make_id(row.values.get("name", "")) in others
        else row
        for row in rows
    ]


def find_accounts(rows: list[SheetRow], names: Mapping[str, str], accounts: Iterable[str]) -> list[SheetRow]:
    """Returns the rows, each with an account or a problem added. `names` maps accounts to their customers'
    names. `accounts` also lists the accounts that have no name."""
    by_name, by_id, by_stem = defaultdict[str, list[str]](list), dict[str, str](), dict[str, str]()
    for account, name in (dict.fromkeys(accounts, "") | dict(names)).items():
        by_name[_normalize_name(name or account)].append(account)
        by_id[account.lower()] = by_id[make_id(name or account)] = account
        by_stem[_LEGAL_FORM.sub("", make_id(name or account))] = name or account
    made, spellings = dict[str, str](), defaultdict[str, dict[str, str]](dict)
    for name in (row.values["name"] for row in rows):
        key = _normalize_name(name)
        spellings[made.setdefault(key, make_id(name))][key] = name

    def place(row: SheetRow) -> SheetRow:
        name, warnings = row.values["name"], row.warnings
        id, same = made[key := _normalize_name(name)], by_name[key]
        is_id = "name" in row.guessed and by_id.get(id) == name
        if not same and id in by_id and (is_id or by_id[id] not in names):
            same = [by_id[id]]
        if same:
            rivals = same if len(same) > 1 else []
        else:
            rivals = [names[by_id[id]]] if id in by_id else [n for k, n in spellings[id].items() if k != key]
        if rivals:
            problem = finding("which_customer", "name", name=name, others=", ".join(rivals))
            return structs.replace(row, problems=(*row.problems, problem))
        if same and (same[0] != id or id not in names):
            warnings += (finding("known_customer", "name", name=name, account=same[0]),)
        elif not same and (other := by_stem.get(_LEGAL_FORM.sub("", id))):
            warnings += (finding("similar_customer", "name", name=name, other=other),)
        values = row.values | {"account": same[0] if same else id}
        return structs.replace(row, values=values, warnings=warnings)

    return [place(row) for row in rows]
