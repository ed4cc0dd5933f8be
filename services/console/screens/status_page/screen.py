"""The Status page screen and its shared form helpers. The other modules of this package add the pages."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any

from fastapi import Query

from garant.choices import LANGUAGES, Language, Role
from garant.client import quote_path
from garant.client.status.page import ComponentResponse, PageResponse
from services.console.staff.request import RequestContext
from services.console.staff.screen import Screen
from shared.pages.forms import Form

SCREEN = Screen("status-page", position=1, shortcut="p")

WRITERS = (Role.OPERATIONS, Role.SUPPORT)
"""The roles that may post on the status page."""
Chosen = Annotated[Sequence[str], Query()]
"""A query parameter with the components or targets to tick when a form opens."""
TITLE_MOST, TEXT_MOST = 300, 20_000


def read_texts(form: Form, name: str, most: int) -> dict[str, str]:
    """Reads the fields `{name}-{language}` into texts by language. At least one must be filled in."""
    read = form.line if name == "title" else form.text
    texts = {one: read(f"{name}-{one}", most, required=False).replace("\t", " ") for one in LANGUAGES}
    written: dict[str, str] = {language: text for language, text in texts.items() if text}
    if not written:
        form.refuse(f"{name}-{_shown_language(form)}", "form_required")
    return written


def read_components(form: Form) -> list[str]:
    return _read_ticks(form, "component-")


def pick_targets(request: RequestContext) -> list[str]:
    """Reads the field `targets` of a post. A target that was only typed can make the post permanently
    private, so the form is then shown again with its new audience."""
    form, counted = request.form, read_targets(request.form)
    form.values = {**form.values, "picked": " ".join(counted)}
    targets = request.pickers["targets"].read("targets", unknown="ask")
    if {*read_targets(form)} - {*counted} and not form.errors:
        form.refuse("targets", "check_audience")
    return targets


def read_targets(form: Form) -> list[str]:
    """The ids of the targets chosen in the form, either in the picker or by a checkbox `target-ID`."""
    return [*form.values.get("picked", "").split(), *_read_ticks(form, "target-")]


def _read_ticks(form: Form, prefix: str) -> list[str]:
    return [name.removeprefix(prefix) for name in form.values if name.startswith(prefix)]


def address_of(incident: str) -> str:
    return f"/status-page/incidents/{quote_path(incident)}"


def name_components(
    request: RequestContext, page: PageResponse, kept: Sequence[ComponentResponse] = ()
) -> dict[str, str]:
    """The name of each component in this person's language, by its id. The components that a post has `kept`
    are added, or replace the page's."""
    return {one.component: pick(request, one.name) or one.component for one in (*page.components, *kept)}


def pick(request: RequestContext, texts: dict[Language, str]) -> str:
    """Returns the text in the person's language, or else in any other language."""
    return texts.get(request.locale.language) or next(iter(texts.values()), "")


def form_values(
    request: RequestContext,
    page: PageResponse,
    written: Sequence[str] = (),
    kept: Sequence[ComponentResponse] = (),
) -> dict[str, Any]:
    """Returns the template values for a post's form. It has a tab for each of the vendor's languages and each
    language already `written`. The person's language opens first if it has a tab, unless an existing post has
    no text in it."""
    typed = request.form.values
    shown = [one for one in LANGUAGES if one in (*request.languages, *written) or f"text-{one}" in typed]
    usual = (request.locale.language, request.profile.language)
    wanted = (typed.get("language"), *(one for one in usual if one in (written or shown)), *written, *shown)
    return {
        "page": page,
        "components": name_components(request, page, kept),
        "text_languages": shown,
        "first_language": next(one for one in wanted if one in shown),
    }


def _shown_language(form: Form) -> str:
    return form.values.get("language") or LANGUAGES[0]
