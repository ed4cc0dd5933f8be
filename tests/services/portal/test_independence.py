"""The portal uses no code, template, text or static file of the console."""

import subprocess
import sys

import pytest
from jinja2 import TemplateNotFound

from services.console.settings import ConsoleSettings
from services.portal import credit_links
from services.portal.customer_request import CustomerContext
from tests.kit.source_files import ROOT
from tests.services.portal.kit.portal import new_portal

SERVE = """
import re, sys
from pathlib import Path

opened = []
sys.addaudithook(lambda event, values: event == "open" and opened.append(str(values[0])))

from fastapi.testclient import TestClient
from garant.choices import LANGUAGES
from services.portal.app import build_app
from services.portal.customer_request import CustomerContext, read_session
from services.portal.settings import PortalSettings

app = build_app(PortalSettings(), Path(sys.argv[1]))
app.dependency_overrides[read_session] = lambda: None
browser = TestClient(app)
for path, status in ("/sign-in", 200), ("/sign-in/link", 200), ("/nothing", 404):
    page = browser.get(path)
    assert page.status_code == status, path
    for asset in re.findall(r'"(/static/[^"]+)"', page.text):
        browser.get(asset).raise_for_status()
renderer = CustomerContext.renderer
for name in renderer.environment.list_templates(["html"]):
    renderer.environment.get_template(name)
for language in LANGUAGES:
    renderer.read_locale(language, "credits", "goodwill", "sign-in", "pages")
print(*sys.modules, *opened, sep="\\n")
"""


@pytest.mark.slow
def test_serving_the_portal_loads_no_module_or_file_of_the_console(tmp_path):
    loaded = subprocess.check_output([sys.executable, "-c", SERVE, tmp_path], cwd=ROOT, text=True).split("\n")
    assert str(ROOT / "shared/pages/static/console.css") in loaded
    assert str(ROOT / "services/portal/templates/pages/credit.html") in loaded
    assert [one for one in loaded if "services.console" in one or "services/console" in one] == []


def test_the_portal_finds_no_template_of_the_staff():
    with pytest.raises(TemplateNotFound):
        CustomerContext.renderer.environment.get_template("layout/base.html")


def test_the_portal_serves_no_script_of_the_staff():
    portal, scripts = new_portal(), list((ROOT / "services/console/static").iterdir())
    assert {portal.get(f"/static/{one.name}").status_code for one in scripts} == {404}
    assert portal.get("/static/console.css").status_code == 200


def test_credit_links_go_to_the_default_port_of_the_console():
    assert ConsoleSettings.model_fields["port"].default == credit_links._DEFAULT_CONSOLE_PORT
