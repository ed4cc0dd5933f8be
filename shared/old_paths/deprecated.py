"""Released names of `shared` that Garant itself no longer uses."""

from __future__ import annotations

from shared.terms.fields.lookup import all_fields, field_at

READERS = {field.key: field.read for field in all_fields() if field.read}
NULLS = {field.key: field.synonyms.get(None, ()) for field in all_fields() if field.is_nullable}
IF_EMPTY = {field.key: field.if_empty for field in all_fields() if field.if_empty}
SEVERITY_SYNONYMS = dict.fromkeys(field_at("support.always_open").choices, ())
