"""Puts terms into words."""

import copy

import msgspec

from garant.terms import BUILT_IN, Terms
from shared.terms.wording.describe import describe_terms


def terms_with(*changes):
    document = msgspec.json.decode(msgspec.json.encode(BUILT_IN))
    for path, value in (item for change in changes for item in change.items()):
        *parents, last = (int(name) if name.isdigit() else name for name in path.split("."))
        section = document
        for name in parents:
            section = section[name]
        section[last] = copy.deepcopy(value)
    return msgspec.convert(document, Terms)


def words(terms, language="en", **more):
    lines = [line for section in describe_terms(terms, language, **more) for line in section.lines()]
    return "\n".join(lines).replace("\xa0", " ")
