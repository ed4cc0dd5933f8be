"""Compares requests to our imitation of Zendesk, and its answers, with Zendesk's OpenAPI file, by way of the
client that `python-zendesk` generates from that file. Only the client's models are imported."""

import json
import re
import subprocess
import sys
from contextlib import contextmanager
from importlib import import_module
from pathlib import Path

import pytest

_PACKAGE = "python-zendesk==0.3.1"
_OPERATION = re.compile(
    r'method="(\w+)",\s+path="([^"]+)".*?operation_id="(\w+)"'
    r'.*?match_response\(http_res, "(\d+)"[^\n]*\n(.{0,200})',
    re.DOTALL,
)


@contextmanager
def load_checker(folder):
    """Yields a function that raises if a request or its answer departs from the file."""
    install = [Path(sys.executable).with_name("uv"), "pip", "install", "--quiet", "--python", sys.executable]
    subprocess.run(
        [*install, "--no-deps", "--only-binary", ":all:", "--target", folder, _PACKAGE], check=True
    )
    (folder / "zendesk/__init__.py").unlink()  # it would load the whole client, and its dependencies
    operations = {
        (method, re.sub(r"{\w+}", "{}", path)): rest
        for file in (folder / "zendesk").glob("*.py")
        for method, path, *rest in _OPERATION.findall(file.read_text())
    }

    def check(method, path, query, status, answer):
        name, wanted_status, code = operations[method, re.sub(r"/\d+", "/{}", path)]
        assert status == int(wanted_status)
        models = import_module("zendesk.models")
        if query:
            # The file demands a start beside a cursor; Zendesk's guide to exports says to leave it out.
            given = query | ({"start_time": 0} if "cursor" in query else {})
            given |= {"ticket_id": path.split("/")[4]} if path.startswith("/api/v2/tickets/") else {}
            getattr(models, f"{name}Request").model_validate(given, extra="forbid")
        # The file lacks what the guides say of cursor pagination, and of deleted tickets in the export.
        described = {key: value for key, value in answer.items() if key not in ("meta", "links")}
        text = json.dumps(described).replace('"status": "deleted"', '"status": "closed"')
        # It is older than AI agent tickets, and lacks two types of author that users report in conversations.
        text = re.sub(r', "support_type": "\w+"', "", text)
        text = re.sub(r'"author": {"type": "(end-user|system)"', '"author": {"type": "user"', text)
        text = text.replace(', "assignee_id": null', "")  # it allows no null, which Zendesk sends
        model = getattr(models, re.search(r"unmarshal_json_response\(\s*models\.(\w+)", code)[1])
        model.model_validate_json(text, strict=True, extra="forbid")

    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(folder)
        yield check
