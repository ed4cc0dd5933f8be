"""Prepared texts for replies: the templates in each language, and the person's own signature."""

from __future__ import annotations

from hashlib import sha256

from fastapi.responses import Response

from garant.choices import LANGUAGES, Role
from garant.client.support.staff import DELETE_REPLY_TEMPLATE, LIST_REPLY_TEMPLATES, PUT_REPLY_TEMPLATE
from garant.client.support.tickets import GET_SIGNATURE, PUT_SIGNATURE
from services.console.screens.tickets.screen import SCREEN
from services.console.staff.request import StaffRequest

_ADDRESS = "/tickets/templates"


@SCREEN.get("/templates")
def list_templates(request: StaffRequest) -> Response:
    """Lists the reply templates, titled in the user's language, and shows the user's signature."""
    signature = request.support.call(GET_SIGNATURE, request.person.id)
    return request.render(
        "templates.html", templates=request.support.call(LIST_REPLY_TEMPLATES), signature=signature
    )


@SCREEN.post("/signature", Role.SUPPORT)
def save_signature(request: StaffRequest) -> Response:
    """Saves the signature that is appended to the user's replies. An empty field removes it."""
    text = request.form.text("signature", 1_000, required=False)
    if not request.form.errors:
        with request.form.sending():
            request.support.call(PUT_SIGNATURE, request.person.id, body={"text": text})
            return request.redirect(_ADDRESS, request.locale.text("template_saved"))
    return list_templates(request)


@SCREEN.get("/templates/{template}")
def edit_template(request: StaffRequest, template: str) -> Response:
    """Shows the form for a template in each language. The id "new" gives an empty form."""
    known = request.support.call(LIST_REPLY_TEMPLATES)
    texts = next((one.texts for one in known if one.template == template), {})
    return request.render("template.html", id=template, texts=texts)


@SCREEN.post("/templates/{template}", Role.SUPPORT)
def save_template(request: StaffRequest, template: str) -> Response:
    """Saves the template in each language that has a text."""
    form = request.form
    texts = {}
    for language in LANGUAGES:
        if (
            form.values.get(f"title-{language}", "").strip()
            or form.values.get(f"text-{language}", "").strip()
        ):
            title, text = form.line(f"title-{language}", 100), form.text(f"text-{language}", 20_000)
            texts[language] = {"title": title, "text": text}
    if not texts:
        form.refuse(f"text-{request.locale.language}", "form_required")
    if not form.errors:
        id = template
        if id == "new":  # two windows share a form key, so the id also hashes the texts
            id = f"t-{form.key}-{sha256(repr(texts).encode()).hexdigest()[:16]}"
        with form.sending():
            request.support.call(PUT_REPLY_TEMPLATE, id, body={"texts": texts})
            return request.redirect(_ADDRESS, request.locale.text("template_saved"))
    return edit_template(request, template)


@SCREEN.post("/templates/{template}/delete", Role.SUPPORT)
def delete_template(request: StaffRequest, template: str) -> Response:
    """Deletes the template in all languages."""
    request.support.call(DELETE_REPLY_TEMPLATE, template)
    return request.redirect(_ADDRESS, request.locale.text("template_deleted"))
