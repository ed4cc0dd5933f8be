"""Runs mypy over the translated pages, and reports its findings at the lines of the templates."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from jinja2.meta import find_referenced_templates

from tests.kit.source_files import ROOT, TEMPLATE_ROOTS
from tests.repository.template_types.declarations import Uncheckable
from tests.repository.template_types.translate import Line, Translator, parse

_FINDING = re.compile(r"(\w+)\.py:(\d+): (?:error: |note: (?=Revealed type))(.*)")
_UNKNOWN = re.compile(r'(is "|\| )Any("| \|)')
_UNTYPED_DICT = re.compile(r', (Any|object)\]( \| None)?"')
_ABOUT_NONE = re.compile(r'"None" (has no|is not|not callable)|for in \("None"\)')


class Problem(NamedTuple):
    template: str
    line: int
    message: str


def list_pages(sources: Mapping[str, str]) -> list[str]:
    """The templates that a handler names, or that no other template uses."""
    used = {name for source in sources.values() for name in find_referenced_templates(parse(source))}
    code = "".join(path.read_text() for root in TEMPLATE_ROOTS for path in root.parent.rglob("*.py"))
    return [one for one in sources if one not in used or f'"{one}"' in code or f'"{Path(one).name}"' in code]


def check_pages(sources: Mapping[str, str], pages: list[str]) -> list[Problem]:
    """The problems of `pages` and of the templates that they use."""
    problems, modules = set(), {}
    for page in pages:
        translator = Translator(sources, page)
        try:
            modules["template_" + re.sub(r"\W", "_", page)] = translator.translate()
        except Uncheckable as error:
            problems.add(Problem(translator.template, translator.number, str(error)))
    # mypy is silent about code that it considers unreachable.
    unreached = {line[1:] for lines in modules.values() for line in lines if line.reads}
    for page, line, message in _run_mypy(modules) if modules else ():
        if message.startswith("Revealed type"):
            if not message.endswith('"None"'):
                unreached.discard(line[1:])
            if _UNKNOWN.search(message) or (line.reads.startswith("['") and _UNTYPED_DICT.search(message)):
                advice = f"declare where it comes from in the {{# types: name: Class #}} of {page}"
                message = f"{line.reads} is read from a value of unknown type: {advice}"
                problems.add(Problem(line.template, line.number, message))
        elif not _ABOUT_NONE.search(message):
            problems.add(Problem(line.template, line.number, message))
    for template, number, reads in unreached:
        if Path(template).parent in {Path(page).parent for page in pages}:  # else other pages may reach it
            problems.add(Problem(template, number, f"{reads} is never read, going by the declared types"))
    return sorted(problems)


def _run_mypy(modules: Mapping[str, list[Line]]) -> Iterator[tuple[str, Line, str]]:
    """The page, line and text of each error and each revealed type."""
    with TemporaryDirectory() as folder:
        for name, lines in modules.items():
            Path(folder, f"{name}.py").write_text("".join(f"{line.code}\n" for line in lines))
        command = [sys.executable, "-m", "mypy", *(f"--module={name}" for name in modules)]
        environment = {**os.environ, "MYPYPATH": folder}
        result = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True)
    if result.returncode not in (0, 1) or result.stderr:
        raise RuntimeError(f"mypy failed:\n{result.stdout}{result.stderr}")
    for name, number, message in _FINDING.findall(result.stdout):
        if lines := modules.get(name):
            yield lines[0].template, lines[int(number) - 1], message
