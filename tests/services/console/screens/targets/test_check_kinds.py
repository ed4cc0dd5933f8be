"""A target's form has a field and a name for each kind of check, and takes none for another."""

from __future__ import annotations

import pytest

from garant.client.status.targets import GET_TARGET
from services.console.rendering import read_locale
from services.console.screens.targets.check_fields import first_values, list_folds, read_checks
from shared.pages.forms import Form
from shared.targets.kinds import KINDS, list_kinds

ENGLISH = read_locale("en", "targets")


@pytest.mark.parametrize("kind", KINDS)
def test_saving_the_form_keeps_a_check_of_each_kind(kind):
    name = KINDS[kind].example
    target = GET_TARGET.read({"checks": [{"check": name, "required": True}]})
    form = Form({field: text for field, text in first_values(target).items() if text}, ENGLISH)
    assert read_checks(form, target, 10) == [{"check": name, "required": True, "options": {}}]
    assert KINDS[kind].subject == "page" or name in [fold.check for fold in list_folds(form, target)]


def test_each_kind_has_its_texts():
    for kind in list_kinds("host"):
        assert ENGLISH.text(f"name_of_{kind}")
    for kind in list_kinds("port"):
        assert "4711" in ENGLISH.text(f"name_of_{kind}", port=4711)
        assert ENGLISH.text(f"ports_of_{kind}")
        assert ENGLISH.text(f"hint_of_{kind}")
