"""An import hook that resolves the paths in `table.py`, each when a program first asks for it."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any

from shared.old_paths.table import METHODS, MODULES, NAMES

_IN_MOVED_PACKAGES = {
    f"{MODULES[package]}.{name}": f"{package}.{name}"
    for package, _, name in (old.rpartition(".") for old in (*MODULES, *NAMES))
    if package in MODULES and MODULES.get(f"{package}.{name}") != f"{MODULES[package]}.{name}"
}
"""Makes `from old_package import old_module` work after the package was renamed. Python then looks for
"new_package.old_module", which this table maps back to "old_package.old_module"."""


def install() -> None:
    # Ahead of Python's own finder, which would load the modules of a moved package a second time.
    sys.meta_path.insert(0, _Finder())
    for name in sys.modules.keys() & {*NAMES, *METHODS}:  # modules of `garant` may be loaded already
        _add_old_names(sys.modules[name])


class _Finder:
    def find_spec(self, name: str, path: Sequence[str] | None, _target: object = None) -> ModuleSpec | None:
        if name in MODULES or (name in _IN_MOVED_PACKAGES and not PathFinder.find_spec(name, path)):
            return ModuleSpec(name, _Alias(name, ""))
        if name not in NAMES and name not in METHODS:
            return None
        spec = PathFinder.find_spec(name, path) or ModuleSpec(name, None, is_package=True)
        spec.loader = _WithOldNames(name, spec.origin or "")
        return spec


class _Alias(SourceFileLoader):
    """Loads a module under its old name. Both names give the same object, so monkeypatching either works."""

    def exec_module(self, _module: ModuleType) -> None:
        sys.modules[self.name] = import_module(MODULES.get(self.name) or _IN_MOVED_PACKAGES[self.name])


class _WithOldNames(SourceFileLoader):
    """Loads a module and re-adds the names and methods that have moved out. Its file may no longer exist."""

    def exec_module(self, module: ModuleType) -> None:
        if self.path:
            super().exec_module(module)
        _add_old_names(module)


def _add_old_names(module: ModuleType) -> None:
    names = vars(module)
    names["__getattr__"] = lambda name: _as_released(module, _find_name(module, name))
    names["__dir__"] = lambda: {*names, *_old_names(module.__name__)}
    if any(_was_model(module, value) for value in list(names.values())):
        module.__class__ = _ModuleWithOldModels  # only where needed, since it slows down every access
    for method, function in METHODS.get(module.__name__, {}).items():
        owner, _, name = method.partition(".")
        setattr(getattr(module, owner), name, _OldMethod(function))


class _ModuleWithOldModels(ModuleType):
    def __getattribute__(self, name: str) -> Any:
        return _as_released(self, super().__getattribute__(name))


def _was_model(module: ModuleType, value: object) -> bool:
    answer = getattr(sys.modules.get("garant.client.answer"), "Answer", ())
    is_answer = isinstance(value, type) and issubclass(value, answer)
    return is_answer and not module.__name__.startswith(("garant.", "shared.requests."))


def _as_released(module: ModuleType, value: Any) -> Any:
    """Converts an `Answer` class that is imported by its old path into a Pydantic `BaseModel`. Earlier
    releases had a `BaseModel` there, and FastAPI accepts only those as bodies."""
    return _load("garant.client.answer:pydantic_model")(value) if _was_model(module, value) else value


class _OldMethod:
    def __init__(self, function: str) -> None:
        self._function = function

    def __get__(self, instance: object, owner: type) -> Any:
        return _load(self._function).__get__(instance, owner)


def _old_names(module: str) -> dict[str, str]:
    """Maps each name that has moved out of `module` to its current location, as "module:name"."""
    return {
        name.partition("=")[0]: f"{home}:{name.rpartition('=')[2]}"
        for home, names in NAMES.get(module, {}).items()
        for name in names.split()
    }


def _find_name(module: ModuleType, name: str) -> Any:
    if name == "__all__":
        return [one for one in dir(module) if not one.startswith("_")]
    if place := _old_names(module.__name__).get(name):
        return _load(place)
    raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")


def _load(place: str) -> Any:
    module, _, name = place.partition(":")
    return getattr(import_module(module), name)
