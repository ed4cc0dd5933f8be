"""The page for the reference hosts, and the same question in the form for a new target."""

from __future__ import annotations

from fastapi.responses import Response

from garant.choices import Role
from garant.client import RequestRefused
from garant.client.status.targets import GET_REFERENCE_HOSTS, SET_REFERENCE_HOSTS
from services.console.screens.targets.screen import SCREEN
from services.console.staff.request import RequestContext, StaffRequest
from shared.pages.forms import Form
from shared.targets.reference_hosts import SUGGESTED_HOSTS, read_reference_host, split_hosts


@SCREEN.get("/agents/reference-hosts")
def show(request: StaffRequest) -> Response:
    """Shows the reference hosts in a form."""
    references = request.status.call(GET_REFERENCE_HOSTS)
    return request.render("reference_hosts.html", references=references, suggested=SUGGESTED_HOSTS)


@SCREEN.post("/agents/reference-hosts", Role.OPERATIONS)
def change(request: StaffRequest) -> Response:
    """Saves the reference hosts, or that there are to be none."""
    request.form.choice("references", ("use", "none"))
    save_answer(request)
    if request.form.errors:
        return show(request)
    return request.redirect("/targets/agents/reference-hosts", request.locale.text("references_saved"))


def save_answer(request: RequestContext) -> None:
    """Saves the submitted answer, unless there is none or the form has errors. Adds an error instead if
    somebody has changed the reference hosts since the form was shown."""
    form = request.form
    if (hosts := _read_answer(form)) is None or form.errors:
        return
    body = {"hosts": hosts, "version": form.values.get("references_version", "")}
    with form.sending():
        try:
            request.status.call(SET_REFERENCE_HOSTS, body=body)
        except RequestRefused as refusal:
            if refusal.status == 409:
                chosen = " ".join(request.status.call(GET_REFERENCE_HOSTS).hosts or ())
                form.refuse("", "references_changed", hosts=chosen or request.locale.text("no_references"))
            elif refusal.status == 422 and not refusal.mistakes:
                form.refuse("reference_hosts", "references_own")
            else:
                raise


def _read_answer(form: Form) -> list[str] | None:
    if form.values.get("references") != "use":
        return [] if form.values.get("references") == "none" else None
    form.read("reference_hosts", lambda typed: [*map(read_reference_host, split_hosts(typed) or [typed])])
    return split_hosts(form.values.get("reference_hosts", ""))
