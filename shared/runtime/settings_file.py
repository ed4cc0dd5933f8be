"""`GARANT_HOME/garant.env`, the file in which operators keep environment variables.

Every command reads it, so this module imports little. Unlike a shell or python-dotenv, it expands nothing and
skips no line: a password stays as it was pasted.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Mapping
from pathlib import Path

from garant.errors import OperatorError
from garant.home import home_folder
from shared.security.private_files import make_private_file, write_atomically
from shared.user_input.text_files import TextUnreadable, decode_text

SETTINGS_FILE = "garant.env"
_LOADED = "_GARANT_SETTINGS_FILE"
"""The variable that names the settings file already loaded, so that child processes do not read it again."""
_loaded_names: set[str] = set()
_ASSIGNMENT = re.compile(r"\s*(?:export\s+)?(\w+)\s*=([^\0]*)")
_VALUE = re.compile(
    r"""(?:\s*('[^']*'(?:"'"'[^']*')*|"[^"]*")|(?!\s*['"“”„‘’]|[^#]*\s[A-Z_]+=)(.*?))(?:\s+#.*|\s*)"""
)
_APOSTROPHE = "'\"'\"'"  # how shells write an apostrophe inside single quotes
_NAME = re.compile(r"(GARANT_|AWS_|OTEL_|PG|SSL_CERT_)[A-Z0-9_]+|(?i:(https?|no)_proxy)|FORWARDED_ALLOW_IPS")
"""The variable names that the file may set. PATH and LD_PRELOAD, for example, would be unsafe: by default the
file is looked for under the current folder, so somebody else may have written it."""


class SettingsFileInvalid(OperatorError):
    """The settings file has mistakes. The message gives their line numbers, and never shows a value."""


def load_settings_file() -> None:
    """Adds the settings file's variables to the environment, unless they are already set. Raises
    SettingsFileInvalid, but adds the valid lines first, so that the caller can still report the mistake.
    A service that `garant up` starts inherits the values and does not read the file, so a half-edited file
    cannot keep it from restarting."""
    path = home_folder().absolute() / SETTINGS_FILE
    if os.environ.get(_LOADED) == str(path):
        return
    values, mistakes = _parse(path)
    for name, value in values.items():
        if value and not os.environ.get(name):
            os.environ[name] = value
            _loaded_names.add(name)
    if mistakes:
        raise SettingsFileInvalid(mistakes)
    if os.access(path, os.W_OK):
        make_private_file(path)
    os.environ[_LOADED] = str(path)


def blank_loaded_settings() -> dict[str, str]:
    """Returns the variables with which a child process reads the settings file anew. They blank what this
    process has loaded from the file."""
    return dict.fromkeys((_LOADED, *_loaded_names), "")


def read_settings_file(path: Path) -> dict[str, str]:
    """Returns the variables in the file, or {} if the file is missing. If a name is set twice, the later line
    wins. Raises SettingsFileInvalid."""
    values, mistakes = _parse(path)
    if mistakes:
        raise SettingsFileInvalid(mistakes)
    return values


def _parse(path: Path) -> tuple[dict[str, str], str]:
    """Returns the variables on the settings file's valid lines, and a text with a line for each mistake."""
    values, mistakes = {}, []
    for number, line in enumerate(_read_lines(path), 1):
        if line.strip()[:1] in ("", "#"):
            continue
        if not (assignment := _ASSIGNMENT.fullmatch(line)):
            mistake = "write NAME=value, or begin the line with # to make it a comment"
        elif assignment[1] == "GARANT_HOME":
            mistake = "GARANT_HOME says where this file is, so set it in the environment"
        elif not _NAME.fullmatch(assignment[1]):
            mistake = (
                "the names of settings are in capitals and begin with GARANT_; see docs/reference/settings.md"
            )
        elif assignment[2].lstrip(' "').startswith("$"):
            mistake = "variables and commands are not expanded: write the value itself, between single quotes"
        elif not (value := _VALUE.fullmatch(assignment[2])):
            mistake = f"write one setting on each line, like NAME='value', and an apostrophe as {_APOSTROPHE}"
        else:
            values[assignment[1]] = value[1][1:-1].replace(_APOSTROPHE, "'") if value[1] else value[2].strip()
            continue
        mistakes.append(f"{path}, line {number}: {mistake}")
    return values, "\n".join(mistakes)


def update_settings_file(path: Path, values: Mapping[str, str]) -> None:
    """Writes `values` to the settings file, and keeps all its other lines. Raises SettingsFileInvalid."""
    new = {name: f"{name}={shlex.quote(value)}" for name, value in values.items()}
    if broken := [name for name, line in new.items() if line.splitlines() != [line]]:
        raise SettingsFileInvalid(f"{path} cannot hold a line break: give {broken[0]} a value without one.")
    lines = [
        new.get(assignment[1], line) if (assignment := _ASSIGNMENT.fullmatch(line)) else line
        for line in _read_lines(path)
    ]
    lines += [line for line in new.values() if line not in lines]
    write_atomically(path, "".join(f"{line}\n" for line in lines).encode())


def _read_lines(path: Path) -> list[str]:
    try:
        return decode_text(path.read_bytes()).splitlines() if os.access(path, os.F_OK) else []
    except TextUnreadable as error:
        raise SettingsFileInvalid(f"{path} {error}") from None
