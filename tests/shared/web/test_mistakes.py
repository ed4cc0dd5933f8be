"""Every validation error has a sentence in each language, and none of them is pydantic's."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from datetime import date
from importlib import import_module
from typing import Annotated, Any, Literal, get_args

import pytest
from fastapi.routing import iter_route_contexts
from fastapi.testclient import TestClient
from pydantic import AfterValidator, AnyUrl, Field, TypeAdapter, ValidationError
from pydantic_core import ErrorDetails, SchemaValidator
from pydantic_core.core_schema import ErrorType

from garant.choices import LANGUAGES
from garant.client import read_refusal
from garant.client.billing.customers import Customer
from garant.client.endpoint import Endpoint
from garant.client.fields import Id
from services.billing.imports.billing_details import list_reasons
from services.console.rendering import read_locale
from services.console.screens.customers.import_report import explain_finding
from shared.imports.customers.findings import finding
from shared.locales.locale import Locale, read_translations
from shared.locales.mistakes import summarize_mistake, word_in_english, word_mistake
from shared.pages.forms import Form
from tests.garant.kit.apis import build_api
from tests.kit.databases import migrated_database
from tests.kit.source_files import read_source, sources
from tests.repository.kit.translations import fields
from tests.shared.kit.apis import APIS, DATABASES, TOKEN

WRONG_VALUES = ("", " é\0\n", "x" * 100_001, "\ud800", "0001-01-01", "9999-12-31", -(10**30), 10**30, 0.5, [])
RULES = {"str", "int", "float", "decimal", "bool", "date", "datetime", "literal", "enum", "url"}
NOT_TYPED = {
    "^[A-Za-z0-9_-]{43}$",
    "^[A-Za-z0-9_-]{1,100}$",
    "^/[!-~]*$",
}
"""The patterns of values that the console fills in itself, such as the secret of a sign-in link."""


def list_errors(validator: TypeAdapter[Any] | SchemaValidator, value: object) -> list[ErrorDetails]:
    try:
        validator.validate_python(value)
    except ValidationError as error:
        return error.errors()
    return []


def list_console_endpoints(service: str) -> set[tuple[str, str]]:
    """The method and path of each endpoint of `service` that the console or the portal imports."""
    paths = sources("services/console", "services/portal", "shared/pages", "shared/imports")
    names = {name for path in paths for _, name in read_source(path).imports}
    parts = (name.rpartition(".") for name in names if name.startswith(f"garant.client.{service}."))
    imported = (getattr(import_module(module), name, None) for module, _, name in parts)
    return {(one.method, one.path) for one in imported if isinstance(one, Endpoint)}


def find_rules(schema: object) -> Iterator[dict[str, Any]]:
    """Yields each rule for a single value or a list's length within one of pydantic's core schemas."""
    if isinstance(schema, dict):
        if isinstance(kind := schema.get("type"), str) and kind in RULES:
            yield schema
        elif kind in ("list", "tuple", "set"):
            yield {"type": "list"} | {
                key: schema[key] for key in ("min_length", "max_length") if key in schema
            }
        schema = [
            value for key, value in schema.items() if key not in ("metadata", "serialization", "default")
        ]
    for one in schema if isinstance(schema, list | tuple) else ():
        yield from find_rules(one)


@pytest.mark.slow
@pytest.mark.parametrize("service", APIS)
def test_each_rule_of_a_request_that_a_form_sends_has_its_own_sentence(service):
    used = list_console_endpoints(service)
    bodies = [
        TypeAdapter(field.field_info.annotation).core_schema
        for route in iter_route_contexts(build_api(service).routes)
        if any((method, route.path) in used for method in route.methods)
        for field in route.dependant.body_params
    ]
    assert len(bodies) > 10
    locale, unworded = Locale("de", {}), set()
    general = {locale.text("form_invalid"), locale.text("form_pattern")}
    for rule in {repr(rule): rule for rule in find_rules(bodies)}.values():
        for value in (*WRONG_VALUES, [0] * (rule.get("max_length", 0) + 1)):
            for error in list_errors(SchemaValidator(rule), value):
                if word_mistake(locale, summarize_mistake(error)) in general:
                    unworded.add(error.get("ctx", {}).get("pattern", error["type"]))
    assert unworded - NOT_TYPED == set()


@pytest.mark.parametrize(
    ("kind", "value", "sentence"),
    [
        (Id, "Muster AG", "Use only unaccented letters, digits and . _ : @ -"),
        (Annotated[str, Field(pattern="^a+$")], "b", "This value has the wrong format."),
        (Annotated[str, Field(min_length=1)], "", "This field is required."),
        (Annotated[str, Field(min_length=3)], "a", "Use at least 3 characters."),
        (Annotated[str, Field(max_length=2)], "abc", "Use at most 2 characters."),
        (Annotated[str, AfterValidator(str), Field(max_length=2)], "abc", "Use at most 2 characters."),
        (Annotated[list[int], Field(min_length=2)], [1], "Give at least 2 entries."),
        (Annotated[list[int], Field(max_length=1)], [1, 2], "There are too many entries. The limit is 1."),
        (Annotated[int, Field(le=2_000)], 2_001, "Enter 2000 or less."),
        (Annotated[float, Field(gt=0)], 0, "Enter more than 0."),
        (Annotated[date, Field(ge=date(1970, 1, 1))], "0026-01-01", "Enter 1970-01-01 or a later date."),
        (Literal["month", "quarter", "year"], "week", "Use one of these values: 'month', 'quarter', 'year'."),
        (int, "1.5", "Enter a whole number."),
        (date, "2026-02-30", "Enter a date such as 2026-11-30."),
        (AnyUrl, "shop", "Enter a URL such as https://example.com."),
        (bytes, 1, "This value can’t be used. Check it and try again."),
    ],
)
def test_the_sentence_says_what_to_enter(kind, value, sentence):
    (error,) = list_errors(TypeAdapter(kind), value)
    assert word_in_english(error) == sentence


@pytest.mark.parametrize("language", LANGUAGES)
def test_every_type_of_error_and_every_code_of_our_validators_has_a_translation(language):
    locale, english = Locale(language, {}), read_translations("shared", "locales", "en")
    for key in (key for key in english if key.startswith("form_")):
        assert fields(locale.translations[key]) == fields(english[key]), key
    for kind in set(get_args(ErrorType)) - {"value_error"}:
        assert word_mistake(locale, {"type": kind, "msg": "raw"}) != "raw"
    files = (read_source(path) for path in sources("garant/client", "shared/requests"))
    calls = [one for file in files for one in file.nodes(ast.Call) if ast.unparse(one.func) == "InvalidValue"]
    assert calls
    for call in calls:
        assert fields(locale.translations[f"form_{call.args[1].value}"]) == {one.arg for one in call.keywords}


def test_a_refusal_reaches_a_form_in_its_language_and_a_command_in_english(tmp_path):
    body = {"name": "x" * 71, "country": "Schweiz", "language": "rm"}
    with migrated_database("sqlite", tmp_path, DATABASES["billing"]) as engine:
        http = TestClient(APIS["billing"](engine), headers={"Authorization": f"Bearer {TOKEN}"})
        answer = http.put("/customers/A-1", json=body).json()
    assert answer["detail"][0] == {
        "loc": ["body", "name"],
        "msg": "String should have at most 70 characters",
        "type": "string_too_long",
        "ctx": {"max_length": 70},
        "sentence": "Use at most 70 characters.",
    }
    refusal = read_refusal("billing", 422, answer)
    assert str(refusal).startswith("name: Use at most 70 characters; country: write the country's code")

    def show(values):
        form = Form(values, read_locale("de", "layout"))
        with form.sending():
            raise refusal
        return form.errors

    assert show({"name": "", "country": ""}) == {
        "name": "Bitte höchstens 70 Zeichen.",
        "country": "Geben Sie einen Ländercode wie CH ein.",
    }
    assert show({})[""].startswith("name: Bitte höchstens 70 Zeichen. country: Geben Sie")


def test_a_message_without_a_code_is_quoted_in_a_translated_sentence():
    mistake = {"type": "value_error", "msg": "a target is named twice"}
    assert word_mistake(Locale("en", {}), mistake) == "a target is named twice"
    assert word_mistake(Locale("de", {}), mistake).endswith("auf Englisch: a target is named twice")


def test_an_imports_finding_has_the_same_sentences():
    with pytest.raises(ValidationError) as raised:
        Customer(name="Muster AG", town="x" * 36)
    values = list_reasons(raised.value)["town"]
    found = finding("invalid", "town", reason=values["why"], **values)
    assert found.message == "town: Use at most 35 characters."
    assert explain_finding(read_locale("de", "customers"), found).endswith(": Bitte höchstens 35 Zeichen.")
