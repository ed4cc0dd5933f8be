"""The example programs of the manual, written into another team's project."""

import re
import shutil

from tests.kit.source_files import ROOT

PAGE = (ROOT / "docs/how-to/python-api.md").read_text()
EXAMPLES = re.findall(r"```python\n([^`]*)```\n\n((?:    .*\n)+)", PAGE)
TEAM_FILES = dict(re.findall(r"```python\n# (\S+\.py)\n([^`]*)```", PAGE))
"""The billing team's program, which tests/system/installed runs."""


def write_team_project(folder):
    """Writes the files of a project that has packages with the names of Garant's."""
    for name, text in TEAM_FILES.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).with_name("__init__.py").touch()
    shutil.copy(ROOT / "tests/services/audit/golden/states.history.jsonl", folder / "history.jsonl")
