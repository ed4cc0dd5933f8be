"""For mypy: the values that every page has, and the functions that translated templates call."""

from collections.abc import Callable, Iterable
from datetime import date
from typing import Any, TypeVar

from garant.choices import Language
from garant.client.status.late_facts import LateFact
from services.console.people import Person
from services.console.staff.request import RequestContext
from shared.figures.late_wording import WordedFact
from shared.locales.locale import Locale
from shared.pages.forms import Form

_A = TypeVar("_A")
_B = TypeVar("_B")


class Staff(Person, frozen=True):
    """Templates name roles by their text."""

    def has(self, *roles: str) -> bool: ...


class Values:
    """What `render_page` and `template_values` supply."""

    request: RequestContext
    locale: Locale
    languages: list[Locale]
    form: Form
    person: Staff
    t: Callable[..., str]
    ms: Callable[[str | int], int]
    iso: Callable[[str | int], str]
    exact: Callable[[str | int], str]
    recent: Callable[[str | int], str]
    distance: Callable[[str | int], str]
    day: Callable[[str | date], str]
    work_time: Callable[[int], str]
    late_locale: Callable[[Language], Locale]
    word_late_fact: Callable[[LateFact, Language, str], WordedFact]
    credit_name: Callable[[str, str, str], str]
    customer_name: Callable[[str], str]
    colleague: Callable[[str], str]


class Loop[A]:
    index: int
    index0: int
    length: int
    first: bool
    last: bool
    previtem: A
    nextitem: A

    def __init__(self, items: Iterable[A]) -> None: ...

    def changed(self, *values: object) -> bool:
        raise NotImplementedError


class Group(tuple[_A, list[_B]]):
    grouper: _A
    list: list[_B]


values: Values
unknown: Any
text: Callable[..., str]
mapping: Callable[[dict[str, _A]], dict[object, _A]]
test: Callable[..., bool]
same: Callable[[_A], _A]
either: Callable[[_A, _B], _A | _B]
element: Callable[[Iterable[_A]], _A]
group: Callable[[_A, _B], Group[_A, _B]]
