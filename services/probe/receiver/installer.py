"""Serves the agent's install script and a wheel of its modules, since the agent is on no package index.
Neither contains a secret, so anybody may fetch them."""

from __future__ import annotations

import ast
from functools import cache
from importlib.metadata import version
from io import BytesIO
from pathlib import Path
from threading import Lock
from zipfile import ZIP_DEFLATED, ZipFile

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from shared.locations.protocol import INSTALL_PATH, PATH_PREFIX

_ROOT = Path(__file__).parents[3]
_OWN_PACKAGES = ("cli", "garant", "services", "shared")
_DATA_FILES = (
    "services/probe/conditions.toml",
    "shared/conditions/conditions.toml",
    "shared/locales/en.toml",
)
_LIBRARIES = (
    *("certifi", "chardet", "click", "cryptography", "dnspython", "h2", "httpcore", "httptools", "idna"),
    *("markupsafe", "msgspec", "prometheus-client", "pydantic", "pydantic-settings", "pyyaml", "requests"),
    *("starlette", "structlog", "tzdata", "uvicorn", "webencodings"),
)
"""The libraries that an agent imports. The wheel pins them to the versions that the receiver runs with."""


def install_routes() -> list[Route]:
    release = f"{version('garant')}+agent"
    name, headers = f"garant-{release}-py3-none-any.whl", {"Cache-Control": "no-cache"}
    script = Path(__file__).with_name("install.sh").read_text(encoding="utf-8").replace("@WHEEL@", name)
    building = Lock()  # agents that ask at the same time share one build

    def send_wheel(_: Request) -> Response:
        with building:
            return Response(_build_wheel(release), 200, headers, "application/zip")

    return [
        Route(PATH_PREFIX + INSTALL_PATH, lambda _: Response(script, 200, headers, "text/plain")),
        Route(f"{PATH_PREFIX}/agent/{name}", send_wheel),
    ]


@cache
def _build_wheel(release: str) -> bytes:
    info = f"garant-{release}.dist-info"
    needs = "".join(f"Requires-Dist: {name}=={version(name)}\n" for name in _LIBRARIES)
    files: dict[str, bytes | str] = {
        **{name: (_ROOT / name).read_bytes() for name in (*_list_sources("cli.run_agent"), *_DATA_FILES)},
        f"{info}/METADATA": f"Metadata-Version: 2.1\nName: garant\nVersion: {release}\n{needs}",
        f"{info}/WHEEL": "Wheel-Version: 1.0\nGenerator: garant\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    }
    files[f"{info}/RECORD"] = "".join(f"{name},,\n" for name in (*files, f"{info}/RECORD"))
    with ZipFile(wheel := BytesIO(), "w", ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return wheel.getvalue()


def _list_sources(module: str) -> list[str]:
    """The files of `module`, and of all of Garant's modules that it imports, directly or not."""
    found, waiting = set[str](), [module]
    while waiting:
        name = waiting.pop()
        if name.partition(".")[0] not in _OWN_PACKAGES:
            continue
        waiting.append(name.rpartition(".")[0])
        for file in (name.replace(".", "/") + ending for ending in (".py", "/__init__.py")):
            if file not in found and (_ROOT / file).is_file():
                found.add(file)
                for node in ast.walk(ast.parse((_ROOT / file).read_bytes())):
                    if isinstance(node, ast.Import | ast.ImportFrom):
                        package = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
                        waiting += [package + one.name for one in node.names]
    return sorted(found)
