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
    sys.path.sort(key=_hides_garant)
    os.environ["PYTHONSAFEPATH"] = "1"
    if inherited := os.environ.get("PYTHONPATH"):
        os.environ["PYTHONPATH"] = os.pathsep.join(filterfalse(_hides_garant, inherited.split(os.pathsep)))
    from cli.main import run

    run()


def _hides_garant(folder: str) -> bool:
    is_garants = Path(folder, "shared", "old_paths").is_dir()
    return not is_garants and any(
        PathFinder.find_spec(one, [folder]) for one in ("cli", "services", "shared")
    )


if __name__ == "__main__":
    main()
