"""Derives each earlier schema version ("form") of the terms from `garant.terms` and its `Since` annotations.

A replay must accept and reject the same terms as the original run, with the same error messages. A released
form therefore never changes, and keeps rejecting fields that were added later. Form 1 ignores unknown fields,
and is defined separately in `terms_v1.py`.
"""

from __future__ import annotations

from functools import cache
from types import UnionType
from typing import Annotated, Any, Union, get_args, get_origin

import msgspec
from msgspec import NODEFAULT, Struct, structs

from garant.decoding import decoded_in_threads
from garant.terms import Since, Terms
from garant.unicode14 import escape_unprintable

LATEST_FORM = 5
"""The current schema version of the terms. It equals the highest `Since` number in `garant.terms`."""


def in_form(annotation: Any, form: int) -> Any:
    """Returns a type from `garant.terms` as it was in the schema version `form`, without the fields and
    values that were added later."""
    if form == LATEST_FORM:
        return annotation
    if isinstance(annotation, type) and issubclass(annotation, Struct):
        return _struct_in_form(annotation, form)
    origin, arguments = get_origin(annotation), get_args(annotation)
    earlier = tuple(in_form(one, form) for one in arguments)
    if earlier == arguments:
        return annotation
    generic: Any = Union if origin is UnionType else origin
    return generic[earlier]


@cache
def _struct_in_form(struct: type[Struct], form: int) -> type[Struct]:
    present, fields = structs.fields(struct), []
    for one in present:
        marks = get_args(one.type) if get_origin(one.type) is Annotated else ()
        later = [mark for mark in marks if isinstance(mark, Since) and mark.form > form]
        change = min(later, default=Since(form, before=one.type))
        if change.before is not None:
            default = one.default if one.default_factory is NODEFAULT else one.default_factory()
            field = msgspec.field(default=NODEFAULT if change.was_required else default, name=one.encode_name)
            fields.append((one.name, in_form(change.before, form), field))
    if [kind for _, kind, _ in fields] == [one.type for one in present]:
        return struct
    config = struct.__struct_config__
    return msgspec.defstruct(
        f"{struct.__name__}V{form}",
        fields,
        module=__name__,
        # Converting to the current class also runs that class's own validation.
        namespace={"model": struct, "__post_init__": to_model},
        frozen=True,
        forbid_unknown_fields=True,
        omit_defaults=True,
        tag_field=config.tag_field,
        tag=config.tag,
    )


def to_model(value: Any) -> Any:
    """Converts a value that was decoded with an earlier schema version to the current classes of
    `garant.terms`."""
    if isinstance(value, tuple):
        return tuple(map(to_model, value))
    if isinstance(value, dict):
        return {key: to_model(one) for key, one in value.items()}
    return value.model(**to_model(structs.asdict(value))) if hasattr(value, "model") else value


def read_terms(fields: object, form: int) -> Terms:
    """Converts decoded JSON to `Terms`. Raises ValueError if the JSON is invalid in the schema version
    `form`."""
    try:
        terms: Terms = to_model(msgspec.convert(fields, in_form(Terms, form)))
    except msgspec.ValidationError as error:
        text = str(error)
        if text.startswith("Invalid value "):  # `convert` quotes an unknown tag with `repr`
            text = escape_unprintable(text)
        reason, found, place = text.rpartition("`$")
        raise ValueError(f"{reason}`$.terms{place}" if found else f"{text} - at `$.terms`") from None
    return terms


def first_form(terms: Terms) -> int:
    """Returns the lowest schema version, from 2 on, that can hold `terms`. Returns 2 if the terms are invalid
    in every version."""
    fields = msgspec.to_builtins(terms)
    for form in range(2, LATEST_FORM + 1):
        try:
            read_terms(fields, form)
        except ValueError:
            continue
        return form
    return 2


for _form in range(2, LATEST_FORM + 1):
    decoded_in_threads(in_form(Terms, _form))
