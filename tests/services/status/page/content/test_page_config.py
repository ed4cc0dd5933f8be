"""One file says what is public, and every mistake in it is reported with its line."""

from __future__ import annotations

from pathlib import Path

import pytest

from garant.choices import LANGUAGES
from garant.events import TargetConfigured
from services.probe.configuration.agents_file import load as load_probes
from services.status.page.content.config import EXAMPLE, add_components, load, new_id, parse, public_id
from shared.user_input.yaml_text import ConfigurationInvalid

PLAIN = """
vendor: Acme
product: Shop
groups:
  - components:
      - id: shop
        name: {de: Laden, en: Shop}
        targets: [app-1, app-2]
"""


def mistakes(text: str) -> tuple[str, ...]:
    with pytest.raises(ConfigurationInvalid) as found:
        parse(text, "page.yaml")
    return found.value.mistakes


def test_english_stands_in_for_missing_languages() -> None:
    found = parse(PLAIN, "page.yaml")
    assert found.product == dict.fromkeys(LANGUAGES, "Shop")
    (component,) = found.components
    assert component.name == {"fr": "Shop", "de": "Laden", "it": "Shop", "en": "Shop"}
    assert (found.language, found.url, found.contact, found.groups[0].id) == ("fr", "", "", "group-1")
    assert found.targets == {"app-1", "app-2"}


def test_the_example_shows_the_target_that_garant_up_probes() -> None:
    demo = load_probes(Path("cli/local/demo/probes.yaml").resolve())
    assert load(None).targets == {target.target for target in demo.targets}
    assert load(EXAMPLE) == load(None)


def test_names_are_taken_as_they_are() -> None:
    name = "<script>alert(1)</script>\u202e" + "x" * 9_970
    found = parse(
        f"vendor: A\nproduct: B\ngroups: [{{components: [{{id: a, name: '{name}', targets: [t]}}]}}]", "f"
    )
    assert found.components[0].name["it"] == name


@pytest.mark.parametrize(
    ("old", "new", "mistake"),
    [
        ("id: shop", "id: Shop 1", "6: groups[0].components[0].id: 'Shop 1' is not allowed. Use up to 40"),
        ("id: shop", "nr: shop", "6: groups[0].components[0].id: This field is required"),
        ("id: shop", "{id: 7}", "not YAML"),
        ("[app-1, app-2]", "[]", "8: groups[0].components[0].targets: is empty; at least one"),
        ("[app-1, app-2]", "[a, a]", "target a of shop: appears twice"),
        ("[app-1, app-2]", "[[7]]", "8: groups[0].components[0].targets[0]: Enter a text"),
        ("{de: Laden, en: Shop}", "''", "7: groups[0].components[0].name: is empty"),
        ("{de: Laden, en: Shop}", "{rm: Butia}", "name.rm: 'rm' is not allowed. Use one of these"),
        ("{de: Laden, en: Shop}", "x" * 10_001, "name: Use at most 10000 characters"),
        ("vendor: Acme", "vendr: Acme", "2: vendr: is not known here; did you mean `vendor`?"),
        ("vendor: Acme", "vendor: A\nvendor: B", "3: vendor: appears twice"),
        ("vendor: Acme", "vendor: A\nurl: status.example", "3: url: 'status.example' is not allowed"),
        ("vendor: Acme", "vendor: A\ncontact: javascript:alert(1)", "3: contact: 'javascript:alert(1)' is"),
        ("vendor: Acme", "vendor: A\nlanguage: es", "3: language: 'es' is not allowed. Use one"),
        ("groups:", "groups: []\nold:", "4: groups: is empty; at least one"),
    ],
)  # fmt: skip
def test_a_mistake_is_reported_with_its_line(old: str, new: str, mistake: str) -> None:
    found = mistakes(PLAIN.replace(old, new))
    assert any(mistake in one for one in found), found
    assert all(one.startswith("page.yaml:") for one in found)


def test_ids_are_unique() -> None:
    text = PLAIN + "  - id: more\n    components:\n      - {id: shop, name: Again, targets: [b]}\n"
    assert mistakes(text) == ("page.yaml:1: component shop: appears twice; once is enough",)


def test_the_id_of_an_added_component_does_not_depend_on_other_targets() -> None:
    def added(*targets: str) -> dict[str, str]:
        events = [
            TargetConfigured(target, target[::-1], "a.example", 10, (), (), 2, 2, "anna", "group-1")
            for target in targets
        ]
        components = add_components(parse(PLAIN, "page.yaml"), events).components
        return {one.targets[0]: one.id for one in components if one.id != "shop"}

    first = "accounting-of-the-northern-subsidiar"
    second = f"{first}-2"
    assert added(first, second) == {first: first, second: second}
    assert added(second) == {second: second}
    unusual = ("Web", "web.", f"{first}.north", f"{first}.south", "shop")  # the file has a component shop
    ids = added("web", *unusual)
    assert (ids["web"], ids["Web"], len(set(ids.values()))) == ("web", "web-29751047", 6)
    assert max(map(len, ids.values())) == 40
    for target in unusual:
        assert added(target) == {target: ids[target]}


def test_a_missing_file_is_reported_with_its_setting(tmp_path: Path) -> None:
    with pytest.raises(ConfigurationInvalid, match=r"cannot be read.*GARANT_STATUS_CONFIG"):
        load(tmp_path / "none.yaml")


@pytest.mark.parametrize("text", ["", "- a", "just words", "a: [", "\0"])
def test_a_file_without_a_mapping_has_one_mistake(text: str) -> None:
    assert len(mistakes(text)) == 1


def test_a_contact_that_begins_like_a_web_address_is_an_email_address() -> None:
    text = "{vendor: V, product: P, contact: httpd@example.ch, groups: [{id: all}]}"
    assert parse(text, "page.yaml").contact == "mailto:httpd@example.ch"


def test_a_new_id_spells_out_letters_that_have_no_accent_to_drop() -> None:
    assert new_id("Pleiße Cloud", ()) == "pleisse-cloud"
    assert new_id("Łódź Ærø Müller Œuvre", ()) == "lodz-aero-mueller-oeuvre"
    assert public_id("Groß").startswith("gro-")  # the address of a plan's page stays
