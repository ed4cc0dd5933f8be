"""The type check finds a renamed field wherever a template reads it."""

from __future__ import annotations

import pytest

from tests.repository.template_types.check import Problem, check_pages
from tests.repository.template_types.passed_values import render_checked_page

pytestmark = pytest.mark.slow  # they share a run of mypy

TYPES = "{# types: one: Task, rows: list[Task] | None, by_id: dict[str, Task], loose: dict[str, object] #}\n"
PARTS = {
    "macros": "{% macro show(row=none) %}{{ row.FIELD if row }}{% endmacro %}"
    "{% macro each(all) %}{% for row in all %}{{ caller(row) }}{% endfor %}{% endmacro %}",
    "part": "{{ row.FIELD }}",
    "layout": "{% set row = one %}{% block content %}{% endblock %}",
}
PLACES = {
    "output": "{{ one.FIELD }}",
    "argument": "{{ t('text', name='a' ~ one.FIELD) }}",
    "test": "{{ one.FIELD is defined }}",
    "elif": "{% if a %}{% elif b and not one.FIELD %}{% endif %}",
    "for": "{% for row in rows or [] if row.FIELD %}{% endfor %}",
    "pairs": "{% for id, row in by_id.items() %}{{ row.FIELD }}{% endfor %}",
    "loop": "{% for row in rows %}{{ loop.previtem.FIELD }}{% endfor %}",
    "set": "{% set row = none %}{% if a %}{% set row = rows and rows[0] %}{% endif %}{{ row.FIELD }}",
    "with": "{% with row = by_id.get(a) %}{{ row.FIELD }}{% endwith %}",
    "macro": "{% import 'FIELD/macros' as parts %}{{ parts.show() }}{{ parts.show(row=one) }}",
    "call": "{% import 'FIELD/macros' as ui %}{% call(row) ui.each(rows) %}{{ row.FIELD }}{% endcall %}",
    "recursion": "{% macro show(row) %}{{ show(row) }}{{ row.FIELD }}{% endmacro %}{{ show(one) }}",
    "include": "{% for row in rows %}{% include 'FIELD/part' %}{% endfor %}",
    "block": "{% extends 'FIELD/layout' %}{% block content %}{{ row.FIELD }}{% endblock %}",
    "filters": "{{ (rows[1:] | select | reverse | list | first).FIELD }}",
    "selectattr": "{{ rows | selectattr('FIELD', 'eq', 1) }}",
    "map": "{{ rows | map(attribute='FIELD') }}",
    "sort": "{{ rows | sort(attribute='FIELD') }}",
    "sum": "{{ rows | sum('FIELD') }}",
    "groupby": "{{ rows | groupby('FIELD') }}",
    "group": "{% for key, some in rows | groupby('url') %}{{ some[0].FIELD }}{% endfor %}",
    "attr": "{% for name in ('FIELD', 'url') %}{{ one | attr(name) }}{% endfor %}",
}
HOLES = {
    "undeclared": ("{{ other.title }}", "unknown type"),
    "key": ("{{ other['title'] }}", "unknown type"),
    "either": ("{{ (one if a else other).title }}", "unknown type"),
    "loose": ("{{ loose.get('title') }}", "unknown type"),
    "filter": ("{{ (rows | random).title }}", "unknown type"),
    "index": ("{{ one['title'] }}", "not indexable"),
    "get": ("{{ one.get('title') }}", 'no attribute "get"'),
    "attr": ("{{ one | attr(name) }}", "with a constant"),
    "unreachable": ("{% if false %}{{ one.title }}{% endif %}", "never read"),
    "class": ("{# types: other: Nowhere #}\n", "no class Nowhere"),
}


@pytest.fixture(scope="module")
def problems() -> list[Problem]:
    """The findings in all examples, from one run of mypy."""
    sources = {f"holes/{name}": TYPES + text for name, (text, _) in HOLES.items()}
    for field in ("title", "renamed"):
        for name, text in (PLACES | PARTS).items():
            sources[f"{field}/{name}"] = TYPES + text.replace("FIELD", field)
    return check_pages(sources, [one for one in sources if one.split("/")[1] not in PARTS])


def test_a_field_that_exists_passes_everywhere(problems: list[Problem]) -> None:
    assert [one for one in problems if one.template.startswith("title/")] == []


@pytest.mark.parametrize("place", PLACES)
def test_a_renamed_field_is_reported_at_its_line(problems: list[Problem], place: str) -> None:
    template = {"macro": "macros", "include": "part"}.get(place, place)
    assert (f"renamed/{template}", 2) in [one[:2] for one in problems if 'attribute "renamed"' in one.message]


@pytest.mark.parametrize("hole", HOLES)
def test_what_cannot_be_checked_is_an_error(problems: list[Problem], hole: str) -> None:
    assert HOLES[hole][1] in " ".join(one.message for one in problems if one.template == f"holes/{hole}")


def test_a_handler_cannot_pass_another_type_than_its_page_declares() -> None:
    with pytest.raises(AssertionError, match="declares groups"):
        render_checked_page("layout/matches.html", None, {"groups": {"": [{"title": "Today"}]}})
