"""The page that says where the hourly backups go and what they encrypt, and asks for their passphrase."""

from __future__ import annotations

from fastapi.responses import Response

from garant.client.support.backups import CONFIRM_PASSPHRASE, GET_BACKUPS
from services.console.screens.system.connections import find_settings_file, find_way
from services.console.staff.request import StaffRequest
from shared.web.refusals import ignore_refusal


def show_backups(request: StaffRequest) -> Response:
    backups = request.support.call(GET_BACKUPS)
    return request.render("backups.html", backups=backups, way=find_way(), file=find_settings_file())


def confirm_passphrase(request: StaffRequest) -> Response:
    """Lets backups encrypt whole dumps, if the form has their passphrase."""
    form = request.form
    typed = form.text("passphrase")
    form.values = {**form.values, "passphrase": ""}  # so that it is never sent back to the browser
    if typed and not form.errors:
        with ignore_refusal(422):
            with ignore_refusal(409):  # a colleague has typed it already
                request.support.call(CONFIRM_PASSPHRASE, body={"passphrase": typed})
            request.announce("system")
            return request.redirect("/system/backups", request.locale.text("passphrase_confirmed"))
        form.refuse("passphrase", "passphrase_wrong")
    return show_backups(request)
