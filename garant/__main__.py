"""Starts the command `garant`, also as `python -m garant`."""

import os
import sys
from importlib.machinery import PathFinder
from itertools import filterfalse
from pathlib import Path


def main() -> None:
    """Runs the command line.

    A folder on the search path may hold another program's package `cli`, `services` or `shared`, which would
    shadow Garant's package of that name. Such a folder is moved to the end of `sys.path`, and is removed from
    the `PYTHONPATH` of child processes.
    """
    _refuse_client()
    sys.path.sort(key=_hides_garant)
    os.environ["PYTHONSAFEPATH"] = "1"
    if inherited := os.environ.get("PYTHONPATH"):
        os.environ["PYTHONPATH"] = os.pathsep.join(filterfalse(_hides_garant, inherited.split(os.pathsep)))
    from cli.main import run

    run()


def _refuse_client() -> None:
    """Exits if the distribution `garant-client` is installed, alone or on top of `garant`.

    Installers let the two overwrite each other's files, so a replay could mix two releases. This function
    looks at the folder itself, because importing `importlib.metadata` would slow down every command.
    """
    packages = Path(__file__).parents[1]
    if not any(packages.glob("garant_client-*.dist-info")):
        return
    if any(packages.glob("garant-*.dist-info")):
        sys.exit(
            "error: Both garant and garant-client are installed, and they overwrite each other's files. "
            "Run `pip uninstall garant garant-client`, then install one of them again."
        )
    sys.exit(
        "error: Replays and commands need the whole of Garant, and this environment has only garant-client. "
        "Install garant into another environment, and run them there."
    )


def _hides_garant(folder: str) -> bool:
    is_garants = Path(folder, "services", "sla", "projections").is_dir()
    return not is_garants and any(
        PathFinder.find_spec(one, [folder]) for one in ("cli", "services", "shared")
    )


if __name__ == "__main__":
    main()
