"""A vendor's own words, with all that could be mistaken for markup."""

import msgspec
from msgspec.structs import replace

from garant.terms import BUILT_IN, Terms

MARKUP = "<b>x</b> **y** {0} {name} {{ 7*7 }} {% if %} # z"
EXCLUSIONS = (
    f"Downtime does not count if it comes from:\n\n- force majeure: {MARKUP}\n  - war\n- your own acts"
)
URL = "https://fjord.example/legal?a=1&b=2#sla"
WORDS = {
    "clauses": [
        {
            "title": {"en": "Exclusions", "de": "Ausschlüsse"},
            "text": {"en": EXCLUSIONS, "de": "Höhere Gewalt"},
        },
        {"title": {"de": "Anspruch"}, "text": {"de": "Schreiben Sie uns.", "fr": "Écrivez-nous\u00a0!"}},
    ],
    "severities": {
        "down": {"name": {"en": "P1 <i>{0}", "de": "Notfall"}, "definition": {"en": "Nobody can work."}},
        "limited": {"definition": {"en": "A question,\nor a wish."}},
    },
    "binding_url": URL,
}


def with_words(terms=BUILT_IN, **changed):
    """`terms` with the WORDS, but for those that are `changed`."""
    words = msgspec.convert(msgspec.to_builtins(BUILT_IN) | WORDS | changed, Terms)
    return replace(terms, **{key: getattr(words, key) for key in WORDS})


def clause(text, title="Title", language="en"):
    return {"title": {language: title}, "text": {language: text}}
