"""Checks a page in the browser with axe."""

from __future__ import annotations

from typing import Any

from axe_playwright_python.sync_playwright import Axe  # type: ignore[import-untyped]
from playwright.sync_api import Page

# Describing each element that has passed, and sending that to Python, takes longer than the check itself.
_RUN = """async rules => {
    const found = await axe.run(document, {runOnly: rules, resultTypes: ["violations"]});
    const quote = rule => rule.nodes.slice(0, 3).map(node => node.html.slice(0, 300));
    return [found.passes.length, found.violations.map(rule => [rule.id, quote(rule)])];
}"""


def find_violations(page: Page, rules: dict[str, Any]) -> list[tuple[str, list[str]]]:
    """Returns each of the `rules` that the page violates, with some of the elements."""
    if not page.evaluate("'axe' in window"):
        page.evaluate(Axe().axe_script)
    passed, violations = page.evaluate(_RUN, rules)
    assert passed
    return [(rule, elements) for rule, elements in violations]
