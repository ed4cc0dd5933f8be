"""Checks the files in GARANT_HOME that operators edit."""

from __future__ import annotations

import os
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

from pydantic_settings import BaseSettings

from cli.local.settings import ImageSettings
from services.probe.configuration.agents_file import load as load_probes
from services.status.page.content.config import load as load_page
from shared.runtime import logs
from shared.runtime.settings_file import SETTINGS_FILE, read_settings_file
from shared.user_input.words import nearest
from shared.user_input.yaml_text import ConfigurationInvalid

_ROOT = Path(__file__).parents[2]
_OWN_SECRETS = "GARANT_SECRET_"
"""The prefix of the variables that operators define themselves, for secrets in probes.yaml."""


def check_home_files(home: Path) -> Iterator[str]:
    """Yields a line for each mistake in the files in `home`. A misspelt setting counts as a mistake, because
    Garant would silently ignore it."""
    for name, load in (("probes.yaml", load_probes), ("status.yaml", load_page)):
        try:
            if os.access(home / name, os.F_OK):
                load(home / name)
        except ConfigurationInvalid as error:
            yield from error.mistakes
    written = dict.fromkeys(read_settings_file(home / SETTINGS_FILE), SETTINGS_FILE)
    if ImageSettings().in_compose:
        written = dict.fromkeys(os.environ, ".env") | written
    known = settings_variables() if written else {}
    for name, file in written.items():
        if name.startswith("GARANT_") and not name.startswith(_OWN_SECRETS) and name not in known:
            advice = f"did you mean {close}?" if (close := nearest(name, known)) else "remove it."
            yield f"{file}: {name} is not a setting; {advice}"


def settings_variables() -> dict[str, str]:
    """Every variable that Garant reads, with its default."""
    variables = {logs.LEVEL: logs.DEFAULT}
    for path in (one for folder in ("cli", "services", "shared") for one in (_ROOT / folder).rglob("*.py")):
        if b"env_prefix=" in path.read_bytes():
            module = import_module(".".join(path.relative_to(_ROOT).with_suffix("").parts))
            for kind in vars(module).values():
                is_settings = isinstance(kind, type) and issubclass(kind, BaseSettings)
                if is_settings and (prefix := kind.model_config["env_prefix"]):
                    for name, field in kind.model_fields.items():
                        variables[f"{prefix}{name}".upper()] = str(field.default)
    return variables
