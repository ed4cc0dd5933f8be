"""Checks the types in the templates of console and portal: `python -m tests.repository.template_types
[FOLDER...]`."""

import sys

from tests.kit.source_files import ROOT
from tests.repository.template_types.check import check_pages, list_pages
from tests.repository.template_types.declarations import TEMPLATES

sources = {name: path.read_text() for name, path in TEMPLATES.items()}
folders = {name.split("/")[0] for name in sources}
chosen = set(sys.argv[1:]) or folders
if chosen - folders:
    sys.exit(f"Choose among these folders: {', '.join(sorted(folders))}")
pages = [page for page in list_pages(sources) if page.split("/")[0] in chosen]
problems = check_pages(sources, pages)
for template, line, message in problems:
    sys.stdout.write(f"{TEMPLATES[template].relative_to(ROOT)}:{line}: {message}\n")
sys.stdout.write(f"{len(problems)} problems in {len(pages)} pages\n")
sys.exit(bool(problems))
