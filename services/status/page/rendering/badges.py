"""The SVG status badges that other sites embed, and the status page's favicon."""

from __future__ import annotations

from services.status.page.content.model import Component, Site
from services.status.page.rendering.locale import Locale
from services.status.page.rendering.overall_state import State, component_state, count, overall_state
from services.status.page.rendering.plain_text import clip
from services.status.page.rendering.renderer import fill_template

_COLOURS: dict[State, str] = {
    "up": "#1a7346",
    "down": "#b3261e",
    "unmeasured": "#586374",
    "silent": "#586374",
    "maintenance": "#1c5aa6",
    "incident": "#8a5300",
    "critical": "#b3261e",
    "nothing": "#586374",
}


def overall_badge(site: Site, locale: Locale) -> bytes:
    state, counts = overall_state(site), count(site.components.values())
    text = locale.text("state_silent" if state == "nothing" else f"state_{state}")
    if state == "down" and counts.down < counts.total:
        text = locale.text("n_down", n=counts.down)
    return _badge(locale.text("badge_label"), text, state)


def component_badge(component: Component, locale: Locale) -> bytes:
    state = component_state(component)
    name = clip(locale.label(component.name, component.id), 40)
    return _badge(name, locale.text(f"state_{state}"), state)


def favicon(site: Site) -> bytes:
    return fill_template("favicon.svg", state=overall_state(site), colours=_COLOURS)


def _badge(label: str, value: str, state: State) -> bytes:
    left, right = _text_width(label), _text_width(value)
    return fill_template(
        "badge.svg", label=label, value=value, left=left, right=right, state=state, colours=_COLOURS
    )


def _text_width(text: str) -> int:
    """Estimates the text's width (px), including margins. The browser fits the text to this width."""
    narrow = sum(character in "iltjfr.,:;'|!() " for character in text)
    wide = sum(character in "mwMW…%" or ord(character) > 0x2E80 for character in text)
    return 16 + round((len(text) - narrow - wide) * 6.8 + narrow * 4.2 + wide * 11)
