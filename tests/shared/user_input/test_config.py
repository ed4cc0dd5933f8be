"""Configuration files are read as they were typed and saved, within limits."""

from __future__ import annotations

import json
import unicodedata

import pytest
import yaml
from pydantic import RootModel

from services.billing.customers.parties import read_seller
from services.probe.configuration import agents_file as probes
from services.status.page.content import config as page_config
from shared.user_input.config import parse_model
from shared.user_input.yaml_text import MAX_FILE_BYTES, MAX_LINE_LENGTH, ConfigurationInvalid

SELLER = """\
name: Bäckerei Müller AG
building_number: 1.10
postal_code: 0800
town: Zürich
vat_number: CHE-107.787.577 MWST
accounts:
  CHF: CH44 3199 9123 0008 8901 2
payment_days: 020
vat_rates:
  - since: 2024-01-01
    percent: 8.10
reference_prefix: '012345'
phone: +41310000000 # the front desk
"""
AGENTS = """\
locations: [no, 2027-01]
targets:
  - target: 007
    name: 17:00
    host: 10.1
    checks:
      - {kind: http, port: 0443, status: 200, required: yes, timeout_s: 1.5}
"""


def seller(tmp_path, data):
    file = tmp_path / "seller.yaml"
    file.write_bytes(data if isinstance(data, bytes) else data.encode())
    return read_seller(file)


def untyped(text):
    return parse_model(RootModel[dict], text, "f", "").root


def mistakes(text):
    with pytest.raises(ConfigurationInvalid) as refused:
        probes.parse(text, "f")
    return refused.value.mistakes


def test_text_stays_as_typed_and_numbers_are_numbers(tmp_path):
    found = seller(tmp_path, SELLER.replace("'", ""))
    assert (found.reference_prefix, found.phone) == ("012345", "+41310000000")
    assert (found.building_number, found.postal_code, found.payment_days) == ("1.10", "0800", 20)
    assert (str(found.vat_rates[0].since), found.vat_rates[0].percent) == ("2024-01-01", "8.10")

    agents = probes.parse(AGENTS, "f")
    [target] = agents.targets
    assert agents.locations == ("no", "2027-01")
    assert (target.target, target.name, target.host) == ("007", "17:00", "10.1")
    assert target.checks == (probes.Http(kind="http", port=443, status="200", timeout_s=1.5),)

    page = page_config.parse(
        "vendor: on\nproduct: 1.10\ngroups: [{components: [{id: 01, name: {de: no}, targets: [007]}]}]", "f"
    )
    assert (page.vendor, page.product["fr"], page.targets) == ("on", "1.10", {"007"})
    assert (page.components[0].id, page.components[0].name["de"]) == ("01", "no")


SAVED = {
    "byte order mark": SELLER.encode("utf-8-sig"),
    "UTF-16": SELLER.encode("utf-16"),
    "UTF-16 without a mark": SELLER.encode("utf-16-be"),
    "Windows": SELLER.replace("\n", "\r\n").encode("cp1252"),
    "carriage returns": SELLER.replace("\n", "\r"),
    "accents as macOS stores them": unicodedata.normalize("NFD", SELLER),
    "code fence": f"```yaml\n{SELLER}```\n",
    "tabs": SELLER.replace("  ", "\t").replace(": ", ":\t"),
    "non-breaking spaces": SELLER.replace(" ", "\u00a0"),
    "non-breaking space at the end": SELLER.replace("\n", "\u00a0\n"),
    "English quotes": SELLER.replace("'012345'", "“012345”").replace("Zürich", "‘Zürich’"),
    "German quotes": SELLER.replace("'012345'", "„012345“"),
}


@pytest.mark.parametrize("how", SAVED)
def test_a_file_is_read_however_an_editor_saved_it(tmp_path, how):
    assert seller(tmp_path, SAVED[how]) == seller(tmp_path, SELLER)


def test_quotes_and_non_breaking_spaces_inside_a_text_stay():
    name = "“Shop” et “Caisse”\u00a0:\u00a0l’accès"
    assert untyped(f"name: {name}") == {"name": name}


def test_a_file_in_an_unknown_encoding_is_refused(tmp_path):
    with pytest.raises(ConfigurationInvalid, match="unknown encoding on line 14; save it as UTF-8"):
        seller(tmp_path, SELLER.encode() + "street: Тверская".encode("cp1251"))


