"""`Answer`, the base class of the services' response models. It acts as a pydantic model, but imports
pydantic only when it is needed.

Importing pydantic would double the startup time of a command, and only services need it. An `Answer` is
therefore a plain class with annotations. When code first constructs or validates an `Answer`, this module
builds a subclass that is a real `BaseModel`. Clients never trigger that, because they read responses with
`garant.client.reading`.

Declare fields as in pydantic, but import `Field`, validators and serializers from this module.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from importlib import import_module
from inspect import get_annotations
from threading import RLock
from typing import TYPE_CHECKING, Any

__all__ = [
    "AfterValidator",
    "Answer",
    "BeforeValidator",
    "ConfigDict",
    "Field",
    "PlainSerializer",
    "StringConstraints",
    "WithJsonSchema",
    "model_validator",
]


class Deferred:
    """A placeholder for a call of `pydantic.<name>`, which is made only when pydantic builds the model.

    The placeholder works as a field's default, inside `Annotated`, and as a decorator.
    """

    __is_annotated_types_grouped_metadata__ = True  # so pydantic iterates over it inside `Annotated`

    def __init__(self, name: str, /, *arguments: Any, **options: Any) -> None:
        self.name, self.arguments, self.options = name, arguments, options
        self.decorated: Any = None

    def resolve(self) -> Any:
        return getattr(import_module("pydantic"), self.name)(*self.arguments, **self.options)

    def __iter__(self) -> Iterator[Any]:
        resolved = self.resolve()
        return iter(resolved if hasattr(resolved, "__iter__") else [resolved])

    def __get__(self, _instance: object, _owner: type) -> Any:
        return self.resolve()

    def __call__(self, method: Any) -> Deferred:
        self.decorated = method
        return self


_models: dict[type, Any] = {}
_building = RLock()


def pydantic_model(answer: type) -> Any:
    """Returns the real pydantic model for the `Answer` class `answer`, and builds that model on first use.
    Constructing the model directly is faster than constructing `answer`."""
    if (model := _models.get(answer)) is not None:
        return model
    base = import_module("pydantic").BaseModel
    with _building:
        if answer not in _models:
            _models[answer] = answer if issubclass(answer, base) else _build_model(answer, base)
        return _models[answer]


def _build_model(answer: type, base: Any) -> Any:
    """Builds the pydantic model for the `Answer` class `answer`.

    The model inherits from the models of the parent classes of `answer`. Methods of `answer` override
    pydantic's methods.
    """
    own = vars(answer)
    namespace = {
        "__module__": answer.__module__,
        "__doc__": answer.__doc__,
        "__new__": object.__new__,
        # Otherwise pydantic would keep the parent's type for a required field that is declared again.
        "__annotations__": {name: kind for name, kind in get_annotations(answer).items() if name not in own},
        "model_config": own.get("model_config", {}),
    }
    if answer is Answer:
        return type(base)(answer.__name__, (base, answer), namespace, from_attributes=True)
    parents = (pydantic_model(one) for one in answer.__bases__ if issubclass(one, Answer))
    return type(base)(answer.__name__, (answer, *parents), namespace)


class _OfModel:
    """A descriptor that forwards a class attribute of an `Answer`, such as `model_fields`, to its pydantic
    model."""

    def __set_name__(self, _owner: type, name: str) -> None:
        self._name = name

    def __get__(self, _instance: object, owner: type) -> Any:
        return getattr(pydantic_model(owner), self._name)


if TYPE_CHECKING:
    from pydantic import (
        AfterValidator,
        BaseModel,
        BeforeValidator,
        ConfigDict,
        Field,
        PlainSerializer,
        StringConstraints,
        WithJsonSchema,
        model_validator,
    )

    class Answer(BaseModel): ...

else:
    ConfigDict = dict
    Field = partial(Deferred, "Field")
    AfterValidator = partial(Deferred, "AfterValidator")
    BeforeValidator = partial(Deferred, "BeforeValidator")
    PlainSerializer = partial(Deferred, "PlainSerializer")
    StringConstraints = partial(Deferred, "StringConstraints")
    WithJsonSchema = partial(Deferred, "WithJsonSchema")
    model_validator = partial(Deferred, "model_validator")

    class Answer:
        __signature__ = _OfModel()
        model_construct = _OfModel()
        model_fields = _OfModel()
        model_json_schema = _OfModel()
        model_validate = _OfModel()
        model_validate_json = _OfModel()

        def __new__(cls, /, **_fields):
            return object.__new__(pydantic_model(cls))

        def __init_subclass__(cls):
            if "__private_attributes__" in vars(cls):  # pydantic is building it
                inherited = {name: one for base in cls.__mro__[::-1] for name, one in vars(base).items()}
                for name, one in inherited.items():
                    if isinstance(one, Deferred) and one.decorated:
                        setattr(cls, name, one.resolve()(one.decorated))

        def __reduce__(self):
            """Pickles the instance under its plain `Answer` class. Pickle looks a class up by its name, and
            that name leads to the plain class, not to the pydantic model that was built from it."""
            plain = type(self).__bases__[0]
            named = plain if _models.get(plain) is type(self) else type(self)
            return Answer.__new__, (named,), self.__getstate__()

        @classmethod
        def __get_pydantic_core_schema__(cls, _source, handler):
            return handler.generate_schema(pydantic_model(cls))
