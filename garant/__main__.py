"""Starts the command `garant`, also as `python -m garant`."""

import os
import sys
from importlib.machinery import PathFinder
from itertools import filterfalse
from pathlib import Path


def main() -> None:
    """Runs the command line. Other programs often have packages named `shared` or `services`, too, so their
    folders come last in the module search path, and the processes that the command starts go without them."""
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