@pytest.mark.parametrize(
    ("old", "new", "mistake"),
    [
        ("    host", "\thost", "f:5: is indented with a tab, and other lines with spaces"),
        ("17:00", "“Shop # 1”", "f:4: targets[0].name: has a typographic quote that is not closed"),
        ("17:00", "“Shop: 1”", 'f:4: not YAML: mapping values are not allowed here; use straight quotes (")'),
        ("17:00", "a\x07", "f:4: has the control character U+0007"),
        ("17:00", "!important", "f:4: targets[0].name: the tag !important is not supported"),
        ("17:00", "{{ name }}", "f:4: targets[0].name: a list or mapping cannot be a key"),
        (
            "locations",
            "// ours\nlocations",
            "f:2: not YAML: mapping values are not allowed here; begin comments",
        ),
        ("0443", "!!int x", "f:7: targets[0].checks[0].port: 'x' is not allowed"),
    ],
)
def test_what_cannot_be_read_safely_is_refused_with_its_line(old, new, mistake):
    assert any(one.startswith(mistake) for one in mistakes(AGENTS.replace(old, new)))


def test_unknown_keys_are_refused_at_any_depth_and_all_at_once():
    text = AGENTS.replace("required", "requird").replace("    name", "    host: a\n    nmae") + "alow: []\n"
    assert [one.partition(" Allowed")[0] for one in mistakes(text)] == [
        "f:3: targets[0].name: is missing",
        "f:5: targets[0].nmae: is not known here; did you mean `name`?",
        "f:6: targets[0].host: appears twice; once is enough",
        "f:8: targets[0].checks[0].requird: is not known here; did you mean `required`?",
        "f:9: alow: is not known here; did you mean `allow`?",
    ]


def test_aliases_and_merge_keys_mean_what_yaml_says():
    text = """\
x-defaults:
  - &fast {interval_s: 10, confirm_up: 1}
  - &usual {interval_s: 30, confirm_down: 5, checks: [{kind: icmp}]}
locations: [a]
targets:
  - &first {<<: [*fast, *usual], target: a, name: A, host: a.example}
  - {confirm_up: 3, <<: *first, target: b}
"""
    plain = yaml.safe_load(text)
    assert untyped(text) == plain
    del plain["x-defaults"]
    assert probes.parse(text, "f") == probes.parse(json.dumps(plain, indent="\t"), "f")
    assert "did you mean `allow`?" in mistakes("alow: &a [private]\nlocations: *a")[0]


BOMB = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [{f'*a{n},' * 9}]\n" for n in range(20))
BEYOND = {
    "aliases": (BOMB, "f:7: exceeds the limit of 500,000 values"),
    "merges": (
        "a0: &a0 {x: 1}\n" + "".join(f"a{n + 1}: &a{n + 1} {{<<: [{f'*a{n},' * 9}]}}\n" for n in range(20)),
        "f:7: exceeds the limit of 500,000 values",
    ),
    "an alias of itself": ("a: &a [*a]", "f:1: exceeds the limit of 30 levels"),
    "a chain of aliases": (
        BOMB[:12] + "".join(f"a{n + 1}: &a{n + 1} [*a{n}]\n" for n in range(99)),
        "f:30: exceeds",
    ),
    "depth": ("a: " + "[" * 100, "f:1: exceeds the limit of 30 levels"),
    "the parser's depth": ("a: " + "[" * 100_000, "f:1: not YAML: exceeded maximum nesting depth"),
    "line": ("a: 1\nb: " + "x" * MAX_LINE_LENGTH, "f:2: is longer than the limit of 1,000,000 characters"),
    "size": ("#\n" * MAX_FILE_BYTES, "f: is larger than the limit of 5 MB"),
}


@pytest.mark.parametrize("limit", BEYOND)
def test_a_file_beyond_a_limit_is_refused(limit):
    text, mistake = BEYOND[limit]
    [found] = mistakes(text)
    assert found.startswith(mistake)


@pytest.mark.slow
def test_the_limits_admit_thousands_of_targets_even_on_one_line():
    checks = [{"kind": "icmp"}, {"kind": "https", "path": "/health"}]
    targets = [
        {"target": f"t{n}", "name": "Shop", "host": "a.example", "checks": checks} for n in range(5_000)
    ]
    assert len(probes.parse(json.dumps({"locations": ["a"], "targets": targets}), "f").targets) == 5_000
